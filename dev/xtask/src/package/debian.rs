//! The Debian package: both programs and a systemd service.

// The package shares its file layout with the tarball. cargo-deb would need a second copy of it.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::Staging;
use super::layout::{SERVER, lay_out};
use crate::package::glibc;
use crate::tools;

/// The operator's settings file, which upgrades preserve.
const SETTINGS: &str = "/etc/cluster-server.env";

/// The maintainer scripts, which manage the service on installation and removal as Debian's own packages do.
///
/// Graphviz has a program `cluster` too. The diversions rename that one, whichever package is installed first.
const SCRIPTS: [(&str, &str); 4] = [
    (
        "preinst",
        r#"
if [ "$1" = install ] || [ "$1" = upgrade ]; then
    divert --add
    if [ -e "$DPKG_ROOT/usr/bin/cluster.graphviz" ]; then
        echo "Graphviz's program cluster is called cluster.graphviz while cluster-server is installed."
    fi
fi
"#,
    ),
    (
        "postinst",
        r#"
if [ "$1" = configure ]; then
    deb-systemd-helper unmask cluster-server.service > /dev/null || true
    if deb-systemd-helper --quiet was-enabled cluster-server.service; then
        deb-systemd-helper enable cluster-server.service > /dev/null || true
    else
        deb-systemd-helper update-state cluster-server.service > /dev/null || true
    fi
    if [ -d "$DPKG_ROOT/run/systemd/system" ]; then
        systemctl daemon-reload || true
        deb-systemd-invoke "${2:+re}start" cluster-server.service || true
    fi
fi
"#,
    ),
    (
        "prerm",
        r#"
if [ "$1" = remove ] && [ -d "$DPKG_ROOT/run/systemd/system" ]; then
    deb-systemd-invoke stop cluster-server.service || true
fi
"#,
    ),
    (
        "postrm",
        r#"
if [ -d "$DPKG_ROOT/run/systemd/system" ]; then
    systemctl daemon-reload || true
fi
if [ "$1" = remove ] || [ "$1" = abort-install ] || [ "$1" = disappear ]; then
    divert --remove
fi
if [ "$1" = purge ]; then
    deb-systemd-helper purge cluster-server.service > /dev/null || true
    rm -rf "$DPKG_ROOT/var/lib/private/cluster-server" "$DPKG_ROOT/var/lib/cluster-server"
fi
"#,
    ),
];

const SCRIPT_START: &str = r#"#!/bin/sh
set -e

divert() {
    dpkg-divert --quiet --package cluster-server --rename --divert /usr/bin/cluster.graphviz "$1" /usr/bin/cluster
    dpkg-divert --quiet --package cluster-server --rename \
        --divert /usr/share/man/man1/cluster.graphviz.1.gz "$1" /usr/share/man/man1/cluster.1.gz
}
"#;

/// Packs `cluster-server_<version>_<architecture>.deb`.
pub(super) fn pack(staging: &Staging<'_>) -> Result<()> {
    if !tools::is_installed("dpkg-deb") {
        println!("LEFT OUT: the Debian package, as there is no dpkg-deb here");
        return Ok(());
    }
    let files = &staging.files;
    let usr = files.join("usr");
    lay_out(staging.programs, "/usr", &usr)?;
    // Debian's zsh looks for completions in `vendor-completions`.
    let zsh = usr.join("share/zsh");
    fs::rename(zsh.join("site-functions"), zsh.join("vendor-completions"))?;

    let server = usr.join("bin").join(SERVER);
    let settings = files.join(SETTINGS.trim_start_matches('/'));
    fs::create_dir_all(settings.parent().context("a file in a directory")?)?;
    fs::write(
        &settings,
        stdout_of(Command::new(&server).arg("env-example"))?,
    )?;
    // The settings file may contain secrets.
    fs::set_permissions(&settings, PermissionsExt::from_mode(0o600))?;

    let about = files.join("DEBIAN");
    fs::create_dir(&about)?;
    let architecture = stdout_of(Command::new("dpkg").arg("--print-architecture"))?;
    let architecture = architecture.trim();
    fs::write(about.join("control"), control(&server, architecture)?)?;
    fs::write(about.join("conffiles"), format!("{SETTINGS}\n"))?;
    for (name, script) in SCRIPTS {
        let file = about.join(name);
        fs::write(&file, [SCRIPT_START, script].concat())?;
        fs::set_permissions(&file, PermissionsExt::from_mode(0o755))?;
    }

    let version = env!("CARGO_PKG_VERSION");
    let package = format!("{SERVER}_{version}_{architecture}.deb");
    let package = staging.output_dir.join(package);
    let mut build = Command::new("dpkg-deb");
    build.args(["--root-owner-group", "--build"]);
    tools::run(build.args([files, &package]))
}

fn control(server: &Path, architecture: &str) -> Result<String> {
    Ok(format!(
        "\
Package: {SERVER}
Version: {}
Architecture: {architecture}
Maintainer: Cluster
Depends: libc6 (>= 2.{}), libgcc-s1
Section: net
Priority: optional
Description: computer made of the browsers of volunteers
 The server to which browsers connect, and the command that submits jobs.
 Whoever opens an invite lends a device; scripts run there in a sandbox.
",
        env!("CARGO_PKG_VERSION"),
        glibc::min_version(server)?,
    ))
}

fn stdout_of(command: &mut Command) -> Result<String> {
    let output = command.output();
    let output = output.with_context(|| format!("cannot start {command:?}"))?;
    ensure!(
        output.status.success(),
        "{command:?} failed: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?)
}
