//! Test that every reducer has a correct row in `docs/REDUCERS.md`.

use serde_json::Value;
use shared::reduce::{Reducer, names};
use shared::wire::{ResultStatus, ShardResult};

use crate::{ReducedResult, ReducerView};

const DOCUMENTED: &str = include_str!("../../../docs/REDUCERS.md");

/// Returns the code spans in each cell of a Markdown table row.
fn cells(row: &str) -> Vec<Vec<&str>> {
    let cells = row.trim_matches('|').split('|');
    cells
        .map(|cell| cell.split('`').skip(1).step_by(2).collect())
        .collect()
}

/// Returns the aggregate of shards that returned `values`.
fn aggregate(reducer: &Reducer, values: &[&str]) -> Value {
    let mut state = reducer.initial();
    for (shard, value) in (0..).zip(values) {
        let result = ShardResult {
            status: ResultStatus::Returned,
            duration_us: 0,
            value: Some((*value).to_owned()),
            details: None,
        };
        reducer.fold(&mut state, shard, &result).unwrap();
    }
    let shards = values.len() as u64;
    let result = ReducedResult::new(reducer, &state, shards, shards);
    serde_json::to_value(result).unwrap()["aggregate"].clone()
}

#[test]
fn each_reducer_has_correct_documented_example() {
    let rows = DOCUMENTED.lines().filter(|line| line.starts_with("| `{"));
    let mut documented = Vec::new();
    for row in rows {
        let [request, values, shown] = &cells(row)[..] else {
            panic!("a row has three cells: {row}");
        };
        let request: Value = serde_json::from_str(request[0]).unwrap();
        let reducer = Reducer::read(Some(&request), 1 << 20).unwrap();
        assert_eq!(
            serde_json::to_value(ReducerView::from(&reducer)).unwrap(),
            request,
            "the example names every parameter"
        );
        let shown: Value = serde_json::from_str(shown[0]).unwrap();
        let made = aggregate(&reducer, values);
        if reducer.keeps_rows() {
            // Rows are in the database, not in the state.
            let rows: Vec<_> = shown.as_array().unwrap().iter().collect();
            let returned = rows.iter().map(|row| row["returnValue"].to_string());
            assert_eq!(returned.collect::<Vec<_>>(), *values);
        } else {
            assert_eq!(made, shown, "{row}");
        }
        documented.push(reducer.name());
    }
    assert_eq!(documented, names());
}
