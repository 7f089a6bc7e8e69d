//! `cluster retry`: retries a job's failed items or shards.

use sdk::{CallError, JobAction};
use serde_json::Value;

use crate::connection::settings::JobArgs;
use crate::terminal::failure::Failure;
use crate::terminal::output;

pub(super) fn run(args: &JobArgs) -> Result<(), Failure> {
    let job = args.id()?;
    let response: Result<Value, CallError> =
        args.server.client()?.control_job(job, JobAction::Retry);
    response?;
    output::err(&format!(
        "Job {job} is retrying its failed items; `cluster results {job}` fetches its results"
    ));
    Ok(())
}
