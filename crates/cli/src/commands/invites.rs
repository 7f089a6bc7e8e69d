//! `cluster invites` and `revoke-invite`: who may come, and who no more.

use clap::Command;
use serde_json::Value;

use crate::entry::{Entry, named, with_server};
use crate::failure::Failure;
use crate::listing::{self, text};
use crate::typed::Typed;
use crate::{output, settings};

pub(super) const INVITES: Entry = Entry {
    define: || {
        listing::command("invites", "Lists invites, the newest first")
            .after_help("Example: cluster invites")
    },
    run: |args| {
        let invites = settings::server(args)?.invites()?;
        listing::show(args, &invites, "/invites", columns);
        Ok(())
    },
};

pub(super) const REVOKE_INVITE: Entry = Entry {
    define: || {
        let help = "Its id, as `cluster invites` lists it (required)";
        with_server(
            Command::new("revoke-invite")
                .about("Withdraws an invite and disconnects who came by it")
                .arg(named("jti", "JTI", help)),
        )
        .after_help("Example: cluster revoke-invite 5f0c2a7e-91d4-4b08-8c3f-7a6b1d2e4f50")
    },
    run: revoke,
};

fn columns(row: &Value) -> Vec<String> {
    let uses = match row["maxUses"].as_u64() {
        None => format!("{} used", row["uses"]),
        Some(most) => format!("{}/{most} used", row["uses"]),
    };
    vec![
        text(&row["jti"]).into(),
        text(&row["state"]).into(),
        uses,
        format!("until {}", text(&row["expiresAt"])),
        text(&row["label"]).into(),
    ]
}

fn revoke(args: &Typed) -> Result<(), Failure> {
    let jti = args.flag("jti").ok_or_else(|| {
        Failure::message("Missing JTI, the id of an invite; `cluster invites` lists them")
    })?;
    if !settings::is_id(jti) {
        return Err(Failure::message(format!(
            "'{jti}' is not the id of an invite"
        )));
    }
    let answer: Value = settings::server(args)?.revoke_invite(jti)?;
    output::out(&format!("Invite {jti}: revoked"));
    output::out(&format!("Disconnected workers: {}", answer["disconnected"]));
    Ok(())
}
