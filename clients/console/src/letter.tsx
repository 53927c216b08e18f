// A dead letter is an entry of the dead-letter queue.  Its fields name the job that it stands for.
import type { FC } from 'hono/jsx';
import { link } from './request.js';

export type Origin = Record<'origin_stream' | 'origin_id', string | null>;

/** The columns of Origin, for the rows that meet a condition in a query with the column fields. */
export const originOf = (condition: string): string => `
	CASE WHEN ${condition} THEN left(fields ->> 'dead-stream', 1000) END AS origin_stream,
	CASE WHEN ${condition} THEN left(fields ->> 'dead-id', 50) END AS origin_id`;

export const LetterLink: FC<{ of?: Origin }> = ({ of }) =>
	!of?.origin_stream || !of.origin_id || !/^\d+-\d+$/.test(of.origin_id) ? null : (
		<small class="letter">
			Dead letter of{' '}
			<a href={link('/job', { stream: of.origin_stream, id: of.origin_id })}>
				job {of.origin_id} in <bdi>{of.origin_stream}</bdi>
			</a>
		</small>
	);
