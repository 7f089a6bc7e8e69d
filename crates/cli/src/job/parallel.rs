//! Command lines in the form of GNU parallel: `cluster map PROGRAM ARGUMENTS ::: VALUES`.
//!
//! This machine fills in the placeholders and chooses every path. An item is one finished command line with its files,
//! and its result is all that the program did (`docs/dev/COMMAND_LINES.md`).

mod arguments;
mod changes;
mod expansions;
mod history;
mod interpreter;
mod jobs;
mod journal;
mod layout;
mod printer;
mod receipts;
mod results;
mod staging;
mod task;
mod template;
mod upload;
mod values;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::json;
use shared::ids::Digest32;
use shared::plan::RandomMode;

use crate::connection::groups;
use crate::connection::settings::ServerArgs;
use crate::job::program::{Program, ProgramArgs};
use crate::job::{device_path, discovery, input, trial};
use crate::terminal::failure::Failure;
use crate::terminal::{interrupt, output};
pub(crate) use arguments::{ParallelArgs, rearranged};
pub(crate) use interpreter::is_script;
use jobs::Map;
use layout::Layout;
use printer::Policy;
use task::{Recipe, Task};
use template::Template;

/// Python's own files are in the root. WASI has no working directory but the root, and neither has Node's `fs`.
const PYTHON_DIRECTORY: &str = "/work";

/// Runs the command once for each combination of values.
pub(crate) fn map(
    options: &ParallelArgs,
    args: ProgramArgs,
    output: Option<&str>,
    server: &ServerArgs,
) -> Result<(), Failure> {
    let words = args.command.arguments().get(1..).unwrap_or_default();
    let (command, sources) = words.split_at(arguments::first_separator(words));
    let typed = args.program.as_deref().unwrap_or_default();
    let mut template = Template::parse(typed, command, options.quote)?;
    let program = interpreter::take_program(&mut template)?;
    template.complete(args.command.has_stdin());
    let rows = values::read(options, sources)?;
    run(args, program, template, &rows, output, server)
}

/// Runs a script once, with its arguments as they are.
pub(crate) fn run_once(
    args: ProgramArgs,
    output: Option<&str>,
    server: &ServerArgs,
) -> Result<(), Failure> {
    let template = Template::literal(args.command.arguments().get(1..).unwrap_or_default());
    let program = args.program.clone().unwrap_or_default();
    run(args, program, template, &[Vec::new()], output, server)
}

fn run(
    mut args: ProgramArgs,
    path: String,
    template: Template,
    rows: &[Vec<String>],
    output: Option<&str>,
    server: &ServerArgs,
) -> Result<(), Failure> {
    let is_python = interpreter::is_python(&path);
    let directory = if is_python { PYTHON_DIRECTORY } else { "/" };
    let flags = args.take_command_flags()?;
    let recipe = Recipe::new(directory, template, &flags.files, &flags.collect)?;
    let argv0 = device_path::with_slashes(&path);
    let mut shared = recipe.shared_layout()?;
    if is_script(&path) {
        shared.share(&argv0, Path::new(&path))?;
        let script = device_path::resolve(directory, &argv0);
        args.script_directory = Some(device_path::parent(&script).to_owned());
    }
    let tasks = (1..).zip(rows);
    let tasks = tasks.map(|(number, values)| recipe.task(number, values, &shared));
    let tasks: Vec<Task> = tasks.collect::<Result<_, _>>()?;
    let output = output.filter(|it| *it != "-").map(PathBuf::from);
    if let Some(output) = &output {
        printer::check_output(output, &tasks)?;
    }
    args.program = Some(path);
    let mut program = Program::read(&args, server, 0)?;
    let argv0 = flags.argv0.unwrap_or(argv0);
    let settings = json!({
        "argv0": argv0,
        "cwd": directory,
        "env": flags.env,
        "okExit": if flags.ok_exit.is_empty() { &[0][..] } else { &flags.ok_exit[..] },
        "directories": shared.directories(),
        "modified": shared.modification_times(),
    });
    program.add_command_files(&settings, &shared_files(&shared))?;
    if tasks.is_empty() {
        output::err("Note: there are no values, so nothing was run");
        return printer::write_nothing(output.as_deref());
    }
    let client = server.checked_client()?;
    let limits = client.limits()?;
    program.check(&limits, true)?;
    groups::confirm(&client, &args.options.access())?;
    program.add_python_needs(&args, &client)?;
    interrupt::end_with(jobs::BEFORE_SUBMISSION.into())?;
    let own_request = program.command_request();
    let library = discovery::add_library_files(server, &client, &mut program, || {
        let dataset = upload::dataset(&client, &limits, (&tasks, &[0]), false)?;
        let item = trial::first_item(&client, &dataset.to_string());
        input::discard(&client, dataset);
        item
    })?;
    let library = library.map(|it| it.hashes());
    let place = std::env::current_dir()
        .map(|it| it.display().to_string())
        .ok();
    let mut origin = program.origin.clone();
    origin.takes_env = true;
    origin.pass_variables(flags.env.keys());
    let map = Map {
        submitter: (&origin, program.request.language.unwrap_or_default()),
        client: &client,
        key: fingerprint(&(client.host().as_str(), place, &args.program, argv0)),
        program: fingerprint(&(
            own_request,
            library,
            flags.env,
            flags.collect,
            &flags.ok_exit,
        )),
        tasks: &tasks,
        shared: &shared,
        policy: Policy {
            ok_exit: flags.ok_exit,
            max_failures: program.request.max_failures,
            is_single_run: rows.iter().all(Vec::is_empty),
        },
        output: output.as_deref(),
    };
    map.run(|positions, journal| {
        // A job for a part of the items gives each the random numbers that it would have got in a job for all.
        let names_streams =
            positions.len() < tasks.len() && program.request.random != Some(RandomMode::System);
        let dataset = upload::dataset(&client, &limits, (&tasks, positions), names_streams)?;
        program.request.items = Some(dataset.to_string());
        program.request.seed_by_item = names_streams.then_some(true);
        if args.try_first {
            trial::run_first(server, &mut program, &client)?;
        }
        let job = program.submit_acknowledged(&client, |key| {
            jobs::record_request(journal, key, &program.request)
        })?;
        program.remove_temporary_files();
        Ok(job)
    })
}

fn fingerprint(value: &impl serde::Serialize) -> String {
    Digest32::of(&serde_json::to_vec(value).expect("texts and requests are JSON")).to_string()
}

fn shared_files(shared: &Layout) -> BTreeMap<&str, &Path> {
    let files = shared.existing_files();
    BTreeMap::from_iter(files.map(|(path, file)| (path, file.local.as_path())))
}
