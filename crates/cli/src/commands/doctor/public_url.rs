//! The check of `PUBLIC_URL`: whether devices get through to this server at that address.
//!
//! It sends no key, because the address may be wrong, and a tunnel's provider can read the traffic.

use sdk::Host;

use super::finding::Finding;
use super::probe::Probe;
use super::server::{self, ServerInfo};
use super::socket;

const FIX: &str = "start the tunnel or proxy and point it at this server, or correct PUBLIC_URL (`cluster up --public-url`)";

pub(super) fn check(public: &Host, ours: &ServerInfo) -> Finding {
    let probe = Probe::new(public);
    let begin = format!("invites begin with {public}");
    let theirs = match server::check(&probe, public) {
        Ok((_, theirs)) => theirs,
        Err(finding) => return Finding::fail(format!("{begin}, but {}", finding.seen()), FIX),
    };
    if theirs.config.job_signing_key_id != ours.config.job_signing_key_id {
        return Finding::fail(format!("{begin}, where another server responds"), FIX);
    }
    let problem = socket::check(public, probe.via())
        .into_iter()
        .find_map(|it| match it {
            Finding::Fail { seen, fix } => Some(Finding::fail(format!("{begin}, but {seen}"), fix)),
            Finding::Warn { seen, fix } => Some(Finding::warn(format!("{begin}, but {seen}"), fix)),
            Finding::Ok(_) | Finding::Skipped(_) => None,
        });
    problem.unwrap_or_else(|| Finding::ok(format!("{begin}, where this server responds")))
}
