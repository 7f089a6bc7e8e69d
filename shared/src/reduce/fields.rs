//! The `fields` parameter, for reducers that keep a value per field.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::aggregate::AggregateField;
use super::error::ReduceError;
use super::reader::{self, Properties};
use super::request::{Parameter, ReducerRequest, ReducerRequestError};
use super::totals::{Total, Totals};
use crate::limits::{MAX_REDUCER_KEYS, MAX_REDUCER_STATE_BYTES};
use crate::wire::ShardResult;

/// The wildcard for every property but labels.
const ALL: &str = "*";

/// The fields that a reducer reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Fields {
    /// The explicitly named fields, without duplicates. They always appear in the aggregate.
    names: Vec<String>,
    /// Whether `"*"` was given: every property is read, and none is required.
    all: bool,
}

impl Fields {
    /// Trims the names, and drops empty and repeated ones.
    pub(super) fn of<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let mut seen = BTreeSet::new();
        let mut all = false;
        let names = names.into_iter().map(str::trim).filter(|&name| {
            all |= name == ALL;
            // A field that is named twice is one field, not twice its total.
            !name.is_empty() && name != ALL && seen.insert(name)
        });
        Self {
            names: names.map(str::to_owned).collect(),
            all,
        }
    }

    pub(super) fn read(
        request: &ReducerRequest<'_>,
        reducer: &str,
    ) -> Result<Self, ReducerRequestError> {
        let Some(names) = request.get("fields") else {
            return Ok(Self::of(["hits", "samples"]));
        };
        let none = || {
            ReducerRequestError(format!(
                "{reducer} reducer requires a non-empty fields array."
            ))
        };
        let names = names.as_array().ok_or_else(none)?;
        if names.len() > MAX_REDUCER_KEYS {
            return Err(ReducerRequestError(format!(
                "{reducer} reducer takes at most {MAX_REDUCER_KEYS} fields."
            )));
        }
        let names: Option<Vec<&str>> = names.iter().map(Value::as_str).collect();
        Some(Self::of(names.ok_or_else(none)?))
            .filter(|fields| fields.all || !fields.names.is_empty())
            .ok_or_else(none)
    }

    pub(super) fn parameters(&self) -> Vec<(&'static str, Parameter)> {
        let all = self.all.then(|| ALL.to_owned());
        let names = self.names.iter().cloned().chain(all);
        vec![("fields", Parameter::Texts(names.collect()))]
    }

    pub(super) fn own_bytes(&self) -> usize {
        self.names.iter().map(String::len).sum()
    }

    pub(super) fn max_state_bytes<T: Total>(&self) -> usize {
        if self.all {
            MAX_REDUCER_STATE_BYTES
        } else {
            MAX_REDUCER_STATE_BYTES.min(self.names.len() * T::MAX_ENCODED_BYTES)
        }
    }

    pub(super) fn neutral<T: Total>(&self) -> Totals<T> {
        Totals::zero(self.names.len())
    }

    pub(super) fn fit<T: Total>(&self, totals: &Totals<T>) -> bool {
        totals.fit(self.names.len())
    }

    pub(super) fn fold<T: Total>(
        &self,
        totals: &mut Totals<T>,
        result: &ShardResult,
        reducer: &'static str,
    ) -> Result<(), ReduceError> {
        if self.all {
            return totals.add_all(&self.names, &reader::all_fields(result, reducer)?, reducer);
        }
        let properties = Properties::of(result)?;
        let numbers = self
            .names
            .iter()
            .map(|field| properties.required(field, reducer))
            .collect::<Result<Vec<_>, _>>()?;
        totals.add_named(&numbers, reducer)
    }

    /// Returns the named fields in request order, then those found by `"*"`, sorted by name.
    pub(super) fn aggregate<T: Total>(
        &self,
        totals: Option<&Totals<T>>,
        show: impl Fn(&str, &T) -> AggregateField,
    ) -> Vec<AggregateField> {
        let Some(totals) = totals else {
            let zero = T::default();
            return self.names.iter().map(|name| show(name, &zero)).collect();
        };
        self.names
            .iter()
            .zip(&totals.named)
            .chain(totals.found())
            .map(|(name, total)| show(name, total))
            .collect()
    }
}
