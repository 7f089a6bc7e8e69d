//! Location of a proxy: on this machine, or in a container whose configuration is mounted from it.
//!
//! It runs programs and resolves paths there, so the code that configures a proxy is the same for both.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::container::Container;
use super::host::{matching, reachable};
use super::owners::Owner;
use crate::changes::Changes;
use crate::command::Run;

/// Variables of a proxy's environment that other programs must not inherit: the locale, as their output is parsed in
/// English; the sockets of an nginx that was upgraded in place; and systemd's notification socket.
const NOT_FOR_OTHERS: [&str; 3] = ["LC_ALL", "NGINX", "NOTIFY_SOCKET"];

/// The host or container in which a proxy runs.
#[derive(Debug, Clone)]
pub(super) enum ProxyLocation {
    /// This machine, with the proxy's process if it is running.
    Host(Option<Box<Owner>>),
    Container(Box<Container>),
}

impl ProxyLocation {
    /// Whether the proxy runs, and can be reloaded.
    pub(super) fn is_running(&self) -> bool {
        !matches!(self, Self::Host(None))
    }

    /// Returns the proxy's PID on the host, if it is running.
    pub(super) fn process(&self) -> Option<i32> {
        match self {
            Self::Host(owner) => owner.as_ref().map(|owner| owner.pid),
            Self::Container(container) => Some(container.process()),
        }
    }

    /// Builds a command that runs at this location, in the proxy's environment.
    pub(super) fn run<S: AsRef<str>>(&self, words: &[S]) -> Run {
        match self {
            Self::Host(None) => Run::from_words(words),
            Self::Host(Some(owner)) => {
                let is_for_all = |(name, _): &&(String, String)| !NOT_FOR_OTHERS.contains(&&**name);
                let variables = owner.environment.iter().filter(is_for_all);
                variables.fold(Run::from_words(words), |run, (name, value)| {
                    run.env(name, value)
                })
            }
            Self::Container(container) => container.run(words),
        }
    }

    /// Like [`Self::run`], but as the proxy's user: for commands that create files which the proxy must be able to
    /// write.
    pub(super) fn run_as_proxy<S: AsRef<str>>(&self, words: &[S]) -> Run {
        let words = words.iter().map(|word| word.as_ref().to_owned());
        match self {
            Self::Host(Some(owner)) if owner.user != (0, 0) => {
                let (user, group) = owner.user;
                let become_user = [
                    "setpriv".to_owned(),
                    format!("--reuid={user}"),
                    format!("--regid={group}"),
                    "--init-groups".to_owned(),
                ];
                self.run(&become_user.into_iter().chain(words).collect::<Vec<_>>())
            }
            Self::Host(_) | Self::Container(_) => self.run(&words.collect::<Vec<_>>()),
        }
    }

    /// Reads a file by the path that the proxy uses.
    pub(super) fn read(&self, path: &Path) -> Result<Vec<u8>> {
        match self {
            Self::Host(_) => {
                fs::read(path).with_context(|| format!("cannot read {}", path.display()))
            }
            Self::Container(container) => container.read(path),
        }
    }

    /// Returns a file's path on the host, with symlinks resolved.
    pub(super) fn real(&self, path: &Path) -> PathBuf {
        let real = match self {
            Self::Host(_) => path.canonicalize().ok(),
            Self::Container(container) => container.outside(path),
        };
        real.unwrap_or_else(|| path.to_owned())
    }

    /// Returns the files at this location that match a glob pattern.
    pub(super) fn matching(&self, pattern: &Path) -> Vec<PathBuf> {
        match self {
            Self::Host(_) => matching(pattern),
            Self::Container(container) => container.matching(pattern),
        }
    }

    /// Returns an environment variable of the proxy.
    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        match self {
            Self::Host(owner) => {
                let mut variables = owner.iter().flat_map(|owner| &owner.environment);
                let found = variables.find(|(known, _)| known == name);
                found.map(|(_, value)| value.as_str())
            }
            Self::Container(container) => container.variable(name),
        }
    }

    /// Edits a file by the path that the proxy uses.
    pub(super) fn edit(&self, changes: &mut Changes, path: &Path, text: &[u8]) -> Result<()> {
        match self {
            Self::Host(_) => changes.edit(path, text).map(|_| ()),
            Self::Container(container) => container.edit(changes, path, text),
        }
    }

    /// Returns the address at which the host reaches one of the proxy's sockets.
    pub(super) fn reached_at(&self, socket: SocketAddr) -> SocketAddr {
        match self {
            Self::Host(_) => reachable(socket),
            Self::Container(container) => container.reached_at(socket),
        }
    }

    /// Returns the address that the server must listen on for the proxy to reach it.
    pub(super) fn upstream(&self, wanted: SocketAddr) -> Result<SocketAddr> {
        match self {
            Self::Host(_) => Ok(wanted),
            Self::Container(container) => container.upstream(wanted),
        }
    }

    /// Returns the server's `TRUST_PROXY`.
    pub(super) fn trust(&self) -> String {
        match self {
            Self::Host(_) => "1".into(),
            Self::Container(container) => container.trust(),
        }
    }
}
