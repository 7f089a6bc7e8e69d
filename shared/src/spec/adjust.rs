//! Adjustments and advice for a job, based on the cluster's size at submission.

use serde_json::{Map, Value};

use crate::plan::{Plan, Sharding};
use crate::spec::kinds::RunJs;

/// Slots below which sharding is pointless.
const MIN_SLOTS_FOR_SHARDS: u64 = 2;

/// The size of the cluster, including workers within their reconnect grace period.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Capacity {
    pub workers: u64,
    /// Total slots of these workers.
    pub slots: u64,
}

/// The operator's advisory limits on shard counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FanOut {
    /// Advised minimum of units per shard (`SHARD_MIN_UNITS`).
    pub min_units: u64,
    /// Advised maximum of shards per worker or slot (`SHARD_MAX_PER_WORKER`).
    pub max_per_worker: u64,
    /// Advised maximum of shards per job (`SHARD_ABSOLUTE_MAX`).
    pub absolute_max: u64,
}

/// The hint shown for a failed run of a downgraded job.
pub const DOWNGRADED_HINT: &str = "The job was to run in shards, but ran as a whole, since too few devices were \
     connected when it was sent. There is no __BRAIN__ then, and args.units is all of the work. \
     \"allowDowngrade\": false waits for devices instead.";

/// Turns a sharded job into a single one where there are too few slots for shards. The whole amount
/// of work then reaches the script as `args.units`. Returns the note for the client, or `None`
/// where the job stays as it is.
pub fn downgrade(run: &mut RunJs, capacity: Capacity) -> Option<String> {
    let sharding = run.sharding()?;
    if !run.allow_downgrade || capacity.slots >= MIN_SLOTS_FOR_SHARDS {
        return None;
    }
    let is_replaced = !run.args.starts_with('{') && &*run.args != "null";
    run.plan = Plan::Single;
    run.reducer = None;
    run.args = with_units(&run.args, sharding.total_units()).into();
    // A single run has no other use for this flag, so `false` marks it as downgraded.
    run.allow_downgrade = false;
    Some(format!(
        "Downgraded from sharded to single: the connected workers have {} of the {MIN_SLOTS_FOR_SHARDS} slots that \
         sharding needs. The script runs once, without __BRAIN__, and its args {}.",
        capacity.slots,
        match is_replaced {
            true => format!("are {} instead of what was sent", &*run.args),
            false => "have all of the work as units".to_owned(),
        }
    ))
}

fn with_units(args: &str, units: u64) -> String {
    let mut args = serde_json::from_str::<Map<String, Value>>(args).unwrap_or_default();
    args.entry("units").or_insert_with(|| units.into());
    Value::Object(args).to_string()
}

/// Returns a note for the client if the shards are too many or too small.
pub fn advice(sharding: Sharding, capacity: Capacity, limits: FanOut) -> Option<String> {
    let sentences: Vec<String> = [
        fan_out_advice(sharding, capacity, limits),
        units_advice(sharding, limits),
    ]
    .into_iter()
    .flatten()
    .collect();
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

fn fan_out_advice(sharding: Sharding, capacity: Capacity, limits: FanOut) -> Option<String> {
    let devices = capacity.workers.max(capacity.slots).max(2);
    let soft_cap = devices
        .saturating_mul(limits.max_per_worker)
        .min(limits.absolute_max);
    let shards = sharding.total_shards();
    (shards > soft_cap).then(|| {
        format!(
            "High fan-out: {shards} shards exceed the soft cap of {soft_cap} for the connected \
             workers; a larger unitsPerShard may finish sooner."
        )
    })
}

fn units_advice(sharding: Sharding, limits: FanOut) -> Option<String> {
    (sharding.units_per_shard() < limits.min_units).then(|| {
        format!(
            "unitsPerShard is {}, at least {} is advised.",
            sharding.units_per_shard(),
            limits.min_units
        )
    })
}
