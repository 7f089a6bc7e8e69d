//! Tests that a crash leaks no secret in its output, a backtrace or a core dump.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::ExitStatus;

use rustix::process::{Pid, Resource, Rlimit, Signal, getrlimit, prlimit, setrlimit};
use tempfile::TempDir;
use testkit::Secrets;

use crate::secrets::files;
use crate::support::server::KEY;
use crate::support::{Process, Worker, run_until_exit};

const PRIVATE_KEY: &str = "JOB_SIGNING_PRIVATE_KEY_B64";
const PUBLIC_KEY: &str = "JOB_SIGNING_PUBLIC_KEY_B64";
const PREVIOUS: &str = "the invite secret of the day before";
const METRICS_TOKEN: &str = "a metrics token + nothing else";

/// Settings that include every secret and the most verbose logging.
struct Setup {
    values: BTreeMap<String, String>,
    secrets: Secrets,
}

impl Setup {
    fn new() -> Self {
        // Allow core dumps in child processes.
        let limit = getrlimit(Resource::Core);
        let current = limit.maximum;
        setrlimit(Resource::Core, Rlimit { current, ..limit }).unwrap();

        let made = server::secrets::generate().to_lines();
        let made = made.lines().filter_map(|line| line.split_once('='));
        let others = [
            ("CLIENT_API_KEY", KEY),
            ("WORKER_INVITE_SECRET_PREVIOUS", PREVIOUS),
            ("METRICS_TOKEN", METRICS_TOKEN),
            ("LOG_LEVEL", "trace"),
            ("RUST_BACKTRACE", "full"),
        ];
        let values = made.chain(others);
        let values: BTreeMap<_, _> = values
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect();
        let mut secrets = Secrets::default();
        secrets.add("WORKER_INVITE_SECRET_PREVIOUS", PREVIOUS);
        for (name, value) in &values {
            secrets.add_lines(&format!("{name}={value}"));
        }
        Self { values, secrets }
    }

    fn with<'v>(&'v self, changes: &[(&'v str, &'v str)]) -> Vec<(&'v str, &'v str)> {
        let values = self.values.iter();
        let values = values.map(|(name, value)| (name.as_str(), value.as_str()));
        values.chain(changes.iter().copied()).collect()
    }

    /// Runs a server that fails at startup, and asserts that it prints no secret. Returns its exit status and output.
    fn fail(&self, directory: &Path, changes: &[(&str, &str)]) -> (ExitStatus, String) {
        let output = run_until_exit(directory, &self.with(changes), &[]);
        let printed = [output.stdout, output.stderr].concat();
        let text = String::from_utf8_lossy(&printed).into_owned();
        assert!(!output.status.success(), "{text}");
        assert_eq!(self.secrets.find_in_bytes(&printed), None, "{text}");
        (output.status, text)
    }

    /// Starts a server that logs to a file in its directory, and has it use its secrets for an invite and an
    /// assignment.
    async fn at_work(&mut self) -> (TempDir, Process, Worker) {
        let directory = tempfile::tempdir().unwrap();
        let log = File::create(directory.path().join("log")).unwrap();
        let server = Process::start_with_log(directory.path(), &self.with(&[]), log);
        let invite = server.client.invite().await;
        let mut worker = Worker::join(&server.url, &invite).await;
        self.secrets.add("a session", &worker.welcome().token);
        let job = serde_json::json!({"code": "return 1"});
        server.client.submit("/api/jobs/run-js", &job).await;
        worker.assigned().await;
        (directory, server, worker)
    }

    fn assert_nothing_is_left(&self, directory: &Path, status: ExitStatus) {
        assert!(!status.core_dumped(), "{status}");
        // Invite tokens belong in the database, so only the log is searched for them.
        let log = std::fs::read_to_string(directory.join("log")).unwrap_or_default();
        assert_eq!(self.secrets.find_in_log(&log), None, "{log}");
        for file in files(directory) {
            let held = self.secrets.find_in_bytes(&std::fs::read(&file).unwrap());
            assert_eq!(held, None, "{}", file.display());
        }
    }
}

#[tokio::test]
async fn crash_leaves_no_secret_and_no_core_dump() {
    let mut setup = Setup::new();

    // Zero runtime threads cause a panic after the settings have been read.
    let directory = tempfile::tempdir().unwrap();
    let (status, printed) = setup.fail(directory.path(), &[("TOKIO_WORKER_THREADS", "0")]);
    assert!(printed.contains("panicked at"), "{printed}");
    assert!(printed.contains("stack backtrace"), "{printed}");
    setup.assert_nothing_is_left(directory.path(), status);

    // systemd's watchdog sends SIGABRT, and Ctrl-\ sends SIGQUIT.
    for signal in [Signal::ABORT, Signal::QUIT] {
        let (directory, server, _worker) = setup.at_work().await;
        server.signal(signal);
        let status = server.wait();
        assert_eq!(status.signal(), Some(signal.as_raw()));
        setup.assert_nothing_is_left(directory.path(), status);
    }

    let (directory, mut server, _worker) = setup.at_work().await;
    run_out_of_memory(&mut server);
    let status = server.wait();
    let log = std::fs::read_to_string(directory.path().join("log")).unwrap();
    assert!(log.contains("memory allocation of"), "{status}: {log}");
    setup.assert_nothing_is_left(directory.path(), status);
}

/// Forbids the server further memory, and sends requests that need some.
fn run_out_of_memory(server: &mut Process) {
    const BODY_BYTES: usize = 1 << 20;
    let none = Rlimit {
        current: Some(1),
        ..getrlimit(Resource::Data)
    };
    let id = Pid::from_raw(i32::try_from(server.id()).unwrap()).unwrap();
    prlimit(Some(id), Resource::Data, none).unwrap();
    let body = format!("{{\"code\": \"{}\"}}", KEY.repeat(BODY_BYTES / KEY.len()));
    let request = format!(
        "POST /api/jobs/run-js HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\
         authorization: Bearer {KEY}\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    for _ in 0..100 {
        let Ok(mut socket) = TcpStream::connect(server.url.trim_start_matches("http://")) else {
            return;
        };
        // The server may die in the middle of the request.
        let _ = socket.write_all(request.as_bytes());
        let _ = socket.read_to_end(&mut Vec::new());
    }
    assert!(!server.is_running(), "it needs no memory");
}

#[test]
fn startup_errors_contain_no_secrets() {
    let setup = Setup::new();
    let (private, public) = (&*setup.values[PRIVATE_KEY], &*setup.values[PUBLIC_KEY]);
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    let (not_ascii, quoted) = (format!("{KEY}é"), format!("'{private}"));
    let cases: [(&[(&str, &str)], &str); 8] = [
        (&[("PORT", &port)], "cannot listen"),
        (&[("DATA_DIR", "/dev/null/data")], "/dev/null/data"),
        (&[("CLIENT_API_KEY", &not_ascii)], "CLIENT_API_KEY"),
        (&[("METRICS_TOKEN", &not_ascii)], "METRICS_TOKEN"),
        // The key itself, where its digest belongs.
        (&[("CLIENT_API_KEY_PREVIOUS", KEY)], "_PREVIOUS"),
        (&[(PRIVATE_KEY, &quoted)], PRIVATE_KEY),
        (&[(PRIVATE_KEY, public), (PUBLIC_KEY, private)], PRIVATE_KEY),
        (&[(PUBLIC_KEY, private)], PUBLIC_KEY),
    ];
    for (changes, why) in cases {
        let directory = tempfile::tempdir().unwrap();
        let (status, printed) = setup.fail(directory.path(), changes);
        assert!(printed.contains(why), "{why}: {printed}");
        setup.assert_nothing_is_left(directory.path(), status);
    }

    // Files that were edited by hand, or appended to without a final line break.
    let unset = [(PRIVATE_KEY, ""), (PUBLIC_KEY, "")];
    for (file, text) in [
        (".env", format!("CLIENT_API_KEY: {KEY}\n")),
        (".env", format!("{KEY}\n")),
        (".env", format!("RECLAIM_SEC=30CLIENT_API_KEY={KEY}\n")),
        (".env", format!("SERVER_NAME=Our labCLIENT_API_KEY={KEY}\n")),
        ("data/secrets.env", format!("CLIENT_API_KEY {KEY}\n")),
        ("data/secrets.env", format!("CLIENT_API_KEY={KEY}\n")),
    ] {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("data")).unwrap();
        std::fs::write(directory.path().join(file), text).unwrap();
        let (_, printed) = setup.fail(directory.path(), &unset);
        assert!(printed.contains(file), "{file}: {printed}");
    }
}
