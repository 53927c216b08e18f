// Runs the built site's own search, and checks that each guide is the first hit for its subject.
import { readdirSync, readFileSync } from 'node:fs';
import { createContext, runInContext } from 'node:vm';

const subjects = {
	webhooks: ['webhook', 'webhooks'],
	rollup: ['rollup', 'rollups', 'materialized view'],
	'after-commit': ['after commit', 'work after a commit', 'asynchronous trigger'],
	testing: ['test', 'testing'],
	importing: ['import', 'CSV', 'import JSON Lines', 'BOM'],
	archiving: ['archive', 'archiving'],
	searching: ['search by a field', 'index on a field'],
	deploying: ['deploy', 'deployment', 'deploy console', 'tracing', 'OpenTelemetry', 'Sentry'],
	'from-redis': ['migrate', 'migrate from Redis'],
	dashboards: ['dashboard', 'Grafana'],
	sharding: ['shard', 'sharding'],
	citus: ['Citus'],
	orms: ['ORM'],
	django: ['Django tasks'],
	fastapi: ['FastAPI'],
	rails: ['Rails', 'Active Job'],
	periodic: ['periodic jobs'],
	erasing: ['erase', 'GDPR'],
};

const root = new URL('../../', import.meta.url);
const read = (file) => readFileSync(new URL(`build/site/search/${file}`, root), 'utf8');

// As much of a web worker as the search needs.
const worker = createContext({
	console: { log() {} },
	postMessage() {},
	importScripts: (...files) => files.forEach((file) => runInContext(read(file), worker)),
});

worker.importScripts('worker.js');
worker.onJSONLoaded.call({ responseText: read('search_index.json') });

const problems = readdirSync(new URL('docs/guides', root)).flatMap((file) => {
	const guide = file.replace(/\.md$/, '');

	if (!subjects[guide]) return [`${file}: no subject to search for`];
	return subjects[guide]
		.map((query) => [query, worker.search(query)[0]?.location])
		.filter(([, first]) => !first?.startsWith(`guides/${guide}.html`))
		.map(([query, first]) => `${file}: a search for "${query}" finds ${first} first`);
});

if (problems.length > 0) {
	console.error(problems.join('\n'));
	process.exit(1);
}
