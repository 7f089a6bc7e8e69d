//! `cluster keys`: lists, creates and revokes client keys.

mod gradebook;
mod key_file;
mod name_list;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use http_api::{Connection, KeyCreated, KeyList, KeyRole, KeyRow, parse_key_name, self_signed};
use sdk::views::WithJson;
use sdk::{CallError, Client};

use crate::commands::invite::{FOR_OTHER_DEVICES, certificate_warning, is_loopback_url};
use crate::listing::{self, ListArgs};
use crate::terminal::failure::Failure;
use crate::terminal::key_column::key_name;
use crate::terminal::{interrupt, output};
use key_file::KeyFile;
use name_list::NameListArgs;

#[derive(Debug, clap::Args)]
pub(crate) struct KeysArgs {
    /// add or remove; omit it to list the keys
    action: Option<String>,
    /// Name of the key, such as room-3 or "Emma Rossi"
    name: Option<String>,
    /// Role of a new key: read (view jobs and workers), submit (also run its own jobs) or admin [default: submit]
    #[arg(long)]
    role: Option<String>,
    /// With add: a list of names, one on each line, or in a column of a CSV or XLSX file. Each name gets a key
    #[arg(long, value_name = "PATH", requires = "output", conflicts_with_all = ["name", "json"])]
    input: Option<PathBuf>,
    /// The new file for the names and keys of --input: a table if it ends in .csv, else lines of text
    #[arg(long, value_name = "PATH", requires = "input")]
    output: Option<PathBuf>,
    #[command(flatten)]
    reading: NameListArgs,
    #[command(flatten)]
    list: ListArgs,
}

pub(super) fn run(args: &KeysArgs) -> Result<(), Failure> {
    let client = args.list.server.client()?;
    if let Some((input, output)) = args.input.as_ref().zip(args.output.as_ref()) {
        return match args.action.as_deref() {
            Some("add") => add_all(&client, &args.reading.read(input)?, role(args)?, output),
            _ => Err(Failure::usage(
                "--input is for new keys: cluster keys add --input students.txt --output keys.csv",
            )),
        };
    }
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
            let is_json = args.list.is_json();
            add_one(&client, name, role(args)?, |created| {
                let text = if is_json {
                    output::json_text(&created.json)
                } else {
                    output::err(&format!("The key of {name}, which is shown only now:"));
                    created.parsed.key.clone()
                };
                output::try_out(&text).map_err(|error| {
                    Failure::message(format!("Cannot write the key, so it was not kept: {error}"))
                })
            })?;
            if !is_json {
                print_how_to_sign_in(&client, "Its holder");
            }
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

/// Creates a key for each name, and writes them to a new file. No key is created unless all names are free.
fn add_all(client: &Client, typed: &[String], role: KeyRole, path: &Path) -> Result<(), Failure> {
    let names = new_names(typed, &client.keys()?.parsed.keys)?;
    interrupt::notice()?;
    let mut file = KeyFile::create(path)?;
    for (done, name) in names.iter().enumerate() {
        let write = |created: &WithJson<KeyCreated>| file.append(name, &created.parsed.key);
        let Err(failure) = interrupt::check().and_then(|()| add_one(client, name, role, write))
        else {
            continue;
        };
        match done {
            0 => file.discard(),
            _ => output::err(&format!(
                "Only the names before {name} have keys, which are in {}. Add the others with a shorter list and another --output.",
                path.display()
            )),
        }
        return Err(failure);
    }
    let whom = match names.as_slice() {
        [first, .., last] => format!("from {first} to {last}"),
        all => format!("for {}", all.concat()),
    };
    output::out(&format!(
        "Wrote {} to {}, {whom}.",
        output::counted(names.len() as u64, "key"),
        path.display()
    ));
    output::err("The server cannot show them again. Send each person only their own key.");
    print_how_to_sign_in(client, "Each person");
    Ok(())
}

/// Creates a key and writes it out. A key that may exist but was not written is revoked.
fn add_one(
    client: &Client,
    name: &str,
    role: KeyRole,
    write: impl FnOnce(&WithJson<KeyCreated>) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let failure = match client.add_key(name, role) {
        Ok(created) => match write(&created) {
            Ok(()) => return Ok(()),
            Err(failure) => failure,
        },
        // The name may be that of somebody else's key.
        Err(error @ CallError::Rejected { status, .. }) if status.is_client_error() => {
            return Err(error.into());
        }
        Err(error) => error.into(),
    };
    match client.remove_key(name) {
        Ok(()) => {}
        Err(CallError::Rejected { status, .. }) if status == 404 => {}
        Err(_) => output::err(&format!(
            "Note: {name} may have a key that nobody knows. Revoke it with `cluster keys remove {}`.",
            output::shell_quoted(name)
        )),
    }
    Err(failure)
}

/// Returns the names as the server will store them, or all that is wrong with them. Names that differ only in their
/// capitals are taken for the same person.
fn new_names(typed: &[String], existing: &[KeyRow]) -> Result<Vec<String>, Failure> {
    let taken = BTreeSet::from_iter(existing.iter().map(|it| it.name.to_lowercase()));
    let (mut names, mut seen, mut problems) = (Vec::new(), BTreeSet::new(), Vec::new());
    for typed in typed {
        let problem = match parse_key_name(typed) {
            Err(error) => format!("is no valid name: a name {error}"),
            Ok(name) if !seen.insert(name.to_lowercase()) => {
                "is in the list more than once: remove one, or add an initial or a number".into()
            }
            Ok(name) if taken.contains(&name.to_lowercase()) => format!(
                "has a key already: take the name off the list, or run `cluster keys remove {}`",
                output::shell_quoted(&name)
            ),
            Ok(name) => {
                names.push(name);
                continue;
            }
        };
        problems.push(output::one_line(&format!("'{typed}' {problem}")));
    }
    if existing.len() + names.len() > KeyList::MAX_KEYS {
        problems.push(format!(
            "The list has {} new names, but a server has at most {} keys, and this one has {}",
            names.len(),
            KeyList::MAX_KEYS,
            existing.len()
        ));
    }
    match problems.is_empty() {
        true => Ok(names),
        false => Err(Failure::message(format!(
            "No key was created:\n  {}",
            problems.join("\n  ")
        ))),
    }
}

/// Prints how `who` uses a key, with an address that works on other computers.
fn print_how_to_sign_in(client: &Client, who: &str) {
    let url = match client.get::<Connection>("/api/connection") {
        // Behind a proxy that it does not trust, the server knows its address less well than this client.
        Ok(it) if it.is_public_url || client.host().is_here() => it.address_for_keys().to_owned(),
        Ok(Connection {
            pinned_url: Some(url),
            ..
        }) if client.host().is_plain() => url,
        Ok(_) | Err(_) => client.host().address(),
    };
    let url = output::one_line(&url);
    output::err(&format!(
        "{who} signs in at {}, or runs `cluster login --host {url}`.",
        self_signed::dashboard_of(&url)
    ));
    if is_loopback_url(&url) {
        output::err(&format!(
            "Note: that address opens only on this machine. {FOR_OTHER_DEVICES}"
        ));
    } else if url.contains(self_signed::FINGERPRINT_MARK) {
        output::err(&format!("Note: {}", certificate_warning()));
    } else if url.starts_with("http:") {
        output::err(
            "Note: that address is not encrypted, so the command and the clients refuse to send a key to it. Let its \
             proxy serve HTTPS.",
        );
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

/// Reports the slots of the server's own key, and the slots and storage of removed keys, which have no row.
fn note_unlisted_keys(list: &KeyList) {
    for key in list.storage.iter().filter(|it| it.revoked) {
        let name = output::one_line(key_name(key.name.as_deref()));
        output::err(&format!(
            "Note: the removed key {name} still takes {} of storage; `cluster jobs --search {}` lists its jobs, and `cluster delete JOB` deletes one",
            http_api::byte_size::bytes(key.used_bytes),
            output::shell_quoted(&name)
        ));
    }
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
