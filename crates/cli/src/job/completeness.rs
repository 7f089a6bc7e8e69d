//! The check that the aggregate of a job that is done covers all its shards.

use http_api::{ReducerView, ShardCounts};
use shared::job::OnShardError;

use crate::job::selection::is_selecting;
use crate::terminal::failure::{Failure, Reason};

/// The parts of a job's task that tell whether its aggregate is complete.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reduction<'t> {
    pub(super) reducer: Option<&'t ReducerView>,
    pub(super) shards: Option<ShardCounts>,
    pub(super) on_shard_error: Option<OnShardError>,
}

impl Reduction<'_> {
    /// Fails if shards have failed, unless the user chose to skip them. Collected results show their own errors.
    pub(super) fn check_complete(self) -> Result<(), Failure> {
        let (Some(reducer), Some(shards)) = (self.reducer, self.shards) else {
            return Ok(());
        };
        let is_skipped = self.on_shard_error == Some(OnShardError::Skip);
        if shards.failed == 0 || is_skipped || reducer.name == "collect" {
            return Ok(());
        }
        let problem = match is_selecting(&reducer.name) {
            true => "The answer may be wrong or missing",
            false => "The aggregate is incomplete",
        };
        let ShardCounts { failed, total, .. } = shards;
        let text = format!(
            "{problem}, because {failed} of {total} shards failed\n\
             Note: --json shows the result so far; to accept one without failed shards, submit with --on-shard-error skip"
        );
        Err(Failure::WithReason(Reason::ItemsFailed, text))
    }
}
