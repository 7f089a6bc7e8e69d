//! Answers that count if a later one of their device is confirmed. Nearly all answers of a trusted device wait here.

use std::collections::{BTreeMap, VecDeque};

use shared::ids::{AttemptId, SessionId, WorkerId};
use shared::job::KnownResult;
use shared::wire::ShardResult;

use super::{MAX_JOB_BYTES, MAX_KEPT, may_keep};
use crate::event::{Profile, Voter};

/// Bytes of all answers of a session that wait, beyond which each is checked. Where shards take no time, thousands come
/// until a check is answered.
const MAX_WAITING_BYTES: u64 = 4 << 20;

/// One of them.
#[derive(Debug)]
pub(crate) struct Waiting {
    pub(crate) shard: u64,
    pub(crate) attempt: AttemptId,
    pub(crate) result: ShardResult,
    pub(crate) is_kept: bool,
    pub(super) place: u64,
    /// The length of its value, while that is among the line's texts.
    text_bytes: Option<u8>,
}

/// The first answers of a line, which wait no longer. They stay there until they are taken: most are not worth a copy.
#[derive(Debug)]
pub(crate) struct Waited {
    pub(super) line: (Profile, SessionId),
    pub(super) count: usize,
}

/// Those of a session, the oldest in front.
#[derive(Debug)]
pub(super) struct Line {
    pub(super) worker: WorkerId,
    pub(super) voter: Voter,
    pub(super) answers: VecDeque<Waiting>,
    /// Their short values, one after the other, from `texts_from` on. As allocations of their own they would be freed in
    /// another order than they were made, which slows all others down.
    texts: String,
    texts_from: usize,
    /// So many of them wait no longer, and are about to be taken.
    ruled: usize,
    pub(super) bytes: u64,
    /// The place of the last answer of the device that is being checked.
    pub(super) covered_to: u64,
}

impl Line {
    pub(super) const fn new(worker: WorkerId, voter: Voter) -> Self {
        Self {
            worker,
            voter,
            answers: VecDeque::new(),
            texts: String::new(),
            texts_from: 0,
            ruled: 0,
            bytes: 0,
            covered_to: 0,
        }
    }

    /// Whether its worker is to keep further answers. Of one that is far ahead of its checks a restart loses most anyway, and
    /// each that it keeps costs a word later.
    pub(super) fn is_worth_keeping(&self) -> bool {
        self.answers.len() < 2 * MAX_KEPT as usize
    }

    /// How many wait that came after all that are being checked.
    pub(super) fn uncovered(&self) -> usize {
        let newest_first = self.answers.iter().rev();
        newest_first
            .take_while(|answer| answer.place > self.covered_to)
            .count()
    }

    /// Those that came before `place` wait no longer; how many more that are.
    pub(super) fn rule(&mut self, place: u64) -> usize {
        let answers = self.answers.iter().skip(self.ruled);
        let count = answers.take_while(|answer| answer.place < place).count();
        self.ruled += count;
        count
    }

    /// Hands over so many of those.
    pub(super) fn take(&mut self, count: usize, mut each: impl FnMut(&WorkerId, Waiting)) {
        for mut answer in self.answers.drain(..count) {
            if let Some(bytes) = answer.text_bytes {
                let from = self.texts_from;
                self.texts_from += usize::from(bytes);
                answer.result.value = Some(self.texts[from..self.texts_from].to_owned());
            }
            self.bytes -= answer.result.row_bytes();
            each(&self.worker, answer);
        }
        self.ruled -= count;
        if self.texts_from > self.texts.len() / 2 {
            self.texts.drain(..std::mem::take(&mut self.texts_from));
        }
    }

    /// Takes out the newest.
    pub(super) fn pop(&mut self) -> Option<Waiting> {
        let mut answer = self.answers.pop_back()?;
        if let Some(bytes) = answer.text_bytes {
            let from = self.texts.len() - usize::from(bytes);
            answer.result.value = Some(self.texts.split_off(from));
        }
        self.bytes -= answer.result.row_bytes();
        Some(answer)
    }
}

/// Takes in answers of one session that nobody looks at now, until one is drawn that others are to confirm.
#[derive(Debug)]
pub(crate) struct Spared<'a> {
    pub(super) line: &'a mut Line,
    pub(super) known: &'a BTreeMap<u64, KnownResult>,
    pub(super) places: &'a mut u64,
    /// Of the whole job.
    pub(super) bytes: &'a mut u64,
    /// Answers that the worker keeps.
    pub(super) kept: &'a mut u32,
    pub(super) may_wait: bool,
    /// Answers until the next one is drawn.
    pub(super) left: u64,
}

impl Spared<'_> {
    /// Whether an answer to the shard is among them.
    pub(crate) fn has_room_for(&self, shard: u64) -> bool {
        self.left > 0
            && self.line.bytes <= MAX_WAITING_BYTES
            && *self.bytes <= MAX_JOB_BYTES
            && !self.known.contains_key(&shard)
    }

    /// Takes in one for which there is room. Whether the worker keeps it until it has word.
    pub(crate) fn take(&mut self, shard: u64, attempt: AttemptId, mut result: ShardResult) -> bool {
        let bytes = result.row_bytes();
        let is_kept = self.may_wait && self.line.is_worth_keeping() && may_keep(self.kept, bytes);
        let text_bytes = result
            .value
            .as_ref()
            .and_then(|it| u8::try_from(it.len()).ok());
        if let Some(text) = result.value.take_if(|_| text_bytes.is_some()) {
            self.line.texts.push_str(&text);
        }
        self.left -= 1;
        self.line.bytes += bytes;
        *self.bytes += bytes;
        *self.places += 1;
        self.line.answers.push_back(Waiting {
            shard,
            attempt,
            result,
            is_kept,
            place: *self.places,
            text_bytes,
        });
        is_kept
    }
}
