//! A local JavaScript engine: headless Chromium, Chrome or Edge, or Node where no page is needed.
//!
//! Both use V8, like most workers, so that local timings are comparable.

mod browsers;
mod inspector;
mod singleton;
mod transport;

use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Once;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use serde_json::Value;
use shared::ids::Digest32;
use tempfile::TempDir;

use crate::local::engine::transport::{READ_TIMEOUT, Transport};
use crate::local::process::Process;
use crate::terminal::failure::Failure;
use crate::terminal::{interrupt, output};
pub(crate) use browsers::on_path;
use inspector::Inspector;
pub(crate) use inspector::InspectorError;

const START_LIMIT: Duration = Duration::from_secs(30);
/// The number of stderr lines that are read to explain a failed start.
const MAX_STDERR_LINES: usize = 100;
const OLDEST_NODE: u32 = 26;

/// A JavaScript expression for the engine's name and major version.
const NAME: &str = "typeof process === 'object'
    ? 'Node ' + process.versions.node.split('.')[0]
    : 'Chromium ' + (/Chrome\\/(\\d+)/.exec(navigator.userAgent) ?? ['', ''])[1]";

const CHROMIUM_FLAGS: &[&str] = &[
    "--headless=new",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-default-apps",
    "--disable-dev-shm-usage",
    "--disable-extensions",
    // Even a headless window renders these as web pages, which doubles the CPU time of a start.
    "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup",
    "--disable-gpu",
    "--disable-sync",
    // Chrome in a Windows administrator's terminal, and Edge, would otherwise start a copy of themselves and exit.
    "--do-not-de-elevate",
    "--edge-skip-compat-layer-relaunch",
    "--mute-audio",
    "--no-default-browser-check",
    "--no-first-run",
    // Neither a keyring nor the macOS keychain, whose dialogs block.
    "--password-store=basic",
    "--use-mock-keychain",
];

/// A shell command that moves stdin and stdout to descriptors 3 and 4, where Chromium expects its DevTools pipes.
const WITH_PIPES: &str =
    r#"exec "$0" "$@" --remote-debugging-pipe 3<&0 4>&1 </dev/null >/dev/null"#;

/// A Node script that serves the DevTools protocol on stdin and stdout like Chromium, and exits when stdin closes.
const NODE_PROGRAM: &str = r"{
    const session = new (require('node:inspector').Session)();
    session.connect();
    let rest = '';
    process.stdin.setEncoding('utf8').on('end', () => process.exit()).on('data', (text) => {
        const messages = (rest + text).split('\0');
        rest = messages.pop();
        for (const { id, method, params } of messages.map((it) => JSON.parse(it))) {
            session.post(method, params, (error, result) => process.stdout.write(
                '\0' + JSON.stringify({ id, result, error: error && { message: error.message } }) + '\0'));
        }
    });
}";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Chromium,
    Node,
}

/// A running browser or Node process, which is stopped on drop.
#[derive(Debug)]
pub(crate) struct Engine {
    kind: Kind,
    name: String,
    inspector: Inspector,
    _program: Process,
    /// Declared after the process, so that it is removed only once the process has ended.
    _scratch: TempDir,
}

impl Engine {
    /// Starts a Chromium-based browser, or Node if no browser starts.
    pub(crate) fn start() -> Result<Self, Failure> {
        for kind in [Kind::Chromium, Kind::Node] {
            match Self::first_of(kind, None)? {
                Ok(engine) => return Ok(engine),
                Err(problems) => (problems.iter())
                    .for_each(|problem| output::err(&format!("Note: cannot use {problem}"))),
            }
        }
        Err(Failure::message(format!(
            "A local run needs Chrome, Chromium or Edge (install it, or set CHROMIUM to its path), or Node \
             {OLDEST_NODE} or later. --mode cluster needs neither."
        )))
    }

    /// Starts a browser that keeps what pages store in `profile`, which the caller has locked; without one nothing is
    /// kept. As root its own process sandbox is off, so only the user's programs may run there.
    pub(crate) fn browser(profile: Option<&Path>) -> Result<Self, Failure> {
        Self::first_of(Kind::Chromium, profile)?.map_err(|problems| match problems.is_empty() {
            true => Failure::message(
                "This needs Chromium, Chrome or Edge: install one, or set CHROMIUM to its path",
            ),
            false => Failure::message(format!("Cannot use {}", problems.join("\nCannot use "))),
        })
    }

    /// Starts the first installed program that works, or returns each one's path and error. Fails only on Ctrl-C.
    fn first_of(kind: Kind, profile: Option<&Path>) -> Result<Result<Self, Vec<String>>, Failure> {
        let mut problems = Vec::new();
        for program in kind.installed() {
            let launched = Self::launch(kind, &program, profile);
            interrupt::check()?;
            match launched {
                Ok(engine) => {
                    // Only a worker's browser has a profile, and runs for long.
                    if let Some(note) = profile.and(browsers::shared_bundle_note(&program)) {
                        static NOTED: Once = Once::new();
                        NOTED.call_once(|| output::err(&note));
                    }
                    return Ok(Ok(engine));
                }
                Err(why) => {
                    let why = browsers::with_advice(why);
                    problems.push(format!("{}: {}", program.display(), output::one_line(&why)));
                }
            }
        }
        Ok(Err(problems))
    }

    fn launch(kind: Kind, program: &Path, profile: Option<&Path>) -> Result<Self, String> {
        let text = |error: &dyn std::fmt::Display| error.to_string();
        let (command, scratch) = kind.command(program, profile).map_err(|it| text(&it))?;
        let program = Process::start(command, scratch.path());
        let mut program = program.map_err(|error| text(&error))?;
        let stderr_lines = lines_of(program.stderr());
        let line = match kind.has_pipes() {
            true => Transport::pipes(program.pipes()),
            false => Transport::socket(&announced(&stderr_lines)?).map_err(|error| text(&error))?,
        };
        let mut inspector = Inspector::new(line);
        let unstarted = |error: InspectorError| {
            let lines = std::iter::from_fn(|| stderr_lines.recv_timeout(READ_TIMEOUT).ok());
            let lines: Vec<_> = lines.take(MAX_STDERR_LINES).collect();
            start_error(&lines, &text(&error))
        };
        if kind == Kind::Chromium {
            inspector.open_tab(START_LIMIT).map_err(unstarted)?;
        }
        let name = inspector.evaluate(NAME, START_LIMIT).map_err(unstarted)?;
        let name = name.as_str().unwrap_or_default().to_owned();
        if let Some(version) = name.strip_prefix("Node ")
            && version
                .parse::<u32>()
                .is_ok_and(|version| version < OLDEST_NODE)
        {
            return Err(format!("{name} is too old"));
        }
        Ok(Self {
            kind,
            name,
            inspector,
            _program: program,
            _scratch: scratch,
        })
    }

    pub(crate) fn accept_any_certificate(&mut self) -> Result<(), InspectorError> {
        self.inspector.accept_any_certificate(START_LIMIT)
    }

    pub(crate) fn open(&mut self, url: &str) -> Result<(), InspectorError> {
        self.inspector.navigate(url, START_LIMIT)
    }

    /// Evaluates a JavaScript expression in the page.
    pub(crate) fn evaluate(&mut self, expression: &str) -> Result<Value, InspectorError> {
        self.inspector.evaluate(expression, START_LIMIT)
    }

    /// Evaluates a JavaScript expression in the page without waiting for its result.
    pub(crate) fn evaluate_detached(&mut self, expression: &str) {
        self.inspector.evaluate_detached(expression);
    }

    /// Returns the name and major version, such as `Node 26`.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Calls the function that `function` evaluates to.
    pub(crate) fn call(
        &mut self,
        function: &str,
        argument: &Value,
        timeout: Duration,
    ) -> Result<Value, InspectorError> {
        let expression = format!("({function})({argument})");
        self.inspector.evaluate(&expression, timeout)
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        if self.kind == Kind::Chromium {
            self.inspector.close_browser();
        }
    }
}

impl Kind {
    fn installed(self) -> Vec<PathBuf> {
        match self {
            Self::Chromium => browsers::installed(),
            Self::Node => on_path(&["node", "nodejs"]),
        }
    }

    /// Returns whether DevTools runs over pipes. A browser needs a Unix shell to set them up.
    const fn has_pipes(self) -> bool {
        cfg!(unix) || matches!(self, Self::Node)
    }

    /// Returns the command that starts `program`, and a directory for its temporary files.
    fn command(self, program: &Path, profile: Option<&Path>) -> io::Result<(Command, TempDir)> {
        let confined = dirs::home_dir().and_then(|home| browsers::confined_dir(program, &home));
        let parent = confined.clone().unwrap_or_else(singleton::temp_dir);
        std::fs::create_dir_all(&parent)?;
        let scratch = TempDir::with_prefix_in("cluster-browser-", parent)?;
        let mut command = Command::new(program);
        match self {
            Self::Chromium => {
                if self.has_pipes() {
                    command = Command::new("/bin/sh");
                    command.args(["-c", WITH_PIPES]).arg(program);
                } else {
                    command.arg("--remote-debugging-port=0");
                }
                command.args(CHROMIUM_FLAGS);
                let kept = match (profile, &confined) {
                    (Some(profile), Some(confined)) => {
                        let name = Digest32::of(profile.as_os_str().as_encoded_bytes());
                        confined.join(&name.to_string()[..16])
                    }
                    (_, _) => profile.unwrap_or(scratch.path()).to_owned(),
                };
                singleton::unlock(&kept);
                command.arg(format!("--user-data-dir={}", kept.display()));
                if confined.is_none() {
                    // Chromium keeps a socket in a directory under TMPDIR, and leaves it behind if it is killed.
                    command.env("TMPDIR", scratch.path());
                }
                if profile.is_none() {
                    // A software adapter, so that the libraries of a GPU job get as far as asking for their files.
                    command.arg("--enable-unsafe-webgpu");
                }
                if is_root() {
                    // Chromium refuses to run as root with its process sandbox on.
                    command.arg("--no-sandbox");
                }
                command.arg("about:blank");
            }
            Self::Node => {
                command.args(["--eval", NODE_PROGRAM]);
            }
        }
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        Ok((command, scratch))
    }
}

/// Forwards the lines of `stderr`. Keeps reading after the receiver is dropped, so that the pipe never fills.
fn lines_of(stderr: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, lines) = mpsc::channel();
    std::thread::spawn(move || {
        for line in BufReader::new(stderr).lines().map_while(Result::ok) {
            let _ = sender.send(line);
        }
    });
    lines
}

/// Waits for the DevTools URL that the browser prints on stderr.
fn announced(lines: &Receiver<String>) -> Result<String, String> {
    let deadline = Instant::now() + START_LIMIT;
    let mut others = Vec::new();
    while Instant::now() < deadline && !interrupt::is_requested() {
        match lines.recv_timeout(READ_TIMEOUT) {
            Ok(line) => match line.split_once(" listening on ") {
                Some((_, address)) => return Ok(address.trim().to_owned()),
                None => others.push(line),
            },
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }
    }
    Err(start_error(&others, "it printed no address"))
}

/// Explains a failed start with one of the program's `stderr` lines, or else with `fallback`. The last lines of a
/// browser are often those of its helper processes, which have only lost their parent.
fn start_error(stderr: &[String], fallback: &str) -> String {
    let is_cause = |line: &&String| line.contains("FATAL") || line.contains("process_singleton");
    let is_of_helper = |line: &&String| line.contains("zygote_linux") || line.contains("crashpad");
    let mut own = (stderr.iter()).filter(|line| !is_of_helper(line) && !line.trim().is_empty());
    let line = (own.clone().find(is_cause))
        .or(own.next_back())
        .or(stderr.last());
    format!(
        "it did not start: {}",
        line.map_or(fallback, String::as_str)
    )
}

#[cfg(unix)]
pub(crate) fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

#[cfg(not(unix))]
pub(crate) fn is_root() -> bool {
    false
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn failed_start_is_explained_by_its_cause() {
        let orphan = "[9:9:FATAL:content/zygote/zygote_linux.cc:662] write: Broken pipe (32)";
        for cause in [
            "[1:1:FATAL:process_singleton_posix.cc:313] Socket path too long",
            "[1:1:ERROR:process_singleton_posix.cc:358] The profile appears to be in use",
            "[1:1:FATAL:zygote_host_impl_linux.cc:128] No usable sandbox!",
        ] {
            let lines = ["no D-Bus", cause, "Trace/breakpoint trap", orphan].map(String::from);
            assert_eq!(
                start_error(&lines, ""),
                format!("it did not start: {cause}")
            );
        }
        let lines = ["no D-Bus", "libnss3.so is missing", "", orphan].map(String::from);
        assert!(start_error(&lines, "").ends_with(": libnss3.so is missing"));
        assert!(start_error(&[], "timeout").ends_with(": timeout"));
    }

    #[test]
    fn browser_stays_elevated_and_its_snap_error_gets_a_remedy() {
        let directory = tempfile::tempdir().unwrap();
        let program = directory.path().join("chromium");
        let script = "#!/bin/sh\necho \"$* /system.slice/a.service is not a snap cgroup\" >&2\n";
        std::fs::write(&program, script).unwrap();
        std::fs::set_permissions(&program, PermissionsExt::from_mode(0o755)).unwrap();
        let (mut command, _scratch) = Kind::Chromium.command(&program, None).unwrap();
        let error = String::from_utf8(command.output().unwrap().stderr).unwrap();
        let error = browsers::with_advice(error);
        assert!(error.contains(" --do-not-de-elevate "), "{error}");
        assert!(error.ends_with("`loginctl enable-linger`"), "{error}");
    }
}
