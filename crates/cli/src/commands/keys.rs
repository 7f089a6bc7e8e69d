//! `cluster keys`: lists, creates and revokes client keys.

use shared::api::{KeyRole, KeyRow};

use crate::listing::{self, ListArgs};
use crate::terminal::failure::Failure;
use crate::terminal::output;

#[derive(Debug, clap::Args)]
pub(crate) struct KeysArgs {
    /// add or remove; omit it to list the keys
    action: Option<String>,
    /// Name of the key, such as room-3
    name: Option<String>,
    /// Role of a new key: read (view jobs and workers), submit (also run its own jobs) or admin [default: submit]
    #[arg(long)]
    role: Option<String>,
    #[command(flatten)]
    list: ListArgs,
}

pub(super) fn run(args: &KeysArgs) -> Result<(), Failure> {
    let client = args.list.server.client()?;
    match (args.action.as_deref(), args.name.as_deref()) {
        (None, _) => {
            let keys = client.keys()?;
            listing::show(&args.list, "keys", &keys.json, &keys.parsed.keys, columns);
            Ok(())
        }
        (Some("add"), Some(name)) => {
            let created = client.add_key(name, role(args)?)?;
            if args.list.is_json() {
                output::json(&created.json);
                return Ok(());
            }
            output::err(&format!(
                "The key of {name}, which is shown only now. Its holder can save it with `cluster login --host {}`:",
                client.host()
            ));
            output::out(&created.parsed.key);
            Ok(())
        }
        (Some("remove"), Some(name)) => {
            client.remove_key(name)?;
            output::out(&format!("Key {name}: removed"));
            Ok(())
        }
        (Some("add" | "remove"), None) => Err(Failure::usage(
            "Missing NAME, the name of the key: cluster keys add room-3",
        )),
        (Some(other), _) => Err(Failure::usage(format!(
            "'{other}' is not an action for keys: use add or remove"
        ))),
    }
}

fn role(args: &KeysArgs) -> Result<KeyRole, Failure> {
    let role = args.role.as_deref().unwrap_or("submit");
    role.parse()
        .map_err(|error| Failure::usage(format!("--role {error}")))
}

fn columns(row: &KeyRow) -> Vec<String> {
    vec![
        row.name.clone(),
        row.role.to_string(),
        format!("since {}", row.created_at),
    ]
}
