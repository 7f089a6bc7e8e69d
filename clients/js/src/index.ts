/** Runs your functions and programs on a cluster of browsers. */

export type { Call } from './calls.ts';
export { Cluster } from './cluster.ts';
export type { CallOptions, ClusterOptions, RunOptions, Submitted } from './cluster.ts';
export { ClusterError, RemoteError, RemoteStack } from './errors.ts';
export type { ItemError } from './errors.ts';
export type { RunningJob, Uses } from './functions.ts';
export type { Abortable, AccessOptions, Checks, Job, JobOptions, JobStatus, Reducer, Requirements } from './jobs.ts';
export type { JobCondition } from './notices.ts';
export type { LogLine } from './logs.ts';
export type { Items } from './mapping.ts';
export type { FileContent, Files } from './programs.ts';
export type { Order, Outcome } from './results.ts';
export type { Dataset, Reading } from './storage.ts';
