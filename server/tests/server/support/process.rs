//! The server binary as a child process, launched by the test harness with the settings of these tests.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{ExitStatus, Output, Stdio};

use rustix::process::Signal;
use testkit::{ServerProcess, ServerSetup};

use super::Client;
use super::server::{KEY, NEVER_SILENT};

/// A running server process, killed when dropped.
#[derive(Debug)]
pub(crate) struct Process {
    process: ServerProcess,
    pub(crate) client: Client,
    pub(crate) url: String,
}

/// Configures a server that runs in `directory`, and keeps its data in the subdirectory `data`.
fn setup(directory: &Path, values: &[(&str, &str)]) -> ServerSetup {
    let program = env!("CARGO_BIN_EXE_cluster-server").into();
    let setup = ServerSetup::new(program, &directory.join("data"), KEY).unwrap();
    let values = [NEVER_SILENT].into_iter().chain(values.iter().copied());
    values.fold(
        setup.port(0).working_dir(directory),
        |setup, (name, value)| setup.env(name, value),
    )
}

/// Runs the server binary until it exits by itself.
pub(crate) fn run_until_exit(directory: &Path, values: &[(&str, &str)], args: &[&str]) -> Output {
    setup(directory, values)
        .command()
        .args(args)
        .output()
        .unwrap()
}

/// Starts the server on a pseudo-terminal, returns the lines before "Listening on", and kills it.
pub(crate) fn shown_on_terminal(directory: &Path, values: &[(&str, &str)]) -> Vec<String> {
    use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
    let controller = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
    grantpt(&controller).unwrap();
    unlockpt(&controller).unwrap();
    let name = ptsname(&controller, Vec::new()).unwrap();
    let terminal = File::options()
        .read(true)
        .write(true)
        .open(name.to_str().unwrap());
    let mut child = setup(directory, values)
        .command()
        .env_remove("CLIENT_API_KEY")
        .stdout(terminal.unwrap())
        .stderr(Stdio::inherit())
        .spawn()
        .unwrap();
    let mut lines = Vec::new();
    for line in BufReader::new(File::from(controller)).lines() {
        let line = line.unwrap();
        if line.starts_with("Listening on ") {
            break;
        }
        lines.push(line.trim_end_matches('\r').to_owned());
    }
    child.kill().unwrap();
    child.wait().unwrap();
    lines
}

impl Process {
    /// Starts the server in `directory`, and waits until it listens.
    pub(crate) fn start(directory: &Path, values: &[(&str, &str)]) -> Self {
        Self::of(setup(directory, values).start().unwrap())
    }

    /// Starts another server binary, like [`Self::start`].
    pub(crate) fn start_program(program: &Path, directory: &Path, values: &[(&str, &str)]) -> Self {
        Self::of(
            setup(directory, values)
                .binary(program.into())
                .start()
                .unwrap(),
        )
    }

    /// Starts the server like [`Self::start`], with its log redirected to a file.
    pub(crate) fn start_with_log(directory: &Path, values: &[(&str, &str)], log: File) -> Self {
        Self::of(setup(directory, values).start_with_log(log).unwrap())
    }

    fn of(process: ServerProcess) -> Self {
        Self {
            client: Client::new(process.base(), KEY),
            url: process.base().to_owned(),
            process,
        }
    }

    pub(crate) fn id(&self) -> u32 {
        self.process.id()
    }

    pub(crate) fn signal(&self, signal: Signal) {
        self.process.signal(signal).unwrap();
    }

    pub(crate) fn is_running(&mut self) -> bool {
        self.process.is_running().unwrap()
    }

    /// Sends SIGKILL, and waits for the exit.
    pub(crate) fn kill(mut self) {
        self.process.kill().unwrap();
    }

    /// Waits until the process exits by itself.
    pub(crate) fn wait(mut self) -> ExitStatus {
        self.process.wait().unwrap()
    }
}
