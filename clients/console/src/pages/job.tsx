// One job: its payload, and what has become of it in each group.
import type { Child } from 'hono/jsx';
import { bytes, idTime, number, timestamp } from '../format.js';
import { Card, Empty, Note, State, Table, Time } from '../layout.js';
import { LetterLink, type Origin, originOf } from '../letter.js';
import { Json, loadPayload, MAX_EDIT_BYTES } from '../payload.js';
import { attempts, ENDED, JobButtons, REPAIRABLE } from '../queue.js';
import { amend, link, type Page, type Request, required } from '../request.js';
import { VERSION, withDeath } from '../versions.js';

const MAX_GROUPS = 100;

type Row = Record<'grp' | 'id' | 'state' | 'version' | 'total', string>
	& Record<'deliveries' | 'consumer' | 'due' | 'error' | 'failed', string | null>;

const MEANINGS: Record<string, string> = {
	finished: 'Acknowledged or skipped',
	cancelled: 'Cancelled, discarded, replaced, or meant for another group',
	gone: 'Not in the stream',
	unknown: 'It may have a new id, or be a dead letter that you cannot read',
};

/** After an action in the group grp, the job may have left its id.  That is no cause for alarm. */
const movedOn = (stream: string, grp: string): Child => (
	<Card>
		<Empty title="The job no longer has this id">
			It has joined the queue under a new id, or it is finished, cancelled or discarded. See
			the jobs of{' '}
			<a href={link('/jobs', { stream, grp, state: 'waiting' })}>
				<bdi>{stream}</bdi> / <bdi>{grp}</bdi>
			</a>.
		</Empty>
	</Card>
);

export async function jobPage({ db, params, here }: Request): Promise<Page> {
	const { now } = db.server;
	const stream = required(params, 'stream');
	const id = await db.value('SELECT $1::stream.streamid', required(params, 'id')) ?? '';
	const rows = await db.optional(() => db.rows<Row>(`
		SELECT grp, state, deliveries, consumer, extract(epoch FROM due) * 1000 AS due, error,
			id, ${VERSION} AS version, total, CASE WHEN state IN ('retrying', 'dead') THEN (
				SELECT extract(epoch FROM max(failed_at)) * 1000 FROM stream.xfailures($1, grp, $2))
			END AS failed
		FROM (SELECT *, $2::stream.streamid AS id, count(*) OVER () AS total
			FROM stream.xjob($1, $2)
			ORDER BY state <> 'dead', state IN ('finished', 'cancelled'), grp
			LIMIT ${MAX_GROUPS}) job`,
	stream, id));
	const from = (source: string) => loadPayload(db, `SELECT fields FROM ${source}`, stream, id);
	const entry = await from('stream.xrange($1, $2, $2)');
	const payload = entry ?? (rows && await from(rows.length > 0
		? 'stream.xjob($1, $2)'
		: 'stream.delayed WHERE stream = $1::text AND id = $2::stream.streamid'));
	const [origin] = await db.rows<Origin>(
		`SELECT ${originOf('true')} FROM stream.xrange($1, $2, $2)`, stream, id);
	const total = Number(rows?.[0]?.total ?? 0);
	const dead = rows?.some((row) => row.state === 'dead');
	const repairable = rows?.some((row) => REPAIRABLE.includes(row.state));
	const may = async (privilege: 'UPDATE' | 'INSERT' | 'DELETE') =>
		total > 0 && (await db.allowing(privilege, stream)).has(stream);
	const writable = await may('UPDATE') && (rows?.[0]?.state !== 'delayed' || await may('DELETE'));
	const editable = repairable && payload?.editable && await may('INSERT');
	const buttons = ({ grp, state, version: known, failed }: Row): Child => {
		const job = { stream, grp, id, state, back: amend(here, { acted: grp }) };
		const version = state === 'dead' ? withDeath(known, failed) : known;

		if (REPAIRABLE.includes(state))
			return <JobButtons job={job} version={version} editable={editable} />;
		return ENDED.includes(state) && entry &&
			<a class="button" href={link('/rerun', job)}>Run again</a>;
	};

	const table = rows && <Table
		columns={[['Group', 'wide'], ['State', 'wide'], ['Attempts', 'n'], ['Consumer'],
			['Due', 'time'], ['Failed', 'time'], ['Last error', 'wide error'], ['', 'end']]}
		rows={rows.map(({ grp, state, ...row }) => [
			<a class="name" href={link('/queue', { stream, grp })}>{grp}</a>,
			<><State state={state} /><small class="detail">{MEANINGS[state]}</small></>,
			attempts(row.deliveries), row.consumer,
			row.due && state !== 'dead' && <Time ms={Number(row.due)} now={now} />,
			row.failed && <Time ms={Number(row.failed)} now={now} />,
			row.error,
			writable && buttons({ grp, state, ...row }),
		])} />;

	const frame: Omit<Page, 'body'> = {
		title: `Job ${id}`, trail: [['Streams', '/streams'], [stream, link('/stream', { stream })]],
	};

	if (params.acted !== undefined && !payload && rows?.every((row) => row.state in MEANINGS))
		return { ...frame, body: movedOn(stream, params.acted) };
	return {
		...frame,
		// The id of a delayed entry is not a time, and an unknown id may never have been added.
		tools: (entry ?? dead) && <span class="muted">Added {timestamp(idTime(id))}</span>,
		body: <>
			<LetterLink of={origin} />
			<Card title="State in each group">
				{total > 0 ? <div class="dense groups">{table}</div>
					: <Empty title={rows ? 'This stream has no consumer groups'
						: 'The lookup took too long, or is not permitted'} />}
				{total > MAX_GROUPS &&
					<Note>Showing {MAX_GROUPS} of {number(total)} groups, dead jobs first.</Note>}
			</Card>
			<Card title="Payload"
				tools={payload && <span class="muted">{bytes(payload.size)}</span>}>
				{payload ? <Json text={payload.text} /> : <Empty title="Not in the stream">
					It was deleted or trimmed, or never added. A delayed entry gets a new id when it
					is due.
				</Empty>}
				{payload && !payload.complete && <Note>
					Showing the first {number(MAX_EDIT_BYTES)} characters. Read the rest in SQL.
				</Note>}
				{payload && !payload.editable && repairable && <Note>
					Only jobs of up to {bytes(MAX_EDIT_BYTES)} that were added as JSON can be
					corrected here. Replace this one in SQL.
				</Note>}
			</Card>
		</>,
	};
}
