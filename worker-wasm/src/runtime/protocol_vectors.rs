//! The runtime against the shared vectors of the executor protocol. `dev/e2e/tests/e2e/executor_protocol.rs` checks the
//! sandbox and trial runs against the same file.

use serde_json::{Value, json};
use shared::ids::{AttemptId, Nonce, ShardIndex};
use shared::limits::MAX_SAFE_INTEGER;
use shared::plan::Sharding;
use shared::rng;
use shared::wire::ResultStatus;

use super::report::{self, Report};
use super::work::Shard;

fn cases() -> Vec<Value> {
    let text = include_str!("../../../shared/testdata/executor.json");
    let mut vectors: Value = serde_json::from_str(text).unwrap();
    serde_json::from_value(vectors["cases"].take()).unwrap()
}

#[test]
fn rows_match_the_vectors() {
    for case in cases() {
        let number = |pointer| case.pointer(pointer).unwrap().as_u64().unwrap();
        let plan = Sharding::new(number("/request/units"), number("/request/unitsPerShard"));
        let (plan, index) = (plan.unwrap(), number("/shard"));
        let range = plan.units_of(ShardIndex(index)).unwrap();
        let seed: u64 = case["request"]["seed"].as_str().unwrap().parse().unwrap();
        let shard = Shard {
            attempt: AttemptId {
                nonce: Nonce::from_bytes([0; 16]),
                index: 0,
            },
            shard: index,
            units: range.units,
            offset: range.offset,
            number: 1,
            random: rng::shard_state(seed, index),
        };
        let row = shard.row(1).map(|column| column as u64);
        assert_eq!(json!(row), case["row"], "{}", case["name"]);
        let load = json!({
            "totalShards": plan.total_shards(), "totalUnits": plan.total_units(), "seed": seed & MAX_SAFE_INTEGER,
        });
        assert_eq!(load, case["load"], "{}", case["name"]);
    }
}

#[test]
fn replies_parse_as_the_vectors_say() {
    for case in cases() {
        let report = report::parse(case["reply"].as_str().unwrap(), 1024);
        let Ok(Report::Outcomes(mut outcomes)) = report else {
            panic!("{}: {report:?}", case["name"]);
        };
        assert_eq!(outcomes.len(), 1);
        let result = outcomes.remove(0).result;
        let details = result.details.unwrap_or_default();
        let value = result.value.as_deref().unwrap_or("null");
        let parsed = json!({
            "ok": result.status == ResultStatus::Returned,
            "returnValue": serde_json::from_str::<Value>(value).unwrap(),
            "logs": details.logs,
            "error": details.error.map(|error| error.message),
        });
        assert_eq!(parsed, case["result"], "{}", case["name"]);
    }
}
