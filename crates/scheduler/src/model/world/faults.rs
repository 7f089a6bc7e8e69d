//! The first phase of a schedule: random actions and faults of devices, owners and the store.

use shared::features::FeatureSet;
use shared::ids::{AttemptId, JobId, Nonce, WorkerSessionId};
use shared::wire::{Rejected, RejectionReason, ResultBatch, ResultRow, ShardUpdate, Stage};

use super::World;
use crate::model::jobs::{ENVIRONMENTS, Spec};
use crate::model::store::Rejection;
use crate::{Command, Environment, Event, Scheduler, WorkerStatus};

impl World {
    /// Runs random steps with faults.
    pub(crate) fn live(&mut self) {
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
    pub(super) fn random_status(&mut self) -> Box<WorkerStatus> {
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

    pub(super) fn report(&mut self, index: usize, status: Box<WorkerStatus>) {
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
}
