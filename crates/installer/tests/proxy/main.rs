//! Proxy integration tests: real web servers on isolated machines, with an existing site that must stay unaffected.
//!
//! Each test checks what an upstream server receives, and what is left after uninstalling. `dev/e2e` tests with the
//! real server as upstream. Most tests run only in `cargo xtask deploy-matrix`.

#![allow(clippy::unwrap_used, reason = "test helpers may panic")]

mod caddy;
mod docker;
mod failures;
mod files;
mod later_runs;
mod nginx;
mod odd_caddyfiles;
mod odd_sites;
mod site;
mod upstream;
mod workers;

use installer::proxy::{self, Found, Mode, Wanted};

use crate::site::DOMAIN;

/// The server's listening address.
const UPSTREAM: &str = "127.0.0.1:18080";

fn wanted(mode: Mode) -> Wanted {
    Wanted {
        domain: DOMAIN.into(),
        base_path: "/cluster".into(),
        upstream: UPSTREAM.parse().unwrap(),
        mode,
        docker_container: None,
        nginx_site_conf: None,
        earlier: None,
    }
}

fn find(wanted: &Wanted) -> Found {
    proxy::find(wanted).unwrap().expect("a proxy listens")
}
