// Errors, as the user is told about them.
import type { ContentfulStatusCode } from 'hono/utils/http-status';
import pg from 'pg';
import { isForSql } from './labels.js';
import type { Page } from './request.js';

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

/** The form comes back with this field marked. */
export class InvalidField extends Problem {
	constructor(readonly field: string, message: string, hint?: string) {
		super(400, message, hint);
	}
}

/** The user has said no.  The form comes back, but nothing is wrong. */
export class Declined extends Problem {
	constructor() {
		super(200, 'Nothing was saved.', 'Your changes are still in the form.');
	}
}

export const isAbout = (problem: Problem | undefined, field: string): boolean =>
	problem instanceof InvalidField && problem.field === field;

/** Rolls an action back, and shows a page that asks whether to go ahead. */
export class Question extends Error {
	constructor(readonly page: Page) {
		super(page.title);
	}
}

// By SQLSTATE or its class.  The server's own hint takes precedence, unless it is about SQL.
const SQL_ERRORS: Record<string, [ContentfulStatusCode, string?]> = {
	'22': [400],
	'25006': [403, 'This database is read-only. Connect the console to the primary.'],
	'28': [401],
	'3D000': [503, 'Set PGDATABASE to the database that has your streams.'],
	'40': [409, 'Nothing was changed. Try again.'],
	'42501': [403, 'Ask the owner of the stream for the privilege.'],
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
	return new Problem(status, error.message,
		error.hint && !isForSql(error.hint) ? error.hint : hint, error.detail);
}
