//! `cluster run`: runs a program, once or in shards.

use clap::Command;

use crate::delivery::Destination;
use crate::entry::{Entry, number, with_server};
use crate::failure::Failure;
use crate::outcome::{self, OutputOptions};
use crate::program::{Program, with_program};
use crate::typed::Typed;
use crate::{settings, trial};

pub(super) const RUN: Entry = Entry {
    define: || {
        let about = "Runs a program, once or cut into shards, and prints what it returned";
        let command = with_program(Command::new("run").about(about))
            .arg(number(
                "units",
                "N",
                "Units of work, which are cut into shards [default: the program runs once]",
            ))
            .arg(number(
                "units-per-shard",
                "K",
                "Units of work in one shard [default: a thousandth of them]",
            ));
        with_server(command).after_help(
            "Example: cluster run examples/pi-sharded.js --units 1000000000 --reducer sum:hits,samples",
        )
    },
    run,
};

fn run(args: &Typed) -> Result<(), Failure> {
    let mut program = Program::read(args)?;
    program.request.units = args.number("units");
    program.request.units_per_shard = args.number("units-per-shard");
    let client = settings::checked_server(args)?;
    trial::run_first(args, &mut program, &client)?;
    let job = program.submit(&client)?;
    let options = OutputOptions {
        destination: Destination::stdout(),
        csv: Default::default(),
        with_state: args.is_set("json"),
    };
    outcome::fetch(&client, &job, &options)
}
