//! Shared state of `top`, `bottom` and `first`: a few whole results, in order of rank.

use std::borrow::Cow;
use std::sync::{Arc, OnceLock};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::error::ReduceError;

/// Size limit of all selected results together. Their items may take as much again.
const MAX_BYTES: usize = 2 << 20;

/// The results with the lowest ranks so far. Equal ranks are ordered by shard, and a generator's rows as they came.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Selection(Vec<Kept>);

/// A selected result. Its clones share one allocation, because a state is cloned for each commit.
#[derive(Debug, Clone)]
pub struct Kept(Arc<Entry>);

#[derive(Debug)]
struct Entry {
    rank: f64,
    shard: u64,
    value: String,
    item: OnceLock<Option<String>>,
}

/// The stored form of a [`Kept`].
#[derive(Serialize, Deserialize)]
struct Record<'a> {
    rank: f64,
    shard: u64,
    value: Cow<'a, str>,
    item: Option<Cow<'a, str>>,
}

impl Selection {
    pub(super) const MAX_STATE_BYTES: usize = 2 * MAX_BYTES;

    pub(super) const fn max_bytes_each(count: usize) -> usize {
        match MAX_BYTES.checked_div(count) {
            Some(bytes) => bytes,
            None => 0,
        }
    }

    pub(super) fn results(&self) -> &[Kept] {
        &self.0
    }

    /// Keeps a result if it is among the lowest `count`. The size limit also applies to results that are not, or the
    /// order of arrival would decide whether the job fails.
    pub(super) fn offer(
        &mut self,
        (reducer, count): (&'static str, usize),
        (rank, shard): (f64, u64),
        value: &str,
    ) -> Result<(), ReduceError> {
        let (bytes, max_bytes) = (value.len(), Self::max_bytes_each(count));
        if bytes > max_bytes {
            return Err(ReduceError::TooLargeToKeep {
                reducer,
                shard,
                bytes,
                max_bytes,
            });
        }
        self.insert(count, (rank, shard), || {
            let (value, item) = (value.to_owned(), OnceLock::new());
            Kept(Arc::new(Entry {
                rank,
                shard,
                value,
                item,
            }))
        });
        Ok(())
    }

    pub(super) fn merge(&mut self, other: &Self, count: usize) {
        for kept in &other.0 {
            self.insert(count, kept.key(), || kept.clone());
        }
    }

    fn insert(&mut self, count: usize, key: (f64, u64), kept: impl FnOnce() -> Kept) {
        let position = self.0.partition_point(|it| it.key() <= key);
        if position < count {
            self.0.truncate(count - 1);
            self.0.insert(position, kept());
        }
    }
}

impl Kept {
    pub fn shard(&self) -> u64 {
        self.0.shard
    }

    /// Returns the result as JSON.
    pub fn value(&self) -> &str {
        &self.0.value
    }

    /// Returns the shard's item as JSON, if it was attached.
    pub fn item(&self) -> Option<&str> {
        self.0.item.get()?.as_deref()
    }

    /// Attaches the shard's item to this result and all its clones. Only the first call runs `read`. The state has to
    /// hold the item, because a job outlives its dataset, but reducers cannot read files.
    pub fn attach_item(&self, read: impl FnOnce() -> Option<String>) {
        self.0.item.get_or_init(read);
    }

    fn key(&self) -> (f64, u64) {
        (self.0.rank, self.0.shard)
    }
}

/// The item follows from the shard, so it is not compared.
impl PartialEq for Kept {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || (self.key(), self.value()) == (other.key(), other.value())
    }
}

impl Serialize for Kept {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (rank, shard) = self.key();
        let (value, item) = (self.value().into(), self.item().map(Cow::from));
        Record {
            rank,
            shard,
            value,
            item,
        }
        .serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Kept {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let record = Record::deserialize(deserializer)?;
        Ok(Self(Arc::new(Entry {
            rank: record.rank,
            shard: record.shard,
            value: record.value.into_owned(),
            item: record.item.map(Cow::into_owned).into(),
        })))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Value, json};

    use crate::reduce::{ReduceError, Reducer, ReducerState};
    use crate::wire::{ResultStatus, ShardResult};

    fn reducer(request: &Value) -> Reducer {
        Reducer::read(Some(request), 0).unwrap()
    }

    fn fold(
        reducer: &Reducer,
        state: &mut ReducerState,
        shard: u64,
        value: &str,
    ) -> Result<(), ReduceError> {
        let result = ShardResult {
            status: ResultStatus::Returned,
            duration_us: 0,
            value: Some(value.into()),
            details: None,
        };
        reducer.fold(state, shard, &result)
    }

    fn selected(request: &Value, values: &[&str]) -> Result<String, ReduceError> {
        let (reducer, mut state) = (reducer(request), ReducerState::default());
        for (shard, value) in (0..).zip(values) {
            fold(&reducer, &mut state, shard, value)?;
        }
        let kept = state
            .selected()
            .iter()
            .map(|it| format!("{}:{}", it.shard(), it.value()));
        Ok(Vec::from_iter(kept).join(" "))
    }

    #[test]
    fn only_null_and_false_are_no_hit() {
        let first = json!({"type": "first"});
        for hit in ["0", "\"\"", "[]", "true"] {
            assert_eq!(
                selected(&first, &["null", " false", hit, "1"]),
                Ok(format!("2:{hit}"))
            );
        }
        let rows = [r#"{"$rows":[]}"#, r#"{"$rows":[null,7,8]}"#];
        assert_eq!(selected(&first, &rows).unwrap(), "1:7");
        assert!(selected(&first, &["{"]).is_err());
    }

    #[test]
    fn null_is_not_ranked_but_a_missing_field_is_an_error() {
        let top = json!({"type": "top", "count": 9});
        let values = ["null", r#"{"value":null}"#, "1", r#"{"value":2}"#];
        assert_eq!(selected(&top, &values).unwrap(), r#"3:{"value":2} 2:1"#);
        assert!(matches!(
            selected(&top, &["{}"]),
            Err(ReduceError::NotNumeric { .. })
        ));
    }

    #[test]
    fn infinite_score_is_ignored_unless_it_would_win() {
        for (name, loser, winner) in [("top", "-1e999", "1e999"), ("bottom", "1e999", "-1e999")] {
            let request = json!({"type": name, "count": 9});
            let field = |score| format!(r#"{{"value":{score}}}"#);
            let values = [loser, &field(loser), r#"{"value":1,"other":1e999}"#];
            assert_eq!(
                selected(&request, &values).unwrap(),
                format!("2:{}", values[2])
            );
            for value in [winner, &field(winner)] {
                let error = selected(&request, &[value]);
                assert!(matches!(error, Err(ReduceError::InfiniteScore { .. })));
            }
        }
    }

    #[test]
    fn large_result_fails_even_if_it_would_not_be_kept() {
        let large = json!({"value": 0, "text": "x".repeat(1 << 20)}).to_string();
        let error = selected(&json!({"type": "top", "count": 2}), &["1", "2", &large]);
        assert!(matches!(
            error,
            Err(ReduceError::TooLargeToKeep { shard: 2, .. })
        ));
    }

    #[test]
    fn count_is_an_integer_from_one_to_a_thousand() {
        for count in [json!(0), json!(1001), json!(1.5), json!("2")] {
            assert!(Reducer::read(Some(&json!({"type": "top", "count": count})), 0).is_err());
        }
    }

    proptest! {
        #[test]
        fn selection_equals_a_stable_sort_in_any_order_and_partition(
            scores in prop::collection::vec((-3..3_i32, 0..3_usize), 30),
            order in Just(Vec::from_iter(0..30_usize)).prop_shuffle(),
            count in 1..40_usize,
        ) {
            for (name, sign) in [("top", -1), ("bottom", 1)] {
                let reducer = reducer(&json!({"type": name, "count": count}));
                let (mut parts, mut whole) = (vec![reducer.initial(); 3], reducer.initial());
                for &shard in &order {
                    let (score, part) = scores[shard];
                    fold(&reducer, &mut parts[part], shard as u64, &score.to_string()).unwrap();
                }
                for part in &parts {
                    reducer.merge(&mut whole, part).unwrap();
                }
                let mut sorted = Vec::from_iter(0..30_u64);
                sorted.sort_by_key(|shard| sign * scores[*shard as usize].0);
                sorted.truncate(count);
                prop_assert_eq!(Vec::from_iter(whole.selected().iter().map(super::Kept::shard)), sorted);
            }
        }
    }
}
