//! `cluster results`: downloads the results of a submitted job.

use http_api::RESULT_FORMATS;

use crate::connection::job_names::{JobArgs, Namesakes};
use crate::job::delivery::{Destination, Items, OutputArgs, Screening};
use crate::job::origin::Origin;
use crate::job::outcome::{self, OutputOptions};
use crate::job::resume::Bookmark;
use crate::job::selection;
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
    /// Do not wait for a sweep or search: write its best rows so far, which are provisional
    #[arg(long, conflicts_with = "json")]
    now: bool,
}

pub(super) fn run(args: &ResultsArgs) -> Result<(), Failure> {
    let destination = Destination::read(&args.output, args.format.as_deref(), false);
    // The bytes of a single run can go to a file of any type, but only the server knows the kind of job.
    let single = (args.format.is_none()
        && matches!(
            destination,
            Err(_) | Ok(Destination::Picture(_) | Destination::Joined(_))
        ))
    .then(|| Destination::read_single(&args.output).ok())
    .flatten();
    if single.is_none() && destination.is_err() {
        return destination.map(drop);
    }
    let (client, job) = args.target.resolve(Namesakes::Newest)?;
    let job = job.as_str();
    let destination = match single {
        Some(single) if !client.job_without_result(job)?.is_sharded() => single,
        Some(_) | None => destination?,
    };
    match destination.shows_items().then(|| Items::of(&client, job)) {
        Some(Ok(items)) if items.are_gone() => {
            let results_carry_items = selection::selects(&client.job_without_result(job)?);
            if !results_carry_items {
                items.note_if_gone();
            }
        }
        // The server writes tables itself, so only a template makes the items necessary here.
        Some(items) => destination.check_name(|| Ok(Some(items?.get(0)?.to_owned())))?,
        None => {}
    }
    let options = OutputOptions {
        renames: None,
        destination,
        csv: args.output.csv,
        with_state: args.json,
        shows_provisional: true,
        origin: Origin::load(job),
    };
    if args.now {
        return outcome::fetch_provisional(&client, job, &options);
    }
    outcome::fetch(
        &client,
        job,
        &options,
        &Bookmark::default(),
        Screening::default(),
    )
}
