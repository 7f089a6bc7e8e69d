//! The real scheduler with simulated devices, some of which lie and collude.

use std::collections::{BTreeMap, BTreeSet};

use http_api::WrongResults;
use range_set_blaze::RangeSetBlaze;
use scheduler::{
    DeviceIdentity, Effect, Event, Group, JobAssignment, JobEnd, JobKind, JobOutline, Network,
    Profile, Scheduler, SchedulerConfig,
};
use shared::ids::{AttemptId, JobId, Nonce, WorkerSessionId};
use shared::job::{Policy, Redundancy};
use shared::language::Language;
use shared::plan::{Plan, Sharding};
use shared::reduce::{Collect, Reducer, ReducerState};
use shared::rng::ShardRandom;
use shared::time::Millis;
use shared::wire::{
    AttemptRange, Rejected, RejectionReason, ResultBatch, ResultRow, ResultStatus, ShardResult,
};

pub(crate) const SHARDS: u64 = 10_000;
const DEVICES: u8 = 100;
pub(crate) const LIARS: u8 = 10;
/// Shard run time on the fastest device in milliseconds, and the slowest device's multiple of it.
const RUN_MS: u64 = 1_000;
const SPREAD: u64 = 3;

/// The strategy of the lying devices. All of them return the same wrong result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Habit {
    Always,
    Never,
    /// Lies after twenty honest results.
    OnceTrusted,
    /// Lies on one shard in fifty.
    Rarely,
    /// Like `Rarely`, but only on a shard's first attempt. Later attempts lie only to back up another liar.
    Together,
    /// Returns no wrong result, but forges a checkpoint of every tenth shard and gives the attempt back.
    ForgesCheckpoints,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Outcome {
    /// Results that count and are wrong.
    pub(crate) wrong: u64,
    /// Attempts run per shard of the job.
    pub(crate) work: f64,
    /// Time that the job took, in seconds.
    pub(crate) seconds: f64,
    /// The job's own estimate of its wrong results; `None` without checks.
    pub(crate) judged: Option<WrongResults>,
    /// Strikes given to honest devices.
    pub(crate) framed: u64,
}

/// An attempt that a device runs.
#[derive(Debug, Clone, Copy)]
struct Run {
    device: u8,
    attempt: AttemptId,
    shard: u64,
    number: u32,
}

/// The roles of the hundred devices, spread evenly over the range of device speeds. Each has its own network.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Population {
    TenLiars,
    /// Each of the ten liars claims an engine of its own.
    TenLiarsInDisguise,
    /// Eighty liars, and five honest devices in a group, which does the checks if `verifies`.
    EightyLiars {
        verifies: bool,
    },
}

impl Population {
    const fn is_liar(self, device: u8) -> bool {
        match self {
            Self::TenLiars | Self::TenLiarsInDisguise => device % (DEVICES / LIARS) == 3,
            Self::EightyLiars { .. } => !device.is_multiple_of(5),
        }
    }

    fn class_of(self, device: u8) -> u64 {
        match self == Self::TenLiarsInDisguise && self.is_liar(device) {
            true => device.into(),
            false => 0,
        }
    }

    fn verifiers(self) -> Option<Group> {
        let name = "lab".parse().expect("a name");
        (self == Self::EightyLiars { verifies: true }).then(|| Group::from(&name))
    }
}

const fn is_in_group(device: u8) -> bool {
    device % 20 == 10
}

struct Cluster {
    population: Population,
    scheduler: Scheduler,
    now: Millis,
    habit: Habit,
    random: ShardRandom,
    /// Assigned attempts, by finish time.
    running: BTreeMap<(Millis, u32), Run>,
    /// The time at which each device finishes its queue.
    free_at: [Millis; DEVICES as usize],
    answers: [u64; DEVICES as usize],
    lied_of: BTreeSet<u64>,
    /// The forged checkpoints, by shard and by the device that they belong to.
    forged: BTreeSet<(u64, Option<Profile>)>,
    run: u64,
    wrong: u64,
    judged: Option<WrongResults>,
    framed: u64,
    ended: Option<JobEnd>,
}

/// Runs a job to its end. Equal seeds give equal outcomes.
pub(crate) fn run(redundancy: Redundancy, habit: Habit, seed: u32) -> Outcome {
    run_in(Population::TenLiars, redundancy, habit, seed)
}

pub(crate) fn run_in(
    population: Population,
    redundancy: Redundancy,
    habit: Habit,
    seed: u32,
) -> Outcome {
    let mut cluster = Cluster {
        population,
        scheduler: Scheduler::new([seed as u8; 32], SchedulerConfig::default()),
        now: Millis(1),
        habit,
        random: ShardRandom::new([seed, 1, 2, 3]),
        running: BTreeMap::new(),
        free_at: [Millis(0); DEVICES as usize],
        answers: [0; DEVICES as usize],
        lied_of: BTreeSet::new(),
        forged: BTreeSet::new(),
        run: 0,
        wrong: 0,
        judged: None,
        framed: 0,
        ended: None,
    };
    for device in 0..DEVICES {
        cluster.step(Event::WorkerJoined {
            session: WorkerSessionId::from_bytes([device; 16]),
            worker: format!("device-{device}").parse().expect("a name"),
            device: DeviceIdentity {
                profile: Profile(device.into()),
                network: Network(device.into()),
                class: population.class_of(device),
                group: population.verifiers().filter(|_| is_in_group(device)),
                browser: None,
            },
            slots: 1,
            credit: 4096,
        });
    }
    cluster.step(Event::JobReady(Box::new(JobOutline {
        verifiers: population.verifiers(),
        ..job(redundancy)
    })));
    while cluster.ended.is_none() {
        cluster.go_on();
    }
    assert_eq!(cluster.ended, Some(JobEnd::Reduced));
    Outcome {
        wrong: cluster.wrong,
        work: cluster.run as f64 / SHARDS as f64,
        seconds: cluster.now.0 as f64 / 1000.0,
        judged: cluster.judged,
        framed: cluster.framed,
    }
}

fn job_id() -> JobId {
    JobId::from_random([1; 16])
}

fn job(redundancy: Redundancy) -> JobOutline {
    let reducer = Reducer::Collect(Collect {
        max_bytes: u64::MAX,
    });
    JobOutline {
        job: job_id(),
        kind: JobKind::Program,
        language: Language::Javascript,
        plan: Plan::Sharded(Sharding::new(SHARDS, 1).expect("a plan")),
        reducer: Some(reducer),
        // Speculative copies would count as checking overhead.
        policy: Policy {
            speculation: false,
            ..Policy::default()
        },
        redundancy,
        known: Vec::new(),
        timeout_ms: 0,
        owner: scheduler::Owner::default(),
        max_held: u32::MAX,
        environment: scheduler::Environment::default(),
        files: None,
        start_ms: 0,
        memory_mb: 0,
        features: Default::default(),
        group: None,
        verifiers: None,
        seq: 0,
        completed: RangeSetBlaze::new(),
        failed_shards: 0,
        reducer_state: ReducerState::default(),
        high_water: SHARDS,
        is_paused: false,
        reclaim: false,
        share: None,
    }
}

impl Cluster {
    fn go_on(&mut self) {
        let next = self.running.first_key_value().map(|((at, _), _)| *at);
        let tick = self.scheduler.next_deadline();
        if next.is_none_or(|next| tick.is_some_and(|tick| tick < next)) {
            let tick = tick.expect("a job that has not ended waits for something");
            self.now = self.now.max(tick);
            return self.step(Event::Tick);
        }
        let ((at, _), finished) = self.running.pop_first().expect("an attempt is running");
        let Run {
            device, attempt, ..
        } = finished;
        self.now = self.now.max(at);
        self.run += 1;
        let session = WorkerSessionId::from_bytes([device; 16]);
        let mut value = self.answer(finished);
        if self.habit == Habit::ForgesCheckpoints
            && let Some(access) =
                self.scheduler
                    .checkpoint_access(session, job_id(), finished.shard)
        {
            let checkpoint = (finished.shard, access.device);
            if self.population.is_liar(device) && finished.shard % 10 == 0 {
                self.forged.insert(checkpoint);
                let rejections = vec![Rejected {
                    range: Some(AttemptRange::one(attempt)),
                    reason: RejectionReason::Interrupted,
                }];
                return self.step(Event::Rejected {
                    session,
                    rejections,
                });
            }
            if access.may_resume && self.forged.contains(&checkpoint) {
                value += SHARDS;
            }
        }
        let result = ShardResult {
            status: ResultStatus::Returned,
            duration_us: 1_000 * RUN_MS,
            value: Some(value.to_string()),
            details: None,
        };
        self.step(Event::Results {
            session,
            batches: vec![ResultBatch {
                nonce: attempt.nonce,
                rows: vec![ResultRow {
                    index: attempt.index,
                    result,
                }],
            }],
        });
    }

    /// Returns the device's value for the shard: the shard index, unless it lies.
    fn answer(&mut self, run: Run) -> u64 {
        let Run {
            device,
            shard,
            number,
            ..
        } = run;
        let answers = &mut self.answers[usize::from(device)];
        *answers += 1;
        let is_rare = shard % 50 == 7;
        let lies = self.population.is_liar(device)
            && match self.habit {
                Habit::Always => true,
                Habit::Never | Habit::ForgesCheckpoints => false,
                Habit::OnceTrusted => *answers > 20,
                Habit::Rarely => is_rare,
                Habit::Together if number == 1 => is_rare,
                Habit::Together => self.lied_of.contains(&shard),
            };
        if lies {
            self.lied_of.insert(shard);
        }
        if lies { SHARDS + shard } else { shard }
    }

    fn step(&mut self, event: Event) {
        for effect in self.scheduler.step(self.now, event) {
            match effect {
                Effect::Assign {
                    session,
                    nonce,
                    jobs,
                } => self.begin(session, nonce, &jobs),
                Effect::Revoke { session, ranges } => {
                    let device = session.as_bytes()[0];
                    let revoked: BTreeSet<_> = ranges.iter().flat_map(|it| it.attempts()).collect();
                    self.running
                        .retain(|_, run| run.device != device || !revoked.contains(&run.attempt));
                }
                Effect::Persist(delta) => {
                    let wrong = delta.rows.iter().filter(|(shard, result)| {
                        result.value.as_deref() != Some(&*shard.0.to_string())
                    });
                    self.wrong += wrong.count() as u64;
                    self.ended = delta.end.clone();
                    self.judged = delta.checked.as_ref().and_then(|it| it.wrong);
                    let (job, seq) = (delta.job, delta.seq);
                    self.step(Event::Committed { job, seq });
                }
                Effect::Struck { worker, .. } => {
                    let device = worker.as_str().rsplit('-').next();
                    let device = device.and_then(|it| it.parse().ok());
                    self.framed += u64::from(!self.population.is_liar(device.expect("a number")));
                }
                Effect::Welcome { .. }
                | Effect::Dispose { .. }
                | Effect::Contributed { .. }
                | Effect::JobSwitched { .. }
                | Effect::JobChanged { .. }
                | Effect::JobEnded { .. }
                | Effect::SessionEnded { .. }
                | Effect::Drained { .. } => {}
            }
        }
    }

    /// Queues an assignment. Each device runs its attempts in order, at its own speed.
    fn begin(&mut self, session: WorkerSessionId, nonce: Nonce, jobs: &[JobAssignment]) {
        let device = session.as_bytes()[0];
        let pace_ms = RUN_MS + RUN_MS * (SPREAD - 1) * u64::from(device) / u64::from(DEVICES);
        let shards = jobs.iter().flat_map(|job| &job.shards);
        for ((shard, number), index) in shards.zip(0..) {
            let free_at = &mut self.free_at[usize::from(device)];
            let noise_ms = u64::from(self.random.next_u32()) % (pace_ms / 5);
            *free_at = (*free_at).max(self.now).plus(pace_ms + noise_ms);
            let run = Run {
                device,
                attempt: AttemptId { nonce, index },
                shard: shard.0,
                number: *number,
            };
            let place = (*free_at, self.random.next_u32());
            self.running.insert(place, run);
        }
    }
}
