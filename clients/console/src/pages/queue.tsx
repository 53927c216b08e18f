// One queue: its last hour, its errors, its workers and its tenants.
import type { Child, FC } from 'hono/jsx';
import { errorsCard } from '../errors.js';
import { compact, duration, latency, number, percent } from '../format.js';
import { loadHistories, type Minute, ratesOf } from '../history.js';
import { HistoryChart } from '../history-chart.js';
import { heldKeysCards, keyText } from '../keys.js';
import { Card, Note, Table, Tile } from '../layout.js';
import { backlogOf, keyOf, loadQueue, type Queue, queueFrame } from '../queue.js';
import type { Page, Request } from '../request.js';
import { workersCard } from '../workers.js';

/** The verdict goes by how long a job has been due, which can differ from its age. */
function dueText({ status, age, oldest, target }: Queue): string | undefined {
	if (age) return `longest due ${duration(Number(age))}; target ${duration(Number(target))}`;
	return oldest && status && status !== 'unknown' ? 'waits for a retry' : undefined;
}

function failingText({ recent_failed, recent_finished }: Queue): string {
	return recent_failed === '0' && recent_finished === '0' ? 'no attempts in 5 min'
		: 'of attempts in 5 min';
}

const Tiles: FC<{ queue: Queue; minutes?: Minute[]; now: number }> = ({ queue, minutes, now }) => {
	const rates = minutes && ratesOf(queue, minutes, now);
	const alarm = (n?: string | number | null) => Number(n) > 0 ? 'alarm' : undefined;

	return (
		<dl class="tiles">
			<Tile label="Backlog" value={queue.waiting ? number(backlogOf(queue)) : '?'}>
				{rates?.trend}
			</Tile>
			<Tile label="Oldest job" value={queue.oldest ? duration(Number(queue.oldest)) : '–'}>
				{dueText(queue)}
			</Tile>
			<Tile label="In / out"
				value={rates ? `${compact(rates.added)} / ${compact(rates.finished)}` : '?'}>
				jobs per minute
			</Tile>
			<Tile label="Failing"
				value={rates?.failing === undefined ? '–' : percent(rates.failing)}>
				{failingText(queue)}
			</Tile>
			<Tile label="Dead" tone={alarm(queue.dead)} value={number(queue.dead)} />
			<Tile label="Trimmed" value={number(queue.missed)}>
				{queue.status === 'ok' && Number(queue.missed) > 0 ? 'purged, or over a day ago'
					: 'before they finished'}
			</Tile>
		</dl>
	);
};

const Charts: FC<{ minutes: Minute[] }> = ({ minutes }) => (
	<Card>
		<div class="charts">
			<HistoryChart title="Throughput" minutes={minutes} format={compact} series={[
				{ name: 'added', tone: 'accent', value: (minute) => minute.added },
				{ name: 'finished', tone: 'good', value: (minute) => minute.finished },
				{ name: 'failed', tone: 'bad', value: (minute) => minute.failed },
			]} />
			<HistoryChart title="Backlog" minutes={minutes} format={compact}
				unrecorded={(minute) => minute.backlog === undefined}
				series={[{ name: 'jobs', tone: 'accent', value: (minute) => minute.backlog }]} />
			<HistoryChart title="Latency" minutes={minutes} format={latency}
				series={[{ name: 'mean', tone: 'accent', value: (minute) => minute.latency }]} />
		</div>
		<Note>Per minute, for up to an hour; the last minute is still running.</Note>
	</Card>
);

async function tenantsCard({ db }: Request, { stream, grp }: Queue): Promise<Child> {
	type Row = Record<'waiting' | 'active' | 'retrying' | 'exact', string> & { key: string | null };
	const field = await db.optional(() => db.value(`
		SELECT coalesce(options ->> 'fair_key', options ->> 'order_key')
		FROM stream.options WHERE stream = $1::text AND grp = $2`, stream, grp));
	const rows = field === undefined ? undefined : await db.optional(() => db.rows<Row>(`
		SELECT left(key, 200) AS key, waiting, active, retrying, exact
		FROM stream.xgroup_keys($1, $2, 10)`, stream, grp));

	return rows?.[0] && (
		<Card title="Busiest tenants">
			<Table
				columns={[[field ?? '', 'wide'], ['Waiting', 'n'], ['Active', 'n'],
					['Retrying', 'n']]}
				rows={rows.map(({ key, waiting, active, retrying, exact }) => [
					keyText(key),
					...[waiting, active, retrying].map((n) =>
						`${exact === 't' ? '' : 'at least '}${number(n)}`),
				])} />
		</Card>
	);
}

export async function queuePage(request: Request): Promise<Page> {
	const { db } = request;
	const queue = await loadQueue(request);
	const minutes = (await loadHistories(db, [queue]))?.get(keyOf(queue));
	const writable = (await db.allowing('UPDATE', queue.stream)).has(queue.stream);

	return queueFrame(request, queue, '/queue', writable, <>
		<Tiles queue={queue} minutes={minutes} now={db.server.now} />
		{minutes && <Charts minutes={minutes} />}
		{await errorsCard(request, queue, writable)}
		{await heldKeysCards(request, queue)}
		{await workersCard(request, queue)}
		{await tenantsCard(request, queue)}
	</>);
}
