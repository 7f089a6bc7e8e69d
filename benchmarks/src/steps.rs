//! Cost of a scheduler step: sixteen workers send full result frames for one large job while many others are
//! idle.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use range_set_blaze::RangeSetBlaze;
use scheduler::{
    DeviceIdentity, Effect, Event, JobKind, JobOutline, Profile, Scheduler, SchedulerConfig,
};
use shared::api::Language;
use shared::ids::{JobId, WorkerSessionId};
use shared::job::{CheckRule, Redundancy};
use shared::plan::{Plan, Sharding};
use shared::reduce::{Reducer, ReducerState, Sum};
use shared::time::Millis;
use shared::wire::{ResultBatch, ResultRow, ResultStatus, ShardResult};

use crate::report::{Figure, percentile};
use crate::setting::Setting;

const WORKERS: u8 = 16;
const IDLE_WORKERS: u16 = 10_000;

/// Measures the scheduler's time per shard, and per step that handles results or a commit.
pub(crate) fn run(setting: &Setting) -> Vec<Figure> {
    let shards = setting.pick(4_000_000, 20_000);
    let measure = |rule| {
        let runs = (0..setting.pick(3, 1)).map(|_| steps_us(shards, rule));
        runs.collect::<Vec<Vec<f64>>>()
    };
    let (runs, checked) = (measure(CheckRule::None), measure(CheckRule::USUAL));
    let figure = |what, unit, of: &dyn Fn(&Vec<f64>) -> f64| {
        Figure::low(what, unit, runs.iter().map(of).collect())
    };
    let a_shard = |steps: &Vec<f64>| 1e3 * steps.iter().sum::<f64>() / shards as f64;
    vec![
        figure("scheduler: a shard", "ns", &a_shard),
        Figure::low(
            "scheduler: a shard of a job that is checked adaptively",
            "ns",
            checked.iter().map(a_shard).collect(),
        ),
        figure("scheduler: a step, p50", "µs", &|steps| {
            percentile(steps, 0.5)
        }),
        figure("scheduler: a step, p99", "µs", &|steps| {
            percentile(steps, 0.99)
        }),
    ]
}

/// Runs a job and returns the sorted durations of its result and commit steps, in microseconds.
fn steps_us(shards: u64, rule: CheckRule) -> Vec<f64> {
    let config = SchedulerConfig::default();
    let mut scheduler = Scheduler::new([1; 32], config);
    let mut queue: VecDeque<Event> = VecDeque::new();
    for number in 0..u16::from(WORKERS) + IDLE_WORKERS {
        queue.push_back(join(number));
    }
    queue.push_back(submit(&config, shards, rule));
    let mut steps: Vec<Duration> = Vec::new();
    let mut clock_us = 0;
    while let Some(event) = queue.pop_front() {
        clock_us += 100;
        let counts = matches!(event, Event::Results { .. } | Event::Committed { .. });
        let start = Instant::now();
        let effects = scheduler.step(Millis(clock_us / 1000), event);
        let took = start.elapsed();
        if counts {
            steps.push(took);
        }
        queue.extend(effects.into_iter().filter_map(respond));
    }
    steps.sort_unstable();
    steps.iter().map(|step| step.as_secs_f64() * 1e6).collect()
}

fn join(number: u16) -> Event {
    let mut session = [0; 16];
    session[..2].copy_from_slice(&number.to_le_bytes());
    let is_idle = number >= u16::from(WORKERS);
    Event::WorkerJoined {
        session: WorkerSessionId::from_bytes(session),
        worker: format!("worker-{number}").parse().expect("a valid name"),
        device: DeviceIdentity {
            profile: Profile(number.into()),
            ..DeviceIdentity::default()
        },
        slots: 1,
        credit: if is_idle { 0 } else { 2_049 },
    }
}

fn submit(config: &SchedulerConfig, shards: u64, rule: CheckRule) -> Event {
    Event::JobReady(Box::new(JobOutline {
        job: JobId::from_random([1; 16]),
        kind: JobKind::RunJs,
        language: Language::Javascript,
        plan: Plan::Sharded(Sharding::new(shards, 1).expect("in range")),
        policy: Default::default(),
        redundancy: Redundancy { rule, digits: 0 },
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
        reducer: Some(Reducer::Sum(Sum::of(["hits", "samples"]))),
        seq: 0,
        completed: RangeSetBlaze::new(),
        failed_shards: 0,
        reducer_state: ReducerState::default(),
        is_paused: false,
        high_water: config.first_high_water(shards),
        reclaim: false,
        share: None,
    }))
}

/// Returns the event with which a worker or the database would respond to an effect.
fn respond(effect: Effect) -> Option<Event> {
    match effect {
        Effect::Assign {
            session,
            nonce,
            jobs,
        } => {
            let shards = jobs.iter().flat_map(|job| &job.shards);
            let rows = shards
                .zip(0..)
                .map(|((shard, _), index)| ResultRow {
                    index,
                    result: ShardResult {
                        status: ResultStatus::Returned,
                        duration_us: 2,
                        value: Some(format!("{{\"hits\":{},\"samples\":1000}}", shard.0 % 1000)),
                        details: None,
                    },
                })
                .collect();
            let batches = vec![ResultBatch { nonce, rows }];
            Some(Event::Results { session, batches })
        }
        Effect::Persist(delta) => Some(Event::Committed {
            job: delta.job,
            seq: delta.seq,
        }),
        Effect::Welcome { .. }
        | Effect::Dispose { .. }
        | Effect::Revoke { .. }
        | Effect::Contributed { .. }
        | Effect::JobSwitched { .. }
        | Effect::JobChanged { .. }
        | Effect::JobEnded { .. }
        | Effect::SessionEnded { .. }
        | Effect::Struck { .. }
        | Effect::Drained { .. } => None,
    }
}
