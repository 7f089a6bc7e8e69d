//! A cluster in virtual time.

use std::collections::{BTreeMap, BTreeSet};

use sha2::{Digest, Sha256};
use shared::ids::{AttemptId, JobId, Nonce, WorkerSessionId};
use shared::job::FeatureSet;
use shared::limits::BEAT_INTERVAL_MS;
use shared::time::Millis;
use shared::wire::{Rejected, RejectionReason, ResultBatch, ResultRow};
use shared::wire::{ShardUpdate, Stage};

use super::checks::Checks;
use super::device::{Device, Inbound, Work};
use super::jobs::{ENVIRONMENTS, Spec};
use super::rng::Rng;
use super::store::{Rejection, Store};
use crate::{
    Command, DeviceIdentity, Effect, Environment, Event, Group, JobView, Network, Owner, Profile,
    Scheduler, SchedulerConfig, WorkerStatus,
};

/// Steps between two checks of the scheduler's invariants.
const LOOK_EVERY: u64 = 16;

/// Time allowed for jobs to end beyond their shards' run time, in milliseconds.
const SLACK_MS: u64 = 600_000;

/// Maximum delay that a killed device adds to a job, in milliseconds.
const DEATH_MS: u64 = 45_000;

/// Maximum delay that a mute device adds to a shard, in milliseconds.
const MUTE_MS: u64 = 90_000;

/// The factor by which jobs may take longer if they take turns with those of other owners.
const SHARED_SLOWDOWN: u64 = 10;

/// Limits such jobs, since a checked one may need a preemption for each of its shards.
const MAX_SHARED_SHARDS: u64 = 100;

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
    /// `has_reports` changes the schedule of a seed, so the saved seeds also run without it.
    pub(super) fn new(seed: u64, has_reports: bool) -> Self {
        let mut rng = Rng::new(seed);
        let mut rejection_rng = Rng::new(!seed);
        let mut config = SchedulerConfig {
            reclaim_ms: rng.pick(&[0, 500, 15_000]),
            reserve_block: rng.pick(&[2, 16, 100, 1 << 18]),
            looks: rng.pick(&[1, 2, 64]),
            // Derived from the seed without `rng`, so that saved seeds keep their schedules.
            max_away: if seed % 8 == 7 { 1 } else { 32 },
            ..SchedulerConfig::default()
        };
        let fault_rates = FaultRates {
            store_mishaps: rng.pick(&[0, 5, 40]),
            losses: rng.pick(&[0, 2, 10]),
            lies: rng.pick(&[0, 3]),
            restarts: rng.pick(&[0, 0, 1, 3]),
            long_waits: rng.pick(&[0, 1, 10]),
            whims: rng.pick(&[0, 2, 10]),
        };
        let jobs = rng.in_range(1, 5);
        let mut to_submit: Vec<Spec> = (0..jobs).map(|_| Spec::random(&mut rng)).collect();
        // Kept seeds also run without reports, and then have the jobs with which they once failed.
        if has_reports {
            to_submit = to_submit.into_iter().map(Spec::varied).collect();
        }
        let devices = (0..rng.in_range(1, 6)).map(|index| {
            let slots = rng.pick(&[1, 2, 4, 16]);
            let credit = rng.pick(&[1, 8, 100, 4_096, 4_096]);
            Device::new(format!("worker-{index}").parse().unwrap(), slots, credit)
        });
        let mut devices: Vec<Device> = devices.collect();
        // A separate generator, for the same reason.
        let mut topology_rng = Rng::new(seed.rotate_left(32));
        for (device, place) in devices.iter_mut().zip(0..) {
            device.identity = DeviceIdentity {
                profile: Profile(place),
                network: Network(place * u128::from(topology_rng.below(2))),
                class: 0,
                group: None,
                browser: None,
            };
            device.is_hidden = topology_rng.percent(20);
        }
        if devices.len() > 3 && topology_rng.percent(50) {
            devices[3].is_lying = topology_rng.percent(50);
            let specs = to_submit.into_iter();
            to_submit = specs.map(|spec| spec.checked(&mut topology_rng)).collect();
        }
        if devices.len() > 1 && rng.percent(10) {
            devices[0].is_mute = true;
            to_submit = to_submit.into_iter().map(Spec::limited).collect();
        }
        if has_reports {
            to_submit = form_groups(seed, &mut devices, to_submit);
            mix_browsers(seed, &mut devices);
            share_cluster(seed, &mut config, &mut to_submit);
        }
        Self {
            devices,
            rejections: rejection_rng.pick(&[0, 0, 0, 1]),
            rejection_rng,
            reports: Rng::new(seed.rotate_left(16)),
            reporting: if has_reports && seed.is_multiple_of(2) {
                10
            } else {
                0
            },
            now: Millis(1),
            scheduler: Scheduler::new([0; 32], config),
            config,
            fault_rates,
            store: Store::default(),
            specs: BTreeMap::new(),
            to_submit,
            failed_once: BTreeSet::new(),
            kills: BTreeMap::new(),
            draining: BTreeSet::new(),
            checks: Checks::default(),
            steps: 0,
            is_logging: std::env::var_os("MODEL_LOG").is_some(),
            trace: Sha256::new(),
            rng,
        }
    }

    /// Runs random steps with faults.
    pub(super) fn live(&mut self) {
        for _ in 0..self.rng.in_range(100, 600) {
            self.let_time_pass();
            if self.rejection_rng.percent(self.rejections) {
                self.some_job_is_refused();
            }
            if self.reports.percent(self.reporting) {
                self.some_device_reports();
            }
            match self.rng.below(100) {
                0..5 => self.submit(),
                5..25 => self
                    .store
                    .work(&mut self.rng, self.fault_rates.store_mishaps),
                25..45 => {
                    self.deliver_response(true);
                }
                45..47 if self.rng.percent(self.fault_rates.restarts * 10) => self.restart(),
                47..49 if self.rng.percent(self.fault_rates.whims * 10) => self.some_owner_acts(),
                49 if self.rng.percent(self.fault_rates.whims * 10) => self.drain_some_device(),
                _ => self.some_device_acts(),
            }
        }
    }

    /// Runs without faults, and asserts that every job ends and leaves no state behind.
    pub(super) fn settle_down(&mut self) {
        let has_mute = self.devices.iter().any(|device| device.is_mute);
        let mute_ms = if has_mute { MUTE_MS } else { 0 };
        let work_ms: u64 = self
            .to_submit
            .iter()
            .chain(self.specs.values())
            .filter(|spec| !spec.is_endless())
            .map(|spec| 3 * spec.shards * (spec.run_ms + mute_ms) + spec.deaths() * DEATH_MS)
            .sum();
        let mut all = self.to_submit.iter().chain(self.specs.values());
        let slowdown = match all.any(|spec| spec.owner != Owner::default()) {
            true => SHARED_SLOWDOWN,
            false => 1,
        };
        let deadline = self.now.plus(slowdown * (SLACK_MS + work_ms));
        let mut next_beat = self.now;
        self.everyone_returns();
        self.store.mend();
        while !self.is_settled() {
            assert!(self.now < deadline, "I5: {:#?}", self.unfinished());
            if self.now >= next_beat {
                next_beat = self.now.plus(BEAT_INTERVAL_MS);
                self.everyone_beats();
                self.cancel_endless_if_last();
            }
            if !self.everything_moves() {
                self.the_dead_return();
                let finish = self
                    .devices
                    .iter()
                    .filter_map(|it| it.next_finish(&self.specs));
                let next = finish.chain(self.scheduler.next_deadline()).min();
                let next = next.map_or(next_beat, |at| at.min(next_beat));
                self.now = next.max(self.now.plus(1));
            }
            self.tick_if_due();
        }
        self.checks.check_nothing_is_owed();
        self.scheduler.check_invariants();
        self.scheduler.check_nothing_is_left();
        for view in self.scheduler.workers() {
            assert_eq!(view.in_flight, 0);
        }
        assert!(self.devices.iter().all(Device::holds_nothing));
    }

    /// I10: endless jobs are cancelled only after all other jobs have ended beside them.
    fn cancel_endless_if_last(&mut self) {
        let jobs = self.store.unfinished();
        if jobs.iter().all(|job| self.specs[job].is_endless()) {
            for job in jobs {
                self.store.cancel(job);
                let command = Command::Cancel;
                self.step(Event::Control { job, command });
            }
        }
    }

    fn unfinished(&self) -> Vec<(&Spec, Option<JobView>)> {
        let jobs = self.store.unfinished().into_iter();
        let views = jobs.map(|job| (&self.specs[&job], self.scheduler.job(job)));
        views.collect()
    }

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

    fn drain_some_device(&mut self) {
        let index = self.rng.below(self.devices.len() as u64) as usize;
        // A drain waits for the device's shards to end.
        let mut specs = self.specs.values().chain(&self.to_submit);
        if !specs.any(Spec::is_endless)
            && let Some(session) = self.devices[index].session
        {
            self.draining.insert(session);
            self.step(Event::WorkerDraining { session });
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

    fn let_time_pass(&mut self) {
        let ms = if self.rng.percent(self.fault_rates.long_waits) {
            self.rng.below(40_000)
        } else {
            self.rng.pick(&[0, 0, 1, 5, 50, 400])
        };
        self.now = self.now.plus(ms);
        if self.rng.percent(80) {
            self.tick_if_due();
        }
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

    fn restart(&mut self) {
        self.store.crash(&mut self.rng);
        for device in &mut self.devices {
            device.lose_connection();
        }
        let mut seed = [0; 32];
        seed[..16].copy_from_slice(&self.rng.bytes16());
        self.scheduler = Scheduler::new(seed, self.config);
        self.checks.restart(self.now, &self.store);
        for outline in self.store.load() {
            self.step(Event::JobReady(Box::new(outline)));
        }
    }

    fn some_job_is_refused(&mut self) {
        let jobs: Vec<JobId> = self.specs.keys().copied().collect();
        if !jobs.is_empty() {
            let job = self.rejection_rng.pick(&jobs);
            let rejection = self
                .rejection_rng
                .pick(&[Rejection::Results, Rejection::Everything]);
            self.store.begin_to_refuse(job, rejection);
        }
    }

    fn some_device_reports(&mut self) {
        let index = self.reports.below(self.devices.len() as u64) as usize;
        let mut status = self.random_status();
        status.loading = self.some_environments();
        status.uploading = self
            .specs
            .keys()
            .copied()
            .filter(|_| self.reports.percent(10))
            .collect();
        status.memory_mb = self.reports.pick(&[100, 4_096, 4_096]);
        status.features = self.reports.pick(&[FeatureSet::NONE, FeatureSet::GPU]);
        status.data_left = Some(self.reports.below(3));
        self.report(index, status);
        let device = &mut self.devices[index];
        let running = device
            .held()
            .into_iter()
            .find(|it| it.stage == Stage::Running);
        if let Some((session, held)) = device.session.filter(|_| device.is_joined).zip(running) {
            let update = ShardUpdate {
                attempt: held.range.attempts().next().unwrap(),
                progress: Some(self.reports.below(20_000) as u16),
                has_checkpoint: self.reports.percent(50),
                printed: 0,
                lines: Vec::new(),
            };
            device.outbox.push_back(Event::Update { session, update });
        }
        if let Some(session) = device
            .session
            .filter(|_| device.is_joined && self.reports.percent(20))
        {
            let rejections = device.drop_waiting(5).into_iter().map(|range| Rejected {
                range: Some(range),
                reason: RejectionReason::DataLimit,
            });
            let rejections = rejections.collect();
            device.outbox.push_back(Event::Rejected {
                session,
                rejections,
            });
        }
    }

    /// Returns a status with arbitrary executors and files, and no limits.
    fn random_status(&mut self) -> Box<WorkerStatus> {
        let start_ms = self.reports.pick(&[0, 900, u32::MAX]);
        let warm = self.some_environments().into_iter();
        Box::new(WorkerStatus {
            warm: warm.map(|it| (it, start_ms)).collect(),
            loading: Vec::new(),
            files: self.some_environments(),
            uploading: Vec::new(),
            memory_mb: 4_096,
            features: Default::default(),
            data_left: None,
        })
    }

    fn some_environments(&mut self) -> Vec<Environment> {
        let chosen = (0..ENVIRONMENTS).filter(|_| self.reports.percent(40));
        chosen.map(|it| Environment(it.into())).collect()
    }

    fn report(&mut self, index: usize, status: Box<WorkerStatus>) {
        let device = &mut self.devices[index];
        if let Some(session) = device.session.filter(|_| device.is_connected) {
            device
                .outbox
                .push_back(Event::WorkerStatus { session, status });
        }
    }

    fn some_owner_acts(&mut self) {
        let jobs: Vec<JobId> = self.specs.keys().copied().collect();
        if jobs.is_empty() {
            return;
        }
        let job = self.rng.pick(&jobs);
        let command = self.rng.pick(&[
            Command::Pause,
            Command::Pause,
            Command::Pause,
            Command::Resume,
            Command::Resume,
            Command::Cancel,
        ]);
        if command == Command::Cancel {
            self.store.cancel(job);
        }
        self.step(Event::Control { job, command });
    }

    fn some_device_acts(&mut self) {
        let index = self.rng.below(self.devices.len() as u64) as usize;
        let device = &mut self.devices[index];
        let Some(session) = device.session.filter(|_| device.is_connected) else {
            return self.connect(index);
        };
        if self.rng.percent(self.fault_rates.losses) {
            return self.misfortune(index, session);
        }
        if device.is_frozen {
            return;
        }
        match self.rng.below(100) {
            _ if !device.is_joined => {
                if let Some(message) = device.inbox.pop_front() {
                    device.receive(message);
                }
            }
            0..30 => {
                if let Some(message) = device.inbox.pop_front() {
                    device.receive(message);
                }
            }
            30..55 => {
                self.deliver_message(index);
            }
            55..90 => {
                let most = self.rng.pick(&[1, 10, 100, 2_000]);
                self.work(index, most);
            }
            90..94 => {
                let held = device.held();
                device.outbox.push_back(Event::Beat { session, held });
            }
            94..97 if self.rng.percent(self.fault_rates.lies * 10) => self.lie(index, session),
            97..99 if self.rng.percent(self.fault_rates.lies * 10) => self.refuse(index, session),
            _ => {}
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

    fn misfortune(&mut self, index: usize, session: WorkerSessionId) {
        let device = &mut self.devices[index];
        match self.rng.below(10) {
            0 => {
                device.reload();
                self.step(Event::WorkerLeft { session });
            }
            1 => {
                device.reload();
                self.connect(index);
            }
            2..4 => device.is_frozen = !device.is_frozen,
            5 if self.reporting > 0 => {
                self.step(Event::WorkerSilent { session });
                self.step(Event::WorkerResponsive { session });
            }
            4 => {
                let limit = self.rng.pick(&[0, 1, 10, 1_000]);
                device.outbox.push_back(Event::Credit { session, limit });
                let slots = u16::try_from(limit % 7).expect("a remainder of seven") + 1;
                device.slots = slots;
                device.outbox.push_back(Event::Slots { session, slots });
            }
            _ => {
                device.lose_connection();
                self.step(Event::WorkerDetached { session });
            }
        }
    }

    /// Sends results of attempts that it does not have, or has reported before.
    fn lie(&mut self, index: usize, session: WorkerSessionId) {
        let other = self.rng.below(self.devices.len() as u64) as usize;
        let stolen = self.devices[other].finished().first().copied();
        let own = self.devices[index].finished();
        let forged = AttemptId {
            nonce: Nonce::from_bytes(self.rng.bytes16()),
            index: self.rng.below(3) as u32,
        };
        let attempt = match self.rng.below(4) {
            0 => stolen.unwrap_or(forged),
            1 => own.first().map_or(forged, |it| AttemptId {
                index: it.index + 2_000,
                ..*it
            }),
            2 => return self.devices[index].send_results(&own),
            _ => forged,
        };
        let Some(spec) = self.specs.values().next() else {
            return;
        };
        let row = ResultRow {
            index: attempt.index,
            result: spec.result(0, false),
        };
        let batches = vec![ResultBatch {
            nonce: attempt.nonce,
            rows: vec![row],
        }];
        self.devices[index]
            .outbox
            .push_back(Event::Results { session, batches });
    }

    /// Refuses some waiting attempts, or a whole job.
    fn refuse(&mut self, index: usize, session: WorkerSessionId) {
        let reason = match self.rng.below(4) {
            0 => return self.devices[index].turn_against_some_job(),
            1 => RejectionReason::BadSignature,
            _ => RejectionReason::ExpiredInQueue,
        };
        let most = self.rng.pick(&[1, 5, 2_000]);
        let device = &mut self.devices[index];
        let rejections = device
            .drop_waiting(most)
            .into_iter()
            .map(|range| Rejected {
                range: Some(range),
                reason,
            })
            .collect();
        device.outbox.push_back(Event::Rejected {
            session,
            rejections,
        });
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

    fn everyone_returns(&mut self) {
        while !self.to_submit.is_empty() {
            self.submit();
        }
        let jobs: Vec<JobId> = self.specs.keys().copied().collect();
        for job in jobs {
            let devices = self.devices.iter();
            let willing = devices.filter(|device| {
                !device.is_mute
                    && !device.unwanted.contains(&job)
                    && self.specs[&job].relies_on(device.identity.group)
            });
            let command = if willing.count() >= self.specs[&job].devices() {
                Command::Resume
            } else {
                self.store.cancel(job);
                Command::Cancel
            };
            self.step(Event::Control { job, command });
        }
        for index in 0..self.devices.len() {
            self.devices[index].is_frozen = false;
            self.devices[index].credit = 4_096;
            match self.devices[index].session {
                Some(session) if self.devices[index].is_connected => {
                    let limit = 4_096;
                    let event = Event::Credit { session, limit };
                    self.devices[index].outbox.push_back(event);
                }
                Some(_) | None => self.connect(index),
            }
            if self.reporting > 0 {
                // A rise of the data limit lifts the exclusions.
                for data_left in [Some(0), None] {
                    let mut status = self.random_status();
                    status.data_left = data_left;
                    self.report(index, status);
                }
            }
        }
    }

    fn the_dead_return(&mut self) {
        for index in 0..self.devices.len() {
            if !self.devices[index].is_connected {
                self.connect(index);
            }
        }
    }

    fn everyone_beats(&mut self) {
        for device in &mut self.devices {
            if let Some(session) = device.session.filter(|_| device.is_joined) {
                let held = device.held();
                device.outbox.push_back(Event::Beat { session, held });
            }
        }
    }

    /// Delivers all messages and commits, and runs the devices. Returns whether anything was delivered or committed.
    fn everything_moves(&mut self) -> bool {
        let mut has_moved = false;
        for index in 0..self.devices.len() {
            while let Some(message) = self.devices[index].inbox.pop_front() {
                self.devices[index].receive(message);
                has_moved = true;
            }
            self.work(index, usize::MAX);
            while self.deliver_message(index) {
                has_moved = true;
            }
        }
        while self.store.is_busy() {
            self.store.work(&mut self.rng, 0);
            self.deliver_response(false);
            has_moved = true;
        }
        has_moved
    }

    fn is_settled(&self) -> bool {
        let is_quiet = |device: &Device| device.inbox.is_empty() && device.outbox.is_empty();
        let has_ended = |job: &JobId| self.scheduler.job(*job).is_none();
        self.store.unfinished().is_empty()
            && self.specs.keys().all(has_ended)
            && !self.store.is_busy()
            && self.devices.iter().all(is_quiet)
    }
}

/// In half of the schedules, gives the devices different browsers, so that failures need second opinions. Programs that
/// depend on the browser are in `scheduler/tests/browsers.rs`.
fn mix_browsers(seed: u64, devices: &mut [Device]) {
    let mut rng = Rng::new(seed.rotate_left(40));
    if rng.percent(50) {
        for device in devices {
            let names = [
                "unknown",
                "Chromium 90",
                "Firefox 115",
                "Safari 26",
                "Chromium 150",
            ];
            device.identity.browser = rng.pick(&names).parse().ok();
        }
    }
}

/// In one schedule of four, gives the jobs different owners, and adds up to two owners whose shards never end.
fn share_cluster(seed: u64, config: &mut SchedulerConfig, specs: &mut Vec<Spec>) {
    let mut rng = Rng::new(seed.rotate_left(56));
    if !rng.percent(25) {
        return;
    }
    config.preempt_after_ms = rng.pick(&[0, 1_000, 1_000, 5_000, 30_000]);
    for spec in &mut *specs {
        spec.owner = Owner(rng.below(4));
        spec.shards = spec.shards.min(MAX_SHARED_SHARDS);
    }
    if config.preempt_after_ms > 0 {
        let endless = (0..rng.below(3)).map(|_| Spec::endless(&mut rng));
        specs.extend(Vec::from_iter(endless));
    }
}

/// In two schedules of five, puts devices into groups. Then either jobs run in one group, or one group checks them and
/// most other devices lie.
fn form_groups(seed: u64, devices: &mut [Device], mut specs: Vec<Spec>) -> Vec<Spec> {
    let mut rng = Rng::new(seed.rotate_left(48));
    let (lab, kind) = (Group::named("lab"), rng.below(5));
    let groups = [None, Some(lab), Some(lab), Some(Group::named("office"))];
    if kind > 1 {
        return specs;
    }
    for device in &mut *devices {
        device.identity.group = rng.pick(&groups);
    }
    if kind == 0 {
        for spec in &mut specs {
            spec.group = rng.pick(&groups);
        }
        return specs;
    }
    for device in devices {
        device.is_lying = device.identity.group != Some(lab) && rng.percent(70);
    }
    specs
        .into_iter()
        .map(|it| it.verified_on(lab, &mut rng))
        .collect()
}
