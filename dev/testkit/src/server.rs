//! The real server binary as a process: start, kill, and restart in place.

use std::collections::VecDeque;
use std::ffi::OsString;
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use rustix::process::Signal;

use crate::api::ApiClient;
use crate::ports::free_port;
use crate::process::OwnedProcess;
use crate::secrets::{LeakScanner, SETTINGS, Secrets};

const START_LIMIT: Duration = Duration::from_secs(60);
const EXIT_LIMIT: Duration = Duration::from_secs(120);
/// The time between SIGTERM and SIGKILL.
const STOP_GRACE: Duration = Duration::from_secs(15);
/// The number of output lines kept for failure reports.
const KEPT_LINES: usize = 200;

/// The configuration for starting a server.
#[derive(Debug, Clone)]
pub struct ServerSetup {
    binary: PathBuf,
    data_dir: PathBuf,
    working_dir: PathBuf,
    port: u16,
    key: String,
    variables: Vec<(OsString, OsString)>,
    arguments: Vec<OsString>,
}

impl ServerSetup {
    /// Configures `binary` to run on a free loopback port, with `data_dir` and the client key `key`.
    pub fn new(binary: PathBuf, data_dir: &Path, key: &str) -> Result<Self> {
        Ok(Self {
            binary,
            data_dir: data_dir.to_owned(),
            working_dir: data_dir.to_owned(),
            port: free_port()?,
            key: key.to_owned(),
            variables: Vec::new(),
            arguments: Vec::new(),
        })
    }

    #[must_use]
    pub fn port(mut self, port: u16) -> Self {
        self.port = port;
        self
    }

    /// Sets the server's working directory, which is its data directory by default.
    #[must_use]
    pub fn working_dir(mut self, directory: &Path) -> Self {
        self.working_dir = directory.to_owned();
        self
    }

    #[must_use]
    pub fn binary(mut self, binary: PathBuf) -> Self {
        self.binary = binary;
        self
    }

    #[must_use]
    pub fn env(mut self, name: impl Into<OsString>, value: impl Into<OsString>) -> Self {
        self.variables.push((name.into(), value.into()));
        self
    }

    #[must_use]
    pub fn arg(mut self, argument: impl Into<OsString>) -> Self {
        self.arguments.push(argument.into());
        self
    }

    /// Returns the secrets in this configuration.
    pub fn secrets(&self) -> Secrets {
        let mut secrets = Secrets::default();
        secrets.add("CLIENT_API_KEY", &self.key);
        for (name, value) in &self.variables {
            if let (Some(name), Some(value)) = (name.to_str(), value.to_str())
                && SETTINGS.contains(&name)
            {
                secrets.add(name, value);
            }
        }
        secrets
    }

    /// Returns the command that starts the server, with its output piped.
    pub fn command(&self) -> Command {
        let mut command = Command::new(&self.binary);
        command
            .env_clear()
            .envs(std::env::var_os("PATH").map(|path| ("PATH", path)))
            .env("HOST", "127.0.0.1")
            .env("PORT", self.port.to_string())
            .env("DATA_DIR", &self.data_dir)
            .env("CLIENT_API_KEY", &self.key)
            .env("PYTHON_PACKAGES_URL", "off")
            .envs(self.variables.iter().map(|(name, value)| (name, value)))
            .args(&self.arguments)
            .current_dir(&self.working_dir)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    /// Starts the server and waits until it prints its address. On failure, the error includes its output.
    pub fn start(self) -> Result<ServerProcess> {
        let command = self.command();
        self.start_command(command)
    }

    /// Works like [`Self::start`], but standard error goes to `file`, where it is not scanned for secrets.
    pub fn start_with_log(self, file: File) -> Result<ServerProcess> {
        let mut command = self.command();
        command.stderr(file);
        self.start_command(command)
    }

    fn start_command(self, command: Command) -> Result<ServerProcess> {
        let (process, base, log) = start(&self, command)?;
        Ok(ServerProcess {
            setup: self,
            process,
            base,
            log,
        })
    }

    /// Runs a command that should exit by itself, such as `--help` or an invalid setting. Fails if it runs for over a
    /// minute or leaks a secret to standard error.
    pub fn run_until_exit(&self) -> Result<Ended> {
        let mut process = OwnedProcess::spawn(&mut self.command())?;
        let stdout = drain(process.child_mut().stdout.take());
        let stderr = drain(process.child_mut().stderr.take());
        let status = process.wait_for(START_LIMIT)?;
        let status =
            status.with_context(|| format!("the server still runs after {START_LIMIT:?}"))?;
        let stderr = stderr.join().unwrap_or_default();
        if let Some(secret) = self.secrets().find_in_log(&stderr) {
            bail!("the server leaked {secret}: {stderr}");
        }
        Ok(Ended {
            status,
            stdout: stdout.join().unwrap_or_default(),
            stderr,
        })
    }
}

/// The exit status and output of a finished process.
#[derive(Debug)]
pub struct Ended {
    pub status: ExitStatus,
    pub stdout: String,
    pub stderr: String,
}

/// A running server. Dropping it kills the process, and panics if its output contained a secret.
#[derive(Debug)]
pub struct ServerProcess {
    setup: ServerSetup,
    process: OwnedProcess,
    base: String,
    log: Log,
}

impl ServerProcess {
    /// Returns the origin and base path, without a trailing slash.
    pub fn base(&self) -> &str {
        &self.base
    }

    /// Returns the listening address.
    pub fn address(&self) -> Result<SocketAddr> {
        let authority = self.base.split('/').nth(2);
        Ok(authority.context("an http address")?.parse()?)
    }

    /// Returns an API client with the server's key.
    pub fn api(&self) -> ApiClient {
        ApiClient::new(&self.base, &self.setup.key)
    }

    /// Returns the PID.
    pub fn id(&self) -> u32 {
        self.process.id()
    }

    /// Returns the last lines of standard output and standard error.
    pub fn log(&self) -> String {
        self.log.text()
    }

    pub fn is_running(&mut self) -> Result<bool> {
        Ok(self.process.try_wait()?.is_none())
    }

    /// Kills the server with SIGKILL.
    pub fn kill(&mut self) -> Result<()> {
        self.process.kill()?;
        Ok(())
    }

    pub fn signal(&self, signal: Signal) -> Result<()> {
        Ok(self.process.signal(signal)?)
    }

    /// Waits until the server exits by itself.
    pub fn wait(&mut self) -> Result<ExitStatus> {
        let status = self.process.wait_for(EXIT_LIMIT)?;
        status.with_context(|| format!("the server still runs after {EXIT_LIMIT:?}"))
    }

    /// Suspends the server for `time`, like a sleeping machine.
    pub fn freeze(&self, time: Duration) -> Result<()> {
        Ok(self.process.freeze(time)?)
    }

    /// Kills the server if it is running, and restarts it on the same port and data.
    pub fn restart(&mut self) -> Result<()> {
        self.process.kill()?;
        self.log.check();
        let (process, base, log) = start(&self.setup, self.setup.command())?;
        self.process = process;
        self.base = base;
        self.log.append(&log);
        Ok(())
    }

    /// Changes the configuration for later restarts.
    pub fn set_up(&mut self, change: impl FnOnce(ServerSetup) -> ServerSetup) {
        self.setup = change(self.setup.clone());
    }

    /// Stops the server with SIGTERM and returns its exit status.
    pub fn stop(&mut self) -> Result<ExitStatus> {
        Ok(self.process.stop(STOP_GRACE)?)
    }
}

impl Drop for ServerProcess {
    #[expect(clippy::print_stderr, reason = "failed tests show the server's output")]
    fn drop(&mut self) {
        // A test that returns `Err` does not panic, so always print under nextest, which hides the output of passing
        // tests.
        let is_panicking = std::thread::panicking();
        if is_panicking || std::env::var_os("NEXTEST").is_some() {
            eprintln!("--- the server said:\n{}", self.log());
        }
        if is_panicking {
            return;
        }
        let _ = self.process.kill();
        self.log.check();
    }
}

fn start(setup: &ServerSetup, mut command: Command) -> Result<(OwnedProcess, String, Log)> {
    let mut process = OwnedProcess::spawn(&mut command)
        .with_context(|| format!("cannot start {}", setup.binary.display()))?;
    let log = Log::new(LeakScanner::new(setup.secrets(), &setup.data_dir));
    let (sender, addresses) = mpsc::channel();
    let child = process.child_mut();
    // Both readers hold a sender, so a failed start is reported only after its last line has been read.
    log.follow(child.stdout.take(), sender.clone());
    log.follow(child.stderr.take(), sender);
    let base = listening_address(&addresses)
        .map_err(|error| anyhow!("{error}; it said:\n{}", log.text()))?;
    Ok((process, base, log))
}

fn listening_address(addresses: &Receiver<String>) -> Result<String> {
    addresses
        .recv_timeout(START_LIMIT)
        .map_err(|_| anyhow!("the server ended or did not listen within {START_LIMIT:?}"))
}

/// The last output lines of a process, and the leak scanner that saw all of them.
#[derive(Debug, Clone)]
struct Log {
    lines: Arc<Mutex<VecDeque<String>>>,
    scanner: Arc<Mutex<LeakScanner>>,
}

impl Log {
    fn new(scanner: LeakScanner) -> Self {
        Self {
            lines: Arc::default(),
            scanner: Arc::new(Mutex::new(scanner)),
        }
    }

    /// Panics if a line contained a secret.
    fn check(&self) {
        let scanner = self.scanner.lock().unwrap_or_else(PoisonError::into_inner);
        let leaks = scanner.leaks();
        assert!(
            leaks.is_empty(),
            "the server wrote secrets:\n{}",
            leaks.join("\n")
        );
    }

    fn follow(&self, pipe: Option<impl Read + Send + 'static>, addresses: Sender<String>) {
        let Some(pipe) = pipe else { return };
        let log = self.clone();
        std::thread::spawn(move || {
            for line in BufReader::new(pipe).lines().map_while(Result::ok) {
                let address = line.strip_prefix("Listening on ");
                if let Some(address) = address {
                    // Only the first address is awaited. A server on 0.0.0.0 is reached through loopback.
                    let address = address.trim().replacen("//0.0.0.0:", "//127.0.0.1:", 1);
                    let _ = addresses.send(address.trim_end_matches('/').to_owned());
                }
                log.push(line);
            }
        });
    }

    fn push(&self, line: String) {
        self.scanner
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .scan(&line);
        let mut lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        if lines.len() == KEPT_LINES {
            lines.pop_front();
        }
        lines.push_back(line);
    }

    fn append(&mut self, next: &Self) {
        let earlier = std::mem::replace(self, next.clone());
        let mut earlier =
            std::mem::take(&mut *earlier.lines.lock().unwrap_or_else(PoisonError::into_inner));
        let mut lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        earlier.extend(lines.drain(..));
        *lines = earlier;
    }

    fn text(&self) -> String {
        let lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        lines
            .iter()
            .map(String::as_str)
            .collect::<Vec<_>>()
            .join("\n")
    }
}

fn drain(pipe: Option<impl Read + Send + 'static>) -> std::thread::JoinHandle<String> {
    let mut pipe = pipe.expect("output is piped in command()");
    std::thread::spawn(move || {
        let mut text = String::new();
        // A read error leaves the text incomplete, which fails the test that checks it.
        let _ = pipe.read_to_string(&mut text);
        text
    })
}
