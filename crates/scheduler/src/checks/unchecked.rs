//! Unchecked results, accepted once a later result of the same device is confirmed. Nearly all results of a
//! trusted device wait here.

use std::collections::{BTreeMap, VecDeque};

use shared::ids::{AttemptId, SessionId, WorkerId};
use shared::job::KnownResult;
use shared::wire::{ResultStatus, ShardResult};

use super::{MAX_JOB_BYTES, MAX_KEPT, may_keep};
use crate::event::{Profile, VoterId};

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
    pub(super) place: u64,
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
    fn new(place: u64, mut answer: Waiting) -> Self {
        let is_plain = answer.kept.is_none() && answer.result.details.is_none();
        let form = if let Ok(duration_us) = u32::try_from(answer.result.duration_us)
            && let Some(value) = answer.result.value.take_if(|_| is_plain)
        {
            Form::Plain {
                shard: answer.shard,
                duration_us,
                value: value.into(),
            }
        } else {
            Form::Whole(Box::new(answer))
        };
        Self { place, form }
    }

    fn unpack(self) -> Waiting {
        match self.form {
            Form::Whole(answer) => *answer,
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
            Form::Whole(answer) => answer.kept.take(),
            Form::Plain { .. } => None,
        }
    }
}

/// The released results at the front of a queue. They stay in place until taken, as most are not worth
/// copying.
#[derive(Debug)]
pub(crate) struct Waited {
    pub(super) line: (Profile, SessionId),
    pub(super) count: usize,
}

/// A session's unchecked results, oldest first.
#[derive(Debug)]
pub(super) struct UncheckedQueue {
    pub(super) worker: WorkerId,
    pub(super) voter: VoterId,
    pub(super) answers: VecDeque<Packed>,
    /// Number of results that are released and about to be taken.
    ruled: usize,
    pub(super) bytes: u64,
    /// Position of the device's latest pending sample.
    pub(super) covered_to: u64,
}

impl UncheckedQueue {
    pub(super) const fn new(worker: WorkerId, voter: VoterId) -> Self {
        Self {
            worker,
            voter,
            answers: VecDeque::new(),
            ruled: 0,
            bytes: 0,
            covered_to: 0,
        }
    }

    /// Whether the worker should keep further results. If it is far ahead of its checks, a restart loses most
    /// of them anyway, and each kept result costs a later message.
    pub(super) fn is_worth_keeping(&self) -> bool {
        self.answers.len() < 2 * MAX_KEPT as usize
    }

    /// Number of waiting results after the latest pending sample.
    pub(super) fn uncovered(&self) -> usize {
        let newest_first = self.answers.iter().rev();
        newest_first
            .take_while(|answer| answer.place > self.covered_to)
            .count()
    }

    /// Releases the results before `position`, and returns how many are newly released.
    pub(super) fn rule(&mut self, place: u64) -> usize {
        let answers = self.answers.iter().skip(self.ruled);
        let count = answers.take_while(|answer| answer.place < place).count();
        self.ruled += count;
        count
    }

    /// Passes `count` released results to `each`.
    pub(super) fn take(&mut self, count: usize, mut each: impl FnMut(&WorkerId, Waiting)) {
        for answer in self.answers.drain(..count).map(Packed::unpack) {
            self.bytes -= answer.result.row_bytes();
            each(&self.worker, answer);
        }
        self.ruled -= count;
    }

    /// Removes the newest result, with its position.
    pub(super) fn pop(&mut self) -> Option<(u64, Waiting)> {
        let packed = self.answers.pop_back()?;
        let place = packed.place;
        let answer = packed.unpack();
        self.bytes -= answer.result.row_bytes();
        Some((place, answer))
    }
}

/// Accepts one session's results as unchecked, until the next one is sampled.
#[derive(Debug)]
pub(crate) struct UncheckedResults<'a> {
    pub(super) line: &'a mut UncheckedQueue,
    pub(super) known: &'a BTreeMap<u64, KnownResult>,
    pub(super) places: &'a mut u64,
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
            && self.line.bytes <= MAX_WAITING_BYTES
            && *self.bytes <= MAX_JOB_BYTES
            && !self.known.contains_key(&shard)
    }

    /// Adds a returned result that may wait unchecked. Returns whether the worker keeps it until its
    /// disposition.
    pub(crate) fn take(&mut self, shard: u64, attempt: AttemptId, result: ShardResult) -> bool {
        let bytes = result.row_bytes();
        let is_kept = self.may_wait && self.line.is_worth_keeping() && may_keep(self.kept, bytes);
        self.left -= 1;
        self.line.bytes += bytes;
        *self.bytes += bytes;
        *self.places += 1;
        let kept = is_kept.then_some(attempt);
        let answer = Waiting {
            shard,
            result,
            kept,
        };
        self.line
            .answers
            .push_back(Packed::new(*self.places, answer));
        is_kept
    }
}
