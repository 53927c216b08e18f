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

/** While producers run, the counts grow all the time, and a question must still come to an end. */
const GROWTH = 1.1;

/** What a question has named: the policy, the entries, the unfinished jobs, and where they end. */
const consentTo = (texts: Params, { entries, unfinished, below }: Loss): string =>
	`${fingerprint([texts, !unfinished])} ${entries} ${unfinished?.jobs ?? entries} ${below}`;

/** The part of a loss that the user has agreed to.  Undefined if that takes a new question. */
async function agreedPart({ db, params }: Request, texts: Params,
	loss: Loss): Promise<Loss | undefined> {
	const [policy, entries, jobs, below] = (params.confirmed ?? '').split(' ');
	const [policyNow, entriesNow, jobsNow] = consentTo(texts, loss).split(' ');
	const covered = policy === policyNow && Number(jobsNow) <= Number(jobs) * GROWTH
		&& Number(entriesNow) <= Number(entries) * GROWTH;

	if (!covered) return undefined;
	const end = await db.value('SELECT least($1::stream.streamid, $2::stream.streamid)',
		below, loss.below);

	return { ...loss, below: end! };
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
	const agreed = loss.entries === 0 ? loss : await agreedPart(request, texts, loss);

	if (!agreed)
		throw new Question(
			await lossPage(request, loss, summary(edited, texts), consentTo(texts, loss)));
	return commitLoss(db, stream, texts, agreed);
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
