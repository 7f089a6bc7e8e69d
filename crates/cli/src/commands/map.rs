//! `cluster map`: runs a program on each item of a file or folder.

use clap::Command;

use crate::delivery::{self, Destination};
use crate::entry::{Entry, with_server};
use crate::failure::Failure;
use crate::input::{Input, with_input};
use crate::outcome::{self, OutputOptions};
use crate::program::{Program, with_program};
use crate::typed::Typed;
use crate::{interrupt, settings, trial};

pub(super) const MAP: Entry = Entry {
    define: || {
        let about =
            "Runs a program on each item of your data: rows of a table, lines, files of a folder";
        let command = with_input(with_program(Command::new("map").about(about)));
        with_server(delivery::with_output(command))
            .after_help("Example: cluster map score.js --input customers.csv --output scored.csv")
    },
    run,
};

fn run(args: &Typed) -> Result<(), Failure> {
    let mut program = Program::read(args)?;
    let input = Input::read(args)?;
    let destination = Destination::read(args.flag("output"), None, input.is_directory())?;
    let real = |name| {
        args.flag(name)
            .and_then(|path| std::fs::canonicalize(path).ok())
    };
    if real("input").is_some_and(|input| Some(input) == real("output")) {
        return Err(Failure::usage(
            "--output is the same as --input, which would be lost: give it another name",
        ));
    }
    let client = settings::checked_server(args)?;
    interrupt::end_with(
        "No job was submitted yet. The same command goes on where the upload stopped".into(),
    )?;
    program.request.items = Some(input.send(&client)?.to_string());
    trial::run_first(args, &mut program, &client)?;
    let job = program.submit(&client)?;
    let options = OutputOptions {
        destination,
        csv: delivery::CsvOptions::read(args),
        with_state: args.is_set("json"),
    };
    outcome::fetch(&client, &job, &options)
}
