//! `cluster submit`: adds two integers.

use crate::connection::settings::ServerArgs;
use crate::flags;
use crate::job::waiting::{self, Wait, WaitArgs};
use crate::terminal::failure::Failure;

#[derive(Debug, clap::Args)]
#[command(mut_args = flags::optional_value)]
pub(crate) struct SubmitArgs {
    /// First operand (required)
    #[arg(long, value_name = "N")]
    a: Option<String>,
    /// Second operand (required)
    #[arg(long, value_name = "N")]
    b: Option<String>,
    #[command(flatten)]
    wait: WaitArgs,
    #[command(flatten)]
    server: ServerArgs,
}

pub(super) fn run(args: &SubmitArgs) -> Result<(), Failure> {
    let (a, b) = (
        flags::integer("a", args.a.as_deref())?,
        flags::integer("b", args.b.as_deref())?,
    );
    let wait = Wait::until_limit(&args.wait)?;
    let client = args.server.client()?;
    let host = client.host();
    wait.say(&format!("Submitting add job to {host}: {a} + {b}"));
    waiting::for_result(&client, &client.add(a, b)?, wait)
}
