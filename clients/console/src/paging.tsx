// One page of entries or jobs.  Its links name a row, not an offset, so that they skip nothing in a
// list that grows or shrinks.
import type { FC } from 'hono/jsx';
import { amend, type Request } from './request.js';
import { isSearch, PAGE_ROWS, type Scan, scan } from './scan.js';
import type { PagedSource } from './sources.js';

/** As the parameter before, this asks for the last page. */
const END = 'end';

export interface Listing extends Scan {
	isFirst: boolean;
}

/** Without the rows after a position, from which the user has just come back. */
function endingAt(listing: Listing, last?: string): Listing {
	const count = listing.rows.findIndex((row) => row.position === last) + 1;

	return count === 0 || count === listing.rows.length ? listing
		: { ...listing, rows: listing.rows.slice(0, count), examined: count, last };
}

/** The page that the request's after or before names.  A search only goes forwards. */
export async function loadListing(request: Request, source: PagedSource): Promise<Listing> {
	const { db, params: { after, before } } = request;
	const from = async (position?: string) =>
		({ ...await scan(request, source, position), isFirst: position === undefined });
	const upTo = async (position?: string) =>
		from(await source.nthBefore(db, PAGE_ROWS + 1, position));

	if (isSearch(request)) return from(after);
	if (before === END) return upTo();
	if (before !== undefined) {
		const page = await upTo(before);

		return page.isFirst ? endingAt(page, await source.nthBefore(db, 1, before)) : page;
	}
	const listing = await from(after);

	// The rows of the last page may be gone.
	return listing.rows.length > 0 || listing.isFirst ? listing : upTo();
}

interface LinksProps {
	request: Request;
	listing: Listing;
	/** The address of the list, and the labels of its first, previous, next and last page. */
	address: string;
	labels: string[];
}

export const PageLinks: FC<LinksProps> = ({ request, listing, address, labels }) => {
	const { isFirst, rows: [row], last } = listing;
	const [first, previous, next, end] = labels;
	const to = (text?: string, after?: string, before?: string) =>
		<a class="button" href={amend(address, { after, before })}>{text}</a>;

	if (isSearch(request))
		return <>{!isFirst && to('First matches')}{last && to('Continue searching', last)}</>;
	return <>
		{!isFirst && <>{to(first)}{to(previous, undefined, row?.position)}</>}
		{last && <>{to(next, last)}{to(end, undefined, END)}</>}
	</>;
};
