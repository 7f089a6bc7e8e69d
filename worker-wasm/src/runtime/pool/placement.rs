//! The choice of an executor for new work.

use shared::language::Language;
use shared::time::Millis;

use super::executor::Executor;
use super::{ExecutorId, Frame, Pool};
use crate::runtime::work::Purpose;

/// An interpreter is restarted just to get a fresh one at most this often, and at most once per `RENEW_EVERY_STARTS`
/// times its start time, which is many seconds on a slow phone. Otherwise a program that fails on every item, or whose
/// every result is checked, would spend its time on starts.
const RENEW_EVERY_MS: u64 = 30_000;
const RENEW_EVERY_STARTS: u64 = 25;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Placement {
    Existing(ExecutorId),
    New,
}

impl Pool {
    pub(super) fn placement_for(&self, purpose: Purpose) -> Option<Placement> {
        let job = purpose.job;
        if self.frame != Frame::Open {
            return None;
        }
        let mut busy = self.executors.values().filter(|it| it.is_busy());
        if busy.any(|it| it.is_alone() || it.job().is_some_and(|job| self.is_suspect(job))) {
            return None;
        }
        if self.is_suspect(job) && self.busy() > 0 {
            return None;
        }
        if self.busy() + self.spinning.len() + self.duty_cycle.count() < self.slots {
            return Some(self.idle_for(purpose));
        }
        self.top_up_for(purpose).map(Placement::Existing)
    }

    fn idle_for(&self, purpose: Purpose) -> Placement {
        let find = |wanted: &dyn Fn(&Executor) -> bool| {
            let found = self
                .executors
                .iter()
                .find(|(_, it)| !it.is_busy() && wanted(it));
            found.map(|(id, _)| Placement::Existing(*id))
        };
        find(&|it| it.purpose() == Some(purpose))
            .or_else(|| find(&|it| it.purpose().is_some_and(|own| own.shares_with(purpose))))
            .or_else(|| find(&|it| it.job().is_none()))
            .unwrap_or(Placement::New)
    }

    /// Finds a busy executor that will soon need its next message; `None` if a duty cycle applies.
    pub(super) fn top_up_for(&self, purpose: Purpose) -> Option<ExecutorId> {
        if self.duty_cycle.are_due() {
            return None;
        }
        let ahead = self.batch_sizer(purpose.job).rows_ahead();
        self.executors
            .iter()
            .filter(|(_, it)| {
                it.is_busy()
                    && !it.is_cold()
                    && it.purpose() == Some(purpose)
                    && it.outstanding() <= ahead
            })
            .min_by_key(|(_, it)| it.outstanding())
            .map(|(id, _)| *id)
    }

    /// Decides whether work that wants a fresh executor gets one, and records the renewal.
    pub(super) fn may_renew(&mut self, now: Millis, language: Language) -> bool {
        if !language.needs_interpreter() {
            return true;
        }
        let pause_ms = RENEW_EVERY_MS.max(RENEW_EVERY_STARTS * self.start_ms);
        let is_due = self.renewed.is_none_or(|last| now.since(last) >= pause_ms);
        if is_due {
            self.renewed = Some(now);
        }
        is_due
    }
}
