//! `cluster results`: downloads the results of a submitted job.

use shared::api::RESULT_FORMATS;

use crate::connection::settings::JobArgs;
use crate::job::delivery::{self, Destination, OutputArgs, Screening};
use crate::job::outcome::{self, OutputOptions};
use crate::job::resume::Bookmark;
use crate::job::trial;
use crate::terminal::failure::Failure;

#[derive(Debug, clap::Args)]
pub(crate) struct ResultsArgs {
    #[command(flatten)]
    target: JobArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[arg(long, help = format!("Output format: {RESULT_FORMATS} [default: from the name of --output, else ndjson]"))]
    format: Option<String>,
    /// Also print the job's final state as JSON
    #[arg(long)]
    json: bool,
}

pub(super) fn run(args: &ResultsArgs) -> Result<(), Failure> {
    let job = args.target.id()?;
    let destination = Destination::read(&args.output, args.format.as_deref(), false)?;
    let client = args.target.server.client()?;
    destination.check_name(|| match delivery::dataset_of(&client, job)? {
        Some(dataset) => trial::first_item(&client, &dataset),
        None => Ok(None),
    })?;
    let options = OutputOptions {
        renames: None,
        destination,
        csv: args.output.csv,
        with_state: args.json,
    };
    outcome::fetch(
        &client,
        job,
        &options,
        &Bookmark::default(),
        Screening::default(),
    )
}
