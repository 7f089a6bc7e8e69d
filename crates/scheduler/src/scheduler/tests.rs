//! Step-by-step scheduler tests, one behaviour each.

use range_set_blaze::RangeSetBlaze;
use shared::ids::{JobId, Nonce, ShardIndex, WorkerId, WorkerSessionId};
use shared::job::{Policy, Redundancy};
use shared::language::Language;
use shared::plan::{Plan, Sharding};
use shared::reduce::{Collect, Reducer, Sum};
use shared::time::Millis;
use shared::wire::{
    AttemptRange, Disposed, Disposition, Held, Rejected, RejectionReason, ResultBatch, ResultRow,
    ResultStatus, ShardResult, Stage,
};

use super::Scheduler;
use crate::assignment_batch::attempt;
use crate::pending_shards::Holder;
use crate::{
    BlockedReason, Command, Contribution, Delta, DeviceIdentity, Effect, Ending, Event, HeldShard,
    JobAssignment, JobEnd, JobKind, JobOutline, Network, Profile, SchedulerConfig,
};

mod affinity;
mod browsers;
mod checkpoints;
mod checks;
mod commits;
mod contributions;
mod control;
mod draining;
mod engines;
mod failures;
mod groups;
mod happy_path;
mod hold_limit;
mod hostile;
mod late_results;
mod lending;
mod limits;
mod policy;
mod preemption;
mod requirements;
mod restart;
mod searches;
mod sharing;
mod silence;
mod speculation;
mod suspects;
mod sybil;
mod time_limits;

/// A scheduler with a clock, and the effects of its last step.
struct Bench {
    scheduler: Scheduler,
    now: u64,
    effects: Vec<Effect>,
    /// Every assignment so far.
    assigned: Vec<(WorkerSessionId, Vec<Given>)>,
    /// The run time that workers report per shard, in microseconds.
    run_us: u64,
    job: Option<JobId>,
}

/// An attempt as a worker sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Given {
    nonce: Nonce,
    index: u32,
    shard: u64,
    number: u32,
}

impl Bench {
    fn new() -> Self {
        Self::with(SchedulerConfig::default())
    }

    fn with(config: SchedulerConfig) -> Self {
        Self {
            scheduler: Scheduler::new([7; 32], config),
            now: 1_000,
            effects: Vec::new(),
            assigned: Vec::new(),
            run_us: 1_000,
            job: None,
        }
    }

    fn step(&mut self, event: Event) {
        self.effects = self.scheduler.step(Millis(self.now), event);
        self.scheduler.check_invariants();
        for effect in &self.effects {
            if let Effect::Assign {
                session,
                nonce,
                jobs,
            } = effect
            {
                self.assigned.push((*session, given(*nonce, jobs)));
            }
        }
    }

    /// Advances the clock, firing each timer at its deadline.
    fn wait(&mut self, ms: u64) {
        let until = self.now + ms;
        let mut effects = Vec::new();
        while let Some(at) = self.scheduler.next_deadline().filter(|at| at.0 < until) {
            self.now = at.0.max(self.now);
            self.step(Event::Tick);
            effects.append(&mut self.effects);
        }
        self.now = until;
        self.step(Event::Tick);
        effects.append(&mut self.effects);
        self.effects = effects;
    }

    fn submit(&mut self, name: u8, shards: u64) -> JobId {
        self.submit_with(name, shards, |_| {})
    }

    fn submit_with(
        &mut self,
        name: u8,
        shards: u64,
        change: impl FnOnce(&mut JobOutline),
    ) -> JobId {
        let mut outline = sharded(name, shards);
        change(&mut outline);
        let job = outline.job;
        self.job = Some(job);
        self.step(Event::JobReady(Box::new(outline)));
        job
    }

    fn join(&mut self, name: u8, slots: u16) -> WorkerSessionId {
        self.join_with_credit(name, slots, 4096)
    }

    fn join_with_credit(&mut self, name: u8, slots: u16, credit: u32) -> WorkerSessionId {
        let session = session(name);
        self.step(Event::WorkerJoined {
            session,
            worker: worker(name),
            device: device(name),
            slots,
            credit,
        });
        session
    }

    /// Reports a status without executors or limits, except for what `change` sets.
    fn report(&mut self, session: WorkerSessionId, change: impl FnOnce(&mut crate::WorkerStatus)) {
        let mut status = Box::new(crate::WorkerStatus {
            warm: Vec::new(),
            loading: Vec::new(),
            files: Vec::new(),
            uploading: Vec::new(),
            memory_mb: 4_096,
            features: Default::default(),
            data_left: None,
        });
        change(&mut status);
        self.step(Event::WorkerStatus { session, status });
    }

    fn results(&mut self, session: WorkerSessionId, given: &[Given]) {
        self.results_with_status(session, given, ResultStatus::Returned);
    }

    /// Delivers results and commits the deltas. Returns the session's new attempts.
    fn work(&mut self, session: WorkerSessionId, given: &[Given]) -> Vec<Given> {
        self.results(session, given);
        let mut next = self.given(session);
        for delta in self.deltas() {
            self.commit(&delta);
            next.extend(self.given(session));
        }
        next
    }

    fn results_with_status(
        &mut self,
        session: WorkerSessionId,
        given: &[Given],
        status: ResultStatus,
    ) {
        let batches = given
            .chunk_by(|a, b| a.nonce == b.nonce)
            .map(|rows| ResultBatch {
                nonce: rows[0].nonce,
                rows: rows
                    .iter()
                    .map(|given| ResultRow {
                        index: given.index,
                        result: ShardResult {
                            duration_us: self.run_us,
                            ..result(given.shard, status)
                        },
                    })
                    .collect(),
            })
            .collect();
        self.step(Event::Results { session, batches });
    }

    fn beat(&mut self, session: WorkerSessionId, given: &[Given], stage: Stage) {
        let held = self.listed(given, stage);
        self.step(Event::Beat { session, held });
    }

    fn resume(&mut self, name: u8, given: &[Given], stage: Stage) {
        let held = self.listed(given, stage);
        self.step(resumed(name, held));
    }

    fn refuse(&mut self, session: WorkerSessionId, given: &[Given], reason: RejectionReason) {
        let rejections = given
            .iter()
            .map(|given| Rejected {
                range: Some(given.range()),
                reason,
            })
            .collect();
        self.step(Event::Rejected {
            session,
            rejections,
        });
    }

    /// Presents the ticket of a batch with attempts of the last job.
    fn prove(&mut self, session: WorkerSessionId, batch: &[Given]) {
        let jobs = self.ticket(batch);
        self.step(Event::TicketProved {
            session,
            nonce: batch[0].nonce,
            jobs,
        });
    }

    fn ticket(&self, batch: &[Given]) -> Vec<JobAssignment> {
        vec![JobAssignment {
            job: self.job.unwrap_or(sharded(1, 1).job),
            shards: batch
                .iter()
                .map(|given| (ShardIndex(given.shard), given.number))
                .collect(),
        }]
    }

    fn listed(&self, given: &[Given], stage: Stage) -> Vec<Held> {
        given
            .iter()
            .map(|given| Held {
                range: given.range(),
                stage,
            })
            .collect()
    }

    /// The jobs of the last step's assignments, in order.
    fn assigned_jobs(&self) -> Vec<JobId> {
        self.effects
            .iter()
            .filter_map(|effect| {
                let Effect::Assign { jobs, .. } = effect else {
                    return None;
                };
                Some(jobs)
            })
            .flatten()
            .map(|job| job.job)
            .collect()
    }

    /// Returns all attempts that the session was ever given.
    fn given_ever(&self, session: WorkerSessionId) -> Vec<Given> {
        let own = self.assigned.iter().filter(|(to, _)| *to == session);
        own.flat_map(|(_, given)| given.clone()).collect()
    }

    /// Returns the attempts that the session still holds, oldest first.
    fn held(&self, session: WorkerSessionId) -> Vec<Given> {
        assert!(self.scheduler.sessions.contains_key(&session));
        let is_held = |it: &Given| {
            let attempt = attempt(it.nonce, it.index);
            self.scheduler.is_held(Holder { session, attempt })
        };
        let given = self.given_ever(session).into_iter();
        given.filter(is_held).collect()
    }

    /// Returns the attempts that the last step assigned to the session.
    fn given(&self, session: WorkerSessionId) -> Vec<Given> {
        self.effects
            .iter()
            .filter_map(|effect| {
                let Effect::Assign {
                    session: to,
                    nonce,
                    jobs,
                } = effect
                else {
                    return None;
                };
                (*to == session).then(|| given(*nonce, jobs))
            })
            .flatten()
            .collect()
    }

    fn deltas(&self) -> Vec<Delta> {
        self.effects
            .iter()
            .filter_map(|effect| {
                let Effect::Persist(delta) = effect else {
                    return None;
                };
                Some((**delta).clone())
            })
            .collect()
    }

    fn delta(&self) -> Delta {
        let mut deltas = self.deltas();
        assert_eq!(deltas.len(), 1, "one delta in {:?}", self.effects);
        deltas.remove(0)
    }

    fn commit(&mut self, delta: &Delta) {
        self.step(Event::Committed {
            job: delta.job,
            seq: delta.seq,
        });
    }

    fn disposed(&self, session: WorkerSessionId) -> Vec<(AttemptRange, Disposition)> {
        self.effects
            .iter()
            .filter_map(|effect| {
                let Effect::Dispose {
                    session: to,
                    disposed,
                } = effect
                else {
                    return None;
                };
                (*to == session).then(|| disposed.clone())
            })
            .flatten()
            .map(|Disposed { range, disposition }| (range, disposition))
            .collect()
    }

    fn revoked(&self, session: WorkerSessionId) -> Vec<AttemptRange> {
        self.effects
            .iter()
            .filter_map(|effect| {
                let Effect::Revoke {
                    session: to,
                    ranges,
                } = effect
                else {
                    return None;
                };
                (*to == session).then(|| ranges.clone())
            })
            .flatten()
            .collect()
    }

    fn has_ended(&self, job: JobId) -> bool {
        let ended =
            |effect: &Effect| matches!(effect, Effect::JobEnded { job: it, .. } if *it == job);
        self.effects.iter().any(ended)
    }
}

impl Given {
    const fn range(self) -> AttemptRange {
        AttemptRange {
            nonce: self.nonce,
            first: self.index,
            count: 1,
        }
    }
}

fn resumed(name: u8, held: Vec<Held>) -> Event {
    Event::WorkerResumed {
        session: session(name),
        worker: worker(name),
        device: device(name),
        slots: 4,
        credit: 4096,
        held,
    }
}

fn results_of(session: WorkerSessionId, given: Given, result: ShardResult) -> Event {
    Event::Results {
        session,
        batches: vec![ResultBatch {
            nonce: given.nonce,
            rows: vec![ResultRow {
                index: given.index,
                result,
            }],
        }],
    }
}

fn given(nonce: Nonce, jobs: &[JobAssignment]) -> Vec<Given> {
    jobs.iter()
        .flat_map(|job| &job.shards)
        .zip(0..)
        .map(|((ShardIndex(shard), number), index)| Given {
            nonce,
            index,
            shard: *shard,
            number: *number,
        })
        .collect()
}

fn shards(given: &[Given]) -> Vec<u64> {
    given.iter().map(|given| given.shard).collect()
}

fn session(name: u8) -> WorkerSessionId {
    WorkerSessionId::from_bytes([name; 16])
}

fn worker(name: u8) -> WorkerId {
    format!("worker-{name}").parse().unwrap()
}

/// Returns a separate network for each worker.
fn network(name: u8) -> Network {
    Network(name.into())
}

fn device(name: u8) -> DeviceIdentity {
    DeviceIdentity {
        profile: Profile(name.into()),
        network: network(name),
        class: 0,
        group: None,
        browser: None,
    }
}

fn sharded(name: u8, shards: u64) -> JobOutline {
    let reducer = Reducer::Sum(Sum::of(["hits"]));
    JobOutline {
        job: JobId::from_random([name; 16]),
        kind: JobKind::RunJs,
        language: Language::Javascript,
        plan: Plan::Sharded(Sharding::new(shards, 1).unwrap()),
        seq: 0,
        completed: RangeSetBlaze::new(),
        failed_shards: 0,
        reducer_state: reducer.initial(),
        reducer: Some(reducer),
        policy: Policy::default(),
        redundancy: Redundancy::default(),
        known: Vec::new(),
        timeout_ms: 0,
        owner: crate::Owner::default(),
        max_held: u32::MAX,
        environment: crate::Environment(name.into()),
        files: None,
        start_ms: 0,
        memory_mb: 0,
        features: Default::default(),
        group: None,
        verifiers: None,
        is_paused: false,
        high_water: SchedulerConfig::default().first_high_water(shards),
        reclaim: false,
        share: None,
    }
}

fn result(shard: u64, status: ResultStatus) -> ShardResult {
    ShardResult {
        status,
        duration_us: 1_000,
        value: (status == ResultStatus::Returned).then(|| format!("{{\"hits\":{shard}}}")),
        details: None,
    }
}
