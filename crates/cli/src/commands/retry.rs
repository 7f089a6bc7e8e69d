//! `cluster retry`: retries a job's failed items or shards.

use crate::connection::job_names::{JobArgs, Namesakes};
use crate::job::origin::Origin;
use crate::job::verdict;
use crate::terminal::failure::Failure;
use crate::terminal::output;

pub(super) fn run(args: &JobArgs) -> Result<(), Failure> {
    let (client, job) = args.resolve(Namesakes::Newest)?;
    // A retry would lack the same.
    verdict::check(&client, &job, Origin::load(&job).as_ref())?;
    if let Some(note) = client.retry_job(&job)?.note {
        output::err(&format!("Note: {}", output::one_line(&note)));
    }
    output::err(&format!(
        "Job {job} is retrying the items that have no result; `cluster results {job}` fetches its results"
    ));
    Ok(())
}
