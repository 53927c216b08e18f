export { add, type AddOptions } from './add';
export { Fatal, type Job, type Policy, type TransactionalJob, type WorkOptions } from './job';
export { work, type Worker } from './work';
