// The statements of the table queues, by the name in the comment before each.
const { readFileSync } = require('node:fs');

const SQL = Object.fromEntries([...readFileSync(`${__dirname}/workers.sql`, 'utf8')
	.matchAll(/^-- (\w+):.*\n(?:--.*\n)*((?:.+\n)+)/gm)].map(([, name, text]) => [name, text]));
const statement = (name, batch) => ({ name, text: SQL[name].replace(':batch', batch) });

module.exports = { SQL, statement };
