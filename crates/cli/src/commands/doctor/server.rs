//! The server and database checks, including the base path.

use http_api::{Health, PublicConfig, check_server_revision};
use sdk::{Host, Reply};

use super::finding::Finding;
use crate::commands::doctor::probe::Probe;
use crate::commands::doctor::unexpected;

/// The server's first responses, which later checks reuse.
#[derive(Debug)]
pub(super) struct ServerInfo {
    pub(super) health: Health,
    pub(super) config: PublicConfig,
    /// The `/health` response, for its timing and Date header.
    pub(super) response: Reply,
}

/// Checks that the server is reachable. `/health` alone is not enough, since it also responds outside `BASE_PATH`.
pub(super) fn check(probe: &Probe, host: &Host) -> Result<(Finding, ServerInfo), Finding> {
    let response = probe.get("/health", &[])?;
    let health: Health = match unexpected::read(&response, host) {
        Ok(health) => health,
        Err(_) if is_wrong_base_path(&response) => return Err(diagnose_base_path(probe, host)),
        Err(finding) => return Err(finding),
    };
    let config = probe.get("/api/public-config", &[])?;
    if is_wrong_base_path(&config) {
        return Err(diagnose_base_path(probe, host));
    }
    if let Err(mismatch) = check_server_revision(&unexpected::read(&config, host)?) {
        return Err(Finding::fail(
            mismatch,
            "`cluster --version` and `cluster-server --version` show the releases",
        ));
    }
    let config: PublicConfig = unexpected::read(&config, host)?;
    let seen = format!("{host} answers in {} ms", response.took.as_millis());
    let info = ServerInfo {
        health,
        config,
        response,
    };
    Ok((Finding::ok(seen), info))
}

/// Replaces the diagnosis of the default address, which was only tried because the local cluster has stopped.
pub(super) fn stopped_cluster(at_default_address: &Finding) -> Finding {
    Finding::fail(
        format!(
            "the local cluster is not running, and {}",
            at_default_address.seen()
        ),
        "start it with `cluster up`; for another server, use `cluster login` or --host",
    )
}

/// Checks with `/readyz` that the server can store jobs.
pub(super) fn check_store(probe: &Probe, host: &Host) -> Finding {
    let response = match probe.get("/readyz", &[]) {
        Ok(response) => response,
        Err(finding) => return finding,
    };
    if let Some(error) = response.error().filter(|_| response.status == 503) {
        return Finding::fail(
            format!("the server is not accepting jobs: {error}"),
            "see its log, and the space and permissions of its DATA_DIR",
        );
    }
    match unexpected::read::<Health>(&response, host) {
        Ok(_) => Finding::ok("ready: jobs are accepted and stored"),
        Err(finding) => finding,
    }
}

/// Returns whether the response is a Cluster server's own 404, which suggests a wrong base path.
fn is_wrong_base_path(response: &Reply) -> bool {
    response.status == 404 && response.error().is_some()
}

/// Diagnoses a wrong base path. A server with `BASE_PATH` redirects its root to that path.
fn diagnose_base_path(probe: &Probe, host: &Host) -> Finding {
    let (root, base) = (host.origin(), host.base_path());
    let twice = probe.get(&format!("{base}/api/public-config"), &[]);
    let is_cut_off = twice.is_ok_and(|response| response.json::<PublicConfig>().is_some());
    if !base.is_empty() && is_cut_off {
        return Finding::fail(
            format!("a proxy takes {base} off the path, below which the server is (BASE_PATH)"),
            "let it pass the path on as it is: in nginx `proxy_pass http://ADDRESS;` without a slash or path behind the \
             address, in Caddy `handle` instead of `handle_path`",
        );
    }
    let seen = format!("{root} answers, but not below {}/", host.base_path());
    let led = probe.get_url(&format!("{root}/"), &[]);
    let base = led
        .ok()
        .and_then(|response| response.redirect().map(str::to_owned));
    match base.filter(|base| base.starts_with('/') && !base.ends_with("/client")) {
        Some(base) => Finding::fail(seen, format!("--host {root}{base}")),
        None if host.base_path().is_empty() => Finding::fail(
            seen,
            "set --host to the address with the server's BASE_PATH",
        ),
        None => Finding::fail(
            seen,
            format!(
                "--host {root}, or let the server's BASE_PATH be {}",
                host.base_path()
            ),
        ),
    }
}
