//! A session against arbitrary messages from a server or a man in the middle.

use proptest::prelude::*;

use super::*;
use crate::limits::{
    MAX_ATTEMPTS_PER_LEAF, MAX_JWS_BYTES, MAX_LEAF_BYTES, MAX_SLOTS, MAX_UNDISPOSED_RESULTS,
    MIN_FRAME_BYTES,
};
use crate::merkle;
use crate::wire::ResultRow;

impl Tab {
    fn welcome_with(&mut self, session: WorkerSessionId, limits: WorkerLimits) {
        self.frame(&ToWorker::Welcome(Box::new(Welcome {
            session,
            worker: "worker-1".parse().unwrap(),
            token: "token".into(),
            unknown: Vec::new(),
            pause: None,
            limits,
        })));
    }
}

const FIRST: WorkerSessionId = WorkerSessionId::from_bytes([1; 16]);
const OTHER: WorkerSessionId = WorkerSessionId::from_bytes([2; 16]);

const fn limits(max_result_bytes: u32, max_frame_bytes: u32) -> WorkerLimits {
    WorkerLimits {
        max_result_bytes,
        max_frame_bytes,
        max_slots: 8,
    }
}

#[test]
fn replay_is_rejected_after_switching_sessions() {
    let mut tab = Tab::joined();
    let signed = sealed(Leaf::Assign(tab.leaf(50, 1)));
    let contents = vec![CODE.to_owned(), "{}".to_owned()];
    tab.assign_signed(signed.clone(), contents.clone());
    assert_eq!(tab.run(9), attempts(50, 0..1));
    for session in [OTHER, FIRST] {
        tab.input(Input::Closed);
        tab.wait(10_000);
        tab.join(session, &[]);
    }
    tab.assign_signed(signed, contents);
    assert_eq!(tab.run(9), []);
    assert!(tab.is_shown(RejectionReason::Replayed));
}

#[test]
fn unsolicited_welcome_disconnects_and_keeps_attempts() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 2);
    tab.assign(leaf);
    tab.welcome(OTHER, &[]);
    assert_eq!(tab.other.last(), Some(&Action::Disconnect));
    let bad = Action::Notice(Notice::BadFrame(wire::WireError::OutOfOrder));
    assert!(tab.other.contains(&bad));
    assert_eq!(tab.status().queued, 2);
}

#[test]
fn messages_before_welcome_close_the_socket() {
    let mut tab = Tab::joined();
    let leaf = tab.leaf(50, 2);
    tab.assign(leaf);
    for message in [
        ToWorker::Disposed(Vec::new()),
        ToWorker::Revoke(vec![range(50, 0, 2)]),
        ToWorker::Time(Box::new(sealed(Leaf::Time(TimeLeaf {
            challenge: nonce(1),
            now: tab.server_now(),
        })))),
        ToWorker::Assign(Box::new(Assign {
            signed: sealed(Leaf::Assign(tab.leaf(51, 1))),
            contents: Vec::new(),
        })),
    ] {
        tab.input(Input::Closed);
        tab.wait(10_000);
        tab.input(Input::Opened);
        tab.other.clear();
        tab.frame(&message);
        assert_eq!(tab.other.last(), Some(&Action::Disconnect), "{message:?}");
        assert_eq!(tab.status().queued, 2);
    }
}

#[test]
fn zero_size_limits_do_not_lock_out_worker() {
    let mut tab = Tab::new();
    tab.input(Input::Opened);
    tab.welcome_with(FIRST, limits(0, 0));
    tab.send_time();
    let leaf = tab.leaf(50, 2);
    tab.assign(leaf);
    let running = tab.run(2);
    tab.finish(&running);
    assert_eq!(tab.results().len(), 2);
    tab.input(Input::Closed);
    tab.wait(10_000);
    tab.join(FIRST, &[]);
    assert_eq!(tab.status().link, LinkStatus::Joined);
}

#[test]
fn oversized_result_is_sent_as_executor_failure() {
    let mut tab = Tab::new();
    tab.input(Input::Opened);
    let max_bytes = MIN_FRAME_BYTES as u32;
    tab.welcome_with(FIRST, limits(1024, max_bytes));
    tab.send_time();
    let leaf = tab.leaf(50, 2);
    tab.assign(leaf);
    let running = tab.run(2);
    let large = ShardResult {
        value: Some(format!("\"{}\"", "x".repeat(MIN_FRAME_BYTES))),
        ..result()
    };
    tab.input(Input::Finished(vec![
        (running[0], large),
        (running[1], result()),
    ]));
    let rows: Vec<&ResultRow> = tab.results().iter().flat_map(|it| &it.rows).collect();
    assert_eq!(rows.len(), 2);
    assert_eq!(rows[0].result.status, ResultStatus::ExecutorFailed);
    assert_eq!(rows[0].result.duration_us, result().duration_us);
    assert_eq!(rows[1].result, result());
    let frames = tab.sent.iter().map(|message| wire::encode(message).len());
    assert!(frames.max().unwrap() <= MIN_FRAME_BYTES);
}

#[test]
fn everything_but_results_fits_into_the_smallest_frame() {
    let ticket = SignedLeaf {
        leaf: vec![0; MAX_LEAF_BYTES],
        index: u32::MAX,
        path: vec![merkle::leaf_hash(b""); 13],
        root: "x".repeat(MAX_JWS_BYTES),
    };
    let tickets = ToServer::Tickets(vec![ticket; MAX_TICKETS_PER_FRAME]);
    assert!(wire::encode(&tickets).len() <= MIN_FRAME_BYTES);

    // Worst case: adjacent attempts are in different stages, so each needs its own range.
    let most = MAX_UNDISPOSED_RESULTS + 2 * MAX_ATTEMPTS_PER_LEAF + usize::from(MAX_SLOTS);
    let range = range(255, 1023, 1);
    let stage = Stage::Finished;
    let beat = ToServer::Beat {
        held: vec![Held { range, stage }; most],
    };
    assert!(wire::encode(&beat).len() <= MIN_FRAME_BYTES);
}

#[test]
fn attempts_revoked_before_clock_sync_do_not_run() {
    let mut tab = Tab::new();
    tab.input(Input::Opened);
    tab.welcome(FIRST, &[]);
    let leaf = tab.leaf(50, 3);
    tab.assign(leaf);
    tab.frame(&ToWorker::Revoke(vec![range(50, 0, 2)]));
    tab.send_time();
    assert_eq!(tab.run(9), attempts(50, 2..3));
}

/// An event that the fuzzer applies to a session.
#[derive(Debug, Clone)]
enum Event {
    Welcome(bool),
    Time(bool),
    Assign { nonce: u8, session: bool },
    Disposed(AttemptRange),
    Revoke(AttemptRange),
    Bye(Option<u32>),
    Noise(Vec<u8>),
    Opened,
    Closed,
    Fetched(bool),
    Run(usize),
    Finish(u8, u32, u64),
    Interrupt(u8, u32),
    Wait(u64),
    Sleep(u64),
    Pause,
    Resume,
    StopRunning,
    RefuseJob,
    Slots(u16),
}

fn any_range() -> impl Strategy<Value = AttemptRange> {
    let first = prop_oneof![0..4_u32, Just(u32::MAX)];
    let count = prop_oneof![0..4_u32, Just(u32::MAX)];
    (40..44_u8, first, count).prop_map(|(nonce, first, count)| range(nonce, first, count))
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        any::<bool>().prop_map(Event::Welcome),
        any::<bool>().prop_map(Event::Time),
        (40..44_u8, any::<bool>()).prop_map(|(nonce, session)| Event::Assign { nonce, session }),
        any_range().prop_map(Event::Disposed),
        any_range().prop_map(Event::Revoke),
        any::<Option<u32>>().prop_map(Event::Bye),
        proptest::collection::vec(any::<u8>(), 0..40).prop_map(Event::Noise),
        Just(Event::Opened),
        Just(Event::Closed),
        any::<bool>().prop_map(Event::Fetched),
        (0..5_usize).prop_map(Event::Run),
        (40..44_u8, 0..5_u32, any::<u64>())
            .prop_map(|(nonce, index, us)| Event::Finish(nonce, index, us)),
        (40..44_u8, 0..5_u32).prop_map(|(nonce, index)| Event::Interrupt(nonce, index)),
        prop_oneof![0..50_u64, 0..1_000_000_u64, Just(u64::MAX / 200)].prop_map(Event::Wait),
        any::<u64>().prop_map(Event::Sleep),
        Just(Event::Pause),
        Just(Event::Resume),
        Just(Event::StopRunning),
        Just(Event::RefuseJob),
        any::<u16>().prop_map(Event::Slots),
    ]
}

/// A tab, and every attempt that it has started.
struct Harness {
    tab: Tab,
    ran: Vec<AttemptId>,
}

impl Harness {
    fn apply(&mut self, event: Event) {
        let tab = &mut self.tab;
        let session = |own: bool| if own { FIRST } else { OTHER };
        match event {
            Event::Welcome(own) => tab.welcome(session(own), &[nonce(40), nonce(99)]),
            Event::Time(true) if !tab.sent.is_empty() => tab.send_time(),
            Event::Time(_) => {
                let leaf = Leaf::Time(TimeLeaf {
                    challenge: nonce(99),
                    now: UnixMillis(u64::MAX),
                });
                tab.frame(&ToWorker::Time(Box::new(cached(leaf))));
            }
            Event::Assign {
                nonce,
                session: own,
            } => {
                let mut leaf = tab.leaf(nonce, 3);
                leaf.session = session(own);
                // A server never signs two different leaves with one nonce, so derive the time from the nonce.
                leaf.issued_at = UnixMillis(SERVER_NOW + u64::from(nonce - 40) * 50_000);
                leaf.expires_at = leaf.issued_at.plus(120_000);
                tab.assign_signed(
                    cached(Leaf::Assign(leaf)),
                    vec![CODE.to_owned(), "{}".to_owned()],
                );
            }
            Event::Disposed(range) => tab.frame(&ToWorker::Disposed(vec![Disposed {
                range,
                disposition: Disposition::Durable,
            }])),
            Event::Revoke(range) => tab.frame(&ToWorker::Revoke(vec![range])),
            Event::Bye(retry_after_ms) => tab.frame(&ToWorker::Bye {
                reason: ByeReason::TooSlow,
                retry_after_ms: retry_after_ms.or(Some(0)),
            }),
            Event::Noise(bytes) => tab.input(Input::Frame(bytes)),
            Event::Opened => tab.input(Input::Opened),
            Event::Closed => tab.input(Input::Closed),
            Event::Fetched(is_good) => tab.input(Input::Fetched {
                hash: Digest32::of(CODE.as_bytes()),
                text: is_good.then(|| CODE.to_owned()),
            }),
            Event::Run(most) => self.ran.extend(tab.run(most)),
            Event::Finish(byte, index, duration_us) => {
                let result = ShardResult {
                    duration_us,
                    ..result()
                };
                let attempt = attempts(byte, index..index + 1)[0];
                tab.input(Input::Finished(vec![(attempt, result)]));
            }
            Event::Interrupt(byte, index) => {
                tab.input(Input::Interrupted(attempts(byte, index..index + 1)));
            }
            Event::Wait(ms) => {
                tab.mono = tab.mono.saturating_add(ms);
                tab.wall = tab.wall.saturating_add(ms);
                tab.input(Input::Tick);
            }
            Event::Sleep(wall) => tab.wall = wall,
            Event::Pause => tab.input(Input::Pause),
            Event::Resume => tab.input(Input::Resume),
            Event::StopRunning => tab.input(Input::StopRunning),
            Event::RefuseJob => tab.input(Input::RefuseJob(JobId::from_random([9; 16]))),
            Event::Slots(slots) => tab.input(Input::Slots(slots)),
        }
    }
}

/// Signs each distinct leaf once: RSA is too slow to sign thousands.
fn cached(leaf: Leaf) -> SignedLeaf {
    use std::collections::HashMap;
    use std::sync::Mutex;
    static SIGNED: Mutex<Option<HashMap<Vec<u8>, SignedLeaf>>> = Mutex::new(None);
    let mut signed = SIGNED.lock().unwrap();
    signed
        .get_or_insert_default()
        .entry(leaf.encode())
        .or_insert_with(|| sealed(leaf))
        .clone()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn arbitrary_events_never_panic_or_run_attempt_twice(
        events in proptest::collection::vec(event(), 0..60),
    ) {
        let mut harness = Harness { tab: Tab::joined(), ran: Vec::new() };
        for event in events {
            harness.apply(event);
        }
        let mut ran = harness.ran.clone();
        ran.sort_unstable();
        ran.dedup();
        prop_assert_eq!(ran.len(), harness.ran.len(), "{:?}", harness.ran);
    }
}
