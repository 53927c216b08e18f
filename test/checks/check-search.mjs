// Runs the built site's own search, and checks that each guide is the first hit for its subject.
import { readdirSync, readFileSync } from 'node:fs';
import { createContext, runInContext } from 'node:vm';

const subjects = {
	'guides/dashboards': ['dashboard', 'Grafana', 'rollup', 'rollups', 'materialized view'],
	'guides/deploying':
		['deploy', 'deployment', 'deploy console', 'tracing', 'OpenTelemetry', 'Sentry'],
	'guides/frameworks': ['ORM', 'Django tasks', 'FastAPI', 'Rails', 'Active Job'],
	'guides/testing': ['test', 'testing'],
	'guides/webhooks': ['webhooks', 'delivering webhooks'],
	clients: ['periodic jobs'],
	migrating: ['migrate', 'migrate from Redis'],
	patterns: ['index on a field'],
	reading: ['search by a field'],
	retention: ['archive', 'archiving', 'erase', 'GDPR'],
	scaling: ['shard', 'sharding', 'Citus'],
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

const problems = Object.entries(subjects).flatMap(([page, queries]) => queries
	.map((query) => [query, worker.search(query)[0]?.location])
	.filter(([, first]) => !first?.startsWith(`${page}.html`))
	.map(([query, first]) => `${page}.md: a search for "${query}" finds ${first} first`));

for (const file of readdirSync(new URL('docs/guides', root))) {
	if (!subjects[`guides/${file.replace(/\.md$/, '')}`]) {
		problems.push(`${file}: no subject to search for`);
	}
}

if (problems.length > 0) {
	console.error(problems.join('\n'));
	process.exit(1);
}
