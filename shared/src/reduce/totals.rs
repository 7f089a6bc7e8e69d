//! Per-field totals with their size limits: the state of reducers that take `fields`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::error::ReduceError;
use super::number::Number;
use super::reader::Found;
use crate::limits::{MAX_REDUCER_KEYS, MAX_REDUCER_STATE_BYTES};

/// Encoded size of a name's length prefix, at most.
const KEY_OVERHEAD: usize = 3;
/// Starts the key that records a label in [`Totals::extras`].
const LABEL: &str = "\0label\0";

/// An order-independent accumulator for one field. The default value is the empty total.
pub(super) trait Total: Clone + Default {
    /// Upper bound of [`Self::encoded_bytes`].
    const MAX_ENCODED_BYTES: usize;

    fn add(&mut self, number: Number);

    fn merge(&mut self, other: &Self);

    /// Returns an upper bound on the total's current encoded size.
    fn encoded_bytes(&self) -> usize;
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(from = "Parts<T>")]
pub(super) struct Totals<T: Total> {
    /// In the order of the reducer's fields.
    pub(super) named: Vec<T>,
    /// The other fields that `"*"` found. Labels have an empty total, so that a field which is text in one result and a
    /// number in another is noticed in either order.
    extras: BTreeMap<String, T>,
    /// Upper bound on the encoded size; recomputed when the state is loaded.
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

    /// Returns whether this state belongs to a reducer with `named` fields.
    pub(super) fn fit(&self, named: usize) -> bool {
        self.named.len() == named
    }

    /// Returns the numeric fields that `"*"` found, sorted by name.
    pub(super) fn found(&self) -> impl Iterator<Item = (&String, &T)> {
        self.extras
            .iter()
            .filter(|(key, _)| !key.starts_with(LABEL))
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

    /// Adds each number to the named field of the same name, or else to `extras`, and records each label.
    pub(super) fn add_all(
        &mut self,
        fields: &[String],
        found: &[Found<'_>],
        reducer: &'static str,
    ) -> Result<(), ReduceError> {
        let growth = found
            .iter()
            .map(|(name, _)| LABEL.len() + name.len() + KEY_OVERHEAD + T::MAX_ENCODED_BYTES)
            .sum();
        let positions = positions(fields);
        for (name, number) in found {
            if number.is_none() && positions.contains_key(&**name) {
                let field = name.to_string();
                return Err(ReduceError::NotNumeric { reducer, field });
            }
            self.check_kind(name, number.is_none(), reducer)?;
        }
        self.change(growth, reducer, |totals| {
            for (name, number) in found {
                match (*number, positions.get(&**name)) {
                    (Some(number), Some(&position)) => {
                        totals.change_named(position, |total| total.add(number));
                    }
                    (Some(number), None) => totals.change_extra(name, |total| total.add(number)),
                    (None, _) => totals.change_extra(&[LABEL, name].concat(), |_| {}),
                }
            }
        })
    }

    pub(super) fn merge(&mut self, other: &Self, reducer: &'static str) -> Result<(), ReduceError> {
        for key in other.extras.keys() {
            let label = key.strip_prefix(LABEL);
            self.check_kind(label.unwrap_or(key), label.is_some(), reducer)?;
        }
        self.change(usize::MAX, reducer, |totals| {
            for (position, added) in other.named.iter().enumerate() {
                totals.change_named(position, |total| total.merge(added));
            }
            for (name, added) in &other.extras {
                totals.change_extra(name, |total| total.merge(added));
            }
        })
    }

    /// Fails if the field was a number and is now a label, or the other way round.
    fn check_kind(
        &self,
        name: &str,
        is_label: bool,
        reducer: &'static str,
    ) -> Result<(), ReduceError> {
        let is_mixed = match is_label {
            true => self.extras.contains_key(name),
            false => self.extras.contains_key(&[LABEL, name].concat()),
        };
        match is_mixed {
            true => Err(ReduceError::Mixed {
                reducer,
                field: name.to_owned(),
            }),
            false => Ok(()),
        }
    }

    /// Applies `change`, which adds at most `growth` bytes. If that could exceed a limit, the change is made on a copy,
    /// so that an error leaves the state unchanged.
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

/// The state size up to which [`MAX_REDUCER_KEYS`] cannot be exceeded, because each key takes at least 20 bytes.
const SURELY_FEW_KEYS: usize = MAX_REDUCER_KEYS * 20;

fn positions(fields: &[String]) -> BTreeMap<&str, usize> {
    fields
        .iter()
        .enumerate()
        .map(|(position, field)| (field.as_str(), position))
        .collect()
}
