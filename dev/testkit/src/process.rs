//! Child processes that are never leaked.
//!
//! Each child leads its own process group, so Ctrl-C does not reach it before the orderly shutdown, and
//! killing it also kills its descendants.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus};
use std::time::{Duration, Instant};

use anyhow::Result;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::signal::unix::{SignalKind, signal};

const POLL: Duration = Duration::from_millis(10);

/// The length of a clock tick in `/proc` (`USER_HZ`), whatever the kernel's internal tick rate.
const TICK_MS: u64 = 10;

/// Resolves when the user or the system asks this process to stop.
pub async fn stop_signal() -> Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hang_up = signal(SignalKind::hangup())?;
    tokio::select! {
        pressed = tokio::signal::ctrl_c() => pressed?,
        _ = terminate.recv() => {}
        _ = hang_up.recv() => {}
    }
    Ok(())
}

/// A child and its process group. Dropping it kills the group.
#[derive(Debug)]
pub struct OwnedProcess {
    child: Child,
    status: Option<ExitStatus>,
}

impl OwnedProcess {
    /// Starts `command` as leader of a new process group.
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        let child = command.process_group(0).spawn()?;
        Ok(Self {
            child,
            status: None,
        })
    }

    /// Returns the PID, which is also the process group id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the child, for taking its pipes.
    pub fn child_mut(&mut self) -> &mut Child {
        &mut self.child
    }

    /// Returns the exit status if the process has exited.
    pub fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        if self.status.is_none() {
            self.status = self.child.try_wait()?;
        }
        Ok(self.status)
    }

    /// Waits for the process to exit. Returns `None` if it is still running after `limit`.
    pub fn wait_for(&mut self, limit: Duration) -> io::Result<Option<ExitStatus>> {
        let deadline = Instant::now() + limit;
        loop {
            match self.try_wait()? {
                None if Instant::now() < deadline => std::thread::sleep(POLL),
                ended_or_late => return Ok(ended_or_late),
            }
        }
    }

    /// Sends SIGTERM, waits up to `grace`, then kills the rest of the group. Returns the leader's exit status.
    pub fn stop(&mut self, grace: Duration) -> io::Result<ExitStatus> {
        if self.try_wait()?.is_none() {
            // The process may have exited just now.
            let _ = kill_process(self.pid(), Signal::TERM);
            self.wait_for(grace)?;
        }
        self.kill()
    }

    /// Sends a signal to the leader of the process group only.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(kill_process(self.pid(), signal)?)
    }

    /// Suspends the leader (SIGSTOP) for `time`.
    pub fn freeze(&self, time: Duration) -> io::Result<()> {
        self.signal(Signal::STOP)?;
        std::thread::sleep(time);
        self.signal(Signal::CONT)
    }

    /// Suspends the whole group for a while, like a sleeping device.
    pub fn freeze_group(&self, time: Duration) -> io::Result<()> {
        kill_process_group(self.pid(), Signal::STOP)?;
        std::thread::sleep(time);
        Ok(kill_process_group(self.pid(), Signal::CONT)?)
    }

    /// Returns the CPU time used by the group's live processes, from `/proc`.
    pub fn group_cpu_time(&self) -> io::Result<Duration> {
        let mut ticks = 0;
        for entry in std::fs::read_dir("/proc")?.flatten() {
            // Not every entry is a process, and a process may exit during the scan.
            let stat = std::fs::read_to_string(entry.path().join("stat")).unwrap_or_default();
            ticks += ticks_in_group(&stat, self.id()).unwrap_or_default();
        }
        Ok(Duration::from_millis(ticks * TICK_MS))
    }

    /// Returns the resident memory of the group's live processes in bytes, without mapped files.
    pub fn group_anonymous_bytes(&self) -> io::Result<u64> {
        let is_member = |pid: &u32| {
            let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
            ticks_in_group(&stat, self.id()).is_some()
        };
        let entries = std::fs::read_dir("/proc")?.flatten();
        let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        // A process may exit during the scan.
        let sizes = pids
            .filter(is_member)
            .flat_map(crate::process_stat::anonymous_bytes);
        Ok(sizes.sum())
    }

    /// Kills the whole group (SIGKILL) and reaps the leader.
    pub fn kill(&mut self) -> io::Result<ExitStatus> {
        // This fails only if the whole group has already exited.
        let _ = kill_process_group(self.pid(), Signal::KILL);
        if let Some(status) = self.status {
            return Ok(status);
        }
        let status = self.child.wait()?;
        self.status = Some(status);
        Ok(status)
    }

    fn pid(&self) -> Pid {
        Pid::from_child(&self.child)
    }
}

/// Returns the user and system ticks in a `/proc/<pid>/stat` line, if the process belongs to `group`.
fn ticks_in_group(stat: &str, group: u32) -> Option<u64> {
    // The command name is in parentheses and may contain any character; the state follows it.
    let (_, fields) = stat.rsplit_once(") ")?;
    let fields: Vec<&str> = fields.split(' ').collect();
    let number = |index: usize| fields.get(index)?.parse::<u64>().ok();
    (number(2)? == u64::from(group)).then_some(number(11)? + number(12)?)
}

impl Drop for OwnedProcess {
    fn drop(&mut self) {
        // A failure means that the child is already gone.
        let _ = self.kill();
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::process::Stdio;

    use super::*;

    fn shell(script: &str) -> OwnedProcess {
        OwnedProcess::spawn(Command::new("sh").args(["-c", script])).unwrap()
    }

    fn is_running(pid: u32) -> bool {
        let pid = Pid::from_raw(i32::try_from(pid).unwrap()).unwrap();
        rustix::process::test_kill_process(pid).is_ok()
    }

    #[test]
    fn dropping_a_process_kills_its_descendants() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let path = file.path().display();
        let process = shell(&format!("sleep 600 & echo $! > {path}; wait"));
        let grandchild: u32 = loop {
            let text = std::fs::read_to_string(file.path()).unwrap();
            if let Ok(pid) = text.trim().parse() {
                break pid;
            }
        };
        assert!(is_running(grandchild));
        drop(process);
        while is_running(grandchild) && !is_zombie(grandchild) {
            std::thread::sleep(POLL);
        }
    }

    #[test]
    fn stat_parser_handles_parentheses_in_command_names() {
        let stat = "12 (a) b) S 1 34 34 0 -1 4 1 2 3 4 50 7 9 9 20 0 1";
        assert_eq!(ticks_in_group(stat, 34), Some(57));
        assert_eq!(ticks_in_group(stat, 35), None);
        assert_eq!(ticks_in_group("", 34), None);
    }

    fn is_zombie(pid: u32) -> bool {
        std::fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| stat.contains(") Z "))
    }

    #[test]
    fn stop_returns_exit_code_of_sigterm_handler() {
        let mut command = Command::new("sh");
        command.args([
            "-c",
            "trap 'exit 7' TERM; echo ready; while :; do sleep 0.01; done",
        ]);
        let mut process = OwnedProcess::spawn(command.stdout(Stdio::piped())).unwrap();
        let mut stdout = BufReader::new(process.child_mut().stdout.take().unwrap());
        stdout.read_line(&mut String::new()).unwrap();
        let status = process.stop(Duration::from_secs(10)).unwrap();
        assert_eq!(status.code(), Some(7));
    }
}
