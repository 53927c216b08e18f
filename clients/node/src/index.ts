export { add, addMany, type AddManyOptions, type AddOptions } from './add';
export type { Duration } from './arguments';
export type { Connection, QueryFunction } from './caller';
export { drain, type DrainOptions } from './drain';
export {
	type BatchOptions, Fatal, type Job, type JobDb, type Policy, type Queues, Retry, Snooze,
	type TransactionalJob, type WorkOptions,
} from './job';
export { schedule, type Schedule, type ScheduleOptions } from './schedule';
export { work, workBatch, type Worker } from './work';
