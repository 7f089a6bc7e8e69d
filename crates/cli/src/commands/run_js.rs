//! `cluster run-js`: runs a script.

mod submission;

use crate::connection::groups;
use crate::connection::secret_search::{SecretArgs, SecretSearch};
use crate::connection::settings::ServerArgs;
use crate::job::waiting::{self, Wait, WaitArgs};
use crate::terminal::failure::Failure;
use crate::terminal::output;
use submission::ScriptArgs;

#[derive(Debug, clap::Args)]
pub(crate) struct RunJsArgs {
    #[command(flatten)]
    script: ScriptArgs,
    #[command(flatten)]
    secrets: SecretArgs,
    #[command(flatten)]
    wait: WaitArgs,
    #[command(flatten)]
    server: ServerArgs,
}

pub(super) fn run(args: &RunJsArgs) -> Result<(), Failure> {
    let body = submission::read(&args.script)?;
    let wait = Wait::until_limit(&args.wait)?;
    let client = args.server.client()?;
    args.secrets.apply();
    SecretSearch::new(Some(client.key())).check_request(&body)?;
    groups::confirm(&client, &body.access)?;
    if let Some(note) = submission::ignored(&args.script) {
        output::err(&note);
    }
    wait.say(&format!("Submitting custom JS job to {}", client.host()));
    waiting::for_result(&client, &client.run_js(&body)?, wait)
}
