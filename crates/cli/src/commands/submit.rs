//! `cluster submit`: adds two integers.

use clap::Command;

use crate::entry::{Entry, flag, with_server};
use crate::failure::Failure;
use crate::settings;
use crate::typed::Typed;
use crate::waiting::{self, Wait};

pub(super) const SUBMIT: Entry = Entry {
    define: || {
        with_server(waiting::with_limit(
            Command::new("submit")
                .about("Adds two integers, to see that the cluster works")
                .arg(flag("a", "First operand (required)"))
                .arg(flag("b", "Second operand (required)")),
        ))
        .after_help("Example: cluster submit --a 2 --b 40")
    },
    run,
};

fn run(args: &Typed) -> Result<(), Failure> {
    let (a, b) = (
        settings::required_integer(args, "a")?,
        settings::required_integer(args, "b")?,
    );
    let wait = Wait::until_limit(args)?;
    let client = settings::server(args)?;
    let host = client.host();
    wait.say(&format!("Submitting add job to {host}: {a} + {b}"));
    waiting::for_result(&client, &client.add(a, b)?, wait)
}
