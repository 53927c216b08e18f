// A queue's retrying and dead jobs, grouped by the cause of their last failure.
import type { Child } from 'hono/jsx';
import { number } from './format.js';
import { Card, Empty, Note, Table, Time } from './layout.js';
import type { Queue } from './queue.js';
import { link, type Request } from './request.js';

const MAX_CAUSES = 20;

type Row = Record<'state' | 'cause' | 'jobs' | 'total', string>
	& Record<'first' | 'last', string | null>;

export async function errorsCard({ db, here: back }: Request, queue: Queue,
	writable: boolean): Promise<Child> {
	const { stream, grp } = queue;
	// Masking is the costly part, so equal errors are joined first.
	const rows = await db.optional(() => db.rows<Row>(`
		SELECT state, coalesce(stream.error_cause(error), '') AS cause, sum(jobs) AS jobs,
			extract(epoch FROM min(first)) * 1000 AS first,
			extract(epoch FROM max(last)) * 1000 AS last, count(*) OVER () AS total
		FROM (SELECT state, error, count(*) AS jobs, min(failed_at) AS first, max(failed_at) AS last
			FROM stream.xfailures($1, $2) GROUP BY state, error) errors
		GROUP BY 1, 2 ORDER BY sum(jobs) DESC, 1, 2 LIMIT ${MAX_CAUSES}`, stream, grp));
	// xfailures skips the dead letters that the role cannot read.
	const partial = queue.dead !== '0' && undefined === await db.optional(() => db.rows(
		"SELECT FROM stream.xjobs_range($1, $2, 'dead', '0-1', '0-1')", stream, grp));
	const time = (ms: string | null) => ms && <Time ms={Number(ms)} now={db.server.now} />;
	const total = Number(rows?.[0]?.total ?? 0);

	if (rows?.length === 0 && !partial) return null;
	return (
		<Card title="Errors by cause">
			{!rows ? <Empty title="Counting took too long, or is not permitted" />
				: rows.length > 0 && <Table
				columns={[['Cause', 'wide lines'], ['State', 'time'], ['Jobs', 'n'],
					['Latest failures from', 'time'], ['To', 'time'], ['', 'end']]}
				rows={rows.map(({ state, cause, jobs, first, last }) => [
					<a href={link('/jobs', { stream, grp, state, cause })}>
						{cause || 'No reason given'}
					</a>,
					state, number(jobs), time(first), time(last),
					writable && <a class="button"
						href={link('/confirm',
							{ stream, grp, state, cause, back, action: 'retry' })}>
						Retry{' '}
						{jobs === '1' ? 'this one' : `these ${number(jobs)}`}
					</a>,
				])} />}
			{rows && partial && <Note>Dead letters are left out: your role cannot read them.</Note>}
			{total > MAX_CAUSES &&
				<Note>Showing the {MAX_CAUSES} commonest of {number(total)} causes.</Note>}
		</Card>
	);
}
