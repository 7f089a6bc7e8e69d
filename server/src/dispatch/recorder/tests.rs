//! Jobs that are built to lose time in one way each, on the real scheduler with simulated devices and time.

use std::collections::VecDeque;

use http_api::{LossCause, Timeline};
use scheduler::{
    Command, DeviceIdentity, Environment, Event, JobKind, JobOutline, Network, Profile,
    SchedulerConfig, WorkerStatus,
};
use shared::ids::{Nonce, WorkerSessionId};
use shared::job::Policy;
use shared::language::Language;
use shared::plan::{Plan, Sharding};
use shared::reduce::{Reducer, Sum};
use shared::time::UnixMillis;
use shared::wire::{ResultBatch, ResultRow, ResultStatus, ShardResult};

use super::*;
use crate::timeline::view;

const SESSION: ClientSessionId = ClientSessionId::from_bytes([1; 16]);
const STEP_MS: u64 = 10;

/// Runs one attempt at a time, however many slots it announces.
#[derive(Default)]
struct Device {
    queue: VecDeque<(Nonce, u32, u64)>,
    since: u64,
    is_stalled: bool,
}

struct Fleet {
    scheduler: Scheduler,
    recorder: Recorder,
    devices: Vec<Device>,
    lookup: Lookup,
    now: u64,
    jobs: u8,
    /// By device and shard.
    run_ms: fn(usize, u64) -> u64,
    transfer_ms: u64,
    status: ResultStatus,
    policy: Policy,
}

struct Lookup(Option<u32>);

impl DeviceLookup for Lookup {
    fn name(&self, worker: &WorkerId) -> Option<String> {
        Some(worker.as_str().replace("w-", "Laptop "))
    }

    fn fitting(&self, _: &WorkerId) -> Option<u32> {
        self.0
    }
}

fn session(device: usize) -> WorkerSessionId {
    WorkerSessionId::from_bytes([device as u8; 16])
}

impl Fleet {
    fn of(devices: usize) -> Self {
        let mut fleet = Self {
            scheduler: Scheduler::new([7; 32], SchedulerConfig::default()),
            recorder: Recorder::default(),
            devices: Vec::new(),
            lookup: Lookup(None),
            now: 1_000,
            jobs: 0,
            run_ms: |_, _| 1_000,
            transfer_ms: 0,
            status: ResultStatus::Returned,
            policy: Policy::default(),
        };
        (0..devices).for_each(|_| fleet.join(1));
        fleet
    }

    fn join(&mut self, slots: u16) {
        let number = self.devices.len();
        self.devices.push(Device::default());
        let (profile, network) = (Profile(number as u128), Network(number as u128));
        self.step(Event::WorkerJoined {
            session: session(number),
            worker: format!("w-{number}").parse().unwrap(),
            device: DeviceIdentity {
                profile,
                network,
                ..DeviceIdentity::default()
            },
            slots,
            credit: 64,
        });
    }

    fn report(&mut self, device: usize, memory_mb: u32, is_loading: bool) {
        (self.devices[device].is_stalled, self.devices[device].since) = (is_loading, self.now);
        let status = Box::new(WorkerStatus {
            warm: Vec::new(),
            loading: Vec::from_iter(is_loading.then_some(Environment(1))),
            files: Vec::new(),
            uploading: Vec::new(),
            memory_mb,
            features: Default::default(),
            data_left: None,
        });
        self.step(Event::WorkerStatus {
            session: session(device),
            status,
        });
    }

    fn submit(&mut self, shards: u64) -> JobId {
        self.jobs += 1;
        let (job, reducer) = (
            JobId::from_random([self.jobs; 16]),
            Reducer::Sum(Sum::of(["n"])),
        );
        let recorded = RecordedJob {
            job,
            name: "fit()",
            owner: "",
            session: Some(SESSION),
            is_private: false,
            is_calls: true,
        };
        let (mono, wall) = (Millis(self.now), UnixMillis(self.now));
        self.recorder.add_job(
            &recorded,
            Moment {
                mono,
                wall,
                running: wall,
            },
        );
        self.step(Event::JobReady(Box::new(JobOutline {
            job,
            kind: JobKind::Program,
            language: Language::Javascript,
            plan: Plan::Sharded(Sharding::new(shards, 1).unwrap()),
            seq: 0,
            completed: Default::default(),
            failed_shards: 0,
            reducer_state: reducer.initial(),
            reducer: Some(reducer),
            policy: self.policy,
            redundancy: Default::default(),
            known: Vec::new(),
            timeout_ms: 0,
            owner: Default::default(),
            max_held: u32::MAX,
            environment: Environment(1),
            files: None,
            start_ms: 0,
            memory_mb: 512,
            features: Default::default(),
            group: None,
            verifiers: None,
            is_paused: false,
            high_water: shards,
            reclaim: false,
            share: None,
        })));
        self.recorder.observe(job, &self.scheduler, mono);
        job
    }

    fn step(&mut self, event: Event) {
        let effects = self.scheduler.step(Millis(self.now), event);
        self.recorder
            .record(&self.scheduler, &effects, &self.lookup, Millis(self.now));
        for effect in effects {
            if let Effect::Assign {
                session,
                nonce,
                jobs,
            } = effect
            {
                let shards = jobs.iter().flat_map(|it| &it.shards).zip(0..);
                self.change(session, |queue| {
                    queue.extend(shards.map(|((shard, _), index)| (nonce, index, shard.0)))
                });
            } else if let Effect::Revoke { session, ranges } = effect {
                let is_revoked = |nonce, index| {
                    ranges
                        .iter()
                        .any(|it| it.nonce == nonce && it.indices().contains(&index))
                };
                self.change(session, |queue| queue.retain(|it| !is_revoked(it.0, it.1)));
            } else if let Effect::Persist(delta) = effect {
                self.step(Event::Committed {
                    job: delta.job,
                    seq: delta.seq,
                });
            }
        }
    }

    fn change(
        &mut self,
        session: WorkerSessionId,
        change: impl FnOnce(&mut VecDeque<(Nonce, u32, u64)>),
    ) {
        let device = &mut self.devices[usize::from(session.as_bytes()[0])];
        let running = device.queue.front().copied();
        change(&mut device.queue);
        if device.queue.front().copied() != running {
            device.since = self.now;
        }
    }

    fn wait(&mut self, ms: u64) {
        for _ in 0..ms / STEP_MS {
            self.now += STEP_MS;
            self.step(Event::Tick);
            for number in 0..self.devices.len() {
                let device = &mut self.devices[number];
                if let Some(&(nonce, index, shard)) = device.queue.front()
                    && let run_ms = (self.run_ms)(number, shard)
                    && !device.is_stalled
                    && self.now >= device.since + run_ms + self.transfer_ms
                {
                    device.queue.pop_front();
                    device.since = self.now;
                    let value = Some(r#"{"n":1}"#.into());
                    let result = ShardResult {
                        status: self.status,
                        duration_us: run_ms * 1000,
                        value,
                        details: None,
                    };
                    let batches = vec![ResultBatch {
                        nonce,
                        rows: vec![ResultRow { index, result }],
                    }];
                    self.step(Event::Results {
                        session: session(number),
                        batches,
                    });
                }
            }
        }
    }

    fn finish(&mut self, job: JobId) -> Timeline {
        while self.scheduler.job(job).is_some() {
            assert!(self.now < 90_000, "the job is stuck");
            self.wait(STEP_MS);
        }
        self.read(TimelineSubject::Job(job))
    }

    fn run(&mut self, shards: u64) -> Timeline {
        let job = self.submit(shards);
        self.finish(job)
    }

    fn take(&mut self, due: Due) -> Vec<(TimelineKey, Part)> {
        self.recorder
            .take(due, &self.scheduler, &self.lookup, Millis(self.now))
    }

    fn read(&mut self, subject: TimelineSubject) -> Timeline {
        view(&self.take(Due::Read(subject))[0].1, true, None)
    }
}

#[track_caller]
fn assert_blames(timeline: &Timeline, cause: LossCause, text: &str) {
    let verdict = &timeline.verdict;
    assert!(
        verdict.losses[0].cause == cause && verdict.text.contains(text),
        "{verdict:#?}"
    );
}

fn has(timeline: &Timeline, kind: SpanKind) -> bool {
    timeline
        .devices
        .iter()
        .flat_map(|it| &it.slots)
        .flatten()
        .any(|it| it.kind == kind)
}

#[test]
fn full_fleet_gets_no_remedy() {
    let timeline = Fleet::of(4).run(40);
    assert!(
        timeline
            .verdict
            .text
            .starts_with("Used 100 % of 4 slots for 10.0 s. Little was lost"),
        "{timeline:?}"
    );
    assert!(
        timeline
            .devices
            .iter()
            .all(|it| it.slots.len() == 1 && it.slots[0].len() == 10)
    );
    assert_eq!(timeline.note, None);
}

#[test]
fn too_few_calls() {
    assert_blames(
        &Fleet::of(8).run(2),
        LossCause::TooFewCalls,
        "75 %, was having too few calls",
    );
}

#[test]
fn caller_counts_only_between_jobs() {
    let mut fleet = Fleet::of(2);
    for _ in 0..2 {
        fleet.run(2);
        fleet.wait(6_000);
    }
    assert_blames(
        &fleet.read(TimelineSubject::Session(SESSION)),
        LossCause::Caller,
        "Used 25 % of 2 slots for 8.0 s",
    );
}

#[test]
fn loading() {
    let mut fleet = Fleet::of(1);
    let job = fleet.submit(2);
    fleet.report(0, 512, true);
    fleet.wait(6_000);
    fleet.report(0, 512, false);
    assert_blames(&fleet.finish(job), LossCause::Loading, "75 %");
}

#[test]
fn transfer() {
    let mut fleet = Fleet::of(2);
    fleet.transfer_ms = 3_000;
    assert_blames(&fleet.run(8), LossCause::Transfer, "75 %");
}

#[test]
fn one_long_call() {
    let mut fleet = Fleet::of(4);
    fleet.run_ms = |_, shard| if shard == 9 { 20_000 } else { 1_000 };
    assert_blames(
        &fleet.run(12),
        LossCause::LongCall,
        "(20.0 s against a usual 1.0 s)",
    );
}

#[test]
fn slow_device_is_named() {
    let mut fleet = Fleet::of(4);
    fleet.run_ms = |device, _| if device == 2 { 20_000 } else { 1_000 };
    let timeline = fleet.run(4);
    assert_blames(
        &timeline,
        LossCause::SlowDevice,
        "others finished first, such as w-2 \"Laptop 2\" (more than",
    );
    assert!(has(&timeline, SpanKind::Copy) && has(&timeline, SpanKind::Overtaken));
    assert!(!timeline.verdict.text.contains("drain"));
}

#[test]
fn slow_device_that_the_job_waited_for_is_named() {
    let mut fleet = Fleet::of(4);
    fleet.policy.speculation = false;
    fleet.run_ms = |device, shard| match (device, shard) {
        (2, ..8) => 3_000,
        (2, _) => 30_000,
        _ => 1_000,
    };
    assert_blames(
        &fleet.run(40),
        LossCause::SlowDevice,
        "ran on the slow device w-2 \"Laptop 2\" (30.0 s against a usual 1.0 s)",
    );
}

#[test]
fn devices_without_enough_memory() {
    let mut fleet = Fleet::of(4);
    (1..4).for_each(|device| fleet.report(device, 256, false));
    assert_blames(&fleet.run(8), LossCause::Memory, "75 %");
}

#[test]
fn memory_for_one_of_four_slots() {
    let mut fleet = Fleet::of(0);
    fleet.lookup = Lookup(Some(1));
    fleet.join(4);
    assert_blames(&fleet.run(16), LossCause::Memory, "75 %");
}

#[test]
fn silent_or_departed_device() {
    for event in [
        Event::WorkerSilent {
            session: session(1),
        },
        Event::WorkerLeft {
            session: session(1),
        },
    ] {
        let mut fleet = Fleet::of(2);
        fleet.devices[1].is_stalled = true;
        let job = fleet.submit(6);
        fleet.wait(3_000);
        fleet.step(event);
        assert_blames(&fleet.finish(job), LossCause::LostDevices, "Laptop 1");
    }
}

#[test]
fn failing_attempts() {
    let mut fleet = Fleet::of(2);
    fleet.status = ResultStatus::Threw;
    let job = fleet.submit(8);
    fleet.wait(2_000);
    fleet.status = ResultStatus::Returned;
    assert_blames(&fleet.finish(job), LossCause::Failures, "fix the errors");
}

#[test]
fn other_jobs() {
    let mut fleet = Fleet::of(2);
    fleet.submit(100);
    assert_blames(&fleet.run(10), LossCause::OtherJobs, "priority");
}

#[test]
fn pause() {
    let mut fleet = Fleet::of(2);
    let job = fleet.submit(10);
    fleet.step(Event::Control {
        job,
        command: Command::Pause,
    });
    fleet.wait(20_000);
    fleet.step(Event::Control {
        job,
        command: Command::Resume,
    });
    assert_blames(&fleet.finish(job), LossCause::Paused, "resume");
}

#[test]
fn no_devices() {
    let mut fleet = Fleet::of(0);
    let job = fleet.submit(2);
    fleet.wait(6_000);
    assert!(
        fleet.take(Due::Scheduled).is_empty(),
        "a waiting job is not written"
    );
    fleet.join(1);
    assert_blames(&fleet.finish(job), LossCause::NoDevices, "75 %");
}

#[test]
fn running_and_cancelled_attempts_count_as_computing() {
    let mut fleet = Fleet::of(2);
    let job = fleet.submit(2);
    fleet.wait(500);
    let live = fleet.read(TimelineSubject::Job(job));
    fleet.step(Event::Control {
        job,
        command: Command::Cancel,
    });
    for timeline in [live, fleet.finish(job)] {
        assert!(
            timeline
                .verdict
                .text
                .starts_with("Used 100 % of 2 slots for 500 ms"),
            "{timeline:?}"
        );
    }
}

#[test]
fn deleted_job_of_calls_is_never_written_and_its_session_leaves_memory() {
    let mut fleet = Fleet::of(1);
    let job = fleet.submit(1);
    fleet.wait(2_500);
    let written: Vec<_> = fleet
        .take(Due::Scheduled)
        .into_iter()
        .map(|(key, _)| key.subject)
        .collect();
    assert_eq!(written, [TimelineSubject::Session(SESSION)]);
    fleet.recorder.forget(job);
    fleet.now += SESSION_IDLE_MS.1;
    assert!(fleet.take(Due::All).is_empty() && fleet.recorder.sessions.is_empty());
}
