//! A cluster in virtual time, which carries messages between the scheduler, the devices and the store.

mod faults;
mod recovery;
mod setup;

use std::collections::{BTreeMap, BTreeSet};

use sha2::{Digest, Sha256};
use shared::ids::{JobId, WorkerSessionId};
use shared::time::Millis;

use super::checks::Checks;
use super::device::{Device, Inbound, Work};
use super::jobs::Spec;
use super::rng::Rng;
use super::store::Store;
use crate::{Effect, Event, Scheduler, SchedulerConfig};

/// Steps between two checks of the scheduler's invariants.
const LOOK_EVERY: u64 = 16;

/// Fault rates, in percent.
#[derive(Debug)]
struct FaultRates {
    store_mishaps: u64,
    losses: u64,
    lies: u64,
    restarts: u64,
    long_waits: u64,
    whims: u64,
}

#[derive(Debug)]
pub(super) struct World {
    rng: Rng,
    /// Separate generator for store rejections, so that saved seeds keep their schedules.
    rejection_rng: Rng,
    /// Chance per step that the store starts to reject a job, in percent.
    rejections: u64,
    /// Source of status reports, and the chance of one per step in percent.
    reports: Rng,
    reporting: u64,
    now: Millis,
    config: SchedulerConfig,
    fault_rates: FaultRates,
    scheduler: Scheduler,
    store: Store,
    devices: Vec<Device>,
    specs: BTreeMap<JobId, Spec>,
    to_submit: Vec<Spec>,
    failed_once: BTreeSet<(JobId, u64)>,
    kills: BTreeMap<(JobId, u64), u32>,
    /// Sessions that an operator is draining. This survives restarts.
    draining: BTreeSet<WorkerSessionId>,
    checks: Checks,
    steps: u64,
    /// Prints events and effects.
    is_logging: bool,
    trace: Sha256,
}

impl World {
    pub(super) fn trace(self) -> [u8; 32] {
        self.trace.finalize().into()
    }

    fn step(&mut self, event: Event) {
        self.checks.before(&event);
        if self.is_logging {
            println!("{:>8} {event:?}", self.now.0);
        }
        let effects = self.scheduler.step(self.now, event);
        if self.is_logging {
            effects
                .iter()
                .for_each(|effect| println!("         -> {effect:?}"));
        }
        self.trace.update(format!("{effects:?}"));
        self.checks.after(
            self.now,
            &effects,
            &self.store,
            &self.scheduler,
            &self.config,
        );
        self.check_confinement(&effects);
        self.steps += 1;
        if self.steps.is_multiple_of(LOOK_EVERY) {
            self.scheduler.check_invariants();
        }
        for effect in effects {
            self.carry_out(effect);
        }
    }

    /// Asserts I9: no device outside a job's group gets an assignment, or the right to fetch code, files or checkpoints.
    fn check_confinement(&self, effects: &[Effect]) {
        for device in &self.devices {
            let Some(session) = device.session else {
                continue;
            };
            for spec in self.specs.values().filter(|it| it.group.is_some()) {
                let assigns = |effect: &Effect| {
                    matches!(effect, Effect::Assign { session: to, jobs, .. }
                        if *to == session && jobs.iter().any(|it| it.job == spec.job))
                };
                if effects.iter().any(assigns)
                    || self.scheduler.was_given(session, spec.job)
                    || self.scheduler.holds(session, spec.job)
                {
                    spec.assert_may_reach(device.identity.group);
                }
            }
        }
    }

    fn carry_out(&mut self, effect: Effect) {
        match effect {
            Effect::Welcome { session, unknown } => {
                self.send(session, Inbound::Welcome { unknown });
            }
            Effect::Assign {
                session,
                nonce,
                jobs,
            } => self.send(session, Inbound::Assign { nonce, jobs }),
            Effect::Persist(delta) => self.store.persist(*delta),
            Effect::Dispose { session, disposed } => {
                self.send(session, Inbound::Disposed(disposed));
            }
            Effect::Revoke { session, ranges } => self.send(session, Inbound::Revoke(ranges)),
            Effect::Contributed { .. }
            | Effect::JobSwitched { .. }
            | Effect::JobChanged { .. }
            | Effect::JobEnded { .. }
            | Effect::Struck { .. }
            | Effect::SessionEnded { .. } => {}
            Effect::Drained { session } => self.dismiss_drained(session),
        }
    }

    /// Ends a drained session and reloads its page.
    fn dismiss_drained(&mut self, session: WorkerSessionId) {
        assert!(self.draining.remove(&session), "it was to be drained");
        let mut devices = self.devices.iter_mut();
        if let Some(device) = devices.find(|device| device.session == Some(session)) {
            device.reload();
        }
        self.step(Event::WorkerLeft { session });
    }

    fn send(&mut self, session: WorkerSessionId, message: Inbound) {
        let device = self
            .devices
            .iter_mut()
            .find(|device| device.session == Some(session) && device.is_connected);
        device
            .expect("only connected sessions are written to")
            .inbox
            .push_back(message);
    }

    fn tick_if_due(&mut self) {
        if self
            .scheduler
            .next_deadline()
            .is_some_and(|at| at <= self.now)
        {
            self.step(Event::Tick);
        }
    }

    fn submit(&mut self) {
        let Some(spec) = self.to_submit.pop() else {
            return;
        };
        let outline = spec.outline(&self.config);
        self.specs.insert(spec.job, spec.clone());
        self.store.insert(spec, &self.config);
        self.step(Event::JobReady(Box::new(outline)));
    }

    fn deliver_response(&mut self, has_mischief: bool) -> bool {
        // A store that rejects deltas responds exactly once to each, in order.
        let has_mischief = has_mischief && self.rejections == 0;
        match self.store.response(&mut self.rng, has_mischief) {
            Some(response) => {
                self.step(response);
                true
            }
            None => false,
        }
    }

    fn connect(&mut self, index: usize) {
        let fresh = WorkerSessionId::from_bytes(self.rng.bytes16());
        let wants_new = self.rng.percent(20);
        let device = &mut self.devices[index];
        device.is_frozen = false;
        if wants_new {
            device.reload();
        }
        let session = *device.session.get_or_insert(fresh);
        device.is_connected = true;
        let is_draining = self.draining.contains(&session);
        let credit = if is_draining { 0 } else { device.credit };
        let (worker, slots) = (device.worker.clone(), device.slots);
        let (identity, is_suspended) = (device.identity, device.is_hidden);
        let event = if session == fresh {
            Event::WorkerJoined {
                session,
                worker,
                device: identity,
                slots,
                credit,
            }
        } else {
            Event::WorkerResumed {
                session,
                worker,
                device: identity,
                slots,
                credit,
                held: device.held(),
            }
        };
        self.step(event);
        if is_suspended {
            self.step(Event::WorkerSuspended {
                session,
                is_suspended,
            });
        }
        if is_draining {
            self.step(Event::WorkerDraining { session });
        }
    }

    fn deliver_message(&mut self, index: usize) -> bool {
        match self.devices[index].outbox.pop_front() {
            Some(event) => {
                self.step(event);
                true
            }
            None => false,
        }
    }

    fn work(&mut self, index: usize, most: usize) {
        let mut work = Work {
            now: self.now,
            specs: &self.specs,
            failed_once: &mut self.failed_once,
            kills: &mut self.kills,
        };
        if !self.devices[index].work(&mut work, most) {
            self.die(index);
        }
    }

    /// Crashes the page. The server sees only the lost connection.
    fn die(&mut self, index: usize) {
        let session = self.devices[index].session;
        self.devices[index].reload();
        if let Some(session) = session {
            self.step(Event::WorkerDetached { session });
        }
    }
}
