//! Multi-node model test: nodes that share jobs through one store, against a naive reference.
//!
//! Nodes crash and are declared dead, store responses are lost, workers move between nodes with or without
//! their attempts, and owners pause, resume and cancel at any node. Each shard must count once, each result
//! must get a disposition, and every job must end.

use std::collections::{BTreeMap, VecDeque};

use range_set_blaze::RangeSetBlaze;
use shared::ids::{AttemptId, JobId, Nonce, WorkerId, WorkerSessionId};
use shared::job::OnShardError;
use shared::reduce::ReducerState;
use shared::time::Millis;
use shared::wire::{self, Held, ResultBatch, ResultRow, Stage};

use super::jobs::{Nature, Spec};
use super::rng::Rng;
use crate::{
    Claim, Command, Delta, DeviceIdentity, Effect, Ending, Event, Granted, Group, JobAssignment,
    JobEnd, JobOutline, JobProgress, Network, NodeShards, Owner, Profile, RemoteState, Scheduler,
    SchedulerConfig,
};

/// Interval at which a node polls the store, in milliseconds.
const BEAT_MS: u64 = 500;
/// Time for which shards are reserved for a node that claimed them, in milliseconds.
const WANTED_MS: u64 = 5_000;
/// Time within which every job must end, in milliseconds.
const TIME_LIMIT_MS: u64 = 3_600_000;

/// A job as all servers see it.
#[derive(Debug)]
struct Row {
    spec: Spec,
    free: RangeSetBlaze<u64>,
    parts: BTreeMap<u32, Part>,
    is_paused: bool,
    is_cancelled: bool,
    end: Option<JobEnd>,
}

/// One node's part of a job.
#[derive(Debug, Default)]
struct Part {
    seq: u64,
    open: RangeSetBlaze<u64>,
    completed: u64,
    failed: u64,
    state: ReducerState,
    claimed: (u64, RangeSetBlaze<u64>),
    /// Other nodes' shards that this node's workers hold, and when that claim expires.
    wanted: (RangeSetBlaze<u64>, Millis),
}

#[derive(Debug)]
struct Server {
    number: u32,
    scheduler: Scheduler,
    /// Deltas on their way to the store, and the store's responses.
    deltas: VecDeque<Delta>,
    responses: VecDeque<Event>,
    next_beat: Millis,
}

#[derive(Debug)]
struct Worker {
    name: WorkerId,
    server: usize,
    session: WorkerSessionId,
    /// Attempts that it has, each with its job and shard.
    held: VecDeque<(Nonce, u32, JobId, u64)>,
    /// Attempts whose results were sent and have no disposition yet.
    sent: Vec<(Nonce, u32, JobId, u64)>,
    tickets: BTreeMap<Nonce, Vec<JobAssignment>>,
}

pub(super) struct Cluster {
    rng: Rng,
    now: Millis,
    rows: BTreeMap<JobId, Row>,
    servers: Vec<Server>,
    workers: Vec<Worker>,
    servers_ever: u32,
}

impl Cluster {
    pub(super) fn new(seed: u64) -> Self {
        let mut cluster = Self {
            rng: Rng::new(seed),
            now: Millis(1),
            rows: BTreeMap::new(),
            servers: Vec::new(),
            workers: Vec::new(),
            servers_ever: 0,
        };
        for _ in 0..cluster.rng.in_range(1, 4) {
            let server = cluster.new_server();
            cluster.servers.push(server);
        }
        for number in 0..cluster.rng.in_range(1, 6) {
            let worker = Worker {
                name: format!("worker-{number}").parse().unwrap(),
                server: 0,
                session: WorkerSessionId::from_bytes([0; 16]),
                held: VecDeque::new(),
                sent: Vec::new(),
                tickets: BTreeMap::new(),
            };
            cluster.workers.push(worker);
            cluster.join(number as usize);
        }
        cluster
    }

    fn new_server(&mut self) -> Server {
        self.servers_ever += 1;
        let mut seed = [0; 32];
        seed[..16].copy_from_slice(&self.rng.bytes16());
        let config = SchedulerConfig {
            reserve_block: self.rng.pick(&[2, 100, 1 << 18]),
            // Workers here finish within moments, so only a short wait leads to preemption.
            preempt_after_ms: 300,
            ..SchedulerConfig::default()
        };
        Server {
            number: self.servers_ever,
            scheduler: Scheduler::new(seed, config),
            deltas: VecDeque::new(),
            responses: VecDeque::new(),
            next_beat: self.now,
        }
    }

    /// Runs with faults for a while, then without until all jobs have ended.
    pub(super) fn run(mut self) {
        let mut to_submit: Vec<Spec> = (0..self.rng.in_range(1, 4))
            .map(|_| Spec::random(&mut self.rng).varied())
            .collect();
        for spec in to_submit
            .iter_mut()
            .filter(|it| it.job.as_bytes()[0] % 3 == 0)
        {
            spec.group = Some(Group::named("lab"));
        }
        for spec in &mut to_submit {
            spec.owner = Owner((spec.job.as_bytes()[1] % 3).into());
        }
        for _ in 0..self.rng.in_range(50, 400) {
            match self.rng.below(100) {
                0..4 => to_submit.pop().into_iter().for_each(|it| self.submit(it)),
                4..6 => self.some_server_dies(),
                6..9 => self.some_worker_moves(),
                9..11 => self.some_owner_acts(),
                11..50 => self.some_worker_works(),
                _ => self.some_server_goes_on(10),
            }
            self.now = self.now.plus(self.rng.pick(&[0, 0, 1, 20, 300]));
            self.beat();
        }
        to_submit.into_iter().for_each(|it| self.submit(it));
        let deadline = self.now.plus(TIME_LIMIT_MS);
        for (job, row) in &mut self.rows {
            row.is_paused = false;
            for server in &mut self.servers {
                let (job, command) = (*job, Command::Resume);
                let event = Event::Control { job, command };
                server.responses.push_back(event);
            }
        }
        while self.rows.values().any(|row| row.end.is_none()) {
            assert!(self.now < deadline, "I5: {:#?}", self.unfinished());
            for _ in 0..20 {
                self.some_worker_works();
                self.some_server_goes_on(0);
            }
            self.now = self.now.plus(100);
            self.beat();
        }
        while self
            .servers
            .iter()
            .any(|it| !it.deltas.is_empty() || !it.responses.is_empty())
        {
            self.some_server_goes_on(0);
        }
        self.now = self.now.plus(BEAT_MS);
        self.beat();
        for server in &self.servers {
            server.scheduler.check_invariants();
            assert_eq!(server.scheduler.progress().count(), 0);
            assert_eq!(server.scheduler.uncommitted_bytes(), 0);
        }
        for worker in &self.workers {
            assert_eq!(worker.sent, [], "every result is answered");
        }
    }

    fn unfinished(&self) -> Vec<(&Row, Vec<Option<JobProgress>>)> {
        let rows = self.rows.iter().filter(|(_, row)| row.end.is_none());
        let views = |job: &JobId| {
            let servers = self.servers.iter();
            servers
                .map(|it| Some(it.scheduler.job(*job)?.progress))
                .collect()
        };
        rows.map(|(job, row)| (row, views(job))).collect()
    }

    fn step(&mut self, node: usize, event: Event) {
        let effects = self.servers[node].scheduler.step(self.now, event);
        self.servers[node].scheduler.check_invariants();
        for effect in effects {
            match effect {
                Effect::Persist(delta) => self.servers[node].deltas.push_back(*delta),
                Effect::Assign {
                    session,
                    nonce,
                    jobs,
                } => {
                    let shards = jobs
                        .iter()
                        .flat_map(|job| job.shards.iter().map(|(shard, _)| (job.job, shard.0)));
                    let given: Vec<_> = shards
                        .zip(0..)
                        .map(|((job, shard), index)| (nonce, index, job, shard))
                        .collect();
                    let mut workers = self.workers.iter_mut().enumerate();
                    if let Some((number, worker)) = workers.find(|(_, it)| it.session == session) {
                        for assignment in &jobs {
                            self.rows[&assignment.job]
                                .spec
                                .assert_may_reach(device(number).group);
                        }
                        worker.held.extend(given);
                        worker.tickets.insert(nonce, jobs);
                    }
                }
                Effect::Dispose { session, disposed } => {
                    let is_over = |it: &(Nonce, u32, JobId, u64)| {
                        let mut ranges = disposed.iter().map(|it| it.range);
                        ranges.any(|range| range.nonce == it.0 && range.indices().contains(&it.1))
                    };
                    for worker in self.workers.iter_mut().filter(|it| it.session == session) {
                        worker.sent.retain(|it| !is_over(it));
                    }
                }
                Effect::Welcome { .. }
                | Effect::Revoke { .. }
                | Effect::Contributed { .. }
                | Effect::JobSwitched { .. }
                | Effect::JobChanged { .. }
                | Effect::JobEnded { .. }
                | Effect::SessionEnded { .. }
                | Effect::Struck { .. }
                | Effect::Drained { .. } => {}
            }
        }
    }

    fn submit(&mut self, spec: Spec) {
        let node = self.rng.below(self.servers.len() as u64) as usize;
        let first = self.rng.pick(&[0, 1, 7]).min(spec.shards);
        let mut row = Row {
            free: (first..spec.shards).collect(),
            parts: BTreeMap::new(),
            is_paused: false,
            is_cancelled: false,
            end: None,
            spec,
        };
        let part = Part {
            open: (0..first).collect(),
            ..Part::default()
        };
        let number = self.servers[node].number;
        row.parts.insert(number, part);
        let outline = row.outline(number, false);
        self.rows.insert(outline.job, row);
        self.step(node, Event::JobReady(Box::new(outline)));
    }

    /// Fires due timers, and lets each node poll the store when its interval is over.
    fn beat(&mut self) {
        for node in 0..self.servers.len() {
            if self.servers[node]
                .scheduler
                .next_deadline()
                .is_some_and(|at| at <= self.now)
            {
                self.step(node, Event::Tick);
            }
            if self.servers[node].next_beat > self.now {
                continue;
            }
            self.servers[node].next_beat = self.now.plus(BEAT_MS);
            let number = self.servers[node].number;
            let jobs: Vec<JobId> = self.rows.keys().copied().collect();
            for job in jobs {
                let is_known = self.servers[node].scheduler.job(job).is_some();
                let row = &self.rows[&job];
                let event = match (&row.end, is_known) {
                    (None, false) => Event::JobReady(Box::new(row.outline(number, false))),
                    (None, true) => Event::JobChange {
                        job,
                        elsewhere: Box::new(RemoteState {
                            wanted: row.open_of(number) & row.wanted_by_others(number, self.now),
                            ..row.elsewhere(number, self.servers.len() > 1)
                        }),
                        seen: self.now,
                    },
                    (Some(end), true) => row.over(end),
                    (Some(_), false) => continue,
                };
                self.step(node, event);
            }
            for (job, spare) in self.servers[node].scheduler.spare_slots() {
                for other in (0..self.servers.len()).filter(|it| *it != node) {
                    self.step(other, Event::SpareSlots { job, spare });
                }
            }
        }
    }

    /// Applies one delta of a random node, or delivers one store response to it.
    fn some_server_goes_on(&mut self, mishaps: u64) {
        let node = self.rng.below(self.servers.len() as u64) as usize;
        if self.rng.percent(50)
            && let Some(event) = self.servers[node].responses.pop_front()
        {
            return self.step(node, event);
        }
        let Some(delta) = self.servers[node].deltas.pop_front() else {
            return;
        };
        let (job, seq) = (delta.job, delta.seq);
        let is_lost = self.rng.percent(mishaps);
        let number = self.servers[node].number;
        let row = self.rows.get_mut(&job).unwrap();
        let is_stored = (!is_lost || self.rng.percent(50)) && row.apply(number, delta, self.now);
        let responses = match is_stored && !is_lost {
            true => row.responses(number, seq),
            false => vec![Event::CommitFailed { job, seq }],
        };
        self.servers[node].responses.extend(responses);
    }

    /// Replaces a random node by a new one, and frees its shards.
    fn some_server_dies(&mut self) {
        let node = self.rng.below(self.servers.len() as u64) as usize;
        let dead = self.servers[node].number;
        for row in self.rows.values_mut() {
            if let Some(part) = row.parts.get_mut(&dead) {
                row.free |= std::mem::take(&mut part.open);
            }
        }
        self.servers[node] = self.new_server();
        for worker in 0..self.workers.len() {
            if self.workers[worker].server == node {
                self.come_back(worker);
            }
        }
    }

    fn some_worker_moves(&mut self) {
        let worker = self.rng.below(self.workers.len() as u64) as usize;
        let (node, session) = (self.workers[worker].server, self.workers[worker].session);
        if self.rng.percent(70) {
            self.step(node, Event::WorkerDetached { session });
            self.come_back(worker);
        } else {
            self.step(node, Event::WorkerLeft { session });
            self.join(worker);
        }
    }

    /// Resumes a worker's session on a random node, or opens a new session.
    fn come_back(&mut self, worker: usize) {
        if self.rng.percent(20) {
            return self.join(worker);
        }
        let node = self.rng.below(self.servers.len() as u64) as usize;
        let it = &mut self.workers[worker];
        it.server = node;
        let (session, sent) = (it.session, it.sent.clone());
        let stages = [
            (Stage::Finished, sent.clone()),
            (Stage::Running, it.held.iter().take(2).copied().collect()),
            (Stage::Queued, it.held.iter().skip(2).copied().collect()),
        ];
        let held = stages.into_iter().flat_map(|(stage, attempts)| {
            let attempts = attempts.into_iter();
            let ranges =
                wire::to_ranges(attempts.map(|(nonce, index, ..)| AttemptId { nonce, index }));
            ranges.into_iter().map(move |range| Held { range, stage })
        });
        let held: Vec<Held> = held.collect();
        it.tickets
            .retain(|nonce, _| held.iter().any(|it| it.range.nonce == *nonce));
        let tickets = it.tickets.clone();
        let event = Event::WorkerResumed {
            session,
            worker: it.name.clone(),
            device: device(worker),
            slots: 2,
            credit: 4_096,
            held,
        };
        self.step(node, event);
        for (nonce, jobs) in tickets {
            self.step(
                node,
                Event::TicketProved {
                    session,
                    nonce,
                    jobs,
                },
            );
        }
        self.send_results(worker, &sent);
    }

    fn join(&mut self, worker: usize) {
        let node = self.rng.below(self.servers.len() as u64) as usize;
        let session = WorkerSessionId::from_bytes(self.rng.bytes16());
        let it = &mut self.workers[worker];
        (it.server, it.session) = (node, session);
        it.held.clear();
        it.sent.clear();
        let event = Event::WorkerJoined {
            session,
            worker: it.name.clone(),
            device: device(worker),
            slots: 2,
            credit: 4_096,
        };
        self.step(node, event);
    }

    fn some_worker_works(&mut self) {
        let worker = self.rng.below(self.workers.len() as u64) as usize;
        let most = self.rng.pick(&[1, 50, 1_000]);
        let it = &mut self.workers[worker];
        let done: Vec<_> = it.held.drain(..most.min(it.held.len())).collect();
        it.sent.extend(&done);
        self.send_results(worker, &done);
    }

    fn send_results(&mut self, worker: usize, done: &[(Nonce, u32, JobId, u64)]) {
        let (node, session) = (self.workers[worker].server, self.workers[worker].session);
        let batches = done.chunk_by(|a, b| a.0 == b.0).map(|batch| {
            let rows = batch.iter().map(|(_, index, job, shard)| {
                let spec = &self.rows[job].spec;
                let result = spec.result(*shard, spec.is_broken(*shard));
                ResultRow {
                    index: *index,
                    result,
                }
            });
            ResultBatch {
                nonce: batch[0].0,
                rows: rows.collect(),
            }
        });
        let batches: Vec<_> = batches.collect();
        if !batches.is_empty() {
            self.step(node, Event::Results { session, batches });
        }
    }

    fn some_owner_acts(&mut self) {
        let jobs: Vec<JobId> = self.rows.keys().copied().collect();
        if jobs.is_empty() {
            return;
        }
        let job = jobs[self.rng.below(jobs.len() as u64) as usize];
        let command = self.rng.pick(&[
            Command::Pause,
            Command::Resume,
            Command::Resume,
            Command::Cancel,
        ]);
        let node = self.rng.below(self.servers.len() as u64) as usize;
        if command == Command::Cancel {
            self.rows.get_mut(&job).unwrap().is_cancelled = true;
        }
        self.step(node, Event::Control { job, command });
    }
}

/// Every second worker is in the group, and so is the only worker of a small cluster.
fn device(worker: usize) -> DeviceIdentity {
    DeviceIdentity {
        profile: Profile(worker as u128),
        network: Network(worker as u128),
        class: 0,
        group: worker.is_multiple_of(2).then(|| Group::named("lab")),
        browser: None,
    }
}

impl Row {
    fn open_of(&self, number: u32) -> RangeSetBlaze<u64> {
        let part = self.parts.get(&number);
        part.map_or_default(|part| part.open.clone())
    }

    fn wanted_by_others(&self, number: u32, now: Millis) -> RangeSetBlaze<u64> {
        let others = self
            .parts
            .iter()
            .filter(|(it, part)| **it != number && part.wanted.1 > now);
        others
            .flat_map(|(_, part)| part.wanted.0.ranges())
            .collect()
    }

    fn elsewhere(&self, number: u32, has_servers: bool) -> RemoteState {
        let others = self.parts.iter().filter(|(it, _)| **it != number);
        let mut elsewhere = RemoteState {
            slots: u64::from(has_servers) * u64::from(number % 3) * 4,
            has_servers,
            free: self.free.len() as u64,
            is_paused: self.is_paused,
            ..RemoteState::default()
        };
        for (_, part) in others {
            elsewhere.open += part.open.len() as u64;
            elsewhere.completed += part.completed;
            elsewhere.failed += part.failed;
            if let Some(reducer) = self.spec.reducer() {
                reducer
                    .merge(&mut elsewhere.reducer_state, &part.state)
                    .unwrap();
            }
        }
        elsewhere
    }

    fn outline(&self, number: u32, reclaim: bool) -> JobOutline {
        let none = Part::default();
        let own = self.parts.get(&number).unwrap_or(&none);
        JobOutline {
            timeout_ms: 0,
            seq: own.seq,
            failed_shards: own.failed,
            reducer_state: own.state.clone(),
            high_water: self.spec.shards,
            is_paused: self.is_paused,
            reclaim,
            share: Some(NodeShards {
                open: own.open.clone(),
                completed: own.completed,
                elsewhere: self.elsewhere(number, true),
            }),
            ..self.spec.outline(&SchedulerConfig::default())
        }
    }

    /// Applies a delta idempotently. Returns false if an earlier one is missing.
    fn apply(&mut self, number: u32, delta: Delta, now: Millis) -> bool {
        let reserved = self.wanted_by_others(number, now);
        let others = self.parts.iter().filter(|(it, _)| **it != number);
        let open_elsewhere: RangeSetBlaze<u64> =
            others.flat_map(|(_, part)| part.open.ranges()).collect();
        let part = self.parts.entry(number).or_default();
        if self.end.is_some() || delta.seq <= part.seq {
            return true;
        }
        if delta.seq != part.seq + 1 {
            return false;
        }
        assert!(
            (&delta.completed - &part.open).is_empty(),
            "I1: {:?} are not its own",
            delta.completed
        );
        let claim: Claim = delta.claim.expect("the job is shared");
        part.seq = delta.seq;
        part.completed += delta.completed.len() as u64;
        part.failed = delta.failed_shards;
        part.open = &part.open - &delta.completed;
        if let Some(state) = delta.reducer_state {
            part.state = state;
        }
        assert!(
            claim.gives.is_subset(&part.open),
            "{:?} are not its own",
            claim.gives
        );
        part.open = &part.open - &claim.gives;
        self.free |= &claim.gives;
        if claim.leaves {
            self.free |= std::mem::take(&mut part.open);
        }
        if claim.asks() {
            let any = (&self.free - reserved)
                .into_iter()
                .take(claim.wanted as usize);
            let taken = any.collect::<RangeSetBlaze<u64>>() | (&self.free & &claim.held);
            part.wanted = (&claim.held & open_elsewhere, now.plus(WANTED_MS));
            self.free = &self.free - &taken;
            part.open |= &taken;
            part.claimed = (delta.seq, taken);
        }
        if claim.is_switched {
            self.is_paused = delta.is_paused;
        }
        self.end = delta.end;
        let left = self
            .parts
            .values()
            .map(|part| &part.open)
            .chain([&self.free]);
        let lowest = left.filter_map(RangeSetBlaze::first).min();
        if self.end.is_none() && lowest.is_none_or(|it| claim.hit.is_some_and(|hit| it > hit)) {
            self.end = Some(JobEnd::Reduced);
        }
        if let Some(end) = &self.end {
            self.check(end);
        }
        true
    }

    fn responses(&self, number: u32, seq: u64) -> Vec<Event> {
        let job = self.spec.job;
        let mut responses = vec![Event::Committed { job, seq }];
        let (claim, shards) = &self.parts[&number].claimed;
        if *claim == seq {
            let granted = Box::new(Granted {
                shards: shards.clone(),
                pending: self.parts[&number].wanted.0.clone(),
                free: self.free.len() as u64,
                shard_votes: Vec::new(),
            });
            responses.push(Event::Granted { job, seq, granted });
        }
        responses.extend(self.end.as_ref().map(|end| self.over(end)));
        responses
    }

    fn over(&self, end: &JobEnd) -> Event {
        let whole = self.elsewhere(0, false);
        Event::JobOver {
            job: self.spec.job,
            ending: Ending::from(end),
            completed: whole.completed,
            failed: whole.failed,
        }
    }

    /// Asserts that the job's end matches the naive reference.
    fn check(&self, end: &JobEnd) {
        let is_cancelled = self.is_cancelled && *end == JobEnd::Cancelled;
        assert!(
            is_cancelled || self.spec.may_end(end),
            "{:?} ended as {end:?}",
            self.spec
        );
        if *end != JobEnd::Reduced {
            return;
        }
        let whole = self.elsewhere(0, false);
        if self.spec.selects() {
            assert!(
                (self.spec.needed()..=self.spec.shards).contains(&whole.completed),
                "I1"
            );
            return self
                .spec
                .assert_selection(&whole.reducer_state, 0..self.spec.shards);
        }
        assert_eq!(whole.completed, self.spec.shards, "I1");
        let broken = (0..self.spec.shards).filter(|it| self.spec.is_broken(*it));
        assert_eq!(whole.failed, broken.count() as u64);
        if let Some(reducer) = self.spec.reducer()
            && self.spec.nature != Nature::Collect
        {
            let aggregate = reducer.aggregate(&whole.reducer_state);
            let hits = aggregate.fields.iter().find(|field| field.name == "hits");
            let returned = (0..self.spec.shards).filter(|it| !self.spec.is_broken(*it));
            let naive: u64 = returned.map(|shard| self.spec.hits(shard)).sum();
            let sum = hits.and_then(|field| field.nearest).unwrap_or(0.0);
            assert_eq!(sum, naive as f64, "I3: the sum is naive");
            assert!(self.spec.policy.on_shard_error != OnShardError::Fail || whole.failed == 0);
        }
    }
}
