//! Worker frames: decoding, validation, and the reducers that receive their results.

use server::fuzzing;
use shared::ids::{Nonce, WorkerSecret};
use shared::reduce::check_value;
use shared::wire::{
    self, AttemptRange, Credential, DeviceFacts, ErrorText, Held, Hello, ProtocolVersion, Rejected,
    RejectionReason, ResultBatch, ResultDetails, ResultRow, ResultStatus, SelfTest, ShardResult,
    SignedLeaf, Stage, ToServer,
};

use super::{numbered, reducers};
use crate::Target;

pub(super) const TARGET: Target = Target {
    name: "frames",
    run,
    seeds,
    worst_case,
    max_bytes: 8 * 1024,
};

fn run(frame: &[u8]) {
    let Some(message) = fuzzing::frame(frame) else {
        return;
    };
    assert!(fuzzing::frame(&wire::encode(&message)).is_some());
    let ToServer::Results(batches) = message else {
        return;
    };
    let rows = batches.into_iter().flat_map(|batch| batch.rows);
    let results: Vec<ShardResult> = rows.map(|row| row.result).collect();
    for value in results.iter().filter_map(|result| result.value.as_deref()) {
        assert_eq!(check_value(value), Ok(()), "{value:?}");
    }
    for reducer in reducers::usual() {
        reducers::fold(reducer, &results);
    }
}

const NONCE: Nonce = Nonce::from_bytes([7; 16]);

fn returned(value: &str) -> ShardResult {
    ShardResult {
        status: ResultStatus::Returned,
        duration_us: 1234,
        value: Some(value.into()),
        details: None,
    }
}

fn results(results: impl IntoIterator<Item = ShardResult>) -> Vec<u8> {
    let rows = (0..).zip(results);
    let rows = rows.map(|(index, result)| ResultRow { index, result });
    let rows = rows.collect();
    wire::encode(&ToServer::Results(vec![ResultBatch { nonce: NONCE, rows }]))
}

fn seeds() -> Vec<Vec<u8>> {
    let range = AttemptRange {
        nonce: NONCE,
        first: 3,
        count: 5,
    };
    let stage = Stage::Running;
    let held = vec![Held { range, stage }];
    let thrown = ShardResult {
        status: ResultStatus::Threw,
        duration_us: 1,
        value: None,
        details: Some(Box::new(ResultDetails {
            return_type: Some("bigint".into()),
            error: Some(ErrorText {
                message: "a.toSorted is not a function".into(),
                stack: Some("at job.js:1:2".into()),
            }),
            notes: vec!["cut".into()],
            logs: vec!["[log] héllo".into(); 3],
            ..ResultDetails::default()
        })),
    };
    let hello = Hello {
        version: ProtocolVersion::CURRENT,
        credential: Credential::Invite("v1.e30.AAAA".into()),
        worker: "worker-ab12cd".parse().expect("an id"),
        secret: WorkerSecret::from_bytes([1; 16]),
        slots: 4,
        credit: 64,
        device: DeviceFacts {
            hardware_concurrency: Some(8),
            device_memory_gb: Some(4.0),
            platform: Some("Linux".into()),
            ..DeviceFacts::default()
        },
        self_test: SelfTest::Passed { probes: 9 },
        challenge: NONCE,
        held: held.clone(),
    };
    let ticket = SignedLeaf {
        leaf: vec![1; 40],
        index: 1,
        path: Vec::new(),
        root: "e30.e30.AAAA".into(),
    };
    let values = [
        r#"{"hits":785,"samples":1000}"#,
        r#"{"x":1.5,"x":-2e-7,"\ud83d":null}"#,
        "12345678901234567890",
        r#"[[1],"\ud83d\ude00",true]"#,
    ];
    let messages = [
        ToServer::Hello(Box::new(hello)),
        ToServer::Sync { challenge: NONCE },
        ToServer::Tickets(vec![ticket]),
        ToServer::Credit { limit: 9 },
        ToServer::Beat { held },
        ToServer::Rejected(vec![Rejected {
            range: Some(range),
            reason: RejectionReason::Expired,
        }]),
        ToServer::Slots { slots: 3 },
    ];
    let results = [results(values.map(returned)), results([thrown])];
    messages.iter().map(wire::encode).chain(results).collect()
}

fn worst_case(bytes: usize) -> Vec<Vec<u8>> {
    let object = |fields: String| format!("{{{}}}", fields.trim_end_matches(','));
    let values = [
        "[".repeat(bytes),
        format!("\"{}\"", "\\ud83d".repeat(bytes / 6)),
        format!("\"{}\"", "\\\"[".repeat(bytes / 3)),
        "9".repeat(bytes),
        format!("0.{}1", "0".repeat(bytes)),
        object(numbered(bytes, |n| format!("\"k{n}\":{n}.5,"))),
        object(numbered(bytes, |_| "\"x\":1,".into())),
    ];
    let mut frames: Vec<_> = values.map(|value| results([returned(&value)])).into();
    // Empty rows take a few bytes each on the wire, but many in memory.
    let row = ShardResult {
        value: None,
        ..returned("")
    };
    frames.push(results(vec![row; (bytes / 8).min(1024)]));
    let details = ResultDetails {
        logs: vec![String::new(); bytes],
        ..ResultDetails::default()
    };
    frames.push(results([ShardResult {
        details: Some(Box::new(details)),
        ..returned("1")
    }]));
    frames
}
