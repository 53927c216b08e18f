// The first few of the jobs that a confirmation has counted.
import type { Child } from 'hono/jsx';
import type { Database } from './database.js';
import { number } from './format.js';
import { Note, Table } from './layout.js';
import { Preview, previewOf, unpacking } from './payload.js';
import { link } from './request.js';

export const SAMPLE_JOBS = 5;

type Row = { id: string } & Record<'preview' | 'size', string | null>;

/** source has the columns id and fields.  In it, $1 is the stream and $2 an id; values follow. */
export async function sampleOf(db: Database, stream: string, ids: string[], total: number,
	source: string, ...values: string[]): Promise<Child> {
	const rows: Row[] = [];

	for (const id of ids.slice(0, SAMPLE_JOBS))
		rows.push(...await unpacking(db, (json) => db.rows<Row>(`
			SELECT id, ${previewOf(json)} AS preview, pg_column_size(fields) AS size
			FROM ${source} LIMIT 1`, stream, id, ...values)));
	return rows.length > 0 && (
		<div class="sample">
			<Table columns={[['Id', 'id'], ['Payload', 'wide']]} rows={rows.map((row) => [
				<a href={link('/job', { stream, id: row.id })}>{row.id}</a>,
				<Preview text={row.preview} size={row.size} />,
			])} />
			{total > rows.length && <Note>And {number(total - rows.length)} more.</Note>}
		</div>
	);
}
