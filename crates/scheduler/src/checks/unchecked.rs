//! Unchecked results, accepted once a later result of the same device is confirmed. Nearly all results of a
//! trusted device wait here.

use std::collections::{BTreeMap, VecDeque};

use shared::ids::{AttemptId, WorkerId, WorkerSessionId};
use shared::job::KnownResult;
use shared::wire::{ResultStatus, ShardResult};

use super::{MAX_JOB_BYTES, MAX_KEPT, may_keep};
use crate::event::{DeviceIdentity, Profile};

/// Total size of a session's waiting results, beyond which each is checked. With instant shards, thousands
/// arrive before a check returns.
const MAX_WAITING_BYTES: u64 = 4 << 20;

/// An unchecked result.
#[derive(Debug)]
pub(crate) struct Waiting {
    pub(crate) shard: u64,
    pub(crate) result: ShardResult,
    /// Set while its worker keeps it, awaiting a disposition.
    pub(crate) kept: Option<AttemptId>,
}

/// Compact form of a waiting result. With instant shards thousands wait, so the size matters for CPU caches.
#[derive(Debug)]
pub(super) struct Packed {
    pub(super) position: u64,
    form: Form,
}

#[derive(Debug)]
enum Form {
    /// A plain value that no worker keeps.
    Plain {
        shard: u64,
        duration_us: u32,
        value: Box<str>,
    },
    Whole(Box<Waiting>),
}

impl Packed {
    fn new(position: u64, mut waiting_result: Waiting) -> Self {
        let is_plain = waiting_result.kept.is_none() && waiting_result.result.details.is_none();
        let form = if let Ok(duration_us) = u32::try_from(waiting_result.result.duration_us)
            && let Some(value) = waiting_result.result.value.take_if(|_| is_plain)
        {
            Form::Plain {
                shard: waiting_result.shard,
                duration_us,
                value: value.into(),
            }
        } else {
            Form::Whole(Box::new(waiting_result))
        };
        Self { position, form }
    }

    fn unpack(self) -> Waiting {
        match self.form {
            Form::Whole(waiting_result) => *waiting_result,
            Form::Plain {
                shard,
                duration_us,
                value,
            } => Waiting {
                shard,
                result: ShardResult {
                    status: ResultStatus::Returned,
                    duration_us: duration_us.into(),
                    value: Some(value.into()),
                    details: None,
                },
                kept: None,
            },
        }
    }

    /// Lets the worker drop the result. Returns its attempt, if it was kept.
    pub(super) fn let_go(&mut self) -> Option<AttemptId> {
        match &mut self.form {
            Form::Whole(waiting_result) => waiting_result.kept.take(),
            Form::Plain { .. } => None,
        }
    }
}

/// The released results at the front of a queue. They stay in place until taken, as most are not worth
/// copying.
#[derive(Debug)]
pub(crate) struct Waited {
    pub(super) queue: (Profile, WorkerSessionId),
    pub(super) count: usize,
}

/// A session's unchecked results, oldest first.
#[derive(Debug)]
pub(super) struct UncheckedQueue {
    pub(super) worker: WorkerId,
    pub(super) device: DeviceIdentity,
    pub(super) results: VecDeque<Packed>,
    /// Number of results that are released and about to be taken.
    released: usize,
    pub(super) bytes: u64,
    /// Position of the device's latest pending sample.
    pub(super) covered_to: u64,
}

impl UncheckedQueue {
    pub(super) const fn new(worker: WorkerId, device: DeviceIdentity) -> Self {
        Self {
            worker,
            device,
            results: VecDeque::new(),
            released: 0,
            bytes: 0,
            covered_to: 0,
        }
    }

    /// Whether the worker should keep further results. If it is far ahead of its checks, a restart loses most
    /// of them anyway, and each kept result costs a later message.
    pub(super) fn is_worth_keeping(&self) -> bool {
        self.results.len() < 2 * MAX_KEPT as usize
    }

    /// Number of waiting results after the latest pending sample.
    pub(super) fn uncovered(&self) -> usize {
        let newest_first = self.results.iter().rev();
        newest_first
            .take_while(|waiting_result| waiting_result.position > self.covered_to)
            .count()
    }

    /// Releases the results before `position`, and returns how many are newly released.
    pub(super) fn rule(&mut self, position: u64) -> usize {
        let results = self.results.iter().skip(self.released);
        let count = results
            .take_while(|waiting_result| waiting_result.position < position)
            .count();
        self.released += count;
        count
    }

    /// Passes `count` released results to `each`.
    pub(super) fn take(&mut self, count: usize, mut each: impl FnMut(&WorkerId, Waiting)) {
        for waiting_result in self.results.drain(..count).map(Packed::unpack) {
            self.bytes -= waiting_result.result.row_bytes();
            each(&self.worker, waiting_result);
        }
        self.released -= count;
    }

    /// Removes the newest result, with its position.
    pub(super) fn pop(&mut self) -> Option<(u64, Waiting)> {
        let packed = self.results.pop_back()?;
        let position = packed.position;
        let waiting_result = packed.unpack();
        self.bytes -= waiting_result.result.row_bytes();
        Some((position, waiting_result))
    }
}

/// Accepts one session's results as unchecked, until the next one is sampled.
#[derive(Debug)]
pub(crate) struct UncheckedResults<'a> {
    pub(super) queue: &'a mut UncheckedQueue,
    pub(super) known: &'a BTreeMap<u64, KnownResult>,
    pub(super) last_position: &'a mut u64,
    /// Total size of the job's unchecked results.
    pub(super) bytes: &'a mut u64,
    /// Number of results that the worker keeps.
    pub(super) kept: &'a mut u32,
    pub(super) may_wait: bool,
    /// Results left until the next sample.
    pub(super) left: u64,
}

impl UncheckedResults<'_> {
    /// Whether a result for this shard may wait unchecked.
    pub(crate) fn may_stay_unchecked(&self, shard: u64) -> bool {
        self.left > 0
            && self.queue.bytes <= MAX_WAITING_BYTES
            && *self.bytes <= MAX_JOB_BYTES
            && !self.known.contains_key(&shard)
    }

    /// Adds a returned result that may wait unchecked. Returns whether the worker keeps it until its
    /// disposition.
    pub(crate) fn take(&mut self, shard: u64, attempt: AttemptId, result: ShardResult) -> bool {
        let bytes = result.row_bytes();
        let is_kept = self.may_wait && self.queue.is_worth_keeping() && may_keep(self.kept, bytes);
        self.left -= 1;
        self.queue.bytes += bytes;
        *self.bytes += bytes;
        *self.last_position += 1;
        let kept = is_kept.then_some(attempt);
        let waiting_result = Waiting {
            shard,
            result,
            kept,
        };
        self.queue
            .results
            .push_back(Packed::new(*self.last_position, waiting_result));
        is_kept
    }
}
