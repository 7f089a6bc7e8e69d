//! The systemd service: its unit file and the `systemctl` calls.

use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::changes::Changes;
use crate::command::Run;
use crate::options::Options;
use crate::release;

const UNITS: &str = "/etc/systemd/system";
/// Timeout for a start, longer than the unit's own.
const START_LIMIT: Duration = Duration::from_secs(150);

/// A systemd service, identified by its name.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Service<'o>(pub &'o str);

impl Service<'_> {
    /// Returns the path of the unit file.
    pub(crate) fn unit(self) -> PathBuf {
        Path::new(UNITS).join(format!("{}.service", self.0))
    }

    pub(crate) fn is_active(self) -> bool {
        self.systemctl("is-active").succeeds()
    }

    /// Checks that no unit of this name starts another program.
    pub(crate) fn check_free(self, program: &Path) -> Result<()> {
        let query = self
            .systemctl("show")
            .args(["--property=FragmentPath", "--value"]);
        let unit = query.output().map_or_default(|output| output.stdout);
        let unit = unit.trim();
        let text = fs::read_to_string(unit).unwrap_or_default();
        let start = format!("ExecStart={} ", program.display());
        ensure!(
            text.is_empty() || text.contains(&start),
            "{unit} is the unit of another program: remove it (`systemctl disable --now {0}; rm {unit}`), or choose \
             another name with --service-name",
            self.0
        );
        Ok(())
    }

    /// Whether the running process was started from this binary. A killed installation may have left another one
    /// running.
    pub(crate) fn runs(self, program: &Path) -> bool {
        let query = self
            .systemctl("show")
            .args(["--property=MainPID", "--value"]);
        let process = query.output().map_or_default(|output| output.stdout);
        let running = fs::read_link(format!("/proc/{}/exe", process.trim()));
        running.is_ok_and(|running| {
            program
                .canonicalize()
                .is_ok_and(|program| program == running)
        })
    }

    /// Registers a `daemon-reload` that runs after a rollback has restored the unit file. Call it before changing that
    /// file.
    pub(crate) fn reload_units_on_undo(changes: &mut Changes) {
        changes.on_undo(
            "systemd was not reloaded".into(),
            Run::new("systemctl").arg("daemon-reload"),
        );
    }

    /// Starts or restarts the service, and enables it at boot.
    pub(crate) fn start(self, changes: &mut Changes) -> Result<()> {
        let name = self.0;
        daemon_reload(changes)?;
        if !self.systemctl("is-enabled").succeeds() {
            changes.on_undo(
                format!("{name} is still enabled at boot"),
                self.systemctl("disable"),
            );
            changes.run(
                &format!("enabled {name} at boot"),
                &self.systemctl("enable"),
            )?;
        }
        if !self.is_active() {
            changes.on_undo(format!("{name} still runs"), self.stop_command());
        }
        if !changes.is_dry() {
            self.restart()?;
        }
        changes.note(format!("started {name}"));
        Ok(())
    }

    /// Restarts the service and waits until it is ready.
    pub(crate) fn restart(self) -> Result<()> {
        let restart = self.systemctl("restart").limit(START_LIMIT);
        let started = restart.output();
        started
            .with_context(|| format!("{} does not start; its log says:\n{}", self.0, self.log()))?;
        Ok(())
    }

    pub(crate) fn stop(self) -> Result<()> {
        self.stop_command().output()?;
        Ok(())
    }

    /// Returns the command that stops the service.
    pub(crate) fn stop_command(self) -> Run {
        self.systemctl("stop")
    }

    /// Stops and disables the service, and removes its unit file.
    pub(crate) fn remove(self, changes: &mut Changes) -> Result<()> {
        if !self.unit().exists() {
            return Ok(());
        }
        changes.on_undo(
            format!("{} does not start again", self.0),
            self.systemctl("enable").arg("--now"),
        );
        Self::reload_units_on_undo(changes);
        changes.run(
            &format!("stopped {}", self.0),
            &self.systemctl("disable").arg("--now"),
        )?;
        changes.remove(&self.unit())?;
        daemon_reload(changes)
    }

    /// Returns the last lines of the service's log.
    pub(crate) fn log(self) -> String {
        let journal = Run::new("journalctl").args([
            "--unit",
            self.0,
            "--lines=15",
            "--no-pager",
            "--output=cat",
        ]);
        journal.output().map_or_default(|output| output.stdout)
    }

    fn systemctl(self, subcommand: &str) -> Run {
        Run::new("systemctl").args([subcommand, self.0])
    }
}

fn daemon_reload(changes: &Changes) -> Result<()> {
    if !changes.is_dry() {
        Run::new("systemctl").arg("daemon-reload").output()?;
    }
    Ok(())
}

/// Fails unless systemd is running.
pub(crate) fn check_systemd() -> Result<()> {
    ensure!(
        Run::new("systemctl").arg("list-units").succeeds(),
        "this machine does not use systemd: start cluster-server by other means, such as in a container"
    );
    Ok(())
}

/// The unit's runtime and hardening options, shared with `cargo xtask package`. `systemd-analyze security` explains
/// each line.
const RUNNING: &str = include_str!("service/running.conf");

/// Generates the unit file. `downloads` is true if the server may fetch Python packages, for which it needs outgoing
/// connections.
pub(crate) fn unit_text(
    options: &Options,
    address: IpAddr,
    data_dir: &Path,
    downloads: bool,
) -> String {
    let Options {
        user,
        group,
        service,
        app_dir,
        ..
    } = options;
    let (directory, data) = (app_dir.display(), data_dir.display());
    let server = release::server(app_dir);
    let server = server.display();
    let home = if is_in_home(app_dir) || is_in_home(data_dir) {
        "read-only"
    } else {
        "yes"
    };
    let reach = if address.is_loopback() && !downloads {
        "# Its only callers are programs of this machine: the web server.\nIPAddressDeny=any\nIPAddressAllow=localhost\n"
    } else {
        ""
    };
    format!(
        "\
# Made by `cluster-server deploy`, which writes it anew. Changes belong into `systemctl edit {service}`.
[Unit]
Description=Cluster server
Documentation=file://{directory}/deploy-status.txt
Wants=network-online.target
# Where the web server runs in a container, Docker makes the network that this listens in.
After=network-online.target docker.service
# It may take long until it can start: its address, or a disk, may come late.
StartLimitIntervalSec=0

[Service]
User={user}
Group={group}
WorkingDirectory={directory}
ExecStart={server} --env-file {directory}/.env
SyslogIdentifier={service}
ReadWritePaths={data}
ProtectHome={home}
{RUNNING}{reach}
[Install]
WantedBy=multi-user.target
"
    )
}

fn is_in_home(path: &Path) -> bool {
    ["/home", "/root", "/run/user"]
        .iter()
        .any(|home| path.starts_with(home))
}

#[cfg(test)]
mod tests {
    /// Tests that need `systemd-analyze`.
    mod systemd {
        use clap::{Args, FromArgMatches};

        use super::super::*;
        use crate::options::Typed;

        /// Maximum exposure score from `systemd-analyze security`, in tenths.
        const MAX_EXPOSURE: u32 = 20;

        #[test]
        fn unit_passes_systemd_verify_and_security_threshold() {
            let directory = tempfile::tempdir().unwrap();
            let app_dir = directory.path().join("app");
            let server = release::server(&app_dir);
            fs::create_dir_all(server.parent().unwrap()).unwrap();
            fs::copy("/bin/true", &server).unwrap();
            let words = [
                "deploy",
                "--app-user=daemon",
                "--app-dir",
                app_dir.to_str().unwrap(),
            ];
            let command = Typed::augment_args(clap::Command::new("deploy"));
            let typed = Typed::from_arg_matches(&command.get_matches_from(words)).unwrap();
            let (options, _) = typed.resolve().unwrap();
            for (host, downloads, is_confined) in [
                ("127.0.0.1", false, true),
                ("127.0.0.1", true, false),
                ("172.17.0.1", false, false),
            ] {
                let unit = directory.path().join("cluster-app.service");
                let text = unit_text(
                    &options,
                    host.parse().unwrap(),
                    &app_dir.join("data"),
                    downloads,
                );
                assert_eq!(text.contains("IPAddressDeny=any"), is_confined);
                fs::write(&unit, text).unwrap();
                let unit = unit.to_str().unwrap();
                let analyze =
                    |words: &[&str]| Run::new("systemd-analyze").args(words).arg(unit).output();
                let output = analyze(&["verify", "--man=no"]).unwrap();
                assert_eq!(output.stderr, "", "{host}");
                let threshold = format!("--threshold={MAX_EXPOSURE}");
                analyze(&["security", "--offline=true", "--no-pager", &threshold]).unwrap();
            }
        }
    }
}
