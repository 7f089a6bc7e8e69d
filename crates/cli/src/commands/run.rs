//! `cluster run`: runs a program, once or in shards.

use http_api::ReducerView;

use crate::connection::groups;
use crate::connection::settings::ServerArgs;
use crate::flags;
use crate::job::delivery::{Destination, OutputArgs, Screening};
use crate::job::origin::Origin;
use crate::job::outcome::{self, OutputOptions};
use crate::job::program::{Program, ProgramArgs};
use crate::job::resume::Bookmark;
use crate::job::{discovery, parallel, trial};
use crate::terminal::failure::Failure;
use crate::terminal::output;

#[derive(Debug, clap::Args)]
pub(crate) struct RunArgs {
    #[command(flatten)]
    program: ProgramArgs,
    /// Total units of work to split into shards [default: run the program once]
    #[arg(long, value_name = "N", value_parser = flags::count)]
    units: Option<u64>,
    /// Units of work per shard [default: a thousandth of --units]
    #[arg(long, value_name = "K", value_parser = flags::count)]
    units_per_shard: Option<u64>,
    #[command(flatten)]
    output: OutputArgs,
    /// Submit the job, print its id and exit; `cluster results JOB` fetches the results later
    #[arg(long, conflicts_with_all = ["output", "json"])]
    detach: bool,
    #[command(flatten)]
    server: ServerArgs,
}

pub(super) fn run(mut args: RunArgs) -> Result<(), Failure> {
    if args.program.program.is_none() {
        args.program.program = args.program.command.take_program();
    }
    let is_script = args
        .program
        .program
        .as_deref()
        .is_some_and(parallel::is_script);
    if is_script && args.program.command.arguments().len() > 1 {
        if args.units.is_some() || args.detach || args.output.output_name.is_some() {
            return Err(Failure::usage(
                "A script with arguments runs once, and takes none of --units, --detach and --output-name",
            ));
        }
        return parallel::run_once(args.program, args.output.output.as_deref(), &args.server);
    }
    let mut program = Program::read(&args.program, &args.server, 0)?;
    program.request.units = args.units;
    program.request.units_per_shard = args.units_per_shard;
    let destination = match args.units {
        Some(_) => Destination::read(&args.output, None, false)?,
        None => Destination::read_single(&args.output)?,
    };
    destination.check_name(|| Ok(None))?;
    destination.check_joined(&program.request.command)?;
    if matches!(destination, Destination::Picture(_)) {
        program
            .request
            .reducer
            .get_or_insert_with(|| ReducerView::new("collect"));
    }
    let reducer = program.request.reducer.as_ref();
    let has_results = match args.units {
        Some(_) => reducer.is_some_and(|reducer| reducer.name == "collect"),
        None => destination.has_files(),
    };
    if program.selects() {
        destination.check_selection()?;
    } else if !has_results {
        destination.check_single_result()?;
    }
    if let (true, Some(units), Some(size @ 1..)) = (has_results, args.units, args.units_per_shard) {
        destination.check_capacity(units.div_ceil(size), 0)?;
    }
    let client = args.server.checked_client()?;
    program.check(&client.limits()?, false)?;
    groups::confirm(&client, &args.program.options.access())?;
    program.add_python_needs(&args.program, &client)?;
    discovery::add_library_files(&args.server, &client, &mut program, || Ok(None))?;
    let bookmark = Bookmark::new(&client, &program.request, "");
    let job = match bookmark.resume(&client)? {
        Some(job) => job,
        None => {
            if args.program.try_first {
                trial::run_first(&args.server, &mut program, &client)?;
            }
            program.submit(&client)?
        }
    };
    program.remove_temporary_files();
    if args.detach {
        output::out(&job);
        return Ok(());
    }
    let options = OutputOptions {
        renames: None,
        destination,
        csv: args.output.csv,
        with_state: args.program.json,
        shows_provisional: false,
        origin: Some(program.origin.clone()),
    };
    outcome::fetch(&client, &job, &options, &bookmark, Screening::default())?;
    Origin::forget(&job);
    Ok(())
}
