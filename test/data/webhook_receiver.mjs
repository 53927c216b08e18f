// The tenants' endpoints for the guide on webhooks.  Prints each request as a line of JSON.
// /flaky fails once, /gone always, and /slow answers only once this process has had SIGHUP.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';

const recovered = once(process, 'SIGHUP');
const open = {};
let failures = 1;

const server = createServer(async (request, response) => {
	const { url: path, headers } = request;
	const body = await text(request);

	open[path] = (open[path] ?? 0) + 1;
	console.log(JSON.stringify({
		path, body, open: open[path], key: headers['idempotency-key'], signature: headers['x-signature'],
	}));
	if (path === '/slow') await recovered;
	if (path === '/gone') response.statusCode = 410;
	if (path === '/flaky' && failures-- > 0) response.statusCode = 503;
	open[path]--;
	response.end();
});

server.listen(0, '127.0.0.1', () => console.log(`port ${server.address().port}`));
