// Saves the console's pages into the given folder: light, dark, and on a phone.
const { newPage, startBrowser, startConsole } = require('./harness.cjs');

const LOOKS = {
	light: { viewport: { width: 1200, height: 730 } },
	dark: { viewport: { width: 1200, height: 730 }, colorScheme: 'dark' },
	phone: { viewport: { width: 390, height: 1100 } },
};

async function main(folder) {
	const [{ url }, browser] = await Promise.all([startConsole(), startBrowser()]);

	for (const [look, options] of Object.entries(LOOKS)) {
		const page = await newPage(browser, options);
		const save = async (name) => {
			await page.waitForLoadState();
			await page.screenshot({ path: `${folder}/${name}-${look}.png` });
		};
		const follow = (name) => page.getByRole('link', { name, exact: true }).first().click();

		await page.goto(url);
		await save('queues');
		await follow('orders / billing');
		await page.locator('.trail a').last().click();
		await save('stream');
		await follow('billing');
		await save('queue');
		await follow('Settings');
		await save('settings');
		await follow('Jobs');
		await save('jobs');
		await page.locator('td.id a').click();
		await save('job');
		await follow('Correct and retry');
		await save('correct');
	}
	await browser.close();
	process.exit();
}

main(process.argv[2]);
