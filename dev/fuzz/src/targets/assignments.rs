//! Messages to a worker: the signed envelope, and anything else that a server or a man in the middle can
//! send.

#[cfg(feature = "engine")]
mod without_rsa;

use std::sync::LazyLock;

use serde_json::Value;
use shared::envelope::{Envelope, KeyRing, Leaf, VerifyingKey};
use shared::ids::{Digest32, WorkerSecret, WorkerSessionId};
use shared::merkle::Hash;
use shared::session::{Input, Session, SessionConfig};
use shared::time::{Millis, Reading, UnixMillis};
use shared::wire::{
    self, Assign, AttemptRange, ByeReason, Credential, DeviceFacts, Disposed, Disposition,
    SelfTest, SignedLeaf, ToWorker, Welcome, WorkerLimits,
};

use super::numbered;
use crate::Target;

/// Input: a sequence of frames, each prefixed with its length as a little-endian `u16`.
pub(super) const TARGET: Target = Target {
    name: "assignments",
    run,
    seeds,
    worst_case,
    max_bytes: 4 * 1024,
};

/// The golden envelope vectors. The valid ones are signed for the worker and session below.
static SIGNED: LazyLock<Value> = LazyLock::new(|| {
    let vectors = include_str!("../../../../shared/testdata/envelope.json");
    serde_json::from_str(vectors).expect("golden vectors")
});
static KEYS: LazyLock<KeyRing> = LazyLock::new(|| {
    let key = SIGNED["spki"].as_str().expect("a key");
    KeyRing::new(VerifyingKey::from_spki_b64(key).expect("a key"))
});
static LEAVES: LazyLock<Vec<Vec<u8>>> = LazyLock::new(|| {
    let cases = SIGNED["cases"].as_array().into_iter().flatten();
    cases.map(|case| bytes(&case["leaf"])).collect()
});
const SESSION: WorkerSessionId = WorkerSessionId::from_bytes([0x5e; 16]);
/// The fixed output of the random source, which matches the challenge in the signed time vector.
const RANDOM_BYTES: [u8; 16] = [7; 16];

fn now() -> Reading {
    Reading {
        wall: UnixMillis(5),
        mono: Millis(1000),
    }
}

fn run(input: &[u8]) {
    #[cfg(feature = "engine")]
    if !super::runs_slow_checks(input) {
        return receive(frames(input).map(without_rsa::frame), &without_rsa::KEYS);
    }
    receive(frames(input).map(<[u8]>::to_vec), &KEYS);
}

fn receive(frames: impl Iterator<Item = Vec<u8>>, keys: &KeyRing) {
    let config = SessionConfig {
        worker: "worker-golden".parse().expect("an id"),
        secret: WorkerSecret::from_bytes([7; 16]),
        credential: Credential::Invite("invite".into()),
        fallback: Some(Credential::Invite("invite".into())),
        slots: 2,
        device: DeviceFacts::default(),
        arithmetic: 0,
        self_test: SelfTest::Passed { probes: 9 },
    };
    let mut session = Session::new(config, keys.clone());
    session.handle(now(), Input::Opened, &mut || RANDOM_BYTES);
    for frame in frames {
        if let Ok(ToWorker::Assign(assign)) = wire::decode(&frame, usize::MAX) {
            read(assign.signed, keys);
        }
        session.handle(now(), Input::Frame(frame), &mut || RANDOM_BYTES);
        while session.next_action().is_some() {}
        while let Some(run) = session.take_run(now(), 9) {
            assert!(!run.shards().is_empty());
        }
    }
}

fn read(signed: SignedLeaf, keys: &KeyRing) {
    if let Ok(leaf) = Leaf::decode(&signed.leaf) {
        assert_eq!(Leaf::decode(&leaf.encode()), Ok(leaf));
    }
    let envelope = Envelope::new(signed.clone());
    let _ = envelope.claimed_attempts();
    if envelope.verify(keys).is_ok() {
        assert!(LEAVES.contains(&signed.leaf), "nobody signed {signed:?}");
    }
}

fn frames(mut input: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = input.split_first_chunk()?;
        let length = usize::from(u16::from_le_bytes(*length)).min(rest.len());
        let (frame, rest) = rest.split_at(length);
        input = rest;
        Some(frame)
    })
}

fn bytes(hex: &Value) -> Vec<u8> {
    let hex = hex.as_str().unwrap_or_default();
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hex");
    (0..hex.len()).step_by(2).map(byte).collect()
}

fn signed(case: &Value) -> SignedLeaf {
    let path = case["path"].as_array().into_iter().flatten();
    SignedLeaf {
        leaf: bytes(&case["leaf"]),
        index: case["index"].as_u64().unwrap_or_default() as u32,
        path: path
            .map(|hash| Hash(bytes(hash).try_into().expect("a hash")))
            .collect(),
        root: case["root"].as_str().unwrap_or_default().into(),
    }
}

fn joined(messages: &[ToWorker]) -> Vec<u8> {
    let frames = messages.iter().map(wire::encode);
    let framed = frames.flat_map(|frame| {
        let length = u16::try_from(frame.len()).unwrap_or(u16::MAX);
        [length.to_le_bytes().to_vec(), frame].concat()
    });
    framed.collect()
}

/// Returns the messages that precede any assignment: the welcome and the signed time.
fn welcome() -> Vec<ToWorker> {
    let welcome = Welcome {
        session: SESSION,
        worker: "worker-golden".parse().expect("an id"),
        token: "token".into(),
        unknown: Vec::new(),
        pause: None,
        limits: WorkerLimits {
            max_result_bytes: 1 << 20,
            max_frame_bytes: 1 << 20,
            max_slots: 8,
        },
    };
    let cases = SIGNED["cases"].as_array().into_iter().flatten();
    let time = cases.filter(|case| case["expect"] == "time").map(signed);
    let time = time.map(|time| ToWorker::Time(Box::new(time)));
    std::iter::once(ToWorker::Welcome(Box::new(welcome)))
        .chain(time)
        .collect()
}

fn assign(signed: SignedLeaf) -> ToWorker {
    let contents = vec!["return 1".into(), "{}".into()];
    ToWorker::Assign(Box::new(Assign { signed, contents }))
}

fn seeds() -> Vec<Vec<u8>> {
    let range = AttemptRange {
        nonce: shared::ids::Nonce::from_bytes([1; 16]),
        first: 2,
        count: 3,
    };
    let rest = [
        ToWorker::Disposed(vec![Disposed {
            range,
            disposition: Disposition::Durable,
        }]),
        ToWorker::Revoke(vec![range]),
        ToWorker::Bye {
            reason: ByeReason::Banned,
            retry_after_ms: Some(5),
        },
    ];
    let cases = SIGNED["cases"].as_array().into_iter().flatten();
    let cases = cases.map(signed).filter(|it| it.leaf.len() < 1000);
    cases
        .map(|signed| [welcome(), vec![assign(signed)], rest.to_vec()].concat())
        .map(|messages| joined(&messages))
        .collect()
}

fn worst_case(bytes: usize) -> Vec<Vec<u8>> {
    // A frame over 64 KiB would overflow the length prefix, and be truncated and rejected.
    let bytes = bytes.min(60_000);
    let root = |root: String| SignedLeaf {
        leaf: vec![0; 9],
        index: 0,
        path: Vec::new(),
        root,
    };
    let path = SignedLeaf {
        path: vec![Hash(*Digest32::of(b"").as_bytes()); bytes / 32],
        ..root("e30.e30.AA".into())
    };
    let texts = [
        ".".repeat(bytes),
        "A".repeat(bytes),
        numbered(bytes, |n| format!("e30{n}.")),
    ];
    let leaves = texts.into_iter().map(root).chain([path]);
    let mut inputs: Vec<_> = leaves
        .map(|leaf| joined(&[welcome(), vec![assign(leaf)]].concat()))
        .collect();
    let far = AttemptRange {
        nonce: shared::ids::Nonce::from_bytes([1; 16]),
        first: 0,
        count: u32::MAX,
    };
    let far = ToWorker::Revoke(vec![far; bytes / 24]);
    inputs.push(joined(&[welcome(), vec![far]].concat()));
    inputs
}
