// Replaces every page on a follower or a stale copy, whose views would look merely empty.
import { Card } from '../layout.js';
import { Status } from '../queue.js';
import type { Page, Request } from '../request.js';

/** Undefined if the database serves its streams. */
export async function closedPage({ db }: Request): Promise<Page | undefined> {
	// EXISTS saves judging the queues of any other database.
	const [verdict] = await db.optional(() =>
		db.rows<Record<'status' | 'reason' | 'detail', string>>(`
			SELECT status, reason, detail FROM stream.health
			WHERE stream IS NULL AND EXISTS (SELECT FROM stream.following)`)) ?? [];

	return verdict && {
		title: 'The streams of this database are closed',
		body: <Card><div class="verdict padded"><Status of={verdict} /></div></Card>,
	};
}
