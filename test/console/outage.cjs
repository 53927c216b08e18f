// The database stops and starts again under open pages.
const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');
const { addJobs, connect, fail, jobs, scenario, sql, Tab } = require('./desk.cjs');

const pgCtl = (action) => assert.equal(
	spawnSync('pg_ctl', [action, '--log', process.env.SERVER_LOG], { stdio: 'ignore' }).status, 0);

scenario('open pages outlast a restart of the database, and keep their text', async (tab) => {
	const [list, settings] = [await Tab.open(), await Tab.open()];

	await addJobs('restart', 2);
	await fail('restart');
	await tab.visit('/correct', { stream: 'restart', id: '1-0' });
	await tab.fill({ payload: '{"n": "my work"}' });
	await settings.visit('/settings', { stream: 'restart' });
	await settings.fill({ rate: '7' });

	pgCtl('stop');
	try {
		const response = await list.visit('/jobs', { stream: 'restart', refresh: '1' });
		assert.deepEqual([response.status(), response.headers().refresh], [503, '10']);
		await list.visit('/jobs', { stream: 'restart' });
		await list.shows(/Cannot connect to the database/);
		await tab.click('Save and retry');
		await tab.shows(/Cannot connect to the database/);
		assert.equal(await tab.page.inputValue('textarea'), '{"n": "my work"}');
		await settings.click(/^Save/);
	} finally {
		pgCtl('start');
		await connect();
	}

	// This waits until the streams are loaded.
	assert.equal(await sql("SELECT stream.xlen('restart')"), '2');
	await tab.click('Try again');
	// A restart forgets when a parked job died, so it may have died again.
	await tab.shows(/The job has changed/);
	await tab.click('Save and retry');
	await tab.shows(/Replaced job 1-0[^]*my work/);
	await settings.click('Try again');
	await settings.shows(/Saved. Rate limit: 7/);
	await list.page.reload();
	await list.shows(/Waiting 1[^]*Dead 1/);
	assert.equal(await jobs('restart', 'dead'), '1');
});
