//! Executors that are left to *run out*, in a browser that cannot stop WebAssembly.
//!
//! WebKit lets WebAssembly run on in a terminated worker, and never tells when it has ended. So the pool terminates such
//! an executor only after it has reported its last row. Until then it occupies a slot, and its results are dropped.

use shared::time::Millis;

use super::executor::Executor;
use super::{Command, ExecutorId, Pool};
use crate::runtime::report::Report;

/// A revoked shard that still runs after this many milliseconds may never end, and the volunteer is told. A JavaScript
/// program is then terminated after all, because it may not be in WebAssembly.
pub(super) const RUN_OUT_MS: u64 = 60_000;

#[derive(Debug)]
pub(super) struct RunningOut {
    id: ExecutorId,
    executor: Executor,
    since: Millis,
    /// The shard has exceeded its time limit, or [`RUN_OUT_MS`].
    pub(super) is_overdue: bool,
}

impl RunningOut {
    /// Handles a report. Returns whether the executor has nothing left to run.
    fn has_ended(&mut self, now: Millis, report: Report) -> bool {
        let executor = &mut self.executor;
        let is_broken = match report {
            Report::Ready(ready) => {
                // The rows that wait for the first load were never sent.
                let unsent = executor.started(now);
                !ready.left.is_empty() || !unsent.is_empty()
            }
            Report::Outcomes(outcomes) => !executor.take_outcomes(now, outcomes).is_valid,
            Report::Overrun => executor.skip_message(now).is_none(),
            Report::Spent | Report::Unsupported(_) => true,
            Report::Pong { .. }
            | Report::Memory(_)
            | Report::Derived(_)
            | Report::Progress { .. }
            | Report::Output { .. }
            | Report::Checkpoint { .. }
            | Report::Gpu { .. } => false,
        };
        is_broken || !executor.is_busy()
    }
}

impl Pool {
    /// Sets whether terminating an executor stops its WebAssembly, which it does not in WebKit.
    pub(crate) const fn set_stops_wasm(&mut self, stops_wasm: bool) {
        self.stops_wasm = stops_wasm;
    }

    /// Returns the number of slots that unwanted WebAssembly occupies, or may occupy.
    pub(crate) fn occupied_slots(&self) -> u16 {
        let running = u16::try_from(self.running_out.len()).unwrap_or(u16::MAX);
        self.ended_in_wasm.saturating_add(running)
    }

    /// Whether unwanted WebAssembly may run until the tab is closed.
    pub(crate) fn has_runaway_code(&self) -> bool {
        self.ended_in_wasm > 0 || self.running_out.iter().any(|it| it.is_overdue)
    }

    /// Whether WebAssembly may run on after the volunteer has left, which only removes the frame.
    pub(crate) fn may_outlive_frame(&self) -> bool {
        let is_in_wasm = self.executors.values().any(Executor::may_be_in_wasm);
        !self.stops_wasm && (is_in_wasm || self.occupied_slots() > 0)
    }

    pub(crate) fn is_running_out(&self, id: ExecutorId) -> bool {
        self.running_out.iter().any(|it| it.id == id)
    }

    /// Terminates an executor that runs out, but only waits for a message. It is not in WebAssembly, so no slot is lost.
    pub(crate) fn stop_waiting(&mut self, id: ExecutorId) {
        self.end_running_out(id, false);
    }

    /// Terminates executors that run out. That stops them at their next call to JavaScript, but costs their slots.
    pub(super) fn terminate_running_out(&mut self, filter: &dyn Fn(&RunningOut) -> bool) {
        while let Some(found) = self.running_out.iter().find(|it| filter(it)) {
            self.end_running_out(found.id, true);
        }
    }

    /// Takes over an executor that has left the pool and may be running WebAssembly.
    pub(super) fn let_run_out(
        &mut self,
        now: Millis,
        id: ExecutorId,
        executor: Executor,
        is_overdue: bool,
    ) {
        let has_gpu = executor.has_gpu();
        self.running_out.push(RunningOut {
            id,
            executor,
            since: now,
            is_overdue,
        });
        // No program may keep the GPU, which also draws the screen.
        if has_gpu {
            self.end_running_out(id, true);
        }
    }

    pub(super) fn report_running_out(&mut self, now: Millis, id: ExecutorId, report: Report) {
        let found = self.running_out.iter_mut().find(|it| it.id == id);
        if found.is_some_and(|it| it.has_ended(now, report)) {
            self.end_running_out(id, false);
        }
    }

    /// Terminates an executor if it is running out. One that `may_run_on` costs a slot for good.
    pub(super) fn end_running_out(&mut self, id: ExecutorId, may_run_on: bool) {
        if let Some(position) = self.running_out.iter().position(|it| it.id == id) {
            self.running_out.remove(position);
            self.ended_in_wasm = self.ended_in_wasm.saturating_add(may_run_on.into());
            self.commands.push_back(Command::Kill(id));
        }
    }

    /// Handles the executors that have run out for [`RUN_OUT_MS`]. The driver ticks every second, which is often enough.
    pub(super) fn check_running_out(&mut self, now: Millis) {
        for running in &mut self.running_out {
            running.is_overdue |= now.since(running.since) >= RUN_OUT_MS;
        }
        self.terminate_running_out(&|it| {
            let payload = it.executor.payload();
            now.since(it.since) >= RUN_OUT_MS
                && payload.is_some_and(|it| !it.language.needs_runtime())
        });
    }
}
