//! `cluster map`: runs a program on each item of a dataset.

use std::path::Path;

use http_api::{JobState, JobStatus};

use crate::connection::groups;
use crate::connection::settings::ServerArgs;
use crate::job::delivery::{self, Destination, OutputArgs, Screening};
use crate::job::discovery::{self, Library};
use crate::job::incremental::Incremental;
use crate::job::input::{self, Input, InputArgs};
use crate::job::origin::Origin;
use crate::job::outcome::{self, OutputOptions};
use crate::job::parallel::{self, ParallelArgs};
use crate::job::program::{Program, ProgramArgs};
use crate::job::resume::Bookmark;
use crate::job::{late_files, trial};
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::{interrupt, output};

#[derive(Debug, clap::Args)]
pub(crate) struct MapArgs {
    #[command(flatten)]
    program: ProgramArgs,
    #[command(flatten)]
    input: InputArgs,
    #[command(flatten)]
    parallel: ParallelArgs,
    #[command(flatten)]
    output: OutputArgs,
    /// Submit the job, print its id and exit; `cluster results JOB` fetches the results later
    #[arg(long, conflicts_with_all = ["incremental", "output", "json"])]
    detach: bool,
    /// Compute only the items that are new or changed since earlier such runs into the same --output; random numbers then follow the item, not its position
    #[arg(long, conflicts_with = "try_first")]
    incremental: bool,
    #[command(flatten)]
    server: ServerArgs,
}

impl MapArgs {
    /// Takes the program from the end of `--input` or from the command's arguments, which may have swallowed it.
    fn find_program(&mut self) {
        let (program, inputs) = (&mut self.program, &mut self.input.input);
        let ends_with_wasm = inputs.iter().skip(1).next_back().is_some_and(|last| {
            let extension = Path::new(last).extension();
            extension.is_some_and(|it| it.eq_ignore_ascii_case("wasm"))
        });
        if program.program.is_none() && !ends_with_wasm {
            program.program = program.command.take_program();
        }
        // In `map --input data.csv score.js`, --input has taken the program too.
        if program.program.is_none() && inputs.len() > 1 {
            program.program = inputs.pop();
        }
    }
}

pub(super) fn run(mut args: MapArgs) -> Result<(), Failure> {
    if args.parallel.command_lines {
        let output = args.output.output.as_deref();
        return parallel::map(&args.parallel, args.program, output, &args.server);
    }
    args.find_program();
    let mut program = Program::read(&args.program, &args.server, args.input.stdin_count())?;
    let command = &args.program.command;
    let templates = [command.arguments(), args.output.output_name.as_slice()].concat();
    let mut input = Input::read(&args.input, command.needs_file(), templates)?;
    program.origin.inputs = input.directories();
    let destination = Destination::read(&args.output, None, input.has_files())?;
    destination.check_joined(&program.request.command)?;
    if program.selects() {
        destination.check_selection()?;
    } else if !program.keeps_results() {
        destination.check_single_result()?;
    }
    input.check_output(destination.path())?;
    let client = args.server.checked_client()?;
    let limits = client.limits()?;
    program.check(&limits, true)?;
    groups::confirm(&client, &args.program.options.access())?;
    program.add_python_needs(&args.program, &client)?;
    let incremental = args
        .incremental
        .then(|| Incremental::new(&client, &mut program, &mut input, &destination));
    let mut incremental = incremental.transpose()?;
    interrupt::end_with("No job was submitted yet. The same command resumes the upload".into())?;
    let uploaded = input.upload(&client, &limits, &destination)?;
    let dataset = input::Unclaimed::new(&client, uploaded.dataset);
    if program.keeps_results() {
        destination.check_capacity(uploaded.items, uploaded.columns)?;
    }
    let renames = incremental
        .as_mut()
        .map(|it| it.read_items(&client, uploaded.dataset, &mut program, &destination));
    let renames = renames.transpose()?;
    let first_item = || trial::first_item(&client, &uploaded.dataset.to_string());
    destination.check_name(first_item)?;
    let mut library =
        discovery::add_library_files(&args.server, &client, &mut program, first_item)?;
    let hashes = |library: &Option<Library>| library.as_ref().map_or_default(Library::hashes);
    let request = program.request.clone();
    let bookmark_for = |program: &Program| {
        let mut request = request.clone();
        request.files.clone_from(&program.request.files);
        Bookmark::new(&client, &request, &uploaded.fingerprint)
    };
    let bookmark = bookmark_for(&program);
    let mut job = match bookmark.resume(&client)? {
        Some(job) => {
            drop(dataset);
            program.request.items = delivery::dataset_of(&client, &job)?;
            job
        }
        None => {
            program.request.items = Some(uploaded.dataset.to_string());
            if args.program.try_first {
                trial::run_first(&args.server, &mut program, &client)?;
            }
            if let Some(incremental) = &incremental {
                incremental.reuse(&client, &mut program, &hashes(&library))?;
            }
            let job = program.submit(&client)?;
            dataset.keep();
            job
        }
    };
    uploaded.note_doubts();
    program.remove_temporary_files();
    if args.detach {
        output::out(&job);
        return check_inputs(uploaded.failed_files);
    }
    if let Some(incremental) = &mut incremental {
        incremental.record(&job, hashes(&library), false);
    }
    let options = OutputOptions {
        destination,
        csv: args.output.csv,
        renames,
        with_state: args.program.json,
        shows_provisional: false,
        origin: Some(program.origin.clone()),
    };
    let fetched = match &mut library {
        Some(library) => {
            let server = (&args.server, &client);
            late_files::fetch(
                server,
                (&mut program, library),
                &mut job,
                &options,
                bookmark_for,
            )
        }
        None => outcome::fetch(&client, &job, &options, &bookmark, Screening::default()),
    };
    if let Some(incremental) = &mut incremental {
        let is_done = client
            .job(&job)
            .is_ok_and(|it: JobState| it.status == JobStatus::Done);
        incremental.record(
            &job,
            hashes(&library),
            is_done && options.destination.path().exists(),
        );
    }
    if let Err(Failure::WithReason(Reason::ItemsFailed | Reason::JobFailed, _)) = fetched
        && let Ok(Some(item)) = first_item()
    {
        input.note_unsent_files(&item);
    }
    fetched?;
    Origin::forget(&job);
    check_inputs(uploaded.failed_files)
}

fn check_inputs(failed_files: u64) -> Result<(), Failure> {
    match failed_files {
        0 => Ok(()),
        failed => Err(Failure::WithReason(
            Reason::ItemsFailed,
            format!(
                "{} could not be read, as listed above; the results cover the rest",
                output::counted(failed, "input file")
            ),
        )),
    }
}
