// Finds the statements that begin or end a transaction, or concern a savepoint, in a handler's SQL.

export interface Control {
	kind: 'BEGIN' | 'COMMIT' | 'ROLLBACK' | 'PREPARE' | 'SAVEPOINT' | 'RELEASE' | 'ROLLBACK TO';
	/** What follows the keywords, such as an isolation level, AND CHAIN or a savepoint's name. */
	rest: string;
	/** Its place in the text, without the semicolon. */
	start: number;
	end: number;
}

interface Token {
	word: string;
	start: number;
	end: number;
}

const KEYWORD = /\b(begin|start|commit|end|rollback|abort|prepare|savepoint|release)\b/i;
const KINDS = new Map<string, Control['kind']>([
	['BEGIN', 'BEGIN'], ['START', 'BEGIN'], ['COMMIT', 'COMMIT'], ['END', 'COMMIT'],
	['ROLLBACK', 'ROLLBACK'], ['ABORT', 'ROLLBACK'], ['PREPARE', 'PREPARE'],
	['SAVEPOINT', 'SAVEPOINT'], ['RELEASE', 'RELEASE'],
]);

const LETTER = 'a-z_\\u0080-\\uffff';
const TOKEN = new RegExp([
	/--[^\n\r]*|\/\*/.source,
	/e'[^'\\]*(?:(?:\\[^]|'')[^'\\]*)*'|'[^']*'|"[^"]*"/.source,
	`(\\$(?:[${LETTER}][${LETTER}\\d]*)?\\$)`,
	`[${LETTER}][${LETTER}\\d$]*`,
	'\\S',
].join('|'), 'gi');

/** Block comments nest. */
function endOfComment(sql: string, start: number): number {
	const marks = /\/\*|\*\//g;

	marks.lastIndex = start;
	for (let depth = 1; depth > 0;) {
		const mark = marks.exec(sql);

		if (!mark) return sql.length;
		depth += mark[0] === '/*' ? 1 : -1;
	}
	return marks.lastIndex;
}

function* tokens(sql: string): Generator<Token> {
	for (let end = 0; ;) {
		TOKEN.lastIndex = end;
		const match = TOKEN.exec(sql);

		if (!match) return;
		const [text, dollarTag] = match;
		end = TOKEN.lastIndex;
		if (dollarTag) {
			const closing = sql.indexOf(dollarTag, end);
			end = closing < 0 ? sql.length : closing + dollarTag.length;
		}
		if (text === '/*') {
			end = endOfComment(sql, end);
		} else if (!text.startsWith('--')) {
			yield { word: text.toUpperCase(), start: match.index, end };
		}
	}
}

/** The semicolons between a function's BEGIN ATOMIC and its END do not end the statement. */
function* statements(sql: string): Generator<Token[]> {
	let statement: Token[] = [];
	let inBody = false;

	for (const token of tokens(sql)) {
		const last = statement.at(-1)?.word;

		if (token.word === 'ATOMIC' && last === 'BEGIN') inBody = statement[0]?.word === 'CREATE';
		if (token.word === 'END' && (last === ';' || last === 'ATOMIC')) inBody = false;
		if (token.word !== ';' || inBody) {
			statement.push(token);
		} else {
			yield statement;
			statement = [];
		}
	}
	yield statement;
}

/** If the text is a BEGIN with more statements after it, the end of that BEGIN. */
export function endOfLeadingBegin(sql: string, [control]: Control[]): number | undefined {
	if (control?.kind !== 'BEGIN') return undefined;
	const [first, second] = [...statements(sql)].filter(({ length }) => length > 0);

	return second && first![0]!.start === control.start ? control.end : undefined;
}

export const isTransactionControl = ({ kind }: Control): boolean =>
	!['SAVEPOINT', 'RELEASE', 'ROLLBACK TO'].includes(kind);

export function findControls(sql: string): Control[] {
	const found: Control[] = [];

	if (!KEYWORD.test(sql)) return found;
	for (const [first, ...others] of statements(sql)) {
		const kind = first && KINDS.get(first.word);

		if (!kind) continue;
		const words = others.map(({ word }) => word);
		if (kind === 'PREPARE' && words[0] !== 'TRANSACTION') continue;
		if (words[0] === 'TRANSACTION' || words[0] === 'WORK') words.shift();
		if (words[0] === 'PREPARED') continue;
		const to = words[0] === 'TO';
		if (to || kind === 'RELEASE') words.splice(0, words.length - 1);
		found.push({
			kind: to ? 'ROLLBACK TO' : kind,
			rest: words.join(' ').replace(/AND NO CHAIN|"/g, ''),
			start: first.start, end: (others.at(-1) ?? first).end,
		});
	}
	return found;
}
