//! fail2ban jail that bans addresses which guess client keys.
//!
//! The server already rate-limits them; the jail saves it that work, by reading its log in the journal. It is opt-in:
//! behind a CDN that nginx is not configured for, it would ban all clients at once.

use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::changes::Changes;
use crate::command::Run;
use crate::options::Options;
use crate::packages;
use crate::report::Report;

/// Extracts the address from the server's log line, in text or JSON format (`server/src/api/extract.rs` writes it).
const FILTER: &str = "\
# Made by `cluster-server deploy`.
[Definition]
failregex = wrong client key from <ADDR>\\b
journalmatch = _SYSTEMD_UNIT=%(unit)s
";

/// The log that Debian's default SSH jail reads. On a journal-only system, such as a clean Debian 12, fail2ban fails to
/// start without it.
const SSH_LOG: &str = "/var/log/auth.log";
const SSH_JAIL: &str = "\
# Made by `cluster-server deploy`. It stays when that is uninstalled: without it, fail2ban does not start here.
[sshd]
backend = systemd
";
const SSH_JAIL_FILE: &str = "/etc/fail2ban/jail.d/sshd-journal.conf";

/// Timeout for a jail to become active.
const TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Installs or removes the filter and jail, if the options say so.
pub(crate) fn install(options: &Options, changes: &mut Changes, report: &mut Report) -> Result<()> {
    match options.fail2ban {
        None => return Ok(()),
        Some(false) => return uninstall(options, changes),
        Some(true) => {}
    }
    packages::ensure("fail2ban-client", &["fail2ban", "python3-systemd"], changes)?;
    changes.on_undo("fail2ban was not reloaded".into(), reload());
    let [filter, jail] = files(options);
    let mut is_new = changes.write(&filter, FILTER.as_bytes(), 0o644)?;
    if !Path::new(SSH_LOG).exists() {
        is_new |= changes.write(Path::new(SSH_JAIL_FILE), SSH_JAIL.as_bytes(), 0o644)?;
    }
    if changes.write(&jail, jail_text(options).as_bytes(), 0o644)? || is_new {
        changes.run("reloaded fail2ban", &reload())?;
    }
    if !changes.is_dry() {
        wait_for(&options.service)?;
    }
    report.done(
        "fail2ban",
        format!(
            "the jail {} bans addresses that guess client keys",
            options.service
        ),
    );
    Ok(())
}

/// Removes the filter and jail. Other jails are unaffected.
pub(crate) fn uninstall(options: &Options, changes: &mut Changes) -> Result<()> {
    let [filter, jail] = files(options);
    if !jail.exists() {
        return Ok(());
    }
    changes.on_undo("fail2ban was not reloaded".into(), reload());
    changes.remove(&jail)?;
    changes.remove(&filter)?;
    let jail = &options.service;
    if !client("status", jail).succeeds() {
        return Ok(());
    }
    changes.run(&format!("removed the jail {jail}"), &client("stop", jail))
}

/// Waits until a jail is active. systemd does not wait for fail2ban, which exits if any jail is misconfigured.
fn wait_for(jail: &str) -> Result<()> {
    let status = client("status", jail);
    let start = Instant::now();
    loop {
        match status.output() {
            Err(_) if start.elapsed() < TIMEOUT => thread::sleep(POLL_INTERVAL),
            result => {
                result.context("the fail2ban jail is not active; see `journalctl -u fail2ban`")?;
                return Ok(());
            }
        }
    }
}

fn files(options: &Options) -> [PathBuf; 2] {
    let file =
        |directory: &str| format!("/etc/fail2ban/{directory}/{}.conf", options.service).into();
    [file("filter.d"), file("jail.d")]
}

/// Returns the jail's configuration. Its limit is stricter than the server's own of 30 wrong keys a minute.
fn jail_text(options: &Options) -> String {
    let service = &options.service;
    format!(
        "\
# Made by `cluster-server deploy`. Changes belong into jail.d/{service}.local.
[{service}]
enabled = true
backend = systemd
filter = {service}[unit={service}.service]
port = http,https
maxretry = 20
findtime = 10m
bantime = 1h
"
    )
}

fn client(subcommand: &str, jail: &str) -> Run {
    Run::new("fail2ban-client").args([subcommand, jail])
}

fn reload() -> Run {
    Run::new("systemctl").args(["reload-or-restart", "fail2ban"])
}
