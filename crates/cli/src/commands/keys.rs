//! `cluster keys`: lists, creates and revokes client keys.

use shared::api::{KeyList, KeyRole, KeyRow};

use crate::listing::{self, ListArgs};
use crate::terminal::failure::Failure;
use crate::terminal::key_column::key_name;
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
            let columns = |row: &KeyRow| columns(row, &keys.parsed);
            listing::show(&args.list, "keys", &keys.json, &keys.parsed.keys, columns);
            if !args.list.is_json() {
                note_unlisted_keys(&keys.parsed);
            }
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

fn columns(row: &KeyRow, list: &KeyList) -> Vec<String> {
    let slots = match list.slots_of(Some(&row.name)) {
        0 => String::new(),
        held => format!("holds {}", output::counted(held, "slot")),
    };
    vec![
        row.name.clone(),
        row.role.to_string(),
        format!("since {}", row.created_at),
        slots,
    ]
}

/// Reports the slots of the server's own key and of removed keys, which have no row.
fn note_unlisted_keys(list: &KeyList) {
    for key in &list.slots {
        let name = output::one_line(key_name(key.name.as_deref()));
        let slots = output::counted(key.held, "slot");
        if key.revoked {
            output::err(&format!(
                "Note: the removed key {name} still holds {slots}; `cluster top` lists its jobs, and `cluster cancel JOB` ends one"
            ));
        } else if key.name.is_none() {
            output::err(&format!("Note: {name} holds {slots}"));
        }
    }
}
