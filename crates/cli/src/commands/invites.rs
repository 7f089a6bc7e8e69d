//! `cluster invites` and `revoke-invite`: lists and revokes invites.

use http_api::InviteRow;

use crate::connection::settings;
use crate::connection::settings::ServerArgs;
use crate::listing::{self, ListArgs};
use crate::terminal::failure::Failure;
use crate::terminal::output;

#[derive(Debug, clap::Args)]
pub(crate) struct RevokeArgs {
    /// Invite id, as listed by `cluster invites` (required)
    jti: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

pub(super) fn list(args: &ListArgs) -> Result<(), Failure> {
    let invites = args.server.client()?.invites()?;
    listing::show(
        args,
        "invites",
        &invites.json,
        &invites.parsed.invites,
        columns,
    );
    Ok(())
}

fn columns(row: &InviteRow) -> Vec<String> {
    let uses = match row.max_uses {
        None => format!("{} used", row.uses),
        Some(max) => format!("{}/{max} used", row.uses),
    };
    let notes = [
        row.label.clone(),
        row.group.as_ref().map(|it| format!("group {it}")),
    ];
    vec![
        row.jti.clone(),
        output::api_name(row.state),
        uses,
        format!("until {}", row.expires_at),
        notes.into_iter().flatten().collect::<Vec<_>>().join("  "),
    ]
}

pub(super) fn revoke(args: &RevokeArgs) -> Result<(), Failure> {
    let jti = args.jti.as_deref().ok_or_else(|| {
        Failure::message("Missing JTI, the id of an invite; `cluster invites` lists them")
    })?;
    if !settings::is_id(jti) {
        return Err(Failure::message(format!(
            "'{jti}' is not the id of an invite"
        )));
    }
    let response = args.server.client()?.revoke_invite(jti)?;
    output::out(&format!("Invite {jti}: revoked"));
    output::out(&format!("Disconnected workers: {}", response.disconnected));
    Ok(())
}
