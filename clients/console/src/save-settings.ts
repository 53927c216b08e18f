// The action of the settings form.  It asks first if the new retention policy deletes entries.
import type { Action } from './actions.js';
import { fingerprint, refuseIfChanged } from './form.js';
import { plural } from './format.js';
import { lossPage } from './pages/loss.js';
import { Declined, Problem, Question } from './problem.js';
import { link, type Params, type Request, required } from './request.js';
import { commitLoss, type Loss, lossUnder } from './retention.js';
import {
	declare, editOf, loadSettings, RETENTION, type Setting, SETTINGS, valueText,
} from './settings.js';

/** The declaring calls would create what has been dropped meanwhile. */
function refuseIfCreated(created?: string): void {
	if (created === 't') throw new Problem(404, 'The queue no longer exists.');
}

const summary = (settings: Setting[], texts: Params): string =>
	settings.map((each) => `${each.label}: ${valueText(each, texts[each.name]!)}.`).join(' ');

/** On a busy stream, finished entries pass a limit all the time, so their number may grow a bit. */
const FINISHED_GROWTH = 1.1;

/** What a question has named: the policy, the entries, and the unfinished jobs among them. */
const consentTo = (texts: Params, { entries, unfinished }: Loss): string =>
	`${fingerprint([texts, !unfinished])} ${entries} ${unfinished?.jobs ?? entries}`;

function covers(given: string, needed: string): boolean {
	const [policy, entries, jobs] = given.split(' ');
	const [policyNow, entriesNow, jobsNow] = needed.split(' ');

	return policy === policyNow && Number(jobsNow) <= Number(jobs)
		&& Number(entriesNow) <= Number(entries) * FINISHED_GROWTH;
}

/** Returns the number of entries that it has deleted. */
async function saveRetention(request: Request, edited: Setting[], texts: Params): Promise<number> {
	const { db, params } = request;
	const stream = required(params, 'stream');

	refuseIfCreated(await declare(edited, texts,
		(options) => db.value('SELECT stream.xdeclare($1, $2)', stream, options)));
	// That may have waited for another change.  Our own appears only at commit.
	refuseIfChanged(params, await loadSettings(db, stream, required(params, 'grp')),
		'The settings have');
	const loss = await lossUnder(db, stream, texts);
	const consent = consentTo(texts, loss);

	if (loss.entries > 0 && !covers(params.confirmed ?? '', consent))
		throw new Question(await lossPage(request, loss, summary(edited, texts), consent));
	return commitLoss(db, stream, texts, loss);
}

export const saveSettings: Action = async (request) => {
	const { db, params } = request;
	const stream = required(params, 'stream');
	const grp = required(params, 'grp');
	const next = link('/settings', { stream, grp });
	const texts = await loadSettings(db, stream, grp);

	if (params.declined !== undefined) throw new Declined();
	refuseIfChanged(params, texts, 'The settings have');
	const edited = SETTINGS.filter((each) => editOf(params, each) !== undefined);
	const retention = edited.filter((each) => RETENTION.includes(each));
	const own = edited.filter((each) => !RETENTION.includes(each));
	const saveOwn = async () => refuseIfCreated(await declare(own, texts,
		(options) => db.value('SELECT stream.xgroup_declare($1, $2, $3)', stream, grp, options)));

	if (edited.length === 0) return { notice: 'Nothing was changed.', next };
	for (const each of edited) texts[each.name] = editOf(params, each);
	// No question is asked about a form that is invalid anyway.
	await db.rehearse(saveOwn);
	const deleted = retention.length > 0 ? await saveRetention(request, retention, texts) : 0;
	await saveOwn();
	return {
		notice: `Saved. ${summary(edited, texts)}${
			deleted > 0 ? ` Deleted ${plural(deleted, 'entry', 'entries')}.` : ''}`,
		next,
	};
};
