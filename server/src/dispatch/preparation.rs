//! Preparation of workers that join while a Python session is active: they load its program before they get its shards.
//!
//! A preparation is an ordinary signed assignment, so workers of every release take it. It repeats the task of the
//! session's latest job under a new job ID, with empty args. Those are not JSON, so no job has them, and they tell the
//! Python runtime to load the program and skip the shard (`worker-wasm/languages/python/runtime.js`).
//!
//! The scheduler never sees the assignment, so no job waits for it. It sees a worker that is loading, and leaves the
//! session's shards to warm workers if there are any.

use std::collections::VecDeque;
use std::sync::Arc;

use scheduler::Resources;
use shared::envelope::{LeafJob, Task};
use shared::group::GroupName;
use shared::ids::{Digest32, JobId, Nonce, ScriptId, ShardIndex};
use shared::job::{SharedText, environment_id, read_file_list};
use shared::language::Language;
use shared::time::Millis;
use shared::wire::WorkerStatus;

use super::running::RunningJobs;
use super::worker::Report;

/// A session is active for this long after its last result, in milliseconds, unless its client announces its end.
const ACTIVE_MS: u64 = 300_000;
const MAX_PROGRAMS: usize = 8;
/// Maximum size of a program's code and file list together, which are sent with the assignment.
const MAX_TEXT_BYTES: usize = 128 * 1024;
/// A worker may never get shards of the session, so its files may take only one part in this many of the worker's
/// remaining daily data.
const DATA_LIMIT_PARTS: u64 = 4;
/// Time limit of the skipped shard, in milliseconds. With any limit, a worker gives up loading after two minutes.
const TIMEOUT_MS: u64 = 60_000;
const ARGS: &str = "";
const ITEM: &str = "null";

/// The program of a session's job, with the task that only loads it.
#[derive(Debug)]
pub(super) struct SessionProgram {
    job: JobId,
    pub(super) environment: u128,
    required: Resources,
    task: Task,
    code: SharedText,
    file_list: SharedText,
}

impl SessionProgram {
    /// Returns `None` unless the job is a Python program with a session.
    fn of(id: JobId, jobs: &RunningJobs) -> Option<Self> {
        let job = jobs.get(id)?;
        let (Task::Program(mut task), Some(program)) = (job.task, job.spec.program()) else {
            return None;
        };
        let digest = task
            .environment_digest
            .filter(|_| task.language == Language::Python)?;
        let (code, file_list) = (jobs.content(task.script.code)?, jobs.content(task.files?)?);
        let has_items = program.data.is_some() || program.inline_items.is_some();
        task.items = has_items.then(|| Digest32::of(ITEM.as_bytes()));
        task.script.args = Digest32::of(ARGS.as_bytes());
        task.script.timeout_ms = TIMEOUT_MS;
        task.max_output_bytes = 0;
        (code.len() + file_list.len() <= MAX_TEXT_BYTES).then(|| Self {
            job: id,
            environment: environment_id(id, Some(digest)),
            required: Resources {
                group: job.spec.access().group.as_ref().map(Into::into),
                memory_mb: program.memory_mb.unwrap_or(0),
                features: program.features,
                language: program.language,
            },
            task: Task::Program(task),
            code: code.clone(),
            file_list: file_list.clone(),
        })
    }

    /// Whether a worker of `group` may run the program, and can afford to download its files.
    pub(super) fn suits(&self, group: Option<&GroupName>, status: &WorkerStatus) -> bool {
        let resources = Resources {
            group: group.map(Into::into),
            memory_mb: status.memory_mb,
            features: status.features,
            ..Resources::default()
        };
        let sizes = read_file_list(&self.file_list).map(|(_, file)| file.bytes);
        let is_affordable = |left: u64| sizes.sum::<u64>() <= left / DATA_LIMIT_PARTS;
        resources.cover(self.required) && status.data_left.is_none_or(is_affordable)
    }

    /// Returns the assignment's only job, and all texts that it refers to.
    pub(super) fn assignment(&self, job: JobId) -> (LeafJob, Vec<String>) {
        let leaf_job = LeafJob {
            job: job.in_script(self.job.script()),
            task: self.task,
            shards: vec![(ShardIndex(0), 1)],
        };
        let texts = [self.code.as_str(), self.file_list.as_str(), ARGS, ITEM];
        (leaf_job, texts.map(str::to_owned).into())
    }
}

/// One program for each active session, with the time of its last result, most recent first. A result shows that the
/// program loads.
#[derive(Debug, Default)]
pub(super) struct ActivePrograms(VecDeque<(Arc<SessionProgram>, Millis)>);

impl ActivePrograms {
    pub(super) fn note_result(&mut self, job: JobId, jobs: &RunningJobs, now: Millis) {
        if let Some(program) = SessionProgram::of(job, jobs) {
            self.0
                .retain(|(it, _)| it.environment != program.environment);
            self.0.truncate(MAX_PROGRAMS - 1);
            self.0.push_front((Arc::new(program), now));
        }
    }

    pub(super) fn forget(&mut self, job: JobId) {
        self.0.retain(|(it, _)| it.job != job);
    }

    /// Returns whether the script had a program.
    pub(super) fn forget_script(&mut self, script: ScriptId) -> bool {
        let before = self.0.len();
        self.0.retain(|(it, _)| it.job.script() != script);
        self.0.len() < before
    }

    pub(super) fn at(&self, now: Millis) -> impl Iterator<Item = &Arc<SessionProgram>> {
        let active = self.0.iter().filter(move |it| now.since(it.1) < ACTIVE_MS);
        active.map(|(program, _)| program)
    }
}

/// The preparation of one connection's worker.
#[derive(Debug)]
pub(super) enum Preparation {
    /// The worker is new, and has not reported its status yet.
    Undecided,
    Assigned {
        nonce: Nonce,
        program: Arc<SessionProgram>,
        /// The worker's first status, while the scheduler has a copy that anticipates the loading.
        actual_status: Option<Box<WorkerStatus>>,
    },
    Over,
}

/// The steps that follow [`Preparation::filter`].
#[derive(Debug, Default)]
pub(super) struct FollowUp {
    /// A status for the scheduler: the worker has not begun to load after all.
    pub(super) status: Option<Box<WorkerStatus>>,
    /// The assignment, if the worker has finished or rejected it.
    pub(super) ended: Option<Nonce>,
}

impl Preparation {
    pub(super) fn needs_file(&self, hash: Digest32) -> bool {
        let Self::Assigned { program, .. } = self else {
            return false;
        };
        read_file_list(&program.file_list).any(|(_, file)| file.hash == hash)
    }

    /// Removes the assignment from a report, since the scheduler would revoke it or count its rejection.
    pub(super) fn filter(&mut self, report: &mut Report) -> FollowUp {
        let Self::Assigned {
            nonce,
            actual_status,
            ..
        } = self
        else {
            return FollowUp::default();
        };
        let nonce = *nonce;
        let mut has_ended = false;
        if let Report::Results(batches) = report {
            has_ended = remove(batches, |it| it.nonce == nonce);
        } else if let Report::Rejected(rejections) = report {
            has_ended = remove(rejections, |it| {
                it.range.is_some_and(|it| it.nonce == nonce)
            });
        } else if let Report::Beat(held) = report {
            remove(held, |it| it.range.nonce == nonce);
        } else if let Report::Status(_) = report {
            *actual_status = None;
        }
        let status = actual_status.take_if(|_| has_ended || matches!(report, Report::Beat(_)));
        if has_ended {
            *self = Self::Over;
        }
        FollowUp {
            status,
            ended: has_ended.then_some(nonce),
        }
    }
}

/// Returns whether any entry was removed.
fn remove<T>(entries: &mut Vec<T>, is_removed: impl Fn(&T) -> bool) -> bool {
    let before = entries.len();
    entries.retain(|it| !is_removed(it));
    entries.len() < before
}
