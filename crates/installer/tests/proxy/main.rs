//! Real web servers with a site that must not notice anything, on machines of their own.
//!
//! Each test looks at what a server behind them would see, and at what is left afterwards. The server
//! itself stands behind them in `dev/e2e`. Most are for `cargo xtask deploy-matrix` alone.

#![allow(clippy::unwrap_used, reason = "the helpers of tests, too")]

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

/// Where the server listens.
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
