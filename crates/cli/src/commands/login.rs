//! `cluster login`: saves a server address and client key.

use console::Term;
use sdk::{Client, Host};
use setup::secrets;

use crate::connection::account::Account;
use crate::connection::settings;
use crate::connection::settings::ServerArgs;
use crate::terminal::failure::{Failure, KEY_LOCATION, Reason};
use crate::terminal::output;

pub(super) fn run(args: &ServerArgs) -> Result<(), Failure> {
    let host = args.host()?;
    args.check_encryption(&host)?;
    let key = match args.client_token.as_deref() {
        Some(key) => key.to_owned(),
        None => ask(&host)?,
    };
    let key = secrets::typed_key(&key);
    settings::check_key(&key)?;
    let client = Client::new(host, &key);
    client.check_key()?;
    let host = client.host();
    let account = Account {
        allows_plain_http: args.allows_plain_http(host),
        ..Account::new(host, &key)
    };
    let path = account.write().map_err(|error| {
        Failure::message(format!(
            "The server accepts the key, but it cannot be saved: {error}"
        ))
    })?;
    output::err(&format!(
        "{host} accepts the key, which {} keeps for later calls",
        path.display()
    ));
    Ok(())
}

/// Prompts for the key without echo, or reads the first line of piped input.
fn ask(host: &Host) -> Result<String, Failure> {
    output::err(&format!(
        "API key or its words for {host} ({KEY_LOCATION}):"
    ));
    let line = if std::io::IsTerminal::is_terminal(&std::io::stdin()) {
        Term::stderr().read_secure_line()
    } else {
        std::io::stdin()
            .lines()
            .next()
            .unwrap_or_else(|| Ok(String::new()))
    };
    let key = line.map_err(|error| Failure::message(format!("Cannot read the key: {error}")))?;
    if key.trim().is_empty() {
        return Err(Failure::WithReason(
            Reason::Usage,
            "No key was given".into(),
        ));
    }
    Ok(key)
}
