//! The real scheduler with simulated devices, links and commits, in simulated time. The `classroom` benchmark
//! uses it too.

use std::collections::BTreeMap;

use scheduler::{
    DeviceIdentity, Effect, Environment, Event, JobAssignment, JobKind, JobOutline, Network, Owner,
    Profile, Scheduler, SchedulerConfig, WorkerStatus,
};
use shared::ids::{AttemptId, JobId, Nonce, WorkerSessionId};
use shared::job::{Policy, Priority};
use shared::limits::BEAT_INTERVAL_MS;
use shared::plan::{Plan, Sharding};
use shared::reduce::{Reducer, Sum};
use shared::time::Millis;
use shared::wire::{AttemptRange, ResultBatch, ResultRow, ResultStatus, ShardResult};

use super::device::{Device, Task};

const COMMIT_US: u64 = 5_000;
/// Time after which the server reports a silent device, in seconds.
const SILENCE: f64 = 2.5;

#[derive(Debug, Clone, Copy)]
pub(crate) struct DeviceSpec {
    /// Divides run times and start times.
    pub(crate) speed: f64,
    pub(crate) slots: u16,
    pub(crate) executors: usize,
    /// The time at which its connection closes without a goodbye, in seconds.
    pub(crate) leaves_at: Option<f64>,
}

/// A job with an environment of its own. Times are in seconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct JobSpec {
    pub(crate) owner: u64,
    pub(crate) priority: u8,
    pub(crate) shards: u64,
    pub(crate) run: f64,
    pub(crate) start: f64,
    pub(crate) submitted_at: f64,
}

#[derive(Debug, Clone)]
pub(crate) struct Scenario {
    pub(crate) devices: Vec<DeviceSpec>,
    pub(crate) jobs: Vec<JobSpec>,
    /// In seconds.
    pub(crate) round_trip: f64,
    /// The time that a shard's item occupies a link, and its result too, in seconds.
    pub(crate) transfer: f64,
    /// The simulation stops here, if the jobs have not ended before.
    pub(crate) limit: f64,
}

/// The parts of a scenario that differ from shard to shard, or change over time.
#[derive(Clone, Copy)]
pub(crate) struct Dynamics<'a> {
    /// Each job is submitted when the one before has ended.
    pub(crate) is_sequence: bool,
    /// The jobs share an environment.
    pub(crate) is_session: bool,
    /// Devices that leave keep their connections open.
    pub(crate) leave_silently: bool,
    /// Gives the factor on the run time for a device, a job and a shard.
    pub(crate) factor: &'a dyn Fn(usize, usize, u64) -> f64,
    /// Gives the seconds that a device needs to start an executor for a job, without reporting that it loads.
    pub(crate) unreported_start: &'a dyn Fn(usize, usize) -> f64,
    /// Gives the time at which a device joins, in seconds.
    pub(crate) joins_at: &'a dyn Fn(usize) -> f64,
}

pub(crate) const STATIC: Dynamics<'_> = Dynamics {
    is_sequence: false,
    is_session: false,
    leave_silently: false,
    factor: &|_, _, _| 1.0,
    unreported_start: &|_, _| 0.0,
    joins_at: &|_| 0.0,
};

#[derive(Debug, Default)]
pub(crate) struct Outcome {
    /// For each job, the slot time of finished and of revoked attempts until its end, in microseconds.
    pub(crate) finished_us: Vec<u64>,
    pub(crate) wasted_us: Vec<u64>,
    /// For each job: its committed shards, and the time of its end in seconds.
    pub(crate) completed: Vec<u64>,
    pub(crate) ended_at: Vec<Option<f64>>,
    /// Executors started on all devices.
    pub(crate) starts: usize,
}

#[derive(Debug)]
enum Happening {
    AtServer(Event),
    Arrives(usize, Task),
    Revoked(usize, Vec<AttemptRange>),
    Wakes(usize),
    Beats(usize),
}

#[derive(Debug)]
struct Peer {
    device: Device,
    reported: Option<WorkerStatus>,
    wakes_us: Option<u64>,
    /// The times until which the two directions of its link are occupied.
    down_us: u64,
    up_us: u64,
}

struct Simulation<'a> {
    scenario: &'a Scenario,
    dynamics: Dynamics<'a>,
    scheduler: Scheduler,
    peers: Vec<Peer>,
    /// By time, then by order of creation.
    agenda: BTreeMap<(u64, u64), Happening>,
    planned: u64,
    now_us: u64,
    outcome: Outcome,
}

pub(crate) fn simulate(scenario: &Scenario) -> Outcome {
    simulate_with(scenario, STATIC)
}

pub(crate) fn simulate_with(scenario: &Scenario, dynamics: Dynamics<'_>) -> Outcome {
    let peers = scenario.devices.iter().map(|spec| Peer {
        device: Device::new(spec.slots.into(), spec.executors),
        reported: None,
        wakes_us: None,
        down_us: 0,
        up_us: 0,
    });
    let mut simulation = Simulation {
        scenario,
        dynamics,
        scheduler: Scheduler::new([1; 32], SchedulerConfig::default()),
        peers: peers.collect(),
        agenda: BTreeMap::new(),
        planned: 0,
        now_us: 0,
        outcome: Outcome {
            completed: vec![0; scenario.jobs.len()],
            ended_at: vec![None; scenario.jobs.len()],
            starts: 0,
            finished_us: vec![0; scenario.jobs.len()],
            wasted_us: vec![0; scenario.jobs.len()],
        },
    };
    simulation.prepare();
    simulation.run();
    simulation.outcome.starts = simulation.peers.iter().map(|it| it.device.starts).sum();
    simulation.outcome
}

impl Simulation<'_> {
    fn prepare(&mut self) {
        for (index, spec) in self.scenario.devices.iter().enumerate() {
            let session = session(index);
            let joins_us = us((self.dynamics.joins_at)(index));
            let joined = Event::WorkerJoined {
                session,
                worker: format!("device-{index}").parse().expect("a valid name"),
                device: DeviceIdentity {
                    profile: Profile(index as u128),
                    network: Network(0),
                    class: 0,
                    group: None,
                    browser: None,
                },
                slots: spec.slots,
                credit: 2_048,
            };
            self.plan(joins_us, Happening::AtServer(joined));
            self.plan(joins_us, Happening::Wakes(index));
            self.plan(joins_us + BEAT_INTERVAL_MS * 1000, Happening::Beats(index));
            if let Some(at) = spec.leaves_at {
                let (at, event) = match self.dynamics.leave_silently {
                    true => (at + SILENCE, Event::WorkerSilent { session }),
                    false => (at, Event::WorkerDetached { session }),
                };
                self.plan(us(at), Happening::AtServer(event));
            }
        }
        for (index, spec) in self.scenario.jobs.iter().enumerate() {
            if index == 0 || !self.dynamics.is_sequence {
                self.submit(index, us(spec.submitted_at));
            }
        }
    }

    fn submit(&mut self, index: usize, at_us: u64) {
        let outline = JobOutline {
            environment: Environment(self.environment(index) as u128),
            ..outline(index, &self.scenario.jobs[index])
        };
        self.plan(
            at_us,
            Happening::AtServer(Event::JobReady(Box::new(outline))),
        );
    }

    const fn environment(&self, job: usize) -> usize {
        if self.dynamics.is_session { 0 } else { job }
    }

    /// Returns the first job that has not ended.
    fn current(&self) -> usize {
        self.outcome
            .ended_at
            .iter()
            .position(Option::is_none)
            .unwrap_or(0)
    }

    fn run(&mut self) {
        while self.outcome.ended_at.contains(&None)
            && self.now_us < us(self.scenario.limit)
            && let Some(next) = self.agenda.first_entry()
        {
            let next_us = next.key().0;
            let deadline_us = self.scheduler.next_deadline().map(|at| at.0 * 1000);
            if let Some(at) = deadline_us.filter(|at| *at < next_us) {
                self.now_us = self.now_us.max(at);
                self.step(Event::Tick);
            } else {
                self.now_us = next_us;
                let happening = next.remove();
                self.happen(happening);
            }
        }
    }

    fn plan(&mut self, at_us: u64, happening: Happening) {
        self.planned += 1;
        self.agenda.insert((at_us, self.planned), happening);
    }

    fn happen(&mut self, happening: Happening) {
        match happening {
            Happening::AtServer(event) => self.step(event),
            Happening::Arrives(index, task) => {
                self.peers[index].device.queue.push_back(task);
                self.advance(index);
            }
            Happening::Revoked(index, ranges) => {
                if !self.has_left(index, self.now_us) {
                    let job = self.current();
                    for range in ranges {
                        self.outcome.wasted_us[job] +=
                            self.peers[index].device.revoke(range, self.now_us);
                    }
                    self.advance(index);
                }
            }
            Happening::Wakes(index) => {
                self.peers[index].wakes_us.take_if(|at| *at <= self.now_us);
                self.advance(index);
            }
            Happening::Beats(index) => {
                let (session, held) = (session(index), self.peers[index].device.held());
                self.send_up(index, 0, Event::Beat { session, held });
                self.plan(
                    self.now_us + BEAT_INTERVAL_MS * 1000,
                    Happening::Beats(index),
                );
            }
        }
    }

    fn advance(&mut self, index: usize) {
        if self.has_left(index, self.now_us) {
            return;
        }
        let (session, peer) = (session(index), &mut self.peers[index]);
        let finished = peer.device.advance(self.now_us);
        let (status, wakes_us) = (peer.device.status(), peer.device.next_us());
        let is_moved = std::mem::replace(&mut peer.wakes_us, wakes_us) != wakes_us;
        if peer.reported.as_ref() != Some(&status) {
            peer.reported = Some(status.clone());
            let status = Box::new(status);
            self.send_up(index, 0, Event::WorkerStatus { session, status });
        }
        for task in finished {
            let job = self.current();
            self.outcome.finished_us[job] += task.run_us;
            let batches = vec![result(task)];
            self.send_up(
                index,
                us(self.scenario.transfer),
                Event::Results { session, batches },
            );
        }
        if let Some(at_us) = wakes_us.filter(|_| is_moved) {
            self.plan(at_us, Happening::Wakes(index));
        }
    }

    fn has_left(&self, index: usize, at_us: u64) -> bool {
        let leaves_at = self.scenario.devices[index].leaves_at;
        leaves_at.is_some_and(|at| us(at) <= at_us)
    }

    fn send_up(&mut self, index: usize, transfer_us: u64, event: Event) {
        let link = &mut self.peers[index].up_us;
        *link = self.now_us.max(*link) + transfer_us;
        let at_us = *link + us(self.scenario.round_trip / 2.0);
        if !self.has_left(index, at_us) {
            self.plan(at_us, Happening::AtServer(event));
        }
    }

    fn send_down(&mut self, index: usize, transfer_us: u64, happening: Happening) {
        let link = &mut self.peers[index].down_us;
        *link = self.now_us.max(*link) + transfer_us;
        let at_us = *link + us(self.scenario.round_trip / 2.0);
        self.plan(at_us, happening);
    }

    fn step(&mut self, event: Event) {
        for effect in self.scheduler.step(Millis(self.now_us / 1000), event) {
            match effect {
                Effect::Assign {
                    session,
                    nonce,
                    jobs,
                } => self.assign(device_index(session), nonce, &jobs),
                Effect::Revoke { session, ranges } => {
                    let index = device_index(session);
                    self.send_down(index, 0, Happening::Revoked(index, ranges));
                }
                Effect::Persist(delta) => {
                    let (job, seq) = (delta.job, delta.seq);
                    let event = Event::Committed { job, seq };
                    self.plan(self.now_us + COMMIT_US, Happening::AtServer(event));
                }
                Effect::Contributed {
                    job, contributions, ..
                } => {
                    let index = self.job_index(job);
                    let completed = contributions.iter().map(|it| it.completed);
                    self.outcome.completed[index] += completed.sum::<u64>();
                }
                Effect::JobEnded { job, .. } => {
                    let index = self.job_index(job);
                    self.outcome.ended_at[index] = Some(self.now_us as f64 / 1e6);
                    if self.dynamics.is_sequence && index + 1 < self.scenario.jobs.len() {
                        self.submit(index + 1, self.now_us + us(self.scenario.round_trip));
                    }
                }
                Effect::Welcome { .. }
                | Effect::Dispose { .. }
                | Effect::JobSwitched { .. }
                | Effect::JobChanged { .. }
                | Effect::SessionEnded { .. }
                | Effect::Struck { .. }
                | Effect::Drained { .. } => {}
            }
        }
    }

    fn assign(&mut self, device: usize, nonce: Nonce, jobs: &[JobAssignment]) {
        let speed = self.scenario.devices[device].speed;
        let attempts = jobs
            .iter()
            .flat_map(|it| it.shards.iter().map(|(shard, _)| (it.job, shard.0)));
        for ((job, shard), index) in attempts.zip(0..) {
            let job = self.job_index(job);
            let spec = self.scenario.jobs[job];
            let task = Task {
                attempt: AttemptId { nonce, index },
                job: self.environment(job),
                run_us: us(spec.run * (self.dynamics.factor)(device, job, shard) / speed),
                unreported_us: us((self.dynamics.unreported_start)(device, job)),
                start_us: us(spec.start / speed),
            };
            self.send_down(
                device,
                us(self.scenario.transfer),
                Happening::Arrives(device, task),
            );
        }
    }

    fn job_index(&self, job: JobId) -> usize {
        let mut indices = 0..self.scenario.jobs.len();
        indices
            .find(|index| job_id(*index) == job)
            .expect("a job of the scenario")
    }
}

fn us(seconds: f64) -> u64 {
    (seconds * 1e6).round() as u64
}

fn session(index: usize) -> WorkerSessionId {
    WorkerSessionId::from_bytes((index as u128).to_le_bytes())
}

fn device_index(session: WorkerSessionId) -> usize {
    u128::from_le_bytes(*session.as_bytes()) as usize
}

fn job_id(index: usize) -> JobId {
    JobId::from_random([u8::try_from(index).expect("at most 256 jobs"); 16])
}

pub(crate) fn outline(index: usize, spec: &JobSpec) -> JobOutline {
    let reducer = Reducer::Sum(Sum::of(["n"]));
    JobOutline {
        job: job_id(index),
        owner: Owner(spec.owner),
        kind: JobKind::Program,
        language: Default::default(),
        plan: Plan::Sharded(Sharding::new(spec.shards, 1).expect("in range")),
        reducer_state: reducer.initial(),
        reducer: Some(reducer),
        policy: Policy {
            priority: Priority::new(spec.priority).expect("in range"),
            ..Policy::default()
        },
        redundancy: Default::default(),
        known: Vec::new(),
        timeout_ms: 0,
        max_held: 100,
        environment: Environment(index as u128),
        files: None,
        start_ms: us(spec.start) / 1000,
        memory_mb: 0,
        features: Default::default(),
        group: None,
        verifiers: None,
        seq: 0,
        completed: Default::default(),
        failed_shards: 0,
        high_water: SchedulerConfig::default().first_high_water(spec.shards),
        is_paused: false,
        reclaim: false,
        share: None,
    }
}

pub(crate) fn result(task: Task) -> ResultBatch {
    let result = ShardResult {
        status: ResultStatus::Returned,
        duration_us: task.run_us,
        value: Some(r#"{"n":1}"#.into()),
        details: None,
    };
    ResultBatch {
        nonce: task.attempt.nonce,
        rows: vec![ResultRow {
            index: task.attempt.index,
            result,
        }],
    }
}
