//! Release directories, one per version, and the symlinks that select the running one.
//!
//! `current` and `previous` are switched atomically, so an interruption leaves one version or the other.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use shared::ids::Digest32;

use crate::changes::Changes;
use crate::command::Run;
use crate::programs::{CLIENT, Programs, SERVER};

const RELEASES: &str = "releases";
const CURRENT: &str = "current";
const PREVIOUS: &str = "previous";
/// Number of hex digits of the digest in a release's name.
const DIGITS: usize = 12;

/// Returns the path of the server binary that the service runs.
pub(crate) fn server(app_dir: &Path) -> PathBuf {
    app_dir.join(CURRENT).join(SERVER)
}

/// A version, named by the digest of its server binary.
#[derive(Debug)]
pub(crate) struct Release<'p> {
    programs: &'p Programs,
    /// The release's directory, relative to the installation directory.
    directory: PathBuf,
}

impl<'p> Release<'p> {
    pub(crate) fn of(programs: &'p Programs) -> Result<Self> {
        let server = &programs.server;
        let content =
            fs::read(server).with_context(|| format!("cannot read {}", server.display()))?;
        let name = &Digest32::of(&content).to_string()[..DIGITS];
        Ok(Self {
            programs,
            directory: Path::new(RELEASES).join(name),
        })
    }

    /// Whether the `current` symlink points to this release.
    pub(crate) fn is_current(&self, app_dir: &Path) -> bool {
        fs::read_link(app_dir.join(CURRENT)).is_ok_and(|current| current == self.directory)
    }

    /// Copies the binaries, checks that the server runs on this machine, and makes this release current.
    pub(crate) fn install(&self, app_dir: &Path, changes: &mut Changes) -> Result<()> {
        let directory = app_dir.join(&self.directory);
        changes.create_directory(&directory, 0o755)?;
        changes.copy(&self.programs.server, &directory.join(SERVER), 0o755)?;
        if let Some(client) = &self.programs.client {
            changes.copy(client, &directory.join(CLIENT), 0o755)?;
        }
        check(&directory.join(SERVER))?;
        if let Ok(current) = fs::read_link(app_dir.join(CURRENT))
            && current != self.directory
        {
            changes.link(&app_dir.join(PREVIOUS), &current)?;
        }
        changes.link(&app_dir.join(CURRENT), &self.directory)?;
        Ok(())
    }
}

/// Swaps the current and the previous version.
pub(crate) fn swap(app_dir: &Path, changes: &mut Changes) -> Result<()> {
    let (current, previous) = (app_dir.join(CURRENT), app_dir.join(PREVIOUS));
    ensure!(
        previous.join(SERVER).is_file(),
        "there is no previous version to roll back to"
    );
    ensure!(current.is_symlink(), "nothing is installed");
    changes.exchange(&current, &previous)
}

/// Removes versions that no symlink points to. Failures are ignored: the next run tries again.
pub(crate) fn prune(app_dir: &Path) {
    let linked = [CURRENT, PREVIOUS].map(|link| app_dir.join(link).canonicalize().ok());
    let linked: BTreeSet<PathBuf> = linked.into_iter().flatten().collect();
    let releases = fs::read_dir(app_dir.join(RELEASES)).into_iter().flatten();
    for release in releases.flatten().map(|entry| entry.path()) {
        if release
            .canonicalize()
            .is_ok_and(|path| !linked.contains(&path))
        {
            let _ = fs::remove_dir_all(release);
        }
    }
}

/// Checks that the binary runs on this machine and is `cluster-server`.
fn check(server: &Path) -> Result<()> {
    let version = Run::new(server.display().to_string())
        .arg("--version")
        .output()
        .context("the binary does not run on this machine; build it here, or for this system")?;
    ensure!(
        version.stdout.starts_with(SERVER),
        "the binary is not cluster-server: it identifies as {:?}",
        version.stdout.trim()
    );
    Ok(())
}
