// The start page's lines on what no queue shows: overdue schedules, and streams without a group.
import type { Child, FC } from 'hono/jsx';
import { duration, number, plural } from './format.js';
import { link, type Request } from './request.js';
import { isOverdue, loadSchedules, type Schedule } from './schedules.js';

const MAX_NAMES = 5;

/** A line with the first few items.  `all` is the address of a page that has the rest. */
const Line: FC<{ title: string; tone: string; items: Child[]; total: number; all: string }> = (p) =>
	p.total === 0 ? null : (
		<p class={`message quiet ${p.tone}`}>
			<strong>{p.title}:</strong>
			{p.items.map((item, i) => <>{i > 0 ? ', ' : ' '}{item}</>)}
			{p.total > p.items.length &&
				<> and <a href={p.all}>{number(p.total - p.items.length)} more</a></>}
		</p>
	);

interface Notices {
	lines: Child;
	overdue: Schedule[];
}

async function load({ db, params: { name } }: Request): Promise<Notices> {
	const { now } = db.server;
	const schedules = await loadSchedules(db, name ?? '');
	const overdue = schedules.filter((schedule) => isOverdue(schedule, now));
	// The newest streams come first, so that old logs do not hide a misspelt name.
	const unread = await db.rows<Record<'stream' | 'length' | 'total', string>>(`
		SELECT stream, length, count(*) OVER () AS total FROM stream.streams
		WHERE length > 0 AND strpos(lower(stream), lower($1)) > 0 AND stream::text NOT IN (
			SELECT unnest(ARRAY[stream::text, coalesce(options ->> 'dead_letter', stream::text)])
			FROM stream.options WHERE grp IS NOT NULL) AND stream::text <> ALL ($2::text[])
		ORDER BY stream_id DESC LIMIT ${MAX_NAMES}`,
	name ?? '', schedules.map(({ state }) => state));

	const lines = <>
		<Line title="Overdue schedules" tone="warn" total={overdue.length}
			all={link('/schedules', { name })} items={overdue.slice(0, MAX_NAMES).map((each) => <>
				<a href={link('/schedules', { name: each.state })}>
					<bdi>{each.stream}</bdi> / <bdi>{each.name}</bdi>
				</a> (by {duration(now - Number(each.next))})
			</>)} />
		<Line title="Streams that no group reads" tone="plain" total={Number(unread[0]?.total ?? 0)}
			all={link('/streams', { name })} items={unread.map(({ stream, length }) => <>
				<a href={link('/stream', { stream })}><bdi>{stream}</bdi></a>
				{' '}({plural(length, 'entry', 'entries')})
			</>)} />
	</>;

	return { lines, overdue };
}

/** Invalid or corrupt data in a state stream must not cost the page its queues. */
export async function notices(request: Request): Promise<Notices> {
	const { db } = request;

	return await db.attempt(/^(22...|XX001)$/, () => db.optional(() => load(request))) ?? {
		lines: <p class="message quiet warn">
			<a href="/schedules">Schedules</a> and streams without a group could not be checked.
		</p>,
		overdue: [],
	};
}
