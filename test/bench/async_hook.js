// The CPU time of an await in a Node process, with and without a handler's open savepoint.
//
//	clients/build.sh node && node test/bench/async_hook.js
const { enter, leave } = require('../../build/clients/node/dist/scope');

const AWAITS = 100_000;

async function measure(name) {
	const rounds = [];

	while (rounds.length < 5) {
		const before = process.cpuUsage();

		for (let n = 0; n < AWAITS; n++) await Promise.resolve();
		const { user, system } = process.cpuUsage(before);
		rounds.push((user + system) / AWAITS);
	}
	console.log(`${name}: ${rounds.sort((a, b) => a - b)[2].toFixed(2)} µs`);
}

async function main() {
	await measure('no savepoint');
	await enter(main, [{}]);
	await measure("the transaction's own code");
	leave(main);
	await new Promise(setImmediate);
	void enter(main, [{}]);
	await measure('other code');
	leave(main);
	await measure('afterwards');
}

void main();
