//! Health checks of an installation from a user's point of view.
//!
//! The same checks run twice: directly, and through the reverse proxy, which must forward upgrades, streams, host names
//! and client addresses. `cluster doctor` checks more, from any machine.

mod site;
mod socket;

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use http_api::Connection;
use sdk::Reply;
use serde::de::{DeserializeOwned, IgnoredAny};
use setup::secrets::PUBLIC_KEY;

use crate::env_file::EnvFile;

pub(crate) use site::Site;

/// Timeout for a server to become healthy after a change.
const TIMEOUT: Duration = Duration::from_secs(6);
/// The server sends its events a second apart; buffered events arrive together.
const EVENTS_APART: Duration = Duration::from_millis(300);
/// A spoofed client address, from the documentation range (RFC 5737).
const FORGED: &str = "203.0.113.7";

/// Interval between checks of an unhealthy server.
const PAUSE: Duration = Duration::from_millis(250);

/// Repeats the checks until they pass, because a web server briefly keeps its old configuration after a reload.
pub(crate) fn wait_for(site: &Site, env: &EnvFile) -> Result<String> {
    let start = Instant::now();
    loop {
        match check(site, env) {
            Err(_) if start.elapsed() < TIMEOUT => thread::sleep(PAUSE),
            found => return found,
        }
    }
}

/// Runs all checks, the most basic first, so that the first failure names the root cause. Returns a summary for the
/// report.
fn check(site: &Site, env: &EnvFile) -> Result<String> {
    let (key, _) = env.client_key().context("there is no API key")?;
    let bearer = format!("Bearer {key}");
    let ready = site.get("/readyz", &[])?;
    json_of::<IgnoredAny>(&ready, "the server is not ready")?;
    check_signing_key(site, env)?;
    let accepted = site.get("/api/auth/check", &[("authorization", &bearer)])?;
    json_of::<IgnoredAny>(
        &accepted,
        "the API key was rejected; check that the web server forwards the Authorization header",
    )?;
    let assets = check_pages(site)?;
    check_address(site, &bearer)?;
    socket::check(site).context("workers cannot connect")?;
    let apart = site.time_between_events("/api/connection/stream", &bearer);
    let apart = apart.context("events do not arrive")?;
    ensure!(
        apart >= EVENTS_APART,
        "events are delayed: disable response buffering in the web server"
    );
    Ok(format!(
        "API key, {assets} page assets, WebSocket and events work at {}",
        site.url()
    ))
}

fn check_signing_key(site: &Site, env: &EnvFile) -> Result<()> {
    let config = site.get("/api/public-config", &[])?;
    // After a rollback, the server may be of another API revision.
    let config: serde_json::Value =
        json_of(&config, "cannot read the server's public signing key")?;
    ensure!(
        config["jobSigningPublicKeySpkiB64"].as_str() == env.get(PUBLIC_KEY),
        "another cluster server answers at {}: its signing key is not the one in .env",
        site.url()
    );
    Ok(())
}

/// Checks that the worker page and its assets load under the base path. Returns the number of assets.
fn check_pages(site: &Site) -> Result<usize> {
    let page = site.get("/worker", &[])?;
    ensure!(
        page.status == 200
            && page
                .text()
                .contains(&format!("<base href=\"{}/\"", site.base_path())),
        "{}/worker is not the worker page: got {}",
        site.url(),
        shown(&page)
    );
    let text = page.text();
    let names = quoted_assets(&text);
    ensure!(!names.is_empty(), "the worker page references no assets");
    for name in &names {
        let asset = site.get(&format!("/{name}"), &[])?;
        ensure!(
            asset.status == 200,
            "cannot load the worker page asset {}/{name}: got {}",
            site.url(),
            shown(&asset)
        );
    }
    Ok(names.len())
}

/// Returns the distinct quoted strings that start with `assets/`.
fn quoted_assets(page: &str) -> Vec<&str> {
    let quoted = page.split('"').filter(|text| text.starts_with("assets/"));
    let mut names: Vec<&str> = quoted.collect();
    names.sort_unstable();
    names.dedup();
    names
}

/// Checks that the proxy's headers and `TRUST_PROXY` agree. Otherwise all clients would share one address for rate
/// limits, or could spoof theirs.
fn check_address(site: &Site, bearer: &str) -> Result<()> {
    let headers = [("authorization", bearer), ("x-forwarded-for", FORGED)];
    let seen = site.get("/api/connection", &headers)?;
    let seen: Connection = json_of(&seen, "cannot read the server's connection report")?;
    if site.is_direct() {
        return Ok(());
    }
    ensure!(
        seen.client.to_string() != FORGED,
        "clients can spoof their address: make the web server set or append to X-Forwarded-For, and keep TRUST_PROXY=1 for one proxy"
    );
    ensure!(
        seen.is_peer_trusted && seen.forwarded.contains_key("x-forwarded-for"),
        "the server does not see client addresses: the web server must set X-Forwarded-For, and TRUST_PROXY must be 1"
    );
    let url = seen.url.as_str();
    ensure!(
        url == site.url(),
        "invites would lead to {url} instead of {}: make the web server forward Host and X-Forwarded-Proto",
        site.url()
    );
    Ok(())
}

/// Returns the JSON body of a 200 response, or an error that starts with `otherwise`.
fn json_of<T: DeserializeOwned>(response: &Reply, otherwise: &str) -> Result<T> {
    let status = response.status.as_u16();
    match (response.json().filter(|_| status == 200), response.error()) {
        (Some(parsed), _) => Ok(parsed),
        (None, Some(error)) => bail!("{otherwise} (status {status}: {error})"),
        (None, None) => bail!("{otherwise} ({} came instead)", shown(response)),
    }
}

/// Describes a response by its status, its `Server` header and the start of its body.
fn shown(response: &Reply) -> String {
    let text = response.text();
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let start: String = words
        .chars()
        .filter(|c| !c.is_control())
        .take(100)
        .collect();
    let program = response
        .header("server")
        .unwrap_or("an unidentified program");
    format!("status {} of {program}: {start}", response.status.as_u16())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_assets_are_extracted_without_duplicates() {
        let page =
            r#"<link href="assets/a.css"><script src="assets/b.js"></script> "assets/b.js" "x""#;
        assert_eq!(quoted_assets(page), ["assets/a.css", "assets/b.js"]);
    }
}
