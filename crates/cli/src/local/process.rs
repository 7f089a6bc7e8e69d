//! A child process that is killed when it is dropped, and also if this process dies.

use std::io::{self, Read};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, ExitStatus};
use std::time::{Duration, Instant};

use crate::local::children;
use crate::terminal::interrupt;

const STOP_LIMIT: Duration = Duration::from_secs(5);

/// A shell script that kills a process group and removes a directory once its stdin closes, which happens however this
/// process ends.
#[cfg(unix)]
const GUARD: &str = r#"read -r _; kill -s KILL -- "-$1"; rm -rf -- "$2""#;

/// A child that outlives neither its handle nor this program.
#[derive(Debug)]
pub(super) struct Process {
    child: Child,
    /// The process that runs `GUARD`, to kill the child and its descendants.
    guard: Option<Child>,
}

impl Process {
    /// Spawns the child. On Unix, the directory `scratch` is removed after it ends.
    pub(super) fn start(mut command: Command, scratch: &Path) -> io::Result<Self> {
        children::adopt(&mut command);
        spawn_guarded(command, scratch)
    }

    /// Takes the child's stderr. Panics on a second call.
    pub(super) fn stderr(&mut self) -> impl Read + Send + 'static {
        let stderr = self.child.stderr.take();
        stderr.expect("stderr is piped, and taken once")
    }

    /// Takes the child's stdin and stdout. Panics on a second call.
    pub(super) fn pipes(&mut self) -> (ChildStdin, ChildStdout) {
        let pipes = self.child.stdin.take().zip(self.child.stdout.take());
        pipes.expect("stdin and stdout are piped, and taken once")
    }

    /// Returns `None` while the child runs.
    pub(super) fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Kills a child that would not exit by itself when it is dropped.
    pub(super) fn kill(&mut self) {
        // This fails only if it has ended.
        let _ = self.child.kill();
    }

    /// Waits for a clean exit: Node exits when its stdin closes, and Chromium has been asked to close.
    fn wait(&mut self) {
        drop(self.child.stdin.take());
        let deadline = Instant::now() + STOP_LIMIT;
        while matches!(self.child.try_wait(), Ok(None))
            && Instant::now() < deadline
            && !interrupt::is_requested()
        {
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.wait();
        // These fail only for programs that have ended.
        if let Some(guard) = &mut self.guard {
            let _ = guard.wait();
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Starts the guard before the child, so that a kill at any instant leaves nothing running. The child's process group
/// must therefore exist first: a placeholder creates it, and ends once the child has joined.
#[cfg(unix)]
fn spawn_guarded(mut command: Command, scratch: &Path) -> io::Result<Process> {
    use std::os::unix::process::CommandExt;

    let mut placeholder = shell("read -r _").spawn()?;
    let group = placeholder.id();
    let mut guard = shell(GUARD);
    let guard = guard.arg(group.to_string()).arg(scratch).spawn();
    let process =
        guard.and_then(
            |mut guard| match command.process_group(group.cast_signed()).spawn() {
                Ok(child) => Ok(Process {
                    child,
                    guard: Some(guard),
                }),
                Err(error) => guard.wait().and(Err(error)),
            },
        );
    // `wait` closes the placeholder's stdin, which ends it.
    let _ = placeholder.wait();
    process
}

#[cfg(unix)]
fn shell(script: &str) -> Command {
    use std::process::Stdio;

    let mut command = Command::new("/bin/sh");
    children::adopt(&mut command);
    command
        .args(["-c", script, "guard"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    command
}

/// Needs no guard: on Windows, the job object in `children` kills the child.
#[cfg(windows)]
fn spawn_guarded(mut command: Command, _: &Path) -> io::Result<Process> {
    let child = command.spawn()?;
    Ok(Process { child, guard: None })
}
