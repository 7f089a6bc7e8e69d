//! Long shards on devices that visit briefly: the real scheduler, in steps of one simulated second.
//!
//! A device that leaves is replaced at once by a new one on another network. Every other one vanishes without a goodbye,
//! except in a job without checkpoints, which would then fail.

use std::collections::{BTreeMap, VecDeque};

use scheduler::{DeviceIdentity, Effect, Event, Network, Profile, Scheduler, SchedulerConfig};
use shared::ids::{AttemptId, WorkerSessionId};
use shared::limits::BEAT_INTERVAL_MS;
use shared::rng::ShardRandom;
use shared::time::Millis;
use shared::wire::{AttemptRange, Held, ShardUpdate, Stage};

use super::device::Task;
use super::simulation::{JobSpec, outline, result};

/// The least part of the donated time that must be useful.
pub(crate) const GOAL: f64 = 0.9;

const DEVICES: usize = 30;
const SHARDS: u64 = 1_000;
/// In seconds. Fetching a checkpoint takes one more.
const RUN: u64 = 600;
const CHECKPOINT_EVERY: u64 = 15;
const START: u64 = 5;
const MEAN_VISIT: f64 = 420.0;

struct Visit {
    session: WorkerSessionId,
    leaves_at: u64,
    /// Seconds until it computes again.
    delay: u64,
    /// Attempts with their shards. Once the first has started, `done` is its progress in seconds.
    queue: VecDeque<(AttemptId, u64)>,
    done: Option<u64>,
}

struct World {
    scheduler: Scheduler,
    now: u64,
    random: ShardRandom,
    visits: Vec<Visit>,
    joined: u128,
    /// Checkpointed progress of each shard, in seconds; `None` without checkpoints.
    checkpoints: Option<BTreeMap<u64, u64>>,
    completed: Option<u64>,
}

/// The run time of all shards, divided by all the time that devices were there until the job ended.
pub(crate) fn useful(has_checkpoints: bool, seed: u32) -> f64 {
    let mut world = World {
        scheduler: Scheduler::new([1; 32], SchedulerConfig::default()),
        now: 0,
        random: ShardRandom::new([seed, 1, 2, 3]),
        visits: Vec::new(),
        joined: 0,
        checkpoints: has_checkpoints.then(BTreeMap::new),
        completed: None,
    };
    world.step(Event::JobReady(Box::new(outline(0, &JOB))));
    while world.completed.is_none() {
        while world.visits.len() < DEVICES {
            world.join();
        }
        world.now += 1;
        world.step(Event::Tick);
        for index in (0..DEVICES).rev() {
            world.compute(index);
            world.keep_in_touch(index);
        }
    }
    assert_eq!(world.completed, Some(SHARDS));
    (SHARDS * RUN) as f64 / (world.now * DEVICES as u64) as f64
}

const JOB: JobSpec = JobSpec {
    owner: 0,
    priority: 1,
    shards: SHARDS,
    run: RUN as f64,
    start: START as f64,
    submitted_at: 0.0,
};

impl World {
    fn join(&mut self) {
        self.joined += 1;
        let (number, session) = (
            self.joined,
            WorkerSessionId::from_bytes(self.joined.to_le_bytes()),
        );
        let uniform = (f64::from(self.random.next_u32()) + 0.5) / 2_f64.powi(32);
        self.visits.push(Visit {
            session,
            leaves_at: self.now + (-MEAN_VISIT * uniform.ln()) as u64,
            delay: START,
            queue: VecDeque::new(),
            done: None,
        });
        self.step(Event::WorkerJoined {
            session,
            worker: format!("device-{number}").parse().expect("a valid name"),
            device: DeviceIdentity {
                profile: Profile(number),
                network: Network(number),
                class: 0,
                group: None,
                browser: None,
            },
            slots: 1,
            credit: 2_048,
        });
    }

    fn compute(&mut self, index: usize) {
        let visit = &mut self.visits[index];
        let (session, Some(&(attempt, shard))) = (visit.session, visit.queue.front()) else {
            return;
        };
        let done = visit.done.get_or_insert_with(|| {
            let access = self
                .scheduler
                .checkpoint_access(session, outline(0, &JOB).job, shard);
            let stored = self.checkpoints.as_ref().and_then(|it| it.get(&shard));
            let stored = stored.filter(|_| access.is_some_and(|it| it.may_resume));
            visit.delay += u64::from(stored.is_some());
            stored.copied().unwrap_or(0)
        });
        if visit.delay > 0 {
            visit.delay -= 1;
            return;
        }
        *done += 1;
        let done = *done;
        if done == RUN {
            visit.queue.pop_front();
            visit.done = None;
            let task = Task {
                attempt,
                job: 0,
                run_us: RUN * 1_000_000,
                unreported_us: 0,
                start_us: 0,
            };
            self.step(Event::Results {
                session,
                batches: vec![result(task)],
            });
        } else if done.is_multiple_of(CHECKPOINT_EVERY)
            && let Some(checkpoints) = &mut self.checkpoints
        {
            checkpoints.insert(shard, done);
            let update = ShardUpdate {
                attempt,
                progress: None,
                has_checkpoint: true,
                printed: 0,
                lines: Vec::new(),
            };
            self.step(Event::Update { session, update });
        }
    }

    fn keep_in_touch(&mut self, index: usize) {
        let Visit {
            session,
            leaves_at,
            ref queue,
            ..
        } = self.visits[index];
        if leaves_at <= self.now {
            self.visits.remove(index);
            let vanishes = self.checkpoints.is_some() && session.as_bytes()[0] % 2 == 1;
            self.step(match vanishes {
                true => Event::WorkerDetached { session },
                false => Event::WorkerLeft { session },
            });
        } else if self.now.is_multiple_of(BEAT_INTERVAL_MS / 1000) {
            let stages = [Stage::Running]
                .into_iter()
                .chain(std::iter::repeat(Stage::Queued));
            let held = queue.iter().zip(stages).map(|((attempt, _), stage)| Held {
                range: AttemptRange::one(*attempt),
                stage,
            });
            let held = held.collect();
            self.step(Event::Beat { session, held });
        }
    }

    fn step(&mut self, event: Event) {
        for effect in self.scheduler.step(Millis(self.now * 1000), event) {
            let mut visits = self.visits.iter_mut();
            if let Effect::Assign {
                session,
                nonce,
                jobs,
            } = effect
            {
                let visit = visits
                    .find(|it| it.session == session)
                    .expect("it is connected");
                let shards = (0..).zip(&jobs[0].shards);
                visit.queue.extend(
                    shards.map(|(index, (shard, _))| (AttemptId { nonce, index }, shard.0)),
                );
            } else if let Effect::Revoke { session, ranges } = effect {
                let Some(visit) = visits.find(|it| it.session == session) else {
                    continue;
                };
                let first = visit.queue.front().copied();
                visit.queue.retain(|(attempt, _)| {
                    !ranges
                        .iter()
                        .flat_map(|it| it.attempts())
                        .any(|it| it == *attempt)
                });
                visit
                    .done
                    .take_if(|_| visit.queue.front() != first.as_ref());
            } else if let Effect::Persist(delta) = effect {
                self.step(Event::Committed {
                    job: delta.job,
                    seq: delta.seq,
                });
            } else if let Effect::JobEnded { completed, .. } = effect {
                self.completed = Some(completed);
            }
        }
    }
}
