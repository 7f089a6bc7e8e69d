//! Incremental state updates: a snapshot, then only the changed fields.
//!
//! These are the payloads of `GET /api/jobs/:id/stream`. The server handles their framing (Server-Sent Events) and
//! rate.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

/// Name of the event that carries all fields.
pub const SNAPSHOT_EVENT: &str = "snapshot";
/// Name of the events that carry the fields changed since the previous event.
pub const CHANGE_EVENT: &str = "change";

/// The fields of a JSON object, each with its value as verbatim JSON text.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct Members(BTreeMap<String, Box<RawValue>>);

impl Members {
    /// Splits `value` into its fields. Panics unless it serialises as a JSON object.
    pub fn of(value: &impl Serialize) -> Self {
        let text = to_raw_value(value).expect("a body of the API has no unserialisable part");
        serde_json::from_str(text.get()).expect("a body of the API is an object")
    }

    /// Returns the fields that differ from `before`, each with its whole new value, or `null` if it was removed.
    /// Returns `None` if nothing changed.
    pub fn since(&self, before: &Self) -> Option<Self> {
        let gone = before.0.keys().filter(|name| !self.0.contains_key(*name));
        let changes: BTreeMap<_, _> = self
            .0
            .iter()
            .filter(|(name, value)| {
                let old = before.0.get(*name);
                old.map(|old| old.get()) != Some(value.get())
            })
            .map(|(name, value)| (name.clone(), value.clone()))
            .chain(gone.map(|name| (name.clone(), RawValue::NULL.to_owned())))
            .collect();
        (!changes.is_empty()).then_some(Self(changes))
    }

    /// Overwrites the fields that `changes` contains.
    pub fn apply(&mut self, changes: Self) {
        self.0.extend(changes.0);
    }

    /// Deserialises the fields as a `T`.
    pub fn read<T: DeserializeOwned>(&self) -> serde_json::Result<T> {
        serde_json::from_str(to_raw_value(self)?.get())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::*;

    fn text(members: &Members) -> String {
        serde_json::to_string(members).unwrap()
    }

    #[test]
    fn diff_contains_only_changed_fields_in_full() {
        let before = Members::of(&json!({"a": 1, "task": {"shards": 1, "op": "x"}, "partial": {}}));
        let after = Members::of(&json!({"a": 1, "task": {"shards": 2, "op": "x"}, "new": [null]}));
        let changes = after.since(&before).unwrap();
        assert_eq!(
            text(&changes),
            r#"{"new":[null],"partial":null,"task":{"shards":2,"op":"x"}}"#
        );
        assert!(after.since(&after).is_none());
    }

    #[test]
    fn number_formatting_is_preserved() {
        let number: Box<RawValue> = RawValue::from_string("1e+21".into()).unwrap();
        let members = Members::of(&BTreeMap::from([("n", number)]));
        assert_eq!(text(&members), r#"{"n":1e+21}"#);
    }

    fn object() -> impl Strategy<Value = BTreeMap<String, Option<u8>>> {
        prop::collection::btree_map("[a-d]", prop::option::of(0u8..3), 0..4)
    }

    proptest! {
        #[test]
        fn applying_all_changes_equals_latest_snapshot(
            states in prop::collection::vec(object(), 1..6)
        ) {
            let mut seen = Members::of(&states[0]);
            for pair in states.windows(2) {
                let (before, after) = (Members::of(&pair[0]), Members::of(&pair[1]));
                if let Some(changes) = after.since(&before) {
                    seen.apply(changes);
                }
            }
            let without_nulls = |value: Value| {
                let members = value.as_object().unwrap().clone();
                members.into_iter().filter(|(_, v)| !v.is_null()).collect::<Vec<_>>()
            };
            let last = Members::of(states.last().unwrap());
            prop_assert_eq!(
                without_nulls(seen.read().unwrap()),
                without_nulls(last.read().unwrap())
            );
        }
    }
}
