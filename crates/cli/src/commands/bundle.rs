//! `cluster bundle`: prepares a JavaScript or TypeScript project for other clients to submit.

use std::fs;
use std::path::{self, PathBuf};

use serde_json::{Map, json};

use crate::connection::secret_search::SecretArgs;
use crate::connection::settings::ServerArgs;
use crate::job::program::{Program, ProgramArgs};
use crate::job::{discovery, trial};
use crate::terminal::failure::Failure;
use crate::terminal::output;

#[derive(Debug, clap::Args)]
pub(crate) struct BundleArgs {
    /// A .js, .mjs, .cjs or .ts file
    program: String,
    /// Directory for the generated files
    #[arg(long, value_name = "DIR")]
    output: PathBuf,
    /// Id of the job's dataset; its first item is run locally to find the files that libraries load
    #[arg(long, value_name = "DATASET")]
    items: Option<String>,
    /// The job's args, for the same purpose: JSON, or @FILE
    #[arg(long, value_name = "JSON")]
    args_json: Option<String>,
    /// Include a file or directory, as with `cluster run` (repeatable)
    #[arg(long, value_name = "[NAME=]PATH")]
    file: Vec<String>,
    /// Bundle for a job that uses WebGPU
    #[arg(long)]
    gpu: bool,
    #[command(flatten)]
    secrets: SecretArgs,
    #[command(flatten)]
    server: ServerArgs,
}

/// Prints `code`, `requires`, and `files` with the path of each job file.
pub(super) fn run(args: BundleArgs) -> Result<(), Failure> {
    args.secrets.apply();
    let mut given = ProgramArgs::of(args.program, args.args_json, args.file);
    given.options.gpu = args.gpu;
    let mut program = Program::read(&given, &args.server, 0)?;
    let client = args.server.checked_client()?;
    discovery::add_library_files(&args.server, &client, &mut program, || {
        let dataset = args.items.as_deref();
        dataset.map_or(Ok(None), |dataset| trial::first_item(&client, dataset))
    })?;
    let unwritable = |error| {
        Failure::message(format!(
            "Cannot write to {}: {error}",
            args.output.display()
        ))
    };
    fs::create_dir_all(&args.output).map_err(unwritable)?;
    let mut files = Map::new();
    for (name, hash) in &program.request.files {
        let (mut path, is_temporary) = program
            .local_file(hash)
            .expect("the program has read its files");
        let copy = args.output.join(hash);
        if is_temporary {
            fs::copy(path, &copy).map_err(unwritable)?;
            path = &copy;
        }
        let path = path::absolute(path).map_err(unwritable)?;
        files.insert(name.clone(), path.to_string_lossy().into());
    }
    let stored = program
        .request
        .program
        .as_ref()
        .and_then(|hash| program.local_file(hash));
    let stored = stored.and_then(|(path, _)| fs::read_to_string(path).ok());
    let code = stored.or(program.request.code);
    output::json(&json!({"code": code, "files": files, "requires": program.request.requires}));
    Ok(())
}
