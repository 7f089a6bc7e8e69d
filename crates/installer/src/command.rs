//! Subprocess execution with a timeout and self-contained error messages.
//!
//! Arguments appear in errors and reports, so they must not contain secrets: pass those with [`Run::input`].

use std::ffi::OsStr;
use std::io::{self, Read, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process_group};

use crate::interrupt;

/// Default timeout. Package installs and builds set a longer one.
const DEFAULT_LIMIT: Duration = Duration::from_secs(60);
/// Interval for polling whether a program has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Time to wait for the remaining output of an exited program, whose background children may keep the pipes open
/// forever.
const OUTPUT_GRACE: Duration = Duration::from_millis(200);
/// Number of trailing output lines that an error message includes.
const LINES_IN_ERROR: usize = 12;

/// A command, run without a shell, in the C locale and with empty input. It gets its own process group, so that Ctrl-C
/// cannot stop it halfway through a change.
#[derive(Debug, Clone)]
pub struct Run {
    words: Vec<String>,
    environment: Vec<(String, String)>,
    directory: Option<PathBuf>,
    input: Vec<u8>,
    limit: Duration,
    is_shown: bool,
}

/// Output of a successful command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Output {
    pub stdout: String,
    /// Standard error, where `nginx -t` and others print their results.
    pub stderr: String,
}

/// A failed command, with the reason and its last lines of output.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{command}` {reason}{}", last_lines(.output))]
pub struct RunError {
    /// The command line.
    pub command: String,
    /// The cause, such as `ended with exit status: 1`.
    pub reason: String,
    /// Standard output followed by standard error.
    pub output: String,
}

impl Run {
    /// Creates a command. `program` is looked up in `PATH` unless it contains a slash.
    pub fn new(program: impl AsRef<str>) -> Self {
        Self {
            words: vec![program.as_ref().into()],
            environment: vec![("LC_ALL".into(), "C".into())],
            directory: None,
            input: Vec::new(),
            limit: DEFAULT_LIMIT,
            is_shown: false,
        }
    }

    /// Creates a command from a program and its arguments. Panics if `words` is empty.
    pub fn from_words<S: AsRef<str>>(words: &[S]) -> Self {
        let (program, arguments) = words
            .split_first()
            .expect("a command begins with a program");
        Self::new(program).args(arguments)
    }

    #[must_use]
    pub fn arg(mut self, argument: impl AsRef<str>) -> Self {
        self.words.push(argument.as_ref().into());
        self
    }

    #[must_use]
    pub fn args<S: AsRef<str>>(self, arguments: impl IntoIterator<Item = S>) -> Self {
        arguments.into_iter().fold(self, Self::arg)
    }

    #[must_use]
    pub fn env(mut self, name: &str, value: &str) -> Self {
        self.environment.push((name.into(), value.into()));
        self
    }

    #[must_use]
    pub fn in_directory(mut self, directory: &Path) -> Self {
        self.directory = Some(directory.into());
        self
    }

    /// Sets the command's standard input.
    #[must_use]
    pub fn input(mut self, input: impl Into<Vec<u8>>) -> Self {
        self.input = input.into();
        self
    }

    /// Sets the timeout, which defaults to a minute.
    #[must_use]
    pub fn limit(mut self, limit: Duration) -> Self {
        self.limit = limit;
        self
    }

    /// Also echoes the output to standard error; for long commands that change nothing important. Ctrl-C kills such a
    /// command, but a terminal hangup does not.
    #[must_use]
    pub fn show_output(mut self) -> Self {
        self.is_shown = true;
        self
    }

    /// Returns the command line, for display.
    pub fn shown(&self) -> String {
        self.words.join(" ")
    }

    /// Runs the command to completion.
    ///
    /// # Errors
    /// [`RunError`] if it cannot be started, exits with a non-zero status, or times out and is killed.
    pub fn output(&self) -> Result<Output, RunError> {
        let mut child = self
            .command()
            .spawn()
            .map_err(|error| self.error(format!("cannot be started: {error}"), String::new()))?;
        self.feed(&mut child);
        let stdout = OutputCollector::start(child.stdout.take(), self.is_shown);
        let stderr = OutputCollector::start(child.stderr.take(), self.is_shown);
        let ended = self.wait(&mut child);
        let output = Output {
            stdout: stdout.collected(),
            stderr: stderr.collected(),
        };
        let reason = match ended {
            Ok(status) if status.success() => return Ok(output),
            Ok(status) => format!("ended with {status}"),
            Err(reason) => reason,
        };
        Err(self.error(reason, output.stdout + &output.stderr))
    }

    /// Runs the command, and returns whether it exited successfully.
    pub fn succeeds(&self) -> bool {
        self.output().is_ok()
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.words[0]);
        command
            .process_group(0)
            .args(self.words[1..].iter().map(OsStr::new))
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .stdin(if self.input.is_empty() {
                Stdio::null()
            } else {
                Stdio::piped()
            })
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        if let Some(directory) = &self.directory {
            command.current_dir(directory);
        }
        command
    }

    /// Writes the input on another thread, so that full pipes cannot deadlock. Write errors are ignored: the exit
    /// status reports a failure.
    fn feed(&self, child: &mut Child) {
        if let Some(mut stdin) = child.stdin.take() {
            let input = self.input.clone();
            thread::spawn(move || stdin.write_all(&input));
        }
    }

    /// Waits for the exit status. On a timeout or interrupt, kills the command and returns the reason.
    fn wait(&self, child: &mut Child) -> Result<ExitStatus, String> {
        let start = Instant::now();
        loop {
            match child.try_wait() {
                Ok(Some(status)) => return Ok(status),
                Ok(None) => {}
                Err(error) => return Err(format!("cannot be waited for: {error}")),
            }
            if let Some(reason) = self.kill_reason(start.elapsed()) {
                // Kill the whole process group: a compiler would outlive its parent.
                let _ = kill_process_group(Pid::from_child(child), Signal::KILL);
                let _ = child.wait();
                return Err(reason);
            }
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Returns the reason to kill the command now, if any.
    fn kill_reason(&self, age: Duration) -> Option<String> {
        if self.is_shown && interrupt::is_requested() {
            return Some("was interrupted".into());
        }
        let is_late = age > self.limit;
        is_late.then(|| format!("did not end within {} s", self.limit.as_secs_f64()))
    }

    fn error(&self, reason: String, output: String) -> RunError {
        RunError {
            command: self.shown(),
            reason,
            output,
        }
    }
}

/// Collects a running program's output, and optionally shows it.
struct OutputCollector {
    collected: Arc<Mutex<Vec<u8>>>,
    thread: JoinHandle<()>,
}

impl OutputCollector {
    fn start(stream: Option<impl Read + Send + 'static>, is_shown: bool) -> Self {
        let collected = Arc::new(Mutex::new(Vec::new()));
        let writer = Arc::clone(&collected);
        let thread = thread::spawn(move || {
            let Some(mut stream) = stream else { return };
            let mut part = [0; 8192];
            while let Ok(length @ 1..) = stream.read(&mut part) {
                if is_shown {
                    let _ = io::stderr().write_all(&part[..length]);
                }
                let mut collected = writer.lock().unwrap_or_else(PoisonError::into_inner);
                collected.extend_from_slice(&part[..length]);
            }
        });
        Self { collected, thread }
    }

    /// Returns the output, waiting at most `OUTPUT_GRACE` for the stream to close.
    fn collected(self) -> String {
        let ended = Instant::now();
        while !self.thread.is_finished() && ended.elapsed() < OUTPUT_GRACE {
            thread::sleep(POLL_INTERVAL);
        }
        let collected = self
            .collected
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        String::from_utf8_lossy(&collected).into_owned()
    }
}

fn last_lines(output: &str) -> String {
    let lines: Vec<&str> = output.lines().filter(|line| !line.is_empty()).collect();
    let from = lines.len().saturating_sub(LINES_IN_ERROR);
    lines[from..]
        .iter()
        .map(|line| format!("\n  {line}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str) -> Run {
        Run::new("sh").args(["-c", script])
    }

    #[test]
    fn stdout_and_stderr_are_captured_separately() {
        let output = shell("cat; echo no >&2").input("yes\n").output().unwrap();
        assert_eq!((&*output.stdout, &*output.stderr), ("yes\n", "no\n"));
    }

    #[test]
    fn an_error_has_the_command_the_reason_and_the_last_lines() {
        let error = shell("seq 20; exit 3").output().unwrap_err().to_string();
        let lines: Vec<&str> = error.lines().collect();
        assert_eq!(lines[0], "`sh -c seq 20; exit 3` ended with exit status: 3");
        assert_eq!(lines[1], "  9");
        assert_eq!(lines.len(), 13);
    }

    #[test]
    fn error_names_missing_program() {
        let error = Run::new("no-such-program")
            .output()
            .unwrap_err()
            .to_string();
        assert!(
            error.starts_with("`no-such-program` cannot be started: "),
            "{error}"
        );
    }

    #[test]
    fn command_is_killed_on_timeout() {
        let run = shell("echo began; exec sleep 600").limit(Duration::from_millis(300));
        let error = run.output().unwrap_err();
        assert_eq!(error.reason, "did not end within 0.3 s");
        assert_eq!(error.output, "began\n");
    }

    #[test]
    fn background_children_are_not_waited_for() {
        let output = shell("sleep 5 & echo $!").output().unwrap();
        let sleeper = output.stdout.trim().to_owned();
        assert!(
            Run::new("kill").arg(&sleeper).succeeds(),
            "the background process had exited"
        );
    }
}
