//! `cluster run-js`: runs a script.

mod submission;

use crate::entry::{Entry, with_server};
use crate::failure::Failure;
use crate::typed::Typed;
use crate::waiting::{self, Wait};
use crate::{output, settings};

pub(super) const RUN_JS: Entry = Entry {
    define: || {
        with_server(waiting::with_limit(submission::command())).after_help(
            "Example: cluster run-js --file examples/pi-sharded.js --execution-model sharded \
             --total-units 1000000000 --units-per-shard 10000000",
        )
    },
    run,
};

fn run(args: &Typed) -> Result<(), Failure> {
    let body = submission::read(args)?;
    let wait = Wait::until_limit(args)?;
    let client = settings::server(args)?;
    if let Some(note) = submission::ignored(args) {
        output::err(&note);
    }
    wait.say(&format!("Submitting custom JS job to {}", client.host()));
    waiting::for_result(&client, &client.run_js(&body)?, wait)
}
