//! Reducer specifications, and the results folded into them.

use std::sync::LazyLock;

use serde_json::json;
use server::fuzzing::LIMITS;
use shared::limits::MAX_REDUCER_STATE_BYTES;
use shared::reduce::{Reducer, ReducerState, names};
use shared::wire::{ResultStatus, ShardResult};

use super::{numbered, owned};
use crate::Target;

/// Input: a reducer specification on the first line, then one result per line.
pub(super) const TARGET: Target = Target {
    name: "reducers",
    run,
    seeds,
    worst_case,
    max_bytes: 4 * 1024,
};

/// Returns one reducer of each type, with typical parameters.
pub(super) fn usual() -> &'static [Reducer] {
    static USUAL: LazyLock<Vec<Reducer>> = LazyLock::new(|| {
        let spec = names().into_iter().map(|name| {
            let fields =
                json!({"type": name, "field": "x", "fields": ["*"], "from": 0, "to": 9, "bins": 3});
            Reducer::read(Some(&fields), LIMITS.max_collect_bytes)
        });
        spec.filter_map(Result::ok).collect()
    });
    &USUAL
}

/// Folds results, and asserts that their order does not matter and that a rejected result leaves the state unchanged.
pub(super) fn fold(reducer: &Reducer, results: &[ShardResult]) {
    let is_short = results.len() < 16;
    let folded = |results: &mut dyn Iterator<Item = (usize, &ShardResult)>| {
        let mut state = reducer.initial();
        let mut is_whole = true;
        for (shard, result) in results {
            let before = is_short.then(|| state.clone());
            if reducer.fold(&mut state, shard as u64, result).is_err() {
                assert!(before.is_none_or(|before| before == state));
                is_whole = false;
            }
        }
        (state, is_whole)
    };
    let (state, is_whole) = folded(&mut results.iter().enumerate());
    let (reversed, _) = folded(&mut results.iter().enumerate().rev());
    assert!(state == reversed || !is_whole, "{reducer:?}");
    let _ = reducer.aggregate(&state);
    let stored = postcard::to_vec(&state).expect("states can be written");
    assert!(stored.len() <= reducer.max_bytes().max(MAX_REDUCER_STATE_BYTES));
    // Compare states rather than bytes: a zero sum may have several encodings.
    let read: ReducerState = postcard::from_bytes(&stored).expect("states can be read");
    assert_eq!(read, state);
}

fn run(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else {
        return;
    };
    let mut lines = text.lines();
    let spec = lines
        .next()
        .and_then(|line| serde_json::from_str(line).ok());
    let Ok(reducer) = Reducer::read(spec.as_ref(), LIMITS.max_collect_bytes) else {
        return;
    };
    let results: Vec<ShardResult> = lines
        .map(|line| ShardResult {
            status: ResultStatus::Returned,
            duration_us: 7,
            value: Some(line.into()),
            details: None,
        })
        .collect();
    fold(&reducer, &results);
}

fn seeds() -> Vec<Vec<u8>> {
    owned([
        "{\"type\":\"sum\",\"fields\":[\"*\"]}\n{\"hits\":1,\"samples\":3}\n{\"hits\":0.1,\"x\":-2e300}",
        "{\"type\":\"min\",\"field\":\"x\"}\n{\"x\":1}\n-3\n{\"x\":5e-324}",
        "{\"type\":\"mean\",\"fields\":[\"a\",\"b\"]}\n{\"a\":1,\"b\":9007199254740993}",
        "{\"type\":\"count\"}\nnull\n1",
        "{\"type\":\"first\"}\nnull\nfalse\n0\n{\"x\":1}",
        "{\"type\":\"top\",\"field\":\"x\",\"count\":2}\n{\"x\":0}\n{\"x\":-0.0}\n{\"x\":0,\"y\":1}\n7",
        "{\"type\":\"collect\"}\n\"x\"\n[1]",
        "{\"type\":\"histogram\",\"field\":\"x\",\"from\":0,\"to\":1,\"bins\":10}\n{\"x\":0.5}\n{\"x\":7}",
    ])
}

fn worst_case(bytes: usize) -> Vec<Vec<u8>> {
    let names = numbered(bytes, |n| format!("\"f{n}\","));
    let names = names.trim_end_matches(',');
    owned([
        format!("{{\"type\":\"sum\",\"fields\":[{names}]}}\n1"),
        format!(
            "{{\"type\":\"sum\",\"fields\":[\"*\"]}}\n{}",
            "{\"x\":1e300}\n{\"x\":-1e-300}\n".repeat(bytes / 24)
        ),
        format!(
            "{{\"type\":\"sum\",\"fields\":[\"*\"]}}\n{{\"x\":{}}}",
            "7".repeat(bytes)
        ),
        format!("{{\"type\":\"count\"}}\n{}", "1\n".repeat(bytes / 2)),
    ])
}
