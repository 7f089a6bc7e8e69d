//! `cluster retry`: tries again what failed of a job.

use clap::Command;
use sdk::{CallError, JobAction};
use serde_json::Value;

use crate::entry::{Entry, named, with_server};
use crate::failure::Failure;
use crate::settings::{JOB_HELP, SOME_JOB};
use crate::typed::Typed;
use crate::{output, settings};

pub(super) const RETRY: Entry = Entry {
    define: || {
        let about = "Tries the failed items or shards of a job again";
        with_server(
            Command::new("retry")
                .about(about)
                .arg(named("job", "JOB", JOB_HELP)),
        )
        .after_help(format!("Example: cluster retry {SOME_JOB}"))
    },
    run,
};

fn run(args: &Typed) -> Result<(), Failure> {
    let job = settings::job(args)?;
    let answer: Result<Value, CallError> =
        settings::server(args)?.control_job(job, JobAction::Retry);
    answer?;
    output::err(&format!(
        "Job {job} tries what failed again; `cluster results {job}` brings its results"
    ));
    Ok(())
}
