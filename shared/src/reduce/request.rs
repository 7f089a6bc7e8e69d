//! A reducer as specified in a request.

use serde_json::{Map, Value};

use super::number::Number;

/// An invalid reducer specification, whose message is shown to clients.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ReducerRequestError(pub(super) String);

/// The fields of a request's `reducer`. A `null` field counts as absent.
pub(super) struct ReducerRequest<'a> {
    pub(super) fields: &'a Map<String, Value>,
    /// `JOB_MAX_COLLECT_BYTES`.
    pub(super) max_collect_bytes: u64,
}

/// The value of a reducer's parameter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Parameter {
    Number(Number),
    Text(String),
    Texts(Vec<String>),
}

impl<'a> ReducerRequest<'a> {
    pub(super) fn get(&self, name: &str) -> Option<&'a Value> {
        self.fields.get(name).filter(|value| !value.is_null())
    }

    /// Returns the `field` parameter, which defaults to `value`. Errors name `reducer`.
    pub(super) fn field(&self, reducer: &str) -> Result<String, ReducerRequestError> {
        let Some(field) = self.get("field") else {
            return Ok("value".to_owned());
        };
        field
            .as_str()
            .map(str::trim)
            .filter(|field| !field.is_empty())
            .map(str::to_owned)
            .ok_or_else(|| {
                ReducerRequestError(format!("{reducer} reducer requires reducer.field."))
            })
    }

    pub(super) fn number(&self, name: &str) -> Option<Number> {
        self.get(name)?.as_f64()?.try_into().ok()
    }
}
