/** Runs your functions and programs on a cluster of browsers. */

export type { Call } from './calls.js';
export { Cluster } from './cluster.js';
export type { CallOptions, ClusterOptions, RunOptions, Submitted } from './cluster.js';
export { ClusterError, RemoteError, RemoteStack } from './errors.js';
export type { ItemError } from './errors.js';
export type { RunningJob, Uses } from './functions.js';
export type { Abortable, AccessOptions, Checks, Job, JobOptions, JobStatus, Reducer, Requirements } from './jobs.js';
export type { JobCondition } from './notices.js';
export type { LogLine } from './logs.js';
export type { Items } from './mapping.js';
export type { FileContent, Files } from './programs.js';
export type { Order, Outcome } from './results.js';
export type { Dataset, Reading } from './storage.js';
