//! Handling of the volunteer's commands, settings and pause rules.

use shared::cores::CoreLimit;
use shared::ids::JobId;
use shared::session::{Input, LinkStatus, Session};
use shared::time::{Reading, UnixMillis};
use shared::wire::RejectionReason;
use web_sys::MessagePort;

use super::{Runtime, SECOND_MS};
use crate::messages::{FromRuntime, ToRuntime};
use crate::rules::Conditions;
use crate::runtime::governor::{GovernorAction, InFlight, MINUTES_A_DAY};
use crate::runtime::gpu;
use crate::slots::core_use;

impl Runtime {
    pub(super) fn on_page_message(
        &mut self,
        now: Reading,
        message: ToRuntime,
        port: Option<MessagePort>,
    ) {
        match message {
            ToRuntime::Frame => {
                if let Some(port) = port {
                    self.sandbox.attach(port);
                }
            }
            ToRuntime::Join(join_request) => self.join(now, join_request),
            ToRuntime::Device(device) => {
                self.device = device.clone();
                self.input(now, Input::Device(device));
            }
            ToRuntime::Frozen(is_frozen) => self.governor.is_frozen = is_frozen,
            ToRuntime::Leave => self.input(now, Input::Leave),
            ToRuntime::Settings(settings) => {
                self.governor.settings = settings;
                self.pool.set_duty(self.governor.settings.duty);
            }
            ToRuntime::Pause { until } => self.governor.pause(until.map(UnixMillis)),
            ToRuntime::Resume => self.governor.resume(),
            ToRuntime::StopRunning => self.governor.stop(),
            ToRuntime::Finish => self.governor.finish(),
            ToRuntime::ShowJob(job) => self.show_job(job),
            ToRuntime::Gpu(is_on) => {
                self.gpu.is_on = is_on;
                if !is_on {
                    self.pool.stop_gpu_jobs(now.mono);
                }
            }
            ToRuntime::RefuseJob(job) => self.refuse_script(now, job),
            ToRuntime::Memory(budget) => {
                self.memory = budget;
                self.pool.set_memory(budget.executors_mb);
            }
            ToRuntime::Name(name) => self.name = name,
        }
        self.govern(now);
    }

    pub(super) fn refuse_job(&mut self, now: Reading, job: JobId, detail: String) {
        self.input(now, Input::RefuseJob(job));
        self.notify(&FromRuntime::Rejected {
            reason: RejectionReason::JobRefused,
            detail,
        });
    }

    /// Runs the checks that are due once a second.
    pub(super) fn on_clock_tick(&mut self, now: Reading) {
        if self.next_second.is_none_or(|at| at > now.mono) {
            return;
        }
        self.next_second = Some(now.mono.plus(SECOND_MS));
        if let Some(id) = self.gpu.check(now.mono) {
            self.pool.died(now.mono, id, gpu::OVERRUN);
            self.pool.stop_gpu_jobs(now.mono);
        }
        self.send_live(now);
        self.govern(now);
    }

    fn read_local_time(&mut self) {
        let minutes = self.platform.local_minutes();
        let a_day = u32::from(MINUTES_A_DAY);
        self.minute = (minutes % a_day) as u16;
        self.day = minutes / a_day;
        self.apply_data_limit();
    }

    /// Applies the volunteer's settings and pause rules.
    pub(super) fn govern(&mut self, now: Reading) {
        self.read_local_time();
        self.set_slots(now);
        self.request_briefing(now);
        while let Some(action) = self.next_action(now) {
            self.input(
                now,
                match action {
                    GovernorAction::Pause => Input::Pause,
                    GovernorAction::Resume => Input::Resume,
                    GovernorAction::StopRunning => Input::StopRunning,
                    GovernorAction::Leave => Input::Leave,
                },
            );
        }
        // An override may have ended.
        self.apply_data_limit();
        let link = self.session.as_ref().map(|it| it.status(now).link);
        if self.is_paused(now) || matches!(link, Some(LinkStatus::Stopped(_))) {
            self.pool.cool_down();
        }
    }

    fn is_paused(&self, now: Reading) -> bool {
        self.is_paused_by_admin || self.governor.pause_view(now).is_some()
    }

    /// See [`WorkerStatus::is_dormant`](shared::wire::WorkerStatus).
    pub(super) fn is_dormant(&self, now: Reading) -> bool {
        self.is_paused(now)
            && self.session.as_ref().is_some_and(|session| {
                let held = session.status(now);
                held.queued + held.running + held.undisposed == 0
            })
    }

    pub(super) fn next_action(&mut self, now: Reading) -> Option<GovernorAction> {
        let status = self.session.as_ref()?.status(now);
        let held = InFlight {
            running: status.running,
            undisposed: status.undisposed,
        };
        let conditions = self.conditions();
        self.governor.next_action(now, &conditions, held)
    }

    pub(super) fn conditions(&self) -> Conditions {
        let percent = |level: f64| (level * 100.0 + 0.5) as u8;
        Conditions {
            is_charging: self.device.charging,
            battery: self.device.battery_level.map(percent),
            is_hidden: self.device.is_hidden(),
            minute: self.minute,
            is_data_spent: self.is_data_spent(),
        }
    }

    /// Sets the slots to the minimum that the device, volunteer and server allow, less those lost to CPU contention or
    /// runaway code.
    pub(super) fn set_slots(&mut self, now: Reading) {
        let slots = self.contention.left_of(self.allowed_slots());
        let slots = slots.saturating_sub(self.pool.occupied_slots()).max(1);
        if slots != self.pool.slots() {
            self.pool.set_slots(slots);
            self.input(now, Input::Slots(slots));
        }
        let earlier = self
            .fitting
            .filter(|_| self.pool.current(now.mono).next().is_some());
        self.fitting = self.pool.fitting_executors().or(earlier);
        let memory = if self.memory.is_lowered {
            CoreLimit::OutOfMemory
        } else {
            CoreLimit::Memory
        };
        let [server, volunteer] = self.chosen_limits();
        let limits = [
            server,
            volunteer,
            (memory, self.fitting),
            (CoreLimit::Busy, Some(slots)),
        ];
        self.cores = Some(core_use(&self.device, &limits)).filter(|it| it.used < it.total);
    }

    pub(super) fn allowed_slots(&self) -> u16 {
        core_use(&self.device, &self.chosen_limits()).used
    }

    fn chosen_limits(&self) -> [(CoreLimit, Option<u16>); 2] {
        let limits = self.session.as_ref().and_then(Session::limits);
        let wanted = self.governor.settings.threads;
        [
            (CoreLimit::Server, limits.map(|it| it.max_slots)),
            (CoreLimit::Volunteer, (wanted > 0).then_some(wanted)),
        ]
    }
}
