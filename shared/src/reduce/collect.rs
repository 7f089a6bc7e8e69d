//! `collect`: every result, as a row in the store; the state only counts their bytes.

use serde::{Deserialize, Serialize};

use super::aggregate::Aggregate;
use super::error::ReduceError;
use super::request::{Parameter, ReducerRequest, ReducerRequestError};
use super::rule::Reduce;
use crate::wire::ShardResult;

/// Keeps every result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Collect {
    /// Maximum total [`ShardResult::row_bytes`], from the operator's setting when the job was accepted.
    pub max_bytes: u64,
}

/// Total size of the rows, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Collected(u64);

impl Reduce for Collect {
    const NAME: &'static str = "collect";
    const KEEPS_ROWS: bool = true;
    type State = Collected;

    fn read(request: &ReducerRequest<'_>) -> Result<Self, ReducerRequestError> {
        Ok(Self {
            max_bytes: request.max_collect_bytes,
        })
    }

    fn parameters(&self) -> Vec<(&'static str, Parameter)> {
        Vec::new()
    }

    fn own_bytes(&self) -> usize {
        0
    }

    fn max_state_bytes(&self) -> usize {
        size_of::<Collected>()
    }

    fn neutral(&self) -> Collected {
        Collected(0)
    }

    fn fold(
        &self,
        rows: &mut Collected,
        _shard: u64,
        result: &ShardResult,
    ) -> Result<(), ReduceError> {
        self.merge(rows, &Collected(result.row_bytes()))
    }

    fn merge(&self, rows: &mut Collected, other: &Collected) -> Result<(), ReduceError> {
        let bytes = rows.0.saturating_add(other.0);
        if bytes > self.max_bytes {
            return Err(ReduceError::TooMuchCollected {
                max_bytes: self.max_bytes,
            });
        }
        rows.0 = bytes;
        Ok(())
    }

    fn aggregate(&self, _rows: Option<&Collected>) -> Aggregate {
        Aggregate::default()
    }
}
