//! Inhibitor locks on Linux, taken by the system's own programs. Each holds its lock while a command runs, and ours
//! runs until its standard input closes, which happens however this process ends.

use std::io::{Read, Write};
use std::process::{Child, Command, Stdio};

use crate::local::children;

const REASON: &str = "A job is running";
/// The command that runs under a lock. Its echo of a line shows that the lock was granted. It must have no options,
/// because `gnome-session-inhibit` 49.0 takes them for its own.
const HOLD: &str = "cat";
/// Parts of the errors of a service that exists and refuses. All other errors mean that there is no such service, as in
/// a container, and such a machine does not sleep.
const REFUSALS: [&str; 3] = ["denied", "authentication", "not permitted"];

pub(crate) struct SleepLock {
    _holders: Vec<Holder>,
}

impl SleepLock {
    /// Fails with the system's reason if it refuses every lock.
    pub(crate) fn take() -> Result<Self, String> {
        // Desktops have idle timers of their own, which only a lock on sleep stops. A remote session may not take that.
        let logind = ["systemd-inhibit", "elogind-inhibit"]
            .into_iter()
            .find_map(|program| {
                logind(program, "idle:sleep")
                    .or_else(|_| logind(program, "idle"))
                    .transpose()
            });
        // GNOME suspends as this user, whose own locks logind ignores before systemd 257.
        let gnome = [
            "--app-id",
            "Cluster",
            "--reason",
            REASON,
            "--inhibit",
            "suspend",
        ];
        let gnome = Holder::start("gnome-session-inhibit", &gnome).transpose();
        let (mut holders, mut refusal) = (Vec::new(), None);
        for outcome in [logind, gnome].into_iter().flatten() {
            match outcome {
                Ok(holder) => holders.push(holder),
                Err(error) => refusal = Some(error),
            }
        }
        match refusal {
            Some(error) if holders.is_empty() => Err(error),
            Some(_) | None => Ok(Self { _holders: holders }),
        }
    }
}

fn logind(program: &str, what: &str) -> Result<Option<Holder>, String> {
    let flags = [
        "--what", what, "--who", "Cluster", "--why", REASON, "--mode", "block",
    ];
    Holder::start(program, &flags)
}

/// A program that holds a lock until it is dropped.
struct Holder(Child);

impl Holder {
    /// Returns `None` if this machine lacks the program or its service, and an error if the service refuses.
    fn start(program: &str, flags: &[&str]) -> Result<Option<Self>, String> {
        let mut command = Command::new(program);
        command.args(flags).arg(HOLD).env("LC_ALL", "C");
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        children::adopt(&mut command);
        let Ok(mut child) = command.spawn() else {
            return Ok(None);
        };
        let input = child.stdin.as_mut().expect("stdin is piped");
        let output = child.stdout.as_mut().expect("stdout is piped");
        if input.write_all(b"\n").is_ok() && output.read_exact(&mut [0]).is_ok() {
            return Ok(Some(Self(child)));
        }
        let error = child.wait_with_output().map_or_default(|it| it.stderr);
        let error = String::from_utf8_lossy(&error);
        match REFUSALS.iter().any(|it| error.to_lowercase().contains(it)) {
            true => Err(error.trim().to_owned()),
            false => Ok(None),
        }
    }
}

impl Drop for Holder {
    fn drop(&mut self) {
        // `wait` first closes its standard input.
        let _ = self.0.wait();
    }
}
