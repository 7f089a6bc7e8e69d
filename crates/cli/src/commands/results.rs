//! `cluster results`: what came out of a job that was submitted before.

use clap::Command;
use shared::api::RESULT_FORMATS;

use crate::delivery::{self, Destination};
use crate::entry::{Entry, named, option, switch, with_server};
use crate::failure::Failure;
use crate::outcome::{self, OutputOptions};
use crate::settings;
use crate::typed::Typed;

pub(super) const RESULTS: Entry = Entry {
    define: || {
        let about = "Brings the results of a job, those of a running one as they come";
        let format = option(
            "format",
            "FORMAT",
            "",
        )
        .help(format!(
            "How they are written: {RESULT_FORMATS} [default: as the name of the output says, else ndjson]"
        ));
        let command = Command::new("results").alias("result").about(about);
        let command = command.arg(named("job", "JOB", settings::JOB_HELP));
        with_server(
            delivery::with_output(command)
                .arg(format)
                .arg(switch("json", "Print the job's last state as JSON as well")),
        )
        .after_help(format!(
            "Example: cluster results {} --output scored.csv",
            settings::SOME_JOB
        ))
    },
    run,
};

fn run(args: &Typed) -> Result<(), Failure> {
    let job = settings::job(args)?;
    let destination = Destination::read(args.flag("output"), args.flag("format"), false)?;
    let options = OutputOptions {
        destination,
        csv: delivery::CsvOptions::read(args),
        with_state: args.is_set("json"),
    };
    outcome::fetch(&settings::server(args)?, job, &options)
}
