//! Per-field totals with their size limits: the state of reducers that take `fields`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::error::ReduceError;
use super::number::Number;
use super::reader::Found;
use crate::limits::{MAX_REDUCER_KEYS, MAX_REDUCER_STATE_BYTES};

/// Bytes around a name and its sum in a map: the name's length.
const KEY_OVERHEAD: usize = 3;

/// What the numbers of one field come to, in whatever order; the default is that of none.
pub(super) trait Total: Clone + Default {
    /// Bytes that [`Self::encoded_bytes`] can grow to.
    const MAX_ENCODED_BYTES: usize;

    fn add(&mut self, number: Number);

    fn merge(&mut self, other: &Self);

    /// Bytes that the total takes encoded, at most.
    fn encoded_bytes(&self) -> usize;
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(from = "Parts<T>")]
pub(super) struct Totals<T: Total> {
    /// In the order of the reducer's fields.
    pub(super) named: Vec<T>,
    /// What `"*"` found beside them.
    pub(super) extras: BTreeMap<String, T>,
    /// What the encoding takes at most; follows from the rest.
    #[serde(skip_serializing)]
    bytes: usize,
}

#[derive(Deserialize)]
struct Parts<T> {
    named: Vec<T>,
    extras: BTreeMap<String, T>,
}

impl<T: Total> From<Parts<T>> for Totals<T> {
    fn from(Parts { named, extras }: Parts<T>) -> Self {
        let bytes = named.iter().map(T::encoded_bytes).sum::<usize>()
            + extras
                .iter()
                .map(|(name, total)| entry_bytes(name, total))
                .sum::<usize>();
        Self {
            named,
            extras,
            bytes,
        }
    }
}

fn entry_bytes(name: &str, total: &impl Total) -> usize {
    name.len() + KEY_OVERHEAD + total.encoded_bytes()
}

impl<T: Total> Totals<T> {
    pub(super) fn zero(named: usize) -> Self {
        Self::from(Parts {
            named: vec![T::default(); named],
            extras: BTreeMap::new(),
        })
    }

    /// Whether these are the state of a reducer with so many fields.
    pub(super) fn fit(&self, named: usize) -> bool {
        self.named.len() == named
    }

    /// Adds one number to each named field. Errors name `reducer`, here and below.
    pub(super) fn add_named(
        &mut self,
        numbers: &[Number],
        reducer: &'static str,
    ) -> Result<(), ReduceError> {
        let growth = numbers.len() * T::MAX_ENCODED_BYTES;
        self.change(growth, reducer, |totals| {
            for (position, &number) in numbers.iter().enumerate() {
                totals.change_named(position, |total| total.add(number));
            }
        })
    }

    /// Adds every number that was found, to a named field where it has that name.
    pub(super) fn add_all(
        &mut self,
        fields: &[String],
        found: &[Found<'_>],
        reducer: &'static str,
    ) -> Result<(), ReduceError> {
        let growth = found
            .iter()
            .map(|(name, _)| name.len() + KEY_OVERHEAD + T::MAX_ENCODED_BYTES)
            .sum();
        let positions = positions(fields);
        self.change(growth, reducer, |totals| {
            for (name, number) in found {
                match positions.get(&**name) {
                    Some(&position) => totals.change_named(position, |total| total.add(*number)),
                    None => totals.change_extra(name, |total| total.add(*number)),
                }
            }
        })
    }

    pub(super) fn merge(&mut self, other: &Self, reducer: &'static str) -> Result<(), ReduceError> {
        self.change(usize::MAX, reducer, |totals| {
            for (position, added) in other.named.iter().enumerate() {
                totals.change_named(position, |total| total.merge(added));
            }
            for (name, added) in &other.extras {
                totals.change_extra(name, |total| total.merge(added));
            }
        })
    }

    /// Applies `change`, which adds `growth` bytes at most. Where that might break a bound it is
    /// tried on a copy first.
    fn change(
        &mut self,
        growth: usize,
        reducer: &'static str,
        change: impl FnOnce(&mut Self),
    ) -> Result<(), ReduceError> {
        if self.bytes.saturating_add(growth) <= MAX_REDUCER_STATE_BYTES.min(SURELY_FEW_KEYS) {
            change(self);
            return Ok(());
        }
        let mut tried = self.clone();
        change(&mut tried);
        tried.check_bounds(reducer)?;
        *self = tried;
        Ok(())
    }

    fn check_bounds(&self, reducer: &'static str) -> Result<(), ReduceError> {
        if self.named.len() + self.extras.len() > MAX_REDUCER_KEYS {
            return Err(ReduceError::TooManyKeys(reducer));
        }
        if self.bytes > MAX_REDUCER_STATE_BYTES {
            return Err(ReduceError::StateTooLarge(reducer));
        }
        Ok(())
    }

    fn change_named(&mut self, position: usize, change: impl FnOnce(&mut T)) {
        let total = &mut self.named[position];
        self.bytes -= total.encoded_bytes();
        change(total);
        self.bytes += total.encoded_bytes();
    }

    fn change_extra(&mut self, name: &str, change: impl FnOnce(&mut T)) {
        if let Some(total) = self.extras.get_mut(name) {
            self.bytes -= total.encoded_bytes();
            change(total);
            self.bytes += total.encoded_bytes();
        } else {
            let mut total = T::default();
            change(&mut total);
            self.bytes += entry_bytes(name, &total);
            self.extras.insert(name.to_owned(), total);
        }
    }
}

/// A state of at most so many bytes cannot hold more than [`MAX_REDUCER_KEYS`].
const SURELY_FEW_KEYS: usize = MAX_REDUCER_KEYS * 20;

fn positions(fields: &[String]) -> BTreeMap<&str, usize> {
    fields
        .iter()
        .enumerate()
        .map(|(position, field)| (field.as_str(), position))
        .collect()
}
