// Prints a stream's notifications through postgres.js, and counts how often that has begun to listen.
import postgres from 'postgres';

let times = 0;
await postgres().listen(
	'stream.news',
	(id) => console.log(`notified ${id}`),
	() => console.log(`listening ${++times}`),
);
