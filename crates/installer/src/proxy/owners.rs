//! Lookup of the processes that listen on this machine's ports.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;

use anyhow::{Context, Result};
use procfs::net::{TcpNetEntry, TcpState};
use procfs::process::{FDTarget, Process};

/// A listening process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Owner {
    pub(super) pid: i32,
    /// The kernel's process name (`comm`), such as `nginx`.
    pub(super) name: String,
    /// The command line. Some programs, such as nginx, overwrite it with a title.
    pub(super) words: Vec<String>,
    /// The executable, unless it has been deleted.
    pub(super) program: Option<PathBuf>,
    pub(super) directory: PathBuf,
    pub(super) environment: Vec<(String, String)>,
    /// Effective user id and group id.
    pub(super) user: (u32, u32),
    /// Id of the container in which the process runs.
    pub(super) container: Option<String>,
    pub(super) addresses: Vec<SocketAddr>,
    parent: i32,
}

impl Owner {
    /// Lists all listening processes; for a program with worker processes, only the parent. Without root, other users'
    /// processes are missing.
    pub(super) fn all() -> Result<Vec<Self>> {
        let sockets = listening().context("cannot list the listening sockets of this machine")?;
        let processes =
            procfs::process::all_processes().context("cannot list the running processes")?;
        let owners: Vec<Self> = processes
            .filter_map(|process| Self::read(&process.ok()?, &sockets))
            .collect();
        let is_worker = |owner: &&Self| {
            let mut others = owners.iter();
            others.any(|other| other.pid == owner.parent && other.name == owner.name)
        };
        Ok(owners
            .iter()
            .filter(|owner| !is_worker(owner))
            .cloned()
            .collect())
    }

    pub(super) fn listens_on(&self, port: u16) -> bool {
        self.addresses.iter().any(|address| address.port() == port)
    }

    /// Returns `None` if the process has no listening socket or has exited.
    fn read(process: &Process, sockets: &[TcpNetEntry]) -> Option<Self> {
        let inodes: BTreeSet<u64> = process
            .fd()
            .ok()?
            .filter_map(|fd| {
                let target = fd.ok()?.target;
                let FDTarget::Socket(inode) = target else {
                    return None;
                };
                Some(inode)
            })
            .collect();
        let addresses: Vec<SocketAddr> = sockets
            .iter()
            .filter(|socket| inodes.contains(&socket.inode))
            .map(|socket| socket.local_address)
            .collect();
        if addresses.is_empty() {
            return None;
        }
        let stat = process.stat().ok()?;
        let status = process.status().ok()?;
        let environment = process.environ().unwrap_or_default();
        Some(Self {
            pid: process.pid(),
            name: stat.comm,
            words: process.cmdline().ok()?,
            program: process.exe().ok().filter(|path| path.exists()),
            directory: process.cwd().unwrap_or_default(),
            environment: environment
                .into_iter()
                .filter_map(|(name, value)| {
                    Some((name.into_string().ok()?, value.into_string().ok()?))
                })
                .collect(),
            user: (status.euid, status.egid),
            container: container(process),
            addresses,
            parent: stat.ppid,
        })
    }
}

/// Returns the PIDs of the children of process `of` that have this title.
pub(super) fn workers(of: i32, title: &str) -> Vec<i32> {
    let processes = procfs::process::all_processes()
        .into_iter()
        .flatten()
        .flatten();
    let is_worker = |process: &Process| {
        process.stat().is_ok_and(|stat| stat.ppid == of)
            && process
                .cmdline()
                .is_ok_and(|words| words.join(" ").trim_end() == title)
    };
    processes
        .filter(is_worker)
        .map(|process| process.pid())
        .collect()
}

fn listening() -> procfs::ProcResult<Vec<TcpNetEntry>> {
    let mut sockets = procfs::net::tcp()?;
    // `/proc/net/tcp6` is missing if IPv6 is disabled.
    sockets.extend(procfs::net::tcp6().unwrap_or_default());
    sockets.retain(|socket| socket.state == TcpState::Listen);
    Ok(sockets)
}

fn container(process: &Process) -> Option<String> {
    let groups = process.cgroups().ok()?;
    groups
        .0
        .iter()
        .find_map(|group| container_id(&group.pathname))
}

/// Extracts a container id (64 hex digits) from the name that Docker gives a control group.
fn container_id(group: &str) -> Option<String> {
    let is_hex = |c: char| c.is_ascii_hexdigit();
    let mut words = group.split(|c: char| !is_hex(c));
    words.find(|word| word.len() == 64).map(Into::into)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn listening_process_is_found() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let owners = Owner::all().unwrap();
        let mut here = owners.iter().filter(|it| it.listens_on(address.port()));
        let owner = here.next().unwrap();
        assert_eq!(owner.pid, i32::try_from(std::process::id()).unwrap());
        assert!(owner.addresses.contains(&address));
        assert_eq!(owner.program, std::env::current_exe().ok());
        assert!(here.next().is_none());
    }

    #[test]
    fn container_id_is_read_from_cgroup() {
        let id = "0123456789abcdef".repeat(4);
        for group in [
            format!("/system.slice/docker-{id}.scope"),
            format!("/docker/{id}"),
            format!("/kubepods/burstable/pod12/{id}"),
        ] {
            assert_eq!(container_id(&group), Some(id.clone()), "{group}");
        }
        assert_eq!(container_id("/system.slice/nginx.service"), None);
    }
}
