//! Input for executors, made from a verified [`Run`]: the payload that its shards share, and one row per shard.

use std::rc::Rc;
use std::sync::Arc;

use shared::envelope::{Run, Tries};
use shared::ids::{AttemptId, Digest32, JobId};
use shared::job::{SCRIPT_MEMORY_MB, environment_id};
use shared::language::Language;
use shared::limits::MAX_SAFE_INTEGER;
use shared::rng;

/// Numbers in a row: id, shard, units, offset, attempt, four words of generator state.
pub(crate) const COLUMNS: usize = 9;

/// The input that all shards of a job share.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct JobPayload {
    pub(crate) code: Arc<str>,
    pub(crate) args: Arc<str>,
    /// `None` for a single run, which gets no shard parameters.
    pub(crate) parent_job_id: Option<String>,
    pub(crate) total_shards: u64,
    pub(crate) total_units: u64,
    pub(crate) seed: u64,
    pub(crate) is_seeded: bool,
    pub(crate) is_seeded_by_item: bool,
    /// Job code gets deterministic clocks instead of the real time.
    pub(crate) hides_time: bool,
    /// Bytes that a result's envelope may take.
    pub(crate) budget: u32,
    /// Whether the job is a program, which can have items and files, as opposed to a `run-js` script.
    pub(crate) is_program: bool,
    pub(crate) language: Language,
    /// The job's file list, in the format of [`shared::job::read_file_list`].
    pub(crate) files: Option<Arc<str>>,
    /// Jobs with the same digest may share an executor.
    pub(crate) environment_digest: Option<Digest32>,
    /// The memory that an executor is expected to take, in MB.
    pub(crate) memory_mb: u32,
    /// The most that a result may upload, in bytes.
    pub(crate) max_output_bytes: u64,
    pub(crate) has_items: bool,
    pub(crate) needs_gpu: bool,
}

impl JobPayload {
    /// Whether the job may run WebAssembly: its language has a runtime, or its code mentions `WebAssembly`.
    pub(crate) fn has_wasm(&self) -> bool {
        self.language.needs_runtime() || self.code.contains("WebAssembly")
    }
}

/// The parameters of one attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Shard {
    pub(crate) attempt: AttemptId,
    pub(crate) shard: u64,
    pub(crate) units: u64,
    pub(crate) offset: u64,
    pub(crate) number: u32,
    pub(crate) random: [u32; 4],
}

/// Shards of one job that may run.
#[derive(Debug, Clone)]
pub(crate) struct Work {
    pub(crate) job: JobId,
    pub(crate) payload: Rc<JobPayload>,
    /// The time limit per shard; 0 for none.
    pub(crate) timeout_ms: u64,
    pub(crate) shards: Vec<Shard>,
    /// The shards' items, one JSON value per line.
    pub(crate) items: Option<Arc<str>>,
    /// Whether the shards were assigned to other workers before.
    pub(crate) tries: Tries,
    /// The server sent this shard in an assignment of its own.
    pub(crate) is_alone: bool,
}

/// The work that an executor may take.
///
/// A shard can leave state behind that affects later ones, so an executor serves one job, or the jobs of one session.
/// Checks of other devices' results must not see even that: they have an executor of their own, except in Python, where
/// that would take too much memory. Jobs that are checked have no session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Purpose {
    pub(crate) job: JobId,
    pub(crate) environment_digest: Option<Digest32>,
    pub(crate) checks: bool,
}

impl Purpose {
    pub(crate) fn new(
        job: JobId,
        environment_digest: Option<Digest32>,
        language: Language,
        tries: Tries,
    ) -> Self {
        Self {
            job,
            environment_digest,
            checks: tries == Tries::Later
                && environment_digest.is_none()
                && !language.needs_interpreter(),
        }
    }

    /// Whether one executor may serve both.
    pub(crate) fn shares_with(self, other: Self) -> bool {
        self == other
            || (self.environment_digest.is_some()
                && self.environment_digest == other.environment_digest)
    }

    /// Returns the id by which the scheduler tracks warm executors.
    pub(crate) fn environment(self) -> u128 {
        environment_id(self.job, self.environment_digest)
    }
}

impl Shard {
    /// Encodes the shard for an executor. `id` identifies the row on that executor's port.
    pub(crate) fn row(&self, id: u64) -> [f64; COLUMNS] {
        let [a, b, c, d] = self.random.map(f64::from);
        let number = f64::from(self.number);
        // All values are below 2^53, so the casts are exact.
        [
            id as f64,
            self.shard as f64,
            self.units as f64,
            self.offset as f64,
            number,
            a,
            b,
            c,
            d,
        ]
    }
}

/// One message to an executor.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Message {
    /// The job's payload, unless the executor has it.
    pub(crate) payload: Option<Rc<JobPayload>>,
    pub(crate) rows: Vec<f64>,
    /// The items of the rows, which may be followed by those of later messages.
    pub(crate) items: Option<Arc<str>>,
    /// The message waits behind another, and is skipped if that one turns out slow.
    pub(crate) is_queued: bool,
}

impl Work {
    /// The items of the shards from `first` on.
    pub(crate) fn items_from(&self, first: usize) -> Option<Arc<str>> {
        Some(lines_from(self.items.as_ref()?, first))
    }

    pub(crate) fn purpose(&self) -> Purpose {
        Purpose::new(
            self.job,
            self.payload.environment_digest,
            self.payload.language,
            self.tries,
        )
    }

    /// Whether the work should run in a fresh executor. A retried shard that comes alone may have crashed its last
    /// worker, or leftover state may have. Interpreters and sessions have no separate executor for checks, so they need
    /// a fresh one too.
    pub(crate) fn wants_fresh(&self) -> bool {
        let is_shared =
            self.payload.language.needs_interpreter() || self.payload.environment_digest.is_some();
        self.tries == Tries::Later && (self.is_alone || is_shared)
    }

    /// Converts a run to work; `None` if it needs no executor. A result's envelope gets `max(4096, 0.9 *
    /// max_result_bytes)` bytes.
    pub(crate) fn of(run: &Run, max_result_bytes: u32) -> Option<Self> {
        let (task, code, args) = run.kind().script()?;
        let data = run.kind().data();
        let first = run.shards().first().and_then(|shard| run.brain(shard));
        let seeding_items = run.items().filter(|_| task.random.is_by_item());
        let mut seeding_items = seeding_items.into_iter().flat_map(|it| it.split('\n'));
        let shards = run.shards().iter().map(|shard| {
            let brain = run.brain(shard);
            Shard {
                attempt: shard.attempt,
                shard: shard.shard.0,
                units: brain.as_ref().map_or(1, |brain| brain.units),
                offset: brain.as_ref().map_or(0, |brain| brain.offset),
                number: shard.number,
                random: match (run.random_seed(), seeding_items.next()) {
                    (None, _) => [0; 4],
                    (Some(seed), None) => rng::shard_state(seed, shard.shard.0),
                    (Some(seed), Some(item)) => rng::item_state(seed, item),
                },
            }
        });
        Some(Self {
            job: run.job(),
            timeout_ms: task.timeout_ms,
            shards: shards.collect(),
            items: run.items().cloned(),
            tries: run.tries(),
            is_alone: run.is_alone(),
            payload: Rc::new(JobPayload {
                code: Arc::clone(code),
                args: Arc::clone(args),
                total_shards: first.as_ref().map_or(1, |brain| brain.total_shards),
                total_units: first.as_ref().map_or(1, |brain| brain.total_units),
                seed: task.seed & MAX_SAFE_INTEGER,
                parent_job_id: first.map(|brain| brain.parent_job_id),
                is_seeded: run.random_seed().is_some(),
                is_seeded_by_item: task.random.is_by_item(),
                hides_time: run.hides_time(),
                budget: envelope_budget(max_result_bytes),
                is_program: run.kind().data().is_some(),
                language: run
                    .kind()
                    .data()
                    .map_or_else(Language::default, |it| it.language),
                files: data.and_then(|data| data.files.clone()),
                environment_digest: data.and_then(|data| data.environment_digest),
                memory_mb: data.map_or(SCRIPT_MEMORY_MB, |data| data.memory_mb),
                max_output_bytes: data.map_or(0, |data| data.max_output_bytes),
                has_items: run.items().is_some(),
                needs_gpu: data.is_some_and(|data| data.needs_gpu),
            }),
        })
    }
}

fn lines_from(text: &Arc<str>, first: usize) -> Arc<str> {
    if first == 0 {
        return Arc::clone(text);
    }
    let before = text.match_indices('\n').nth(first - 1);
    text[before.map_or(0, |(at, _)| at + 1)..].into()
}

fn envelope_budget(max_result_bytes: u32) -> u32 {
    let share = u64::from(max_result_bytes) * 9 / 10;
    u32::try_from(share.max(4096)).expect("nine tenths of a u32 fit a u32")
}

#[cfg(test)]
mod tests {
    use super::*;
    use shared::ids::Nonce;

    #[test]
    fn a_row_keeps_the_largest_numbers_exactly() {
        let shard = Shard {
            attempt: AttemptId {
                nonce: Nonce::from_bytes([0; 16]),
                index: 0,
            },
            shard: shared::limits::MAX_SAFE_INTEGER,
            units: 1,
            offset: shared::limits::MAX_SAFE_INTEGER - 1,
            number: 3,
            random: [u32::MAX; 4],
        };
        let row = shard.row(7);
        assert_eq!(row[1] as u64, shard.shard);
        assert_eq!(row[3] as u64, shard.offset);
        assert_eq!(row[8] as u32, u32::MAX);
    }

    #[test]
    fn each_message_begins_with_the_item_of_its_first_shard() {
        let items: Arc<str> = "1\n{}\n3".into();
        let begins = [0, 1, 2].map(|first| lines_from(&items, first));
        assert_eq!(
            begins.each_ref().map(|it| &**it),
            ["1\n{}\n3", "{}\n3", "3"]
        );
    }

    #[test]
    fn the_envelope_budget_is_nine_tenths_but_never_tiny() {
        assert_eq!(envelope_budget(1_048_576), 943_718);
        assert_eq!(envelope_budget(1024), 4096);
        assert_eq!(envelope_budget(u32::MAX), 3_865_470_565);
    }
}
