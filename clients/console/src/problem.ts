// Errors, as the user is told about them.
import type { ContentfulStatusCode } from 'hono/utils/http-status';
import pg from 'pg';

export class Problem extends Error {
	constructor(
		readonly status: ContentfulStatusCode,
		message: string,
		readonly hint?: string,
		readonly detail?: string,
	) {
		super(message);
	}
}

// By SQLSTATE or its class.  The server's own hint takes precedence.
const SQL_ERRORS: Record<string, [ContentfulStatusCode, string?]> = {
	'22': [400],
	'25006': [403, 'This database is read-only. Connect the console to the primary.'],
	'28': [401],
	'3D000': [503, 'Set PGDATABASE to the database that has your streams.'],
	'40': [409, 'Nothing was changed. Try again.'],
	'42501': [403, 'The owner of the stream can grant privileges with stream.xgrant().'],
	'42704': [404, 'It may have been dropped or renamed.'],
	'53': [503],
	'54': [400],
	'55': [409],
	'55P03': [409, 'Another transaction is using this queue. Nothing was changed; try again.'],
	'57': [503],
	'57014': [503, 'Try again, or start the console with a higher --timeout.'],
};

export const sqlState = (error: unknown): string =>
	(error instanceof pg.DatabaseError && error.code) || '';

export function describe(error: unknown): Problem {
	if (error instanceof Problem) return error;
	if (!(error instanceof pg.DatabaseError))
		return new Problem(500, error instanceof Error ? error.message : String(error));

	const code = sqlState(error);
	const [status, hint] = SQL_ERRORS[code] ?? SQL_ERRORS[code.slice(0, 2)] ?? [500];
	return new Problem(status, error.message, error.hint ?? hint, error.detail);
}
