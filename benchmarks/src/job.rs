//! The jobs that the benchmarks run.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use shared::api::{ReducerView, RunJsRequest};
use shared::plan::{Plan, Sharding};
use shared::reduce::Parameter;

const UNITS_PER_SHARD: u64 = 1_000;

/// Shards that cost nothing and return what `examples/pi-sharded.js` returns in size and shape.
pub(crate) fn trivial(shards: u64) -> Result<RunJsRequest> {
    let sharding = Sharding::new(shards * UNITS_PER_SHARD, UNITS_PER_SHARD)?;
    let code = "return {hits: 785, samples: __BRAIN__.units}";
    Ok(in_shards(code, sharding, sum_of(&["hits", "samples"])))
}

/// As [`trivial`], with results that other devices confirm as `rule` says.
pub(crate) fn checked(shards: u64, rule: &str) -> Value {
    json!({
        "code": "return {hits: 785, samples: units}", "redundancy": rule,
        "units": shards * UNITS_PER_SHARD, "unitsPerShard": UNITS_PER_SHARD,
        "reducer": {"type": "sum", "fields": ["hits", "samples"]},
    })
}

/// A script that runs in shards or not at all: as a whole it would be another job.
pub(crate) fn in_shards(code: &str, sharding: Sharding, reducer: ReducerView) -> RunJsRequest {
    RunJsRequest {
        plan: Some(Plan::Sharded(sharding)),
        reducer: Some(reducer),
        allow_downgrade: Some(false),
        ..RunJsRequest::new(code)
    }
}

pub(crate) fn sum_of(fields: &[&str]) -> ReducerView {
    let fields = fields.iter().map(|&field| field.to_owned()).collect();
    ReducerView::new("sum").with("fields", Parameter::Texts(fields))
}

/// Refuses a result of [`trivial`] that is not exactly what its shards add up to.
pub(crate) fn check(shards: u64, result: &Value) -> Result<()> {
    let expected = json!({"hits": shards * 785, "samples": shards * UNITS_PER_SHARD});
    ensure!(
        result["aggregate"] == expected,
        "{} instead of {expected}",
        result["aggregate"]
    );
    Ok(())
}
