//! The list of reducers, and the types generated from it.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::aggregate::Aggregate;
use super::best::{Bottom, Top};
use super::collect::{Collect, Collected};
use super::count::{Count, Counted};
use super::dispatch::reducers;
use super::error::ReduceError;
use super::extreme::Extreme;
use super::first::First;
use super::histogram::{Bins, Histogram};
use super::max::Max;
use super::mean::{Mean, Means};
use super::min::Min;
use super::request::{Parameter, ReducerRequest, ReducerRequestError};
use super::rule::Reduce;
use super::selection::{Kept, Selection};
use super::sum::{Sum, Sums};
use crate::outputs::RowCursor;
use crate::wire::ShardResult;

reducers! {
    // These names are stored: never rename one. Add a reducer at the end.
    Sum keeps Sums,
    Min keeps Extreme,
    Max, // keeps the same
    Collect keeps Collected,
    Mean keeps Means,
    Count keeps Counted,
    Histogram keeps Bins,
    Top keeps Selection,
    Bottom,
    First,
}

/// The accumulated state of a reducer. Variant and field names are stored, so they must not change.
///
/// The default is the state before the first result, for every reducer.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ReducerState(Folded);

impl ReducerState {
    /// Returns the selected results, best first; none for a reducer that does not select.
    pub fn selected(&self) -> &[Kept] {
        Selection::of(&self.0).map_or(&[], Selection::results)
    }
}

/// Conversion between one reducer's state type and its variant of `Folded`.
trait StateVariant: Sized {
    fn of(folded: &Folded) -> Option<&Self>;
    fn of_mut(folded: &mut Folded) -> Option<&mut Self>;
    fn kept(self) -> Folded;
}

/// Returns the names of all reducers, as messages list them.
pub fn names() -> Vec<&'static str> {
    let mut names = Reducer::NAMES.to_vec();
    // Error messages list `collect` second, although it is the fourth variant.
    names[1..4].rotate_right(1);
    names
}

impl Reducer {
    /// Parses the `reducer` field of a request. `max_collect_bytes` limits the rows of `collect`.
    pub fn read(
        value: Option<&Value>,
        max_collect_bytes: u64,
    ) -> Result<Self, ReducerRequestError> {
        let no_type = || {
            ReducerRequestError(format!(
                "reducer.type must be one of: {}.",
                names().join(", ")
            ))
        };
        let nothing = serde_json::Map::new();
        let fields = match value {
            None => &nothing,
            Some(value) => value.as_object().ok_or_else(no_type)?,
        };
        let request = ReducerRequest {
            fields,
            max_collect_bytes,
        };
        let name = match request.get("type") {
            None => Sum::NAME.to_owned(),
            Some(name) => name.as_str().ok_or_else(no_type)?.to_ascii_lowercase(),
        };
        Self::named(&name, &request).ok_or_else(no_type)?
    }

    /// Returns an upper bound on the encoded size of the parameters and a state.
    pub fn max_bytes(&self) -> usize {
        self.own_bytes() + self.max_state_bytes()
    }

    /// Returns whether the reducer selects whole results instead of computing numbers.
    pub const fn selects(&self) -> bool {
        self.max_selected_bytes().is_some()
    }

    /// Returns the size limit of each selected result, and of its item.
    pub const fn max_selected_bytes(&self) -> Option<usize> {
        match self {
            Self::Top(Top { count, .. }) | Self::Bottom(Bottom { count, .. }) => {
                Some(Selection::max_bytes_each(*count))
            }
            Self::First(_) => Some(Selection::max_bytes_each(1)),
            Self::Sum(_)
            | Self::Min(_)
            | Self::Max(_)
            | Self::Collect(_)
            | Self::Mean(_)
            | Self::Count(_)
            | Self::Histogram(_) => None,
        }
    }

    /// Returns the shard of a search's lowest hit so far. No later shard can change the aggregate.
    pub fn hit(&self, state: &ReducerState) -> Option<u64> {
        let lowest = state.selected().first().filter(|_| self.is_search());
        lowest.map(Kept::shard)
    }

    /// Whether the reducer stops at its first hit.
    pub const fn is_search(&self) -> bool {
        matches!(self, Self::First(_))
    }

    /// Returns whether this result would be a hit of a search.
    pub fn is_hit(&self, result: &ShardResult) -> bool {
        let mut state = self.initial();
        self.is_search()
            && (self.fold(&mut state, 0, result).is_err() || self.hit(&state).is_some())
    }

    /// Returns the state before the first result.
    pub fn initial(&self) -> ReducerState {
        ReducerState::default()
    }
}

/// Applies `change` to the state, which starts as `neutral`. On an error the state is unchanged.
fn change<R: Reduce<State: StateVariant>>(
    reducer: &R,
    ReducerState(folded): &mut ReducerState,
    change: impl FnOnce(&mut R::State) -> Result<(), ReduceError>,
) -> Result<(), ReduceError> {
    if matches!(folded, Folded::Nothing) {
        let mut state = reducer.neutral();
        change(&mut state)?;
        *folded = state.kept();
        return Ok(());
    }
    R::State::of_mut(folded)
        .filter(|state| reducer.fits(state))
        .ok_or(ReduceError::ForeignState(R::NAME))
        .and_then(change)
}

/// Folds a result. Each row of a generator counts as a result of its own.
fn fold<R: Reduce>(
    reducer: &R,
    state: &mut R::State,
    shard: u64,
    result: &ShardResult,
) -> Result<(), ReduceError> {
    let value = result.value.as_deref().filter(|_| !R::KEEPS_ROWS);
    let Some((value, mut cursor)) = value.zip(value.and_then(RowCursor::of)) else {
        return reducer.fold(state, shard, result);
    };
    let mut of_rows = reducer.neutral();
    while let Some(row) = cursor.next_row(value) {
        let row = ShardResult {
            value: Some(row.to_owned()),
            details: None,
            ..*result
        };
        reducer.fold(&mut of_rows, shard, &row)?;
    }
    reducer.merge(state, &of_rows)
}

fn merge<R: Reduce<State: StateVariant>>(
    reducer: &R,
    into: &mut ReducerState,
    ReducerState(other): &ReducerState,
) -> Result<(), ReduceError> {
    if matches!(other, Folded::Nothing) {
        return Ok(());
    }
    let other = state(reducer, other).ok_or(ReduceError::ForeignState(R::NAME))?;
    change(reducer, into, |state| reducer.merge(state, other))
}

fn state<'a, R: Reduce<State: StateVariant>>(
    reducer: &R,
    folded: &'a Folded,
) -> Option<&'a R::State> {
    R::State::of(folded).filter(|state| reducer.fits(state))
}
