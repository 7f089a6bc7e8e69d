//! A booted test container with its own root file system, network and systemd.
//!
//! Everything installed, written or started in it is discarded with it. It sees the host's files as of its
//! start, or a system in a directory, and only its own loopback network. It needs root, for namespaces and
//! mounts.

use std::io::Read;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use devenv::artifacts;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use tempfile::TempDir;

use crate::process::OwnedProcess;

const START_LIMIT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const SEARCH_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Runs in namespaces of its own; `$1` is an empty directory, `$2` the target directory, `$3` has packages, `$4` is
/// the initial root and `$5` the built pages. `$2` and `$5` may lie under `/tmp` or on another file system, which the
/// overlay does not show. Only the journal is started: other services belong to the host's hardware and users.
const BOOT: &str = r#"
set -e
mount -t tmpfs tmpfs "$1"
mkdir "$1/upper" "$1/work" "$1/root"
root=$1/root
mount -t overlay overlay -o "lowerdir=$4,upperdir=$1/upper,workdir=$1/work" "$root"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
mount -t sysfs sysfs "$root/sys"
if [ "$(stat -f -c %T /sys/fs/cgroup)" = cgroup2fs ]; then
    mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
else
    mount -t tmpfs tmpfs "$root/sys/fs/cgroup"
    mkdir "$root/sys/fs/cgroup/systemd"
    mount -t cgroup -o none,name=systemd cgroup "$root/sys/fs/cgroup/systemd"
fi
mount -t tmpfs tmpfs "$root/run"
mount -t tmpfs tmpfs "$root/tmp"
mkdir -p "$root/run/lock" "$root$2"
mount --bind "$2" "$root$2"
mkdir -p "$root$5"
mount --bind "$5" "$root$5"
echo "Dir::Cache::archives \"$3\";" > "$root/etc/apt/apt.conf.d/99-packages-at-hand"
ip link set lo up
units=$root/lib/systemd/system
rm -rf "$units"/*.target.wants/* "$root"/etc/systemd/system/*.wants
ln -s ../systemd-journald.socket "$units/sockets.target.wants/"
ln -sf /lib/systemd/system/multi-user.target "$root/etc/systemd/system/default.target"
# Not just `chroot`: who is in one may have no namespace of users, and services want that.
mkdir "$root/before"
cd "$root"
pivot_root . before
umount --lazy /before
rmdir /before
exec env -i container=test PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd --system
"#;

/// A running container. Dropping it kills all its processes.
#[derive(Debug)]
pub struct BootedMachine {
    process: OwnedProcess,
    /// The host's PID of the container's init process.
    init: u32,
    _directory: TempDir,
}

/// The output and status of a finished command.
#[derive(Debug, Clone)]
pub struct CommandOutput {
    /// Whether the exit status was 0.
    pub is_ok: bool,
    pub stdout: String,
    pub stderr: String,
}

impl BootedMachine {
    /// Boots a container from the host's files. Needs root.
    pub fn boot() -> Result<Self> {
        Self::boot_from(Path::new("/"))
    }

    /// Boots a container from the files under `root`, which stay unchanged.
    pub fn boot_from(root: &Path) -> Result<Self> {
        let directory = tempfile::tempdir()?;
        let built = artifacts::target_dir()?;
        let mut command = Command::new("unshare");
        command
            .args([
                "--mount",
                "--net",
                "--pid",
                "--cgroup",
                "--fork",
                "--mount-proc",
                "--kill-child",
            ])
            .args(["sh", "-c", BOOT, "boot"])
            .arg(directory.path())
            .arg(&built)
            .arg(artifacts::packages_directory(&built))
            .arg(root)
            .arg(artifacts::root().canonicalize()?.join("dist"))
            .stdout(Stdio::null())
            .stderr(Stdio::piped());
        let process = OwnedProcess::spawn(&mut command).context("cannot run unshare")?;
        let init = wait_until(|| child_of(process.id()));
        let mut machine = Self {
            init: init.unwrap_or_default(),
            _directory: directory,
            process,
        };
        let is_up = wait_until(|| {
            let ended = machine.process.try_wait().ok().flatten();
            let state = machine
                .run("systemctl", &["is-system-running", "--wait"])
                .ok();
            let is_up =
                state.is_some_and(|output| matches!(output.stdout.trim(), "running" | "degraded"));
            (is_up || ended.is_some()).then_some(is_up)
        });
        if is_up == Some(true) {
            return Ok(machine);
        }
        let mut output = String::new();
        let stderr = machine.process.child_mut().stderr.take();
        machine.process.kill()?;
        stderr.context("piped above")?.read_to_string(&mut output)?;
        anyhow::bail!("cannot boot a test machine, which needs root and systemd: {output}")
    }

    /// Builds a command that runs as root in the container.
    pub fn command(&self, program: impl AsRef<Path>) -> Command {
        let mut command = Command::new("nsenter");
        command
            .args(["--target", &self.init.to_string()])
            .args(["--mount", "--net", "--pid", "--cgroup", "--root", "--wd"])
            .args(["env", "-i", "HOME=/root", "LC_ALL=C.UTF-8"])
            .arg(format!("PATH={SEARCH_PATH}"))
            .arg(program.as_ref())
            .stdin(Stdio::null());
        command
    }

    /// Runs a program in the container and waits for it to exit.
    pub fn run(&self, program: impl AsRef<Path>, arguments: &[&str]) -> Result<CommandOutput> {
        let output = self.command(program).args(arguments).output()?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Ok(CommandOutput {
            is_ok: output.status.success(),
            stdout: text(&output.stdout),
            stderr: text(&output.stderr),
        })
    }

    /// Runs a script with `sh -eu` in the container and returns its standard output. A non-zero exit is an error.
    pub fn shell(&self, script: &str) -> Result<String> {
        let output = self.run("sh", &["-euc", script])?;
        ensure!(
            output.is_ok,
            "{script}\nfailed: {}{}",
            output.stdout,
            output.stderr
        );
        Ok(output.stdout)
    }

    /// Returns the host path of a file in the container.
    pub fn file(&self, path: &str) -> PathBuf {
        PathBuf::from(format!("/proc/{}/root{path}", self.init))
    }

    /// Moves this thread and its future children into the machine's network namespace. The file system stays
    /// the host's.
    pub fn enter_network(&self) -> Result<()> {
        let network = std::fs::File::open(format!("/proc/{}/ns/net", self.init))?;
        Ok(move_into_link_name_space(
            network.as_fd(),
            Some(LinkNameSpaceType::Network),
        )?)
    }
}

impl Drop for BootedMachine {
    fn drop(&mut self) {
        // Init is not in our process group. `--kill-child` kills it when `unshare` dies, and the other processes die
        // with it.
        let _ = self.process.kill();
    }
}

fn child_of(parent: u32) -> Option<u32> {
    let children =
        std::fs::read_to_string(format!("/proc/{parent}/task/{parent}/children")).ok()?;
    children.split_whitespace().next()?.parse().ok()
}

/// Polls until there is a value, up to the boot timeout.
fn wait_until<T>(mut poll: impl FnMut() -> Option<T>) -> Option<T> {
    let start = Instant::now();
    while start.elapsed() < START_LIMIT {
        if let Some(value) = poll() {
            return Some(value);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    None
}
