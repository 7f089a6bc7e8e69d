//! An element of the aggregates of `top`, `bottom` and `first`.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use shared::reduce::Kept;

/// A whole result, with the input that gave it.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Selected {
    /// Index of the item or shard, from 0.
    pub index: u64,
    /// The item; omitted if the job has no dataset, or if the item is too large to keep.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub item: Option<Box<RawValue>>,
    /// The return value, verbatim.
    pub value: Box<RawValue>,
}

impl From<&Kept> for Selected {
    fn from(kept: &Kept) -> Self {
        // A device could put line breaks between tokens, which would split the event that carries the aggregate.
        let raw =
            |json: &str| RawValue::from_string(json.replace(['\n', '\r'], " ")).unwrap_or_default();
        Self {
            index: kept.shard(),
            item: kept.item().map(raw),
            value: raw(kept.value()),
        }
    }
}
