//! `cargo xtask deploy-matrix`: the tests of the deployment on machines that they make for themselves.

use anyhow::Result;

use crate::{build, clean_debian, newer_caddy, tools};

/// What machines of the tests install: web servers, and what can be asked for beside them.
const PACKAGES: [&str; 8] = [
    "nginx",
    "caddy",
    "fail2ban",
    "fcgiwrap",
    "python3-systemd",
    "squid",
    "sudo",
    "ufw",
];
/// What those of every test run do.
const USUAL_PACKAGES: [&str; 3] = ["nginx", "caddy", "squid"];

/// Fetches what the tests of the deployment need that are in every run. Without root they are left out.
pub(crate) fn prepare_usual() -> Result<()> {
    if devenv::is_root() {
        return tools::ensure_packages(&USUAL_PACKAGES);
    }
    println!("LEFT OUT: the tests of the deployment that make machines, as only root can make one");
    Ok(())
}

/// Builds what is deployed, and deploys it in every way.
pub(crate) fn run() -> Result<()> {
    tools::step("packages for test machines", || {
        tools::ensure_packages(&PACKAGES)
    })?;
    tools::step("newer Caddy", newer_caddy::ensure)?;
    tools::step("clean Debian", clean_debian::ensure)?;
    build::for_tests()?;
    let tests = [
        "test",
        "--locked",
        "--no-fail-fast",
        "--workspace",
        "--test=proxy",
        "--test=deploy",
    ];
    let mut command = tools::cargo(tests)?;
    // Each has thousands of sockets or a systemd: one at a time.
    command.args(["--", "--nocapture", "--test-threads=1"]);
    tools::run(command.env("DEPLOY_MATRIX", "1"))
}
