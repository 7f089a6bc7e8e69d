// Formatting of numbers, durations and job states. The formats that Rust's views show too come from `src/format.rs`.

export { format_count as count, format_counted as counted, format_duration as duration, format_time_left as left } from '{{sibling:client.js}}';

const three = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

/**
 * Formats a number with three significant digits: `1.23M`.
 * @param {number} number
 */
export const brief = (number) => (Math.abs(number) < 10000 ? three.format(number) : short.format(number));

/**
 * Formats an age: `just now`, `5 min ago`, `3 h ago`, `2 d ago`.
 * @param {number} ms
 */
export const ago = (ms) => {
  const minutes = Math.floor(ms / 60000);
  if (minutes < 1) return 'just now';
  if (minutes < 60) return `${minutes} min ago`;
  return minutes < 1440 ? `${Math.floor(minutes / 60)} h ago` : `${Math.floor(minutes / 1440)} d ago`;
};

/**
 * Returns a job's status in one or two words. It refines `JobStatus::word` of `shared`, whose words are those of the API.
 * @param {{ status: string, controlState: string, waiting?: string, task?: any }} job
 */
export const statusOf = ({ status, controlState, waiting, task }) => {
  const { total, failed } = task?.shards ?? {};
  if (status === 'done' && failed > 0) return failed === total ? 'failed' : 'partly failed';
  if (controlState === 'cancelled') return controlState;
  if (status === 'running' || status === 'queued') return controlState === 'paused' ? 'paused' : waiting ? 'waiting' : status;
  return status;
};

/** Why a job is labelled `waiting`; empty for any other job.
 * @param {{ status: string, controlState: string, waiting?: string }} job */
export const waitReason = (job) => {
  if (statusOf(job) !== 'waiting') return '';
  return `Waiting for ${job.waiting === 'no worker' ? 'a device: none is connected' : job.waiting}`.replaceAll('`', '"');
};

/**
 * Returns a job's display name.
 * @param {{ jobId: string, name?: string, op?: string, a?: number, b?: number, task?: any }} job
 */
export const nameOf = (job) => {
  const task = job.task ?? job;
  if (task.op === 'add') return `${task.a} + ${task.b}`;
  return task.name ?? `Job ${job.jobId.slice(0, 8)}`;
};
