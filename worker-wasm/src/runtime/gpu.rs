//! The GPU offer, and the meter that withdraws it. Terminating an executor does not stop the kernels that it submitted.

use shared::time::Millis;

use super::pool::ExecutorId;

/// Time within which submitted work must finish, in milliseconds.
const OVERRUN_MS: u64 = 10_000;
/// If an executor is terminated, the end of its work is never reported. Work this old may then be endless.
const UNFINISHED_MS: u64 = 2_000;

pub(super) const OVERRUN: &str =
    "its GPU work took more than 10 s; submit smaller batches, and await each";

#[derive(Debug, Default)]
pub(super) struct Gpu {
    /// The volunteer's switch.
    pub(super) is_on: bool,
    pub(super) has_overrun: bool,
    /// The executors with outstanding GPU work, and the time by which it had been submitted. Idle executors may have
    /// some too.
    busy: Vec<(ExecutorId, Millis)>,
}

impl Gpu {
    pub(super) const fn is_offered(&self) -> bool {
        self.is_on && !self.has_overrun
    }

    pub(super) fn report(&mut self, now: Millis, id: ExecutorId, is_busy: bool) {
        self.busy.retain(|(it, _)| *it != id);
        self.busy.extend(is_busy.then_some((id, now)));
    }

    pub(super) fn terminated(&mut self, now: Millis, id: ExecutorId) {
        self.has_overrun |= self.older_than(now, UNFINISHED_MS) == Some(id);
        self.report(now, id, false);
    }

    /// Returns an executor that has just overrun.
    pub(super) fn check(&mut self, now: Millis) -> Option<ExecutorId> {
        let id = self.older_than(now, OVERRUN_MS)?;
        self.has_overrun = true;
        self.report(now, id, false);
        Some(id)
    }

    fn older_than(&self, now: Millis, ms: u64) -> Option<ExecutorId> {
        let (id, since) = self.busy.first()?;
        (now.since(*since) >= ms).then_some(*id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: ExecutorId = ExecutorId(1);

    fn busy() -> Gpu {
        let mut gpu = Gpu {
            is_on: true,
            ..Gpu::default()
        };
        gpu.report(Millis(0), ID, true);
        gpu
    }

    #[test]
    fn gpu_overrun_withdraws_the_gpu() {
        let mut gpu = busy();
        gpu.report(Millis(9_000), ID, true);
        assert_eq!((gpu.check(Millis(18_999)), gpu.is_offered()), (None, true));
        assert_eq!(
            (gpu.check(Millis(19_000)), gpu.is_offered()),
            (Some(ID), false)
        );
    }

    #[test]
    fn terminated_executor_withdraws_gpu_only_after_slow_work() {
        for (at, is_offered) in [(100, true), (UNFINISHED_MS, false)] {
            let mut gpu = busy();
            gpu.terminated(Millis(at), ID);
            assert_eq!(
                (gpu.check(Millis(60_000)), gpu.is_offered()),
                (None, is_offered)
            );
        }
    }
}
