//! `cargo xtask deploy-matrix`: runs the deployment tests, each on its own disposable machine.

use anyhow::Result;

use crate::{build, clean_debian, newer_caddy, tools};

/// Packages that test machines install: web servers and optional add-ons.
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
/// The packages that `cargo xtask test --all` needs. Dependencies are named too, because apt does not download those
/// that the host already has.
const USUAL_PACKAGES: [&str; 10] = [
    "caddy",
    "libecap3",
    "libltdl7",
    "libnetfilter-conntrack3",
    "libnfnetlink0",
    "nginx",
    "nginx-common",
    "squid",
    "squid-common",
    "squid-langpack",
];

/// Downloads the packages for the deployment tests of `cargo xtask test --all`. Does nothing for users other than root.
pub(crate) fn prepare_usual() -> Result<()> {
    if devenv::is_root() {
        return tools::ensure_packages(&USUAL_PACKAGES);
    }
    Ok(())
}

pub(crate) fn run() -> Result<()> {
    tools::step("packages for test machines", || {
        tools::ensure_packages(&[&PACKAGES[..], &USUAL_PACKAGES].concat())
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
    // The tests run one at a time, because each has thousands of sockets or its own systemd.
    command.args(["--", "--include-ignored", "--nocapture", "--test-threads=1"]);
    tools::run(&mut command)
}
