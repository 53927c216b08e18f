// The connections that the application passes to add, addMany and drain.

/** A client or pool of node-postgres, or a TypeORM manager. */
type Queryable = { query(sql: string, values: string[]): Promise<unknown> };

/** A Knex instance or transaction. */
type Knex = { raw(sql: string, values: string[]): PromiseLike<unknown> };

/** Runs a statement with the parameters $1, $2 and so on, and returns its rows or `{ rows }`. */
export type QueryFunction = (sql: string, values: string[]) => PromiseLike<unknown>;

export type Connection = Queryable | Knex | QueryFunction;

const ADVICE = 'pass a client of node-postgres or Knex, or a function (sql, values) => rows';

const has = (db: unknown, method: string): boolean =>
	typeof (db as Record<string, unknown> | undefined)?.[method] === 'function';

export const isPgClient = (db: unknown): boolean => has(db, 'query') && has(db, 'escapeLiteral');

function queryFunction(db: Connection): QueryFunction {
	if (has(db, 'raw')) {
		return (sql, values) => (db as Knex).raw(sql.replace(/\$\d/g, '?'),
			Array.from(sql.matchAll(/\$(\d)/g), ([, n]) => values[Number(n) - 1] as string));
	}
	if (has(db, 'query')) return (sql, values) => (db as Queryable).query(sql, values);

	// The sql of postgres.js is a function too, but a template tag.
	if (typeof db === 'function' && !has(db, 'unsafe')) return db;
	throw new TypeError(`this connection is of an unknown kind; ${ADVICE}`);
}

/** Returns a function that runs a statement on `db`.  Throws if `db` is not a connection. */
export function runner(db: Connection): <Row>(sql: string, values?: string[]) => Promise<Row[]> {
	const query = queryFunction(db);

	return async <Row>(sql: string, values: string[] = []) => {
		const result = await query(sql, values);
		const rows = Array.isArray(result) ? result : (result as { rows?: unknown })?.rows;

		if (!Array.isArray(rows) || rows.some(Array.isArray)) {
			throw new TypeError('the connection has not returned rows as objects, but may have ' +
				`run the statement; ${ADVICE}`);
		}
		return rows as Row[];
	};
}
