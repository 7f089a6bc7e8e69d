//! Uninstallation and rollback.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use setup::secrets::INVITE_SECRET;

use crate::changes::Changes;
use crate::data::Data;
use crate::env_file::EnvFile;
use crate::health::{self, Site};
use crate::options::{Options, REMEMBERED};
use crate::proxy::Mode;
use crate::report::Report;
use crate::service::Service;
use crate::{account, fail2ban, firewall, interrupt, proxy, release};

const ENV_FILE: &str = ".env";
/// The contents of the installation directory, other than settings and data.
const PROGRAMS: [&str; 9] = [
    "releases",
    "current",
    "previous",
    "source",
    "backups",
    REMEMBERED,
    firewall::SWITCHED_ON,
    crate::ORIGINALS,
    crate::STATUS,
];
/// Files that cannot be recreated.
const DATA: [&str; 2] = ["data", ENV_FILE];

/// Whether a directory contains an installation or its remains.
pub(crate) fn is_installed(app_dir: &Path) -> bool {
    let env = EnvFile::read(&app_dir.join(ENV_FILE));
    app_dir.join(REMEMBERED).is_file()
        || release::server(app_dir).is_file()
        || env.is_ok_and(|env| env.get(INVITE_SECRET).is_some())
}

/// Removes everything that an installation created, and nothing else. Jobs and secrets are removed last, and only if
/// `with_data`.
pub(crate) fn uninstall(
    options: &Options,
    with_data: bool,
    changes: &mut Changes,
    report: &mut Report,
) -> Result<()> {
    let app_dir = &options.app_dir;
    ensure!(
        is_installed(app_dir),
        "nothing is installed in {}: pass the installation directory as --app-dir",
        app_dir.display()
    );
    let env = EnvFile::read(&app_dir.join(ENV_FILE));
    let jobs = env.map_or_else(|_| app_dir.join("data"), |env| env.data_dir(app_dir));
    disconnect_proxy(options, changes, report)?;
    fail2ban::uninstall(options, changes)?;
    firewall::uninstall(options, changes)?;
    Service(&options.service).remove(changes)?;
    // Last chance to interrupt: the following steps cannot be rolled back.
    interrupt::check()?;
    report.done("service", format!("removed {}", options.service));
    if with_data {
        account::remove(options, changes)?;
    }
    let data = DATA.iter().filter(|_| with_data);
    for name in PROGRAMS.iter().chain(data) {
        remove(&app_dir.join(name), changes)?;
    }
    if !with_data {
        report.note("data", format!(
            "jobs and secrets are still in {0}, and a new installation there will reuse them; `rm -r {0}` deletes them",
            app_dir.display()
        ));
    } else if !changes.is_dry() {
        // `remove_dir` fails unless the directory is empty.
        let _ = fs::remove_dir(app_dir);
        for directory in [app_dir, &jobs]
            .into_iter()
            .filter(|directory| directory.exists())
        {
            report.note(
                "data",
                format!(
                    "{} was kept, because it may contain other files",
                    directory.display()
                ),
            );
        }
    }
    Ok(())
}

fn disconnect_proxy(options: &Options, changes: &mut Changes, report: &mut Report) -> Result<()> {
    let name = "web server";
    if proxy::uninstall(&options.proxy(), changes)? {
        report.done(name, "removed the cluster from its configuration");
    } else if options.proxy_mode != Mode::None {
        report.note(
            name,
            "no running web server has the cluster in its configuration; if one in a stopped container does, remove \
             the lines from `# BEGIN cluster` to `# END cluster`",
        );
    }
    Ok(())
}

/// Removes a file, symlink or directory tree, if it exists. This cannot be rolled back.
fn remove(path: &Path, changes: &mut Changes) -> Result<()> {
    if !path.is_symlink() && !path.exists() {
        return Ok(());
    }
    if !changes.is_dry() {
        let removed = if path.is_dir() && !path.is_symlink() {
            fs::remove_dir_all(path)
        } else {
            fs::remove_file(path)
        };
        removed.with_context(|| format!("cannot remove {}", path.display()))?;
    }
    changes.note(format!("removed {}", path.display()));
    Ok(())
}

/// Switches to the previous version. A second rollback returns to the newer one.
///
/// # Errors
/// If there is none, or it is unhealthy. Undoing the rollback also restores the newer database.
pub(crate) fn rollback(
    options: &Options,
    changes: &mut Changes,
    report: &mut Report,
) -> Result<()> {
    let env = EnvFile::read(&options.app_dir.join(ENV_FILE))?;
    let directory = env.data_dir(&options.app_dir);
    let data = Data {
        options,
        directory: &directory,
    };
    let (start, replaced) = (changes.now(), data.replaced());
    release::swap(&options.app_dir, changes)?;
    if changes.is_dry() {
        return Ok(());
    }
    let checked = data.start().and_then(|restored| {
        let note = restored.unwrap_or_default();
        let address = listener(&env)?;
        let summary = health::wait_for(&Site::direct(address, &options.base_path), &env)?;
        interrupt::check()?;
        Ok(note + &summary)
    });
    if checked.is_err()
        && let Some(newer) = data.replaced().filter(|it| Some(it) != replaced.as_ref())
    {
        data.restore_on_undo(&newer, start, changes);
    }
    report.done("programs", checked?);
    Ok(())
}

/// Restarts the current version after a failed rollback.
pub(crate) fn restart(options: &Options) -> Result<()> {
    let env = EnvFile::read(&options.app_dir.join(ENV_FILE))?;
    let directory = env.data_dir(&options.app_dir);
    Data {
        options,
        directory: &directory,
    }
    .start()
    .map(|_| ())
}

/// Returns the server's listening address from `.env`.
fn listener(env: &EnvFile) -> Result<SocketAddr> {
    let [host, port] =
        ["HOST", "PORT"].map(|name| env.get(name).with_context(|| format!(".env has no {name}")));
    Ok(SocketAddr::new(host?.parse()?, port?.parse()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn installation_is_detected_only_by_our_own_files() {
        let directory = tempfile::tempdir().unwrap();
        let app_dir = directory.path();
        fs::write(app_dir.join(ENV_FILE), "PORT=80\n").unwrap();
        assert!(!is_installed(app_dir), "the settings of another program");
        fs::write(app_dir.join(ENV_FILE), format!("{INVITE_SECRET}=a\n")).unwrap();
        assert!(is_installed(app_dir), "the remains of an uninstallation");
        fs::remove_file(app_dir.join(ENV_FILE)).unwrap();
        fs::write(app_dir.join(REMEMBERED), "{}").unwrap();
        assert!(is_installed(app_dir));
    }
}
