//! The file layout below a prefix such as `/usr`: programs, man pages, shell completions and the systemd unit.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use devenv::artifacts::executable;

use crate::build::PROGRAMS;
use crate::tools;

pub(super) const SERVER: &str = "cluster-server";
/// The part of the systemd unit that the installer and the packages share.
const RUNNING: &str = include_str!("../../../../crates/installer/src/service/running.conf");

/// Arranges the binaries in `programs` and their supporting files in `directory`, for installation under `prefix`.
pub(super) fn lay_out(programs: &Path, prefix: &str, directory: &Path) -> Result<()> {
    let commands = directory.join("bin");
    copy_programs(programs, &commands)?;
    let share = create_dir(directory, "share")?;
    for program in PROGRAMS {
        let command = executable(&commands, program);
        tools::run(Command::new(command).arg("manual").arg(&share))?;
    }
    let docs = create_dir(&share, "doc/cluster-server")?;
    for doc in ["CHANGELOG.md", "LICENSE", "README.md", "SECURITY.md"] {
        fs::copy(tools::root().join(doc), docs.join(doc))?;
    }
    if cfg!(target_os = "linux") {
        let units = create_dir(directory, "lib/systemd/system")?;
        fs::write(units.join(format!("{SERVER}.service")), unit(prefix))?;
    }
    Ok(())
}

/// Copies both programs into a new directory.
pub(super) fn copy_programs(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for program in PROGRAMS {
        let built = executable(from, program);
        fs::copy(&built, executable(to, program)).with_context(|| built.display().to_string())?;
    }
    Ok(())
}

fn create_dir(directory: &Path, name: &str) -> Result<std::path::PathBuf> {
    let directory = directory.join(name);
    fs::create_dir_all(&directory)?;
    Ok(directory)
}

fn unit(prefix: &str) -> String {
    format!(
        "\
[Unit]
Description=Cluster server
Documentation=man:{SERVER}(1)
Wants=network-online.target
After=network-online.target
# It may take long until it can start: its address, or a disk, may come late.
StartLimitIntervalSec=0

[Service]
# Settings of yours; `{SERVER} env-example` lists them all.
EnvironmentFile=-/etc/{SERVER}.env
ExecStart={prefix}/bin/{SERVER} --data-dir %S/{SERVER}
DynamicUser=yes
StateDirectory={SERVER}
StateDirectoryMode=0700
WorkingDirectory=%S/{SERVER}
ProtectHome=yes
{RUNNING}
# Ports 443 and 80, for TLS_DOMAIN. A capability does not count in a user namespace, so this overrides the above.
PrivateUsers=no
CapabilityBoundingSet=CAP_NET_BIND_SERVICE
AmbientCapabilities=CAP_NET_BIND_SERVICE

[Install]
WantedBy=multi-user.target
"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn layout_has_binaries_man_pages_and_systemd_unit() {
        let built = devenv::artifacts::program(SERVER).unwrap();
        let directory = tempfile::tempdir().unwrap();
        lay_out(built.parent().unwrap(), "/opt/cluster", directory.path()).unwrap();
        let text = |file: &str| fs::read_to_string(directory.path().join(file)).expect(file);
        for (file, word) in [
            ("share/man/man1/cluster.1", "run\\-js"),
            ("share/man/man1/cluster-run-js.1", "total\\-units"),
            ("share/man/man1/cluster-server.1", "PORT"),
            ("share/bash-completion/completions/cluster", "run-js"),
            ("share/bash-completion/completions/cluster-server", "--port"),
            ("share/fish/vendor_completions.d/cluster.fish", "run-js"),
            ("share/zsh/site-functions/_cluster-server", "--port"),
            ("share/doc/cluster-server/LICENSE", "MIT"),
            (
                "lib/systemd/system/cluster-server.service",
                "ExecStart=/opt/cluster/bin/cluster-server ",
            ),
        ] {
            assert!(text(file).contains(word), "{file} lacks {word}");
        }
    }
}
