//! `cluster keys`: who has which key, a new one, and no more of one.

use serde_json::Value;
use shared::api::KeyRole;

use crate::entry::{Entry, named, option};
use crate::failure::Failure;
use crate::listing::{self, text};
use crate::typed::Typed;
use crate::{output, settings};

pub(super) const KEYS: Entry = Entry {
    define: || {
        let about = "Lists the keys that people were given, makes one (add NAME) or takes it back (remove NAME)";
        let role = "What a new key is good for: read sees everything, submit also has jobs of its own, admin does everything [default: submit]";
        listing::command("keys", about)
            .arg(named(
                "action",
                "ACTION",
                "add or remove; without it they are listed",
            ))
            .arg(named("name", "NAME", "Whose key it is, such as room-3"))
            .arg(option("role", "ROLE", role))
            .after_help("Example: cluster keys add room-3 --role submit")
    },
    run,
};

fn run(args: &Typed) -> Result<(), Failure> {
    let client = settings::server(args)?;
    match (args.flag("action"), args.flag("name")) {
        (None, _) => {
            listing::show(args, &client.keys()?, "/keys", columns);
            Ok(())
        }
        (Some("add"), Some(name)) => {
            let created: Value = client.add_key(name, role(args)?)?;
            if args.is_set("json") {
                output::json(&created);
                return Ok(());
            }
            output::err(&format!(
                "The key of {name}, which is shown only now. Its holder keeps it with `cluster login --host {}`:",
                client.host()
            ));
            output::out(text(&created["key"]));
            Ok(())
        }
        (Some("remove"), Some(name)) => {
            client.remove_key(name)?;
            output::out(&format!("Key {name}: removed"));
            Ok(())
        }
        (Some("add" | "remove"), None) => Err(Failure::usage(
            "Missing NAME, whose key it is: cluster keys add room-3",
        )),
        (Some(other), _) => Err(Failure::usage(format!(
            "'{other}' can not be done with keys: take add or remove"
        ))),
    }
}

fn role(args: &Typed) -> Result<KeyRole, Failure> {
    let role = args.flag("role").unwrap_or("submit");
    role.parse()
        .map_err(|error| Failure::usage(format!("--role {error}")))
}

fn columns(row: &Value) -> Vec<String> {
    vec![
        text(&row["name"]).into(),
        text(&row["role"]).into(),
        format!("since {}", text(&row["createdAt"])),
    ]
}
