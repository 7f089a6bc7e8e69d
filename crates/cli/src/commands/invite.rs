//! `cluster invite`: creates an invite for workers.

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use sdk::Host;
use serde_json::{Map, Value};
use shared::group::GroupName;
use shared::qr;

use crate::connection::groups;
use crate::connection::settings::ServerArgs;
use crate::flags;
use crate::terminal::failure::Failure;
use crate::terminal::output;

#[derive(Debug, clap::Args)]
#[command(mut_args = flags::optional_value)]
pub(crate) struct InviteArgs {
    /// How long the invite is valid, 60 to 86400 seconds
    #[arg(long, value_name = "SECONDS")]
    ttl_sec: Option<String>,
    /// A label of up to 64 characters
    #[arg(long)]
    label: Option<String>,
    /// Maximum number of workers that can use it [default: unlimited]
    #[arg(long, value_name = "N")]
    max_uses: Option<String>,
    /// Put the devices that use it into this group; it replaces only that group's previous invite
    #[arg(long, value_name = "NAME")]
    group: Option<GroupName>,
    /// Print a QR code
    #[arg(long, value_parser = flags::truthy)]
    qr: Option<bool>,
    /// Write the QR code to this PNG file
    #[arg(long, value_name = "PATH")]
    qr_file: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

pub(super) fn run(args: &InviteArgs) -> Result<(), Failure> {
    let body = request(args)?;
    let client = args.server.client()?;
    if args.group.is_some() {
        groups::list(&client)?;
    }
    let invite: Value = client.invite(&body)?;
    for (label, field) in [
        ("Invite URL", "inviteUrl"),
        ("Worker Phrase", "phraseCode"),
        ("Phrase Invite URL", "phraseInviteUrl"),
        ("Short Invite URL", "shortInviteUrl"),
        ("Expires At", "expiresAt"),
        ("TTL Seconds", "ttlSec"),
        ("Max Uses", "maxUses"),
        ("Group", "group"),
    ] {
        let value = &invite[field];
        if let Some(text) = value.as_str() {
            output::out(&format!("{label}: {}", output::one_line(text)));
        } else if !value.is_null() {
            output::out(&format!("{label}: {value}"));
        }
    }
    if let Some(note) = ttl_note(&body["ttlSec"], &invite["ttlSec"]) {
        output::note(&note);
    }
    // The response has `network` if the request went to localhost, whose links no other device can open.
    let network = Some(&invite["network"]).filter(|links| links.is_object());
    if let Some(links) = network {
        let url = output::one_line(shortest_url(links));
        output::out(&format!("Network Invite URL: {url}"));
    }
    let scanned = network.unwrap_or(&invite);
    let is_scanned = args.qr == Some(true) || args.qr_file.is_some();
    if is_scanned && is_loopback_url(shortest_url(scanned)) {
        output::note(
            "this QR code points to localhost, so other devices cannot use it. Use an address that others can reach, such as \
             --host http://192.168.1.5:8080",
        );
    }
    if args.qr == Some(true) {
        output::picture(&terminal_qr(scanned)?);
    }
    if let Some(path) = args.qr_file.as_deref() {
        let written = write_png(scanned, Path::new(path))?;
        output::out(&format!("QR PNG: {}", written.display()));
    }
    Ok(())
}

/// Returns a note if the server changed the requested lifetime to fit its bounds.
fn ttl_note(requested_sec: &Value, given_sec: &Value) -> Option<String> {
    let is_other = requested_sec.is_number() && given_sec.is_number() && requested_sec != given_sec;
    is_other.then(|| {
        format!(
            "the invite is valid for {given_sec} s: the server does not allow {requested_sec} s"
        )
    })
}

pub(super) fn is_loopback_url(url: &str) -> bool {
    url.parse().is_ok_and(|url: Host| url.is_here())
}

fn request(args: &InviteArgs) -> Result<Value, Failure> {
    let mut body = Map::new();
    if args.ttl_sec.is_some() {
        body.insert(
            "ttlSec".into(),
            flags::integer("ttl-sec", args.ttl_sec.as_deref())?.into(),
        );
    }
    if args.max_uses.is_some() {
        body.insert(
            "maxUses".into(),
            flags::integer("max-uses", args.max_uses.as_deref())?.into(),
        );
    }
    if let Some(label) = args.label.as_deref() {
        body.insert("workerLabel".into(), label.into());
    }
    if let Some(group) = &args.group {
        body.insert("group".into(), group.as_str().into());
    }
    Ok(Value::Object(body))
}

/// Returns the invite's shortest link, whose QR code has the largest modules and is easiest to scan.
fn shortest_url(invite: &Value) -> &str {
    ["shortInviteUrl", "phraseInviteUrl", "inviteUrl"]
        .iter()
        .find_map(|field| invite[field].as_str())
        .unwrap_or_default()
}

fn terminal_qr(invite: &Value) -> Result<String, Failure> {
    qr::terminal(shortest_url(invite))
        .map_err(|error| Failure::message(format!("Cannot make a QR code: {error}")))
}

fn write_png(invite: &Value, path: &Path) -> Result<PathBuf, Failure> {
    let png = invite["inviteQrDataUrl"]
        .as_str()
        .and_then(|url| url.strip_prefix("data:image/png;base64,"))
        .and_then(|text| BASE64.decode(text).ok())
        .ok_or_else(|| Failure::message("The server sent no QR code"))?;
    let written = std::fs::write(path, png).and_then(|()| std::path::absolute(path));
    written.map_err(|error| {
        Failure::message(format!(
            "Cannot write QR code to '{}': {error}",
            path.display()
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_ttl_and_loopback_links_are_detected() {
        let note = ttl_note(&5.into(), &60.into()).unwrap();
        assert_eq!(
            note,
            "the invite is valid for 60 s: the server does not allow 5 s"
        );
        assert_eq!(ttl_note(&60.into(), &60.into()), None);
        assert_eq!(ttl_note(&Value::Null, &3600.into()), None);
        for (url, is_none) in [
            ("http://127.0.0.1:8080/j/k7m2xqa", true),
            ("http://localhost/p/lamp-river", true),
            ("http://192.168.1.5:8080/j/k7m2xqa", false),
        ] {
            assert_eq!(is_loopback_url(url), is_none, "{url}");
        }
    }
}
