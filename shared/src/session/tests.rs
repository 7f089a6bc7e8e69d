//! A session against a scripted server that signs for real.
#![allow(
    clippy::wildcard_enum_match_arm,
    reason = "a test looks for one message among all"
)]

mod bounds;
mod data_limit;
mod files;
mod hostile;
mod silence;

use std::convert::Infallible;

use super::*;
use crate::envelope::vectors::TestSigners;
use crate::envelope::{AssignLeaf, Leaf, LeafJob, RunJsTask, Task, TimeLeaf, seal, test_signers};
use crate::ids::{ShardIndex, WorkerSecret, WorkerSessionId};
use crate::plan::{Plan, RandomMode, Sharding};
use crate::time::UnixMillis;
use crate::wire::{
    DeviceFacts, Disposed, Disposition, Held, Renewed, ResultBatch, ResultStatus, SelfTest, Stage,
};

const SERVER_NOW: u64 = 1_800_000_000_000;
const CODE: &str = "return {hits: 1}";

/// A session under test, with its device's clocks and the actions that it has emitted.
struct Tab {
    session: Session,
    wall: u64,
    mono: u64,
    draws: u8,
    sent: Vec<ToServer>,
    other: Vec<Action>,
}

impl Tab {
    fn new() -> Self {
        Self::joining_with(Credential::Invite("invite".into()))
    }

    fn joining_with(credential: Credential) -> Self {
        let config = SessionConfig {
            worker: "worker-1".parse().unwrap(),
            secret: WorkerSecret::from_bytes([7; 16]),
            credential,
            fallback: Some(Credential::Invite("invite".into())),
            slots: 2,
            device: DeviceFacts::default(),
            arithmetic: 0,
            self_test: SelfTest::Passed { probes: 9 },
        };
        let keys = with_signers(|signers| KeyRing::new(signers.trusted.clone()));
        let session = Session::new(config, keys);
        let mut tab = Self {
            session,
            wall: 5,
            mono: 1_000,
            draws: 0,
            sent: Vec::new(),
            other: Vec::new(),
        };
        tab.collect();
        tab
    }

    /// Returns a tab that has joined and synchronised its clock.
    fn joined() -> Self {
        let mut tab = Self::new();
        tab.join(WorkerSessionId::from_bytes([1; 16]), &[]);
        tab
    }

    fn join(&mut self, session: WorkerSessionId, unknown: &[Nonce]) {
        self.input(Input::Opened);
        self.welcome(session, unknown);
        self.send_time();
    }

    fn now(&self) -> Reading {
        Reading {
            wall: UnixMillis(self.wall),
            mono: Millis(self.mono),
        }
    }

    fn server_now(&self) -> UnixMillis {
        UnixMillis(SERVER_NOW + self.mono)
    }

    fn input(&mut self, input: Input) {
        let mut draws = self.draws;
        let mut entropy = || {
            draws += 1;
            [draws; 16]
        };
        self.session.handle(self.now(), input, &mut entropy);
        self.draws = draws;
        self.collect();
    }

    fn collect(&mut self) {
        while let Some(action) = self.session.next_action() {
            match action {
                Action::Send(frame) => self.sent.push(wire::decode(&frame, usize::MAX).unwrap()),
                other => self.other.push(other),
            }
        }
    }

    fn wait(&mut self, ms: u64) {
        self.mono += ms;
        self.wall += ms;
        self.input(Input::Tick);
    }

    fn frame(&mut self, message: &ToWorker) {
        self.input(Input::Frame(wire::encode(message)));
    }

    fn welcome(&mut self, session: WorkerSessionId, unknown: &[Nonce]) {
        self.frame(&ToWorker::Welcome(Box::new(Welcome {
            session,
            worker: "worker-1".parse().unwrap(),
            token: "token".into(),
            unknown: unknown.to_vec(),
            pause: None,
            limits: WorkerLimits {
                max_result_bytes: 1 << 20,
                max_frame_bytes: 1 << 21,
                max_slots: 8,
            },
        })));
    }

    fn send_time(&mut self) {
        let challenge = self.sent.iter().rev().find_map(|message| match message {
            ToServer::Hello(hello) => Some(hello.challenge),
            ToServer::Sync { challenge } => Some(*challenge),
            _ => None,
        });
        let leaf = Leaf::Time(TimeLeaf {
            challenge: challenge.unwrap(),
            now: self.server_now(),
        });
        self.frame(&ToWorker::Time(Box::new(sealed(leaf))));
    }

    fn leaf(&self, nonce: u8, shards: u64) -> AssignLeaf {
        let plan = Plan::Sharded(Sharding::new(10_000, 1).unwrap());
        let task = Task::RunJs(RunJsTask {
            code: Digest32::of(CODE.as_bytes()),
            args: Digest32::of(b"{}"),
            plan,
            timeout_ms: 0,
            seed: 1,
            random: RandomMode::Seeded,
        });
        AssignLeaf {
            version: ProtocolVersion::CURRENT,
            worker: "worker-1".parse().unwrap(),
            session: WorkerSessionId::from_bytes([1; 16]),
            nonce: Nonce::from_bytes([nonce; 16]),
            issued_at: self.server_now(),
            expires_at: self.server_now().plus(120_000),
            jobs: vec![LeafJob {
                job: JobId::from_random([9; 16]),
                task,
                shards: (0..shards).map(|shard| (ShardIndex(shard), 1)).collect(),
            }],
        }
    }

    fn assign(&mut self, leaf: AssignLeaf) {
        let contents = vec![CODE.to_owned(), "{}".to_owned()];
        self.assign_signed(sealed(Leaf::Assign(leaf)), contents);
    }

    fn assign_signed(&mut self, signed: SignedLeaf, contents: Vec<String>) {
        self.frame(&ToWorker::Assign(Box::new(Assign { signed, contents })));
    }

    fn run(&mut self, most: usize) -> Vec<AttemptId> {
        let run = self.session.take_run(self.now(), most);
        self.collect();
        run.map_or(Vec::new(), |run| {
            run.shards().iter().map(|shard| shard.attempt).collect()
        })
    }

    fn finish(&mut self, attempts: &[AttemptId]) {
        self.input(Input::Finished(
            attempts
                .iter()
                .map(|attempt| (*attempt, result()))
                .collect(),
        ));
    }

    fn results(&self) -> Vec<&ResultBatch> {
        let results = self.sent.iter().filter_map(|message| match message {
            ToServer::Results(batches) => Some(batches),
            _ => None,
        });
        results.flatten().collect()
    }

    fn rejections(&self) -> Vec<Rejected> {
        let rejections = self.sent.iter().filter_map(|message| match message {
            ToServer::Rejected(rejections) => Some(rejections.clone()),
            _ => None,
        });
        rejections.flatten().collect()
    }

    fn is_shown(&self, expected: RejectionReason) -> bool {
        self.other.iter().any(|action| {
            matches!(action, Action::Notice(Notice::Rejected { reason, .. }) if *reason == expected)
        })
    }

    fn status(&self) -> Status {
        self.session.status(self.now())
    }
}

fn with_signers<T>(f: impl FnOnce(&TestSigners<'_>) -> T) -> T {
    test_signers::with(f)
}

fn sealed(leaf: Leaf) -> SignedLeaf {
    with_signers(|signers| {
        let sign = |message: &[u8]| Ok::<_, Infallible>((signers.sign)(message));
        seal(&[leaf], signers.trusted.kid(), sign)
            .unwrap()
            .remove(0)
    })
}

fn result() -> ShardResult {
    ShardResult {
        status: ResultStatus::Returned,
        duration_us: 100,
        value: Some(r#"{"hits":1}"#.into()),
        details: None,
    }
}

fn nonce(byte: u8) -> Nonce {
    Nonce::from_bytes([byte; 16])
}

fn attempts(byte: u8, indices: std::ops::Range<u32>) -> Vec<AttemptId> {
    indices
        .map(|index| AttemptId {
            nonce: nonce(byte),
            index,
        })
        .collect()
}

fn range(byte: u8, first: u32, count: u32) -> AttemptRange {
    AttemptRange {
        nonce: nonce(byte),
        first,
        count,
    }
}

#[test]
fn a_batch_goes_from_assignment_to_disposal() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 3);
    tab.assign(leaf);
    assert_eq!(tab.run(2), attempts(50, 0..2));
    assert_eq!(tab.run(2), attempts(50, 2..3));
    assert_eq!(tab.run(2), []);
    tab.finish(&attempts(50, 0..2));
    assert!(
        tab.results().is_empty(),
        "results are buffered while another attempt runs"
    );
    tab.finish(&attempts(50, 2..3));
    assert_eq!(
        tab.results()
            .iter()
            .map(|batch| batch.rows.len())
            .sum::<usize>(),
        3
    );
    assert_eq!(tab.status().undisposed, 3);
    let dispositions = [
        Disposition::Durable,
        Disposition::Duplicate,
        Disposition::Stale,
    ];
    for (index, disposition) in (0..).zip(dispositions) {
        tab.frame(&ToWorker::Disposed(vec![Disposed {
            range: range(50, index, 1),
            disposition,
        }]));
    }
    assert_eq!((tab.status().undisposed, tab.status().disposed), (0, 3));
    assert_eq!(tab.status().counted.shards, 1);
}

#[test]
fn the_first_results_wait_ten_milliseconds_at_most() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 3);
    tab.assign(leaf);
    tab.run(2);
    tab.finish(&attempts(50, 0..1));
    assert_eq!(tab.session.next_deadline(), Some(Millis(tab.mono + 10)));
    tab.wait(10);
    assert_eq!(tab.results().len(), 1);
}

#[test]
fn result_frames_are_throttled_until_queue_runs_low() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 400);
    tab.assign(leaf);
    let mut frames = Vec::new();
    for _ in 0..200 {
        let running = tab.run(2);
        tab.wait(10);
        let duration_us = 10_000;
        let long = ShardResult {
            duration_us,
            ..result()
        };
        let results = running.iter().map(|attempt| (*attempt, long.clone()));
        tab.input(Input::Finished(results.collect()));
        frames.push(tab.results().len());
    }
    assert_eq!(frames[0], 1, "the first result is sent at once");
    assert_eq!(frames[100], 11);
    assert_eq!(frames[199] - frames[195], 4);
    let rows = tab.results().into_iter().map(|batch| batch.rows.len());
    assert_eq!(rows.sum::<usize>(), 400);
}

#[test]
fn nothing_starts_until_the_time_is_known() {
    let mut tab = Tab::new();
    tab.input(Input::Opened);
    tab.welcome(WorkerSessionId::from_bytes([1; 16]), &[]);
    let leaf = tab.leaf(50, 1);
    tab.assign(leaf);
    assert_eq!(tab.run(1), []);
    tab.send_time();
    assert_eq!(tab.run(1), attempts(50, 0..1));
}

#[test]
fn nothing_starts_after_sleep_until_clock_resync() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 2);
    tab.assign(leaf);
    tab.wall += 30_000;
    assert_eq!(tab.run(1), []);
    tab.input(Input::Tick);
    assert!(matches!(tab.sent.last(), Some(ToServer::Sync { .. })));
    tab.send_time();
    assert_eq!(tab.run(1), attempts(50, 0..1));
}

#[test]
fn future_dated_assignment_triggers_resync_before_rejection() {
    let mut tab = Tab::joined();
    let mut leaf = tab.leaf(50, 1);
    leaf.issued_at = tab.server_now().plus(60_000);
    tab.assign(leaf);
    assert!(matches!(tab.sent.last(), Some(ToServer::Sync { .. })));
    assert_eq!(tab.rejections(), []);
    tab.send_time();
    let reason = RejectionReason::FromTheFuture;
    assert_eq!(
        tab.rejections(),
        [Rejected {
            range: Some(range(50, 0, 1)),
            reason
        }]
    );
    assert_eq!(tab.run(1), []);
}

#[test]
fn tampered_assignment_is_rejected_and_reported() {
    let mut tab = Tab::joined();
    let mut signed = sealed(Leaf::Assign(tab.leaf(50, 4)));
    let last = signed.leaf.len() - 1;
    signed.leaf[last] ^= 2;
    tab.assign_signed(signed, vec![CODE.into(), "{}".into()]);
    assert_eq!(tab.run(9), []);
    assert_eq!(tab.rejections().len(), 1);
    assert_eq!(tab.rejections()[0].reason, RejectionReason::NotInTree);
    assert!(tab.is_shown(RejectionReason::NotInTree));
    assert_eq!(tab.status().refused, 1);
}

#[test]
fn replayed_assignment_is_rejected_and_original_runs() {
    let mut tab = Tab::joined();
    let signed = sealed(Leaf::Assign(tab.leaf(50, 1)));
    for _ in 0..2 {
        tab.assign_signed(signed.clone(), vec![CODE.into(), "{}".into()]);
    }
    assert_eq!(tab.rejections().len(), 1);
    assert_eq!(tab.rejections()[0].reason, RejectionReason::Replayed);
    assert_eq!(tab.run(9), attempts(50, 0..1));
    assert_eq!(tab.run(9), []);
}

#[test]
fn attempts_expired_in_queue_are_returned() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 3);
    tab.assign(leaf);
    assert_eq!(tab.run(1), attempts(50, 0..1));
    tab.wait(120_000);
    assert_eq!(tab.run(1), []);
    let reason = RejectionReason::ExpiredInQueue;
    assert_eq!(
        tab.rejections(),
        [Rejected {
            range: Some(range(50, 1, 2)),
            reason
        }]
    );
    tab.finish(&attempts(50, 0..1));
    assert_eq!(tab.results().len(), 1, "expiry bounds the start only");
}

#[test]
fn resumed_session_sends_tickets_then_resends_results() {
    let mut tab = Tab::joined();
    for byte in [50, 51] {
        let leaf = tab.leaf(byte, 2);
        tab.assign(leaf);
    }
    assert_eq!(tab.run(1), attempts(50, 0..1));
    tab.finish(&attempts(50, 0..1));
    tab.wait(10);
    tab.input(Input::Closed);
    tab.wait(10_000);
    assert_eq!(tab.other.last(), Some(&Action::Connect));
    tab.sent.clear();
    tab.input(Input::Opened);
    let Some(ToServer::Hello(hello)) = tab.sent.first().cloned() else {
        panic!("the first frame is hello");
    };
    assert_eq!(
        hello.credential,
        Credential::Session {
            token: "token".into(),
            resume: true
        }
    );
    let held = |range, stage| Held { range, stage };
    assert_eq!(
        hello.held,
        [
            held(range(50, 0, 1), Stage::Finished),
            held(range(50, 1, 1), Stage::Queued),
            held(range(51, 0, 2), Stage::Queued),
        ]
    );
    tab.welcome(
        WorkerSessionId::from_bytes([1; 16]),
        &[nonce(50), nonce(77)],
    );
    let tickets = tab
        .sent
        .iter()
        .position(|message| matches!(message, ToServer::Tickets(_)));
    let results = tab
        .sent
        .iter()
        .position(|message| matches!(message, ToServer::Results(_)));
    assert!(
        tickets.unwrap() < results.unwrap(),
        "the server needs the ticket first"
    );
    let ToServer::Tickets(tickets) = &tab.sent[tickets.unwrap()] else {
        unreachable!()
    };
    assert_eq!(tickets.len(), 1);
    tab.send_time();
    assert_eq!(tab.run(9), attempts(50, 1..2));
    assert_eq!(tab.run(9), attempts(51, 0..2));
}

#[test]
fn new_session_drops_held_attempts() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 2);
    tab.assign(leaf);
    tab.run(1);
    tab.input(Input::Closed);
    tab.wait(10_000);
    tab.join(WorkerSessionId::from_bytes([2; 16]), &[]);
    assert!(tab.other.contains(&Action::Stop(attempts(50, 0..1))));
    assert_eq!(tab.run(1), []);
    tab.finish(&attempts(50, 0..1));
    tab.wait(100);
    assert!(tab.results().is_empty());
}

#[test]
fn invalid_session_token_falls_back_to_invite() {
    let credential = Credential::Session {
        token: "old".into(),
        resume: false,
    };
    let mut tab = Tab::joining_with(credential);
    tab.input(Input::Opened);
    let bye = ToWorker::Bye {
        reason: ByeReason::SessionUnknown,
        retry_after_ms: None,
    };
    tab.frame(&bye);
    assert_eq!(tab.other.last(), Some(&Action::Disconnect));
    tab.input(Input::Closed);
    tab.input(Input::Tick);
    assert_eq!(tab.other.last(), Some(&Action::Connect));
    tab.sent.clear();
    tab.input(Input::Opened);
    let Some(ToServer::Hello(hello)) = tab.sent.first() else {
        panic!("hello comes first")
    };
    assert_eq!(hello.credential, Credential::Invite("invite".into()));
    tab.frame(&bye);
    let dismissed = LinkStatus::Stopped(StopReason::Dismissed(ByeReason::SessionUnknown));
    assert_eq!(tab.status().link, dismissed, "the invite was tried too");
}

#[test]
fn rejected_invite_falls_back_to_session_token_once() {
    let token = Credential::Session {
        token: "old".into(),
        resume: false,
    };
    let mut tab = Tab::new();
    tab.session.config.fallback = Some(token.clone());
    let bye = |reason| ToWorker::Bye {
        reason,
        retry_after_ms: None,
    };
    tab.input(Input::Opened);
    tab.frame(&bye(ByeReason::Unauthorized("used_up".into())));
    tab.input(Input::Closed);
    tab.input(Input::Tick);
    tab.sent.clear();
    tab.input(Input::Opened);
    let Some(ToServer::Hello(hello)) = tab.sent.first() else {
        panic!("hello comes first")
    };
    assert_eq!(hello.credential, token);
    tab.frame(&bye(ByeReason::SessionUnknown));
    let dismissed = LinkStatus::Stopped(StopReason::Dismissed(ByeReason::SessionUnknown));
    assert_eq!(tab.status().link, dismissed);
}

#[test]
fn renewed_token_is_used_on_reconnect() {
    let mut tab = Tab::joined();
    let token = "renewed".to_owned();
    tab.frame(&ToWorker::Renewed(Renewed {
        token: token.clone(),
    }));
    assert_eq!(tab.other.last(), Some(&Action::Notice(Notice::Renewed)));
    assert_eq!(tab.session.token(), Some("renewed"));
    tab.input(Input::Closed);
    tab.wait(60_000);
    tab.sent.clear();
    tab.input(Input::Opened);
    let Some(ToServer::Hello(hello)) = tab.sent.first() else {
        panic!("hello comes first")
    };
    let credential = Credential::Session {
        token,
        resume: true,
    };
    assert_eq!(hello.credential, credential);
}

#[test]
fn reconnect_honours_retry_after() {
    let mut tab = Tab::joined();
    tab.frame(&ToWorker::Bye {
        reason: ByeReason::ShuttingDown,
        retry_after_ms: Some(2_000),
    });
    tab.input(Input::Closed);
    assert_eq!(
        tab.status().link,
        LinkStatus::Waiting {
            until: Millis(tab.mono + 2_000)
        }
    );
}

#[test]
fn hello_timeout_disconnects() {
    let mut tab = Tab::new();
    tab.input(Input::Opened);
    tab.wait(15_000);
    assert_eq!(tab.other.last(), Some(&Action::Disconnect));
}

#[test]
fn long_contents_are_fetched_and_checked() {
    let mut tab = Tab::joined();
    let signed = sealed(Leaf::Assign(tab.leaf(50, 1)));
    tab.assign_signed(signed, vec!["{}".into()]);
    let hash = Digest32::of(CODE.as_bytes());
    assert_eq!(tab.other.last(), Some(&Action::Fetch(hash)));
    assert_eq!(tab.run(1), []);
    tab.input(Input::Fetched { hash, text: None });
    tab.wait(500);
    assert_eq!(
        tab.other
            .iter()
            .filter(|&it| *it == Action::Fetch(hash))
            .count(),
        2
    );
    tab.input(Input::Fetched {
        hash,
        text: Some(CODE.into()),
    });
    assert_eq!(tab.run(1), attempts(50, 0..1));
}

#[test]
fn content_with_wrong_hash_is_rejected() {
    let mut tab = Tab::joined();
    let signed = sealed(Leaf::Assign(tab.leaf(50, 2)));
    tab.assign_signed(signed, vec!["{}".into(), "return 'evil'".into()]);
    let hash = Digest32::of(CODE.as_bytes());
    tab.input(Input::Fetched {
        hash,
        text: Some("return 'evil'".into()),
    });
    let reason = RejectionReason::WrongContent;
    assert_eq!(
        tab.rejections(),
        [Rejected {
            range: Some(range(50, 0, 2)),
            reason
        }]
    );
    assert!(tab.is_shown(reason));
    assert_eq!(tab.status().refused, 1);
    assert_eq!(tab.run(1), []);
}

#[test]
fn unavailable_content_returns_attempts() {
    let mut tab = Tab::joined();
    let signed = sealed(Leaf::Assign(tab.leaf(50, 2)));
    tab.assign_signed(signed, vec!["{}".into()]);
    let hash = Digest32::of(CODE.as_bytes());
    for _ in 0..4 {
        assert_eq!(tab.rejections(), []);
        tab.input(Input::Fetched { hash, text: None });
        tab.wait(4_000);
    }
    assert_eq!(
        tab.rejections()[0].reason,
        RejectionReason::ContentUnavailable
    );
}

#[test]
fn pause_returns_queued_attempts_and_zeroes_credit() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 3);
    tab.assign(leaf);
    tab.run(1);
    tab.input(Input::Pause);
    let reason = RejectionReason::Stopped;
    assert_eq!(
        tab.rejections(),
        [Rejected {
            range: Some(range(50, 1, 2)),
            reason
        }]
    );
    assert!(tab.sent.contains(&ToServer::Credit { limit: 0 }));
    tab.finish(&attempts(50, 0..1));
    assert_eq!(tab.results().len(), 1, "running attempts may finish");
    tab.input(Input::Resume);
    assert!(matches!(
        tab.sent.last(),
        Some(ToServer::Credit { limit: 1.. })
    ));
}

#[test]
fn slot_change_is_sent_immediately_and_once() {
    let mut tab = Tab::joined();
    tab.sent.clear();
    for slots in [2, 1, 1] {
        tab.input(Input::Slots(slots));
    }
    assert_eq!(tab.sent, [ToServer::Slots { slots: 1 }]);
}

fn seen(visibility: &str, battery_level: f64) -> DeviceFacts {
    DeviceFacts {
        visibility: Some(visibility.into()),
        battery_level: Some(battery_level),
        ..DeviceFacts::default()
    }
}

#[test]
fn visibility_changes_are_sent_to_server() {
    let mut tab = Tab::joined();
    tab.sent.clear();
    let hidden = seen("hidden", 0.8);
    for device in [seen("visible", 0.9), hidden.clone(), seen("hidden", 0.7)] {
        tab.input(Input::Device(device));
    }
    assert_eq!(tab.sent, [ToServer::Device(hidden.into())]);
    tab.input(Input::Closed);
    tab.wait(60_000);
    tab.sent.clear();
    tab.join(WorkerSessionId::from_bytes([1; 16]), &[]);
    let Some(ToServer::Hello(hello)) = tab.sent.first() else {
        panic!("hello comes first");
    };
    assert_eq!(
        hello.device,
        seen("hidden", 0.7),
        "hello has the latest device state"
    );
    tab.sent.clear();
    tab.input(Input::Device(seen("visible", 0.7)));
    assert!(matches!(tab.sent.as_slice(), [ToServer::Device(_)]));
}

#[test]
fn pause_sends_zero_credit_before_returning_attempts() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 3);
    tab.assign(leaf);
    tab.sent.clear();
    tab.input(Input::Pause);
    assert!(matches!(
        tab.sent.as_slice(),
        [ToServer::Credit { limit: 0 }, ToServer::Rejected(_)]
    ));
}

#[test]
fn assignment_received_while_paused_is_returned() {
    let mut tab = Tab::joined();
    tab.input(Input::Pause);
    let leaf = tab.leaf(50, 3);
    tab.assign(leaf);
    let reason = RejectionReason::Stopped;
    assert_eq!(
        tab.rejections(),
        [Rejected {
            range: Some(range(50, 0, 3)),
            reason
        }]
    );
    assert_eq!(tab.status().queued, 0);
    tab.input(Input::Resume);
    assert_eq!(tab.run(9), []);
}

#[test]
fn pause_survives_reconnect() {
    let mut tab = Tab::joined();
    tab.input(Input::Pause);
    tab.input(Input::Closed);
    tab.wait(60_000);
    tab.sent.clear();
    tab.join(WorkerSessionId::from_bytes([1; 16]), &[]);
    let first_message = tab.sent.first();
    let Some(ToServer::Hello(hello)) = first_message else {
        panic!("hello comes first: {first_message:?}");
    };
    assert_eq!(hello.credit, 0);
    assert!(tab.status().is_paused);
}

#[test]
fn stop_running_returns_attempts_and_drops_late_results() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 2);
    tab.assign(leaf);
    tab.run(2);
    tab.input(Input::Pause);
    tab.input(Input::StopRunning);
    let reason = RejectionReason::Stopped;
    assert_eq!(
        tab.rejections(),
        [Rejected {
            range: Some(range(50, 0, 2)),
            reason
        }]
    );
    assert_eq!(tab.other.last(), Some(&Action::Stop(attempts(50, 0..2))));
    tab.finish(&attempts(50, 0..2));
    tab.wait(10);
    assert!(tab.results().is_empty());
}

#[test]
fn leave_stops_attempts_and_never_reconnects() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 2);
    tab.assign(leaf);
    tab.run(1);
    tab.input(Input::Leave);
    assert_eq!(tab.sent.last(), Some(&ToServer::Leave));
    assert!(tab.other.contains(&Action::Stop(attempts(50, 0..1))));
    tab.input(Input::Closed);
    tab.wait(60_000);
    assert_eq!(tab.other.last(), Some(&Action::Disconnect));
    tab.welcome(WorkerSessionId::from_bytes([1; 16]), &[]);
    assert_eq!(tab.status().link, LinkStatus::Stopped(StopReason::Left));
}

#[test]
fn revoked_attempts_stop_and_are_not_reported() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 3);
    tab.assign(leaf);
    tab.run(1);
    tab.frame(&ToWorker::Revoke(vec![range(50, 0, 2)]));
    assert_eq!(tab.other.last(), Some(&Action::Stop(attempts(50, 0..1))));
    assert_eq!(tab.run(9), attempts(50, 2..3));
    tab.finish(&attempts(50, 0..1));
    tab.finish(&attempts(50, 2..3));
    tab.wait(10);
    assert_eq!(
        tab.results()
            .iter()
            .map(|batch| batch.rows.len())
            .sum::<usize>(),
        1
    );
    assert_eq!(tab.rejections(), []);
}

#[test]
fn the_end_of_a_script_is_passed_on() {
    let mut tab = Tab::joined();
    let script = JobId::from_bytes([7; 16]).script();
    tab.frame(&ToWorker::ScriptEnded(script));
    let notice = Action::Notice(Notice::ScriptEnded(script));
    assert!(tab.other.contains(&notice));
}

#[test]
fn attempts_of_blocked_job_are_returned() {
    let mut tab = Tab::joined();
    tab.input(Input::RefuseJob(JobId::from_random([9; 16])));
    let leaf = tab.leaf(50, 3);
    tab.assign(leaf);
    let reason = RejectionReason::JobRefused;
    assert_eq!(
        tab.rejections(),
        [Rejected {
            range: Some(range(50, 0, 3)),
            reason
        }]
    );
    assert_eq!(tab.run(9), []);
}

#[test]
fn blocking_a_job_stops_only_its_attempts() {
    let mut tab = Tab::joined();
    let other = tab.leaf(50, 1);
    let mut refused = tab.leaf(51, 3);
    refused.jobs[0].job = JobId::from_random([8; 16]);
    for leaf in [other, refused] {
        tab.assign(leaf);
    }
    tab.run(1);
    tab.run(1);
    tab.input(Input::RefuseJob(JobId::from_random([8; 16])));
    let reason = RejectionReason::JobRefused;
    assert_eq!(
        tab.rejections(),
        [(1, 2), (0, 1)].map(|(first, count)| Rejected {
            range: Some(range(51, first, count)),
            reason
        })
    );
    assert_eq!(tab.other.last(), Some(&Action::Stop(attempts(51, 0..1))));
    assert_eq!(tab.status().running, 1);
    tab.finish(&attempts(50, 0..1));
    assert_eq!(tab.results().len(), 1);
}

#[test]
fn interrupted_attempts_are_returned() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 3);
    tab.assign(leaf);
    tab.run(3);
    tab.input(Input::Interrupted(attempts(50, 1..3)));
    let reason = RejectionReason::Interrupted;
    assert_eq!(
        tab.rejections(),
        [Rejected {
            range: Some(range(50, 1, 2)),
            reason
        }]
    );
    assert_eq!(tab.status().running, 1);
}

#[test]
fn heartbeat_omits_running_attempts_if_sandbox_is_unresponsive() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 2);
    tab.assign(leaf);
    tab.run(1);
    tab.wait(5_000);
    tab.input(Input::SandboxAlive);
    let beat = |tab: &Tab| -> Vec<AttemptRange> {
        match tab.sent.last() {
            Some(ToServer::Beat { held }) => held.iter().map(|it| it.range).collect(),
            other => panic!("a beat is due, got {other:?}"),
        }
    };
    tab.wait(10_000);
    assert_eq!(beat(&tab), [range(50, 0, 1), range(50, 1, 1)]);
    tab.wait(15_000);
    assert_eq!(beat(&tab), [range(50, 1, 1)]);
}

#[test]
fn too_many_undisposed_results_zero_the_credit() {
    let mut tab = Tab::joined();
    for byte in 50..54 {
        let leaf = tab.leaf(byte, 1024);
        tab.assign(leaf);
        let running = tab.run(1024);
        tab.finish(&running);
    }
    assert_eq!(tab.status().undisposed, 4096);
    assert_eq!(tab.sent.last(), Some(&ToServer::Credit { limit: 0 }));
    let disposition = Disposition::Durable;
    tab.frame(&ToWorker::Disposed(vec![Disposed {
        range: range(50, 0, 1024),
        disposition,
    }]));
    assert!(matches!(
        tab.sent.last(),
        Some(ToServer::Credit { limit: 1.. })
    ));
}

#[test]
fn credit_is_limited_to_half_the_assignment_lifetime() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 10);
    tab.assign(leaf);
    let running = tab.run(2);
    tab.wait(10_000);
    tab.finish(&running);
    // Two slots at 10 s per shard start six shards each in 60 s.
    assert_eq!(tab.sent.last(), Some(&ToServer::Credit { limit: 12 }));
}

#[test]
fn large_results_go_in_several_frames() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 3);
    tab.assign(leaf);
    let running = tab.run(3);
    let large = ShardResult {
        value: Some(format!("\"{}\"", "x".repeat(900_000))),
        ..result()
    };
    tab.input(Input::Finished(
        running.iter().map(|it| (*it, large.clone())).collect(),
    ));
    let frames = tab
        .sent
        .iter()
        .filter(|message| matches!(message, ToServer::Results(_)));
    assert_eq!(frames.count(), 2);
}

#[test]
fn malformed_frame_closes_the_socket() {
    let mut tab = Tab::joined();
    tab.input(Input::Frame(vec![250, 1, 2]));
    assert_eq!(tab.other.last(), Some(&Action::Disconnect));
    tab.input(Input::Closed);
    assert!(matches!(tab.status().link, LinkStatus::Waiting { .. }));
}

#[test]
fn time_request_is_retried_after_timeout() {
    let mut tab = Tab::new();
    tab.input(Input::Opened);
    tab.welcome(WorkerSessionId::from_bytes([1; 16]), &[]);
    tab.wait(10_001);
    assert!(matches!(tab.sent.last(), Some(ToServer::Sync { .. })));
    tab.send_time();
    assert!(tab.status().is_time_known);
}
