//! `cluster invite`: creates an invite for workers.

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use http_api::{Connection, NetworkLinks, self_signed};
use sdk::{Client, Host};
use serde::Serialize;
use setup::qr;
use shared::group::{GroupName, LOCAL_GROUP};

use crate::connection::settings::ServerArgs;
use crate::flags;
use crate::terminal::failure::Failure;
use crate::terminal::output;

pub(super) const FOR_OTHER_DEVICES: &str = "For other devices, start `cluster up` with \
    --tunnel, with --public-url, or without --local-only. On a server of your own, set PUBLIC_URL.";
const ONLY_LOCAL_GROUP: &str = "Note: these links open only on the server's machine, because the group `local` is for \
    its own browsers. For other devices, choose another name for the group.";

#[derive(Debug, clap::Args)]
#[command(mut_args = flags::optional_value)]
pub(crate) struct InviteArgs {
    /// How long the invite is valid, 60 to 86400 seconds
    #[arg(long, value_name = "SECONDS")]
    ttl_sec: Option<String>,
    /// Make a long-lived invite, as for a poster: 1 to 365 days. Only the next long-lived one replaces it
    #[arg(long, value_name = "N", conflicts_with = "ttl_sec")]
    days: Option<String>,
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

/// The body of the request. Its numbers are as typed, even if negative, because the server applies the bounds.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Request<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl_sec: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    valid_days: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_uses: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    worker_label: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<&'a GroupName>,
}

pub(super) fn run(args: &InviteArgs) -> Result<(), Failure> {
    let body = request(args)?;
    let client = args.server.client()?;
    // Only the notes below need the list, and scripts do not get those.
    let earlier = output::is_interactive()
        .then(|| client.invites().ok())
        .flatten();
    let invite = client.invite_unchecked(&body)?;
    let links = &invite.links;
    // The response has `network` if the request went to localhost, whose links no other device can open.
    let network = invite.network.as_ref();
    let scanned = network.unwrap_or(links);
    let is_encrypted = scanned.invite_url.starts_with("https:");
    let fragment = is_encrypted
        .then(|| fingerprint_fragment(&client))
        .flatten();
    // `cluster join` trusts the server by the fingerprint, and browsers ignore it.
    let pinned = |url: &str| match fragment.as_deref().filter(|_| url.starts_with("https:")) {
        Some(fragment) => output::one_line(&format!("{url}{fragment}")),
        None => output::one_line(url),
    };
    for (label, text) in [
        ("Invite URL", Some(links.invite_url.clone())),
        ("Worker Phrase", invite.phrase_code.clone()),
        ("Phrase Invite URL", links.phrase_invite_url.clone()),
        ("Short Invite URL", links.short_invite_url.clone()),
        ("Expires At", invite.expires_at.map(|it| it.to_string())),
        ("TTL Seconds", invite.ttl_sec.map(|it| it.to_string())),
        ("Max Uses", invite.max_uses.map(|it| it.to_string())),
        ("Group", invite.group.as_ref().map(GroupName::to_string)),
    ] {
        if let Some(text) = text {
            output::out(&format!("{label}: {}", pinned(&text)));
        }
    }
    let requested_sec = body.valid_days.map(|days| days.saturating_mul(86_400));
    if let Some(mut note) = ttl_note(requested_sec.or(body.ttl_sec), invite.ttl_sec) {
        if body.ttl_sec > Some(86_400) {
            note += ". Use --days for a longer one";
        }
        output::err(&format!("Note: {note}"));
    }
    if let Some(links) = network {
        let url = pinned(shortest_url(links));
        output::out(&format!("Network Invite URL: {url}"));
    }
    let replaced = earlier.as_ref().and_then(|list| {
        list.parsed
            .replaced_by(body.group, body.valid_days.is_some())
    });
    if let Some(code) = replaced.and_then(|it| it.short_code.as_deref()) {
        output::note(&format!(
            "the earlier invite, …/j/{}, admits no more devices. Those that have joined stay",
            output::one_line(code)
        ));
    }
    let is_local_group = body.group.is_some_and(|it| it.as_str() == LOCAL_GROUP);
    match shortest_url(scanned) {
        url if is_loopback_url(url) && is_local_group => output::err(ONLY_LOCAL_GROUP),
        url if is_loopback_url(url) => output::err(&format!(
            "Note: these links open only on this machine. {FOR_OTHER_DEVICES}"
        )),
        url => output::note(&format!("the link to share is {}", pinned(url))),
    }
    for other in &invite.other_networks {
        let url = pinned(shortest_url(other));
        output::note(&format!("if that link does not open, try {url}"));
    }
    if fragment.is_some() {
        output::note(&certificate_warning());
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

/// Returns the end of the server's address, if that has the fingerprint of a self-signed certificate.
fn fingerprint_fragment(client: &Client) -> Option<String> {
    let url = client
        .get::<Connection>("/api/connection")
        .ok()?
        .pinned_url?;
    Some(url[url.find(self_signed::FINGERPRINT_MARK)?..].to_owned())
}

/// Returns a note if the server changed the requested lifetime to fit its bounds.
fn ttl_note(requested_sec: Option<i64>, given_sec: Option<u64>) -> Option<String> {
    let (requested_sec, given_sec) = requested_sec.zip(given_sec)?;
    let is_other = u64::try_from(requested_sec) != Ok(given_sec);
    is_other.then(|| {
        format!(
            "the invite is valid for {given_sec} s: the server does not allow {requested_sec} s"
        )
    })
}

/// Says what volunteers must do about a self-signed certificate, as the text of a note.
pub(super) fn certificate_warning() -> String {
    let steps = self_signed::STEPS.map(|(browser, steps)| format!("\n  {browser}: {steps}"));
    format!(
        "each device's browser will warn once that the connection is not private. {} To continue, press:{}",
        self_signed::MEANING,
        steps.concat()
    )
}

pub(super) fn is_loopback_url(url: &str) -> bool {
    url.parse().is_ok_and(|url: Host| url.is_here())
}

fn request(args: &InviteArgs) -> Result<Request<'_>, Failure> {
    let integer =
        |flag: &str, typed: Option<&str>| typed.map(|_| flags::integer(flag, typed)).transpose();
    Ok(Request {
        ttl_sec: integer("ttl-sec", args.ttl_sec.as_deref())?,
        valid_days: integer("days", args.days.as_deref())?,
        max_uses: integer("max-uses", args.max_uses.as_deref())?,
        worker_label: args.label.as_deref(),
        group: args.group.as_ref(),
    })
}

/// Returns the invite's shortest link, whose QR code has the largest modules and is easiest to scan.
pub(super) fn shortest_url(links: &NetworkLinks) -> &str {
    let short = links.short_invite_url.as_deref();
    let short = short.or(links.phrase_invite_url.as_deref());
    short.unwrap_or(&links.invite_url)
}

fn terminal_qr(links: &NetworkLinks) -> Result<String, Failure> {
    qr::terminal(shortest_url(links))
        .map_err(|error| Failure::message(format!("Cannot make a QR code: {error}")))
}

fn write_png(links: &NetworkLinks, path: &Path) -> Result<PathBuf, Failure> {
    let png = links
        .invite_qr_data_url
        .as_deref()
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
        let note = ttl_note(Some(5), Some(60)).unwrap();
        assert_eq!(
            note,
            "the invite is valid for 60 s: the server does not allow 5 s"
        );
        assert_eq!(ttl_note(Some(60), Some(60)), None);
        assert_eq!(ttl_note(None, Some(3600)), None);
        for (url, is_none) in [
            ("http://127.0.0.1:8080/j/k7m2xqa", true),
            ("http://localhost/p/lamp-river", true),
            ("http://192.168.1.5:8080/j/k7m2xqa", false),
        ] {
            assert_eq!(is_loopback_url(url), is_none, "{url}");
        }
    }
}
