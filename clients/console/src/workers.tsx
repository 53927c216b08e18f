// Who is working on a queue: its consumers, and the open transactions that hold jobs.
import type { Child } from 'hono/jsx';
import { duration, number, plural } from './format.js';
import { Card, Empty, Note, Table } from './layout.js';
import type { Queue } from './queue.js';
import { link, type Request } from './request.js';

const MAX_WORKERS = 20;

type Consumer = Record<'consumer' | 'pending' | 'idle' | 'total', string>
	& Record<'inactive' | 'id' | 'held', string | null>;
type Session = Record<'in_flight', string>
	& Record<'pid' | 'application_name' | 'age', string | null>;

const ago = (ms: string | null): string => ms === null ? 'never' : `${duration(Number(ms))} ago`;

export async function workersCard({ db }: Request, { stream, grp }: Queue): Promise<Child> {
	const consumers = await db.optional(() => db.rows<Consumer>(`
		SELECT c.consumer, pending, total, oldest.id, extract(epoch FROM c.idle) * 1000 AS idle,
			extract(epoch FROM inactive) * 1000 AS inactive,
			extract(epoch FROM stream.held_for($1::text, $2, oldest.id)) * 1000 AS held
		FROM (SELECT *, count(*) OVER () AS total FROM stream.consumers
			WHERE stream = $1::text AND grp = $2
			ORDER BY pending > 0 DESC, idle LIMIT ${MAX_WORKERS}) c
		LEFT JOIN stream.xpending($1::text, $2, count => 1, consumer => c.consumer) oldest ON true
		ORDER BY pending > 0 DESC, c.idle`, stream, grp));
	// The view does not say for which group a transaction holds entries.
	const sessions = await db.optional(() => db.rows<Session>(`
		SELECT pid, application_name, in_flight, extract(epoch FROM xact_age) * 1000 AS age
		FROM stream.activity WHERE stream = $1::text AND in_flight > 0
			AND (SELECT in_flight > 0 FROM stream.groups WHERE stream = $1::text AND grp = $2)
		ORDER BY xact_age DESC LIMIT ${MAX_WORKERS}`, stream, grp)) ?? [];
	const total = Number(consumers?.[0]?.total ?? 0);
	const rows = [
		...sessions.map(({ pid, application_name: name, in_flight: jobs, age }) => [
			<>
				{pid ? `Process ${pid}` : 'A prepared transaction'}
				<small class="detail"><bdi>{name}</bdi> open transaction on this stream</small>
			</>,
			number(jobs), null, age ? duration(Number(age)) : '?', null, null,
		]),
		...(consumers ?? []).map(({ consumer, pending, id, held, idle, inactive }) => [
			<bdi>{consumer}</bdi>, number(pending),
			id && <a href={link('/job', { stream, id })}>{id}</a>,
			id && duration(Number(held)), ago(inactive), ago(idle),
		]),
	];

	return (
		<Card title="Consumers">
			{rows.length > 0 ? <Table rows={rows}
				columns={[['Consumer', 'wide'], ['Holds', 'n'], ['Oldest job', 'id'],
					['Held for', 'time'], ['Last received', 'time'], ['Last seen', 'time']]} />
				: <Empty title={consumers ? 'No consumer has read this queue' : 'Not available'} />}
			{total > MAX_WORKERS &&
				<Note>Showing {MAX_WORKERS} of {plural(total, 'consumer')}, busy ones first.</Note>}
		</Card>
	);
}
