//! `cluster map`: runs a program on each item of a file or folder.

use crate::delivery::{Destination, OutputArgs};
use crate::failure::Failure;
use crate::input::{Input, InputArgs};
use crate::outcome::{self, OutputOptions};
use crate::program::{Program, ProgramArgs};
use crate::settings::ServerArgs;
use crate::{interrupt, trial};

#[derive(Debug, clap::Args)]
pub(crate) struct MapArgs {
    #[command(flatten)]
    program: ProgramArgs,
    #[command(flatten)]
    input: InputArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    server: ServerArgs,
}

pub(super) fn run(args: MapArgs) -> Result<(), Failure> {
    let mut program = Program::read(
        &args.program,
        usize::from(args.input.input.as_deref() == Some("-")),
    )?;
    let input = Input::read(&args.input)?;
    let destination = Destination::read(args.output.output.as_deref(), None, input.is_directory())?;
    let real = |path: &Option<String>| {
        path.as_ref()
            .and_then(|path| std::fs::canonicalize(path).ok())
    };
    if real(&args.input.input).is_some_and(|input| Some(input) == real(&args.output.output)) {
        return Err(Failure::usage(
            "--output is the same as --input, which would be lost: give it another name",
        ));
    }
    let client = args.server.checked_client()?;
    interrupt::end_with(
        "No job was submitted yet. The same command goes on where the upload stopped".into(),
    )?;
    program.request.items = Some(input.send(&client)?.to_string());
    if args.program.try_first {
        trial::run_first(&args.server, &mut program, &client)?;
    }
    let job = program.submit(&client)?;
    let options = OutputOptions {
        destination,
        csv: args.output.csv,
        with_state: args.program.json,
    };
    outcome::fetch(&client, &job, &options)
}
