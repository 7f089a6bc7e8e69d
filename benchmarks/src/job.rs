//! The jobs that the benchmarks run.

use anyhow::{Result, ensure};
use http_api::{ReducerView, RunJsRequest};
use serde_json::{Value, json};
use shared::plan::{Plan, Sharding};
use shared::reduce::Parameter;

const UNITS_PER_SHARD: u64 = 1_000;

/// Builds a job whose shards do no work, with results of the same size and shape as `examples/pi-sharded.js`.
pub(crate) fn trivial(shards: u64) -> Result<RunJsRequest> {
    let sharding = Sharding::new(shards * UNITS_PER_SHARD, UNITS_PER_SHARD)?;
    let code = "return {hits: 785, samples: __BRAIN__.units}";
    Ok(in_shards(code, sharding, sum_of(&["hits", "samples"])))
}

/// Like [`trivial`], but with the redundancy rule `rule`.
pub(crate) fn checked(shards: u64, rule: &str) -> Value {
    json!({
        "code": "return {hits: 785, samples: units}", "redundancy": rule,
        "units": shards * UNITS_PER_SHARD, "unitsPerShard": UNITS_PER_SHARD,
        "reducer": {"type": "sum", "fields": ["hits", "samples"]},
    })
}

/// Builds a sharded job that may not be downgraded to a single run, which would measure something else.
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

/// Checks that the result of a [`trivial`] job is the exact sum of its shards.
pub(crate) fn check(shards: u64, result: &Value) -> Result<()> {
    let expected = json!({"hits": shards * 785, "samples": shards * UNITS_PER_SHARD});
    ensure!(
        result["aggregate"] == expected,
        "{} instead of {expected}",
        result["aggregate"]
    );
    Ok(())
}
