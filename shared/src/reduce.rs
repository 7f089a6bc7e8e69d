//! Reducers, which fold shard results into one aggregate.
//!
//! This module covers reducer parameters, folding, merging, state size limits and the displayed aggregate.
//! The store keeps the rows of `collect` (a state only counts their bytes), the scheduler decides which
//! results are folded, and `http_api` has the HTTP bodies.
//!
//! Each reducer is one file that implements `rule`, a name in `list`, and a row in `docs/REDUCERS.md`, which
//! a test requires and recomputes.
//!
//! A state depends only on the *set* of folded results, not on order, batching or merging. A new reducer must
//! keep this property, or a restart could change the result.

mod aggregate;
mod best;
mod collect;
mod count;
mod dispatch;
mod error;
mod exact_sum;
mod extreme;
mod fields;
mod first;
mod histogram;
mod list;
mod max;
mod mean;
mod min;
mod number;
mod reader;
mod request;
mod rule;
mod selection;
mod sum;
#[cfg(test)]
mod tests;
mod totals;
mod wide;

pub use aggregate::{Aggregate, AggregateField, Derived};
pub use best::{Bottom, Top};
pub use collect::Collect;
pub use count::Count;
pub use error::{ReduceError, ValueError};
pub use first::First;
pub use histogram::Histogram;
pub use list::{Reducer, ReducerState, names};
pub use max::Max;
pub use mean::Mean;
pub use min::Min;
pub use number::Number;
pub use reader::check_value;
pub use request::{Parameter, ReducerRequestError};
pub use selection::Kept;
pub use sum::Sum;
