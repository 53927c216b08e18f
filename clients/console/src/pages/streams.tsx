// All streams, including those without a consumer group.
import { bytes, idTime, number } from '../format.js';
import { Card, Empty, NameFilter, offsetOf, PAGE_ROWS, Pager, Table, Time } from '../layout.js';
import { link, type Page, type Request } from '../request.js';

type Row = Record<'stream' | 'owner' | 'length' | 'bytes' | 'last_id' | 'total', string>;

export async function streamsPage({ db, params }: Request): Promise<Page> {
	const streams = await db.rows<Row>(`
		SELECT stream, owner, length, bytes, last_id, count(*) OVER () AS total
		FROM stream.streams WHERE strpos(lower(stream), lower($1)) > 0
		ORDER BY stream LIMIT ${PAGE_ROWS} OFFSET $2`, params.name ?? '', offsetOf(params));

	const table = <Table
		columns={[['Stream', 'wide'], ['Owner'], ['Entries', 'n'], ['In memory', 'n'],
			['Last entry', 'n']]}
		rows={streams.map((row) => [
			<a class="name" href={link('/stream', { stream: row.stream })}>{row.stream}</a>,
			row.owner, number(row.length), bytes(row.bytes),
			row.last_id === '0-0' ? 'never' : <Time ms={idTime(row.last_id)} now={db.server.now} />,
		])} />;
	const empty = params.name || params.offset
		? <Empty title="No stream matches"><a href="/streams">Show all streams</a></Empty>
		: <Empty title="No streams yet">Your role needs SELECT on a stream to see it.</Empty>;

	return {
		title: 'Streams',
		body: (
			<Card tools={<NameFilter name={params.name} />}>
				{streams.length > 0 ? table : empty}
				<Pager path="/streams" params={params} total={Number(streams[0]?.total ?? 0)} />
			</Card>
		),
	};
}
