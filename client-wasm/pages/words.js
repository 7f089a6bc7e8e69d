// Formatting of numbers, durations and job states.
//
// `count`, `counted`, `duration` and `ago` repeat formats of `src/format.rs`, because the metrics page uses them before it
// has loaded the dashboard's WebAssembly module.

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const three = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

/**
 * Formats an integer: `1,234,567`.
 * @param {number} number
 */
export const count = (number) => whole.format(number);

/**
 * Formats a number with three significant digits: `1.23M`.
 * @param {number} number
 */
export const brief = (number) => (Math.abs(number) < 10000 ? three.format(number) : short.format(number));

/**
 * Formats a count with its noun: `1 device`, `2 devices`.
 * @param {number} number
 * @param {string} singular
 */
export const counted = (number, singular) => `${count(number)} ${singular}${number === 1 ? '' : 's'}`;

/**
 * Formats a duration: `850 ms`, `12.3 s`, `3 min 20 s`, `2 h 5 min`, `3 d 4 h`.
 * @param {number} ms
 */
export const duration = (ms) => {
  const seconds = ms / 1000;
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (seconds < 60) return `${(Math.floor(seconds * 10) / 10).toFixed(1)} s`;
  const [big, small, per, units] =
    seconds < 3600 ? [60, 1, 60, ['min', 's']] : seconds < 86400 ? [3600, 60, 60, ['h', 'min']] : [86400, 3600, 24, ['d', 'h']];
  return `${Math.floor(seconds / big)} ${units[0]} ${Math.floor(seconds / small) % per} ${units[1]}`;
};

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
 * Formats an estimate of the time left, coarsely: `20 s left`, `3 min left`.
 * @param {number} ms
 */
export const left = (ms) => {
  const [per, unit] = ms < 90000 ? [10000, '0 s'] : ms < 5400000 ? [60000, ' min'] : ms < 129600000 ? [3600000, ' h'] : [86400000, ' d'];
  return `${count(Math.max(1, Math.round(ms / per)))}${unit} left`;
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
