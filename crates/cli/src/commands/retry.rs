//! `cluster retry`: retries a job's failed items or shards.

use sdk::{CallError, JobAction};
use serde_json::Value;

use crate::failure::Failure;
use crate::output;
use crate::settings::JobArgs;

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
