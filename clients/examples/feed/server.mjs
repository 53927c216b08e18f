// Serves the stream "events" as server-sent events, on the port in PORT.  A client resumes after
// its Last-Event-ID, and gets the event "reset" if retention may have removed entries after that.
// Add your own authentication.  If the listening connection breaks, the process ends: restart it.
import { once } from 'node:events';
import { createServer } from 'node:http';
import pg from 'pg';

const STREAM = 'events';
const KEEP_ALIVE_MS = 15_000;

// Unlike xrange, xread never passes an entry that has yet to commit.  jsonb has no line breaks.
const READ = 'SELECT id::text, fields::jsonb::text AS data FROM stream.xread($1, $2, count => 100)';
const TAIL = 'SELECT stream.xtail($1)::text AS id';
const STATE = `SELECT entries_added AS added, entries_added - length AS removed,
		last_id <= $2::stream.streamid AS current,
		stream.xcount($1::stream.stream, '-', $2::stream.streamid) AS older,
		(SELECT count(*) FROM stream.groups g,
			stream.xpending($1::stream.stream, grp, '-', $2::stream.streamid)
		 WHERE g.stream = $1::stream.stream) AS pending
	FROM stream.streams WHERE stream = $1::stream.stream`;

const pool = new pg.Pool().on('error', console.error);
const query = async (sql, ...values) => (await pool.query(sql, [STREAM, ...values])).rows;

// All clients share this connection while they wait.
const listener = new pg.Client().setMaxListeners(0);

await listener.connect();
await listener.query(`LISTEN "stream.${STREAM}"`);

async function feed(response, position, closed) {
	const send = (text) => response.write(text) || once(response, 'drain', { signal: closed });
	let behind = 0; // at least this many entries were added up to the position

	position ??= (await query(TAIL))[0].id;
	await send(`id: ${position}\n\n`);
	while (!closed.aborted) {
		// The wait begins before the read, so that no notification falls between the two.
		const signal = AbortSignal.any([closed, AbortSignal.timeout(KEEP_ALIVE_MS)]);
		const woken = once(listener, 'notification', { signal }).catch((error) => {
			if (!signal.aborted) throw error;
		});
		const entries = await query(READ, position);

		// Retention removes the oldest entries first, apart from those that a group has pending.
		// Check after the read, which it may overtake.
		const [state] = await query(STATE, position);
		const [removed, older] = [Number(state?.removed), Number(state?.older)];

		if (state?.current) behind = Number(state.added);
		if (removed > 0 && older <= Number(state.pending) && removed + older > behind) {
			position = (await query(TAIL))[0].id;
			behind = removed + older;
			await send(`event: reset\nid: ${position}\ndata:\n\n`);
		} else if (entries.length > 0) {
			await send(entries.map(({ id, data }) => `id: ${id}\ndata: ${data}\n\n`).join(''));
			position = entries.at(-1).id;
			behind += entries.length;
		} else {
			await send(':\n\n'); // proxies close a silent connection
			await woken;
		}
	}
}

const server = createServer((request, response) => {
	const position = request.headers['last-event-id'];
	const closing = new AbortController();

	if (position !== undefined && !/^\d{1,19}-\d{1,19}$/.test(position)) {
		response.writeHead(400).end('Last-Event-ID is not an id of this feed\n');
		return;
	}
	response.on('close', () => closing.abort());
	response.writeHead(200, { 'Content-Type': 'text/event-stream', 'Cache-Control': 'no-store' });

	// After an error, the browser reconnects and resumes.
	feed(response, position, closing.signal)
		.catch((error) => closing.signal.aborted || console.error(error))
		.finally(() => response.end());
});

server.listen(process.env.PORT ?? 8080, '127.0.0.1', () => console.log(server.address().port));
