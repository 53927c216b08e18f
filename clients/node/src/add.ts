/** A client or pool of node-postgres. */
interface Queryable {
	query(sql: string, values: string[]): Promise<unknown>;
}

/** A Knex instance or transaction. */
interface Knex {
	raw(sql: string, values: string[]): PromiseLike<unknown>;
}

export interface AddOptions {
	/** When the job is due.  It gets a new id then. */
	at?: Date;
}

const NOW = 'SELECT stream.xadd($1, stream.pack_text($2))::text AS id';
const LATER = 'SELECT stream.xschedule($1, stream.pack_text($2), $3)::text AS id';

/** Appends `data` as JSON and returns its id.  It joins the transaction that `db` has open. */
export async function add(
	db: Queryable | Knex, stream: string, data: unknown, { at }: AddOptions = {},
): Promise<string> {
	const json = JSON.stringify(data) as string | undefined;
	if (json === undefined) throw new TypeError(`a job's data must be JSON, not ${typeof data}`);

	const sql = at ? LATER : NOW;
	const values = at ? [stream, json, at.toISOString()] : [stream, json];
	const result = await ('raw' in db
		? db.raw(sql.replace(/\$\d/g, '?'), values)
		: db.query(sql, values));
	return (result as { rows: [{ id: string }] }).rows[0].id;
}
