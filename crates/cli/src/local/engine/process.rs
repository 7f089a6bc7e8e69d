//! A child process that is killed when it is dropped, and also if this process dies.

use std::io::{self, Read};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command};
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
    /// Spawns the child. On Unix, the directory `profile` is removed after it ends.
    pub(super) fn start(mut command: Command, profile: &Path) -> io::Result<Self> {
        children::adopt(&mut command);
        let child = command.spawn()?;
        let guard = guard(child.id(), profile);
        Ok(Self { child, guard })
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

#[cfg(unix)]
fn guard(group: u32, profile: &Path) -> Option<Child> {
    use std::process::Stdio;
    let mut command = Command::new("/bin/sh");
    children::adopt(&mut command);
    command
        .args(["-c", GUARD, "guard", &group.to_string()])
        .arg(profile)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    command.spawn().ok()
}

/// Does nothing: on Windows, the job object in `children` kills the child.
#[cfg(windows)]
fn guard(_: u32, _: &Path) -> Option<Child> {
    None
}
