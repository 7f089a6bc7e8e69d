//! Tests of how `cluster run-js` reads scripts, arguments and numbers, against a mock server.

use std::fs::File;
use std::io::{Read, Write};
use std::process::{Command, Output, Stdio};

use crate::support::Server;
use serde_json::{Value, json};

const DONE: &str = r#"{"jobId":"id-1","status":"done","executionModel":"single","result":1}"#;

fn command(server: &Server, args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cluster"));
    command
        .arg("run-js")
        .args(args)
        .args(["--host", &server.host, "--client-token", "key"])
        .env_remove("CLUSTER_HOST")
        .env("XDG_CONFIG_HOME", "/nonexistent")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command
}

fn server() -> Server {
    Server::responding(&[(201, r#"{"jobId":"id-1"}"#), (200, DONE)])
}

/// Returns the body of the first request.
fn sent(server: &Server) -> Value {
    let requests = server.requests();
    let body = requests[0].rsplit_once(" | ").unwrap().1;
    serde_json::from_str(body).unwrap()
}

/// Runs the command with this standard input.
fn run(server: &Server, args: &[&str], input: &[u8]) -> Output {
    let mut child = command(server, args).stdin(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input).unwrap();
    child.wait_with_output().unwrap()
}

#[test]
fn script_is_read_from_stdin_or_a_file_whose_encoding_is_certain() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("script.js");
    let code = "return 'ä'";
    let utf16: Vec<u8> = code.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [
        code.as_bytes().to_vec(),
        [b"\xef\xbb\xbf", code.as_bytes()].concat(),
        [b"\xff\xfe", &utf16[..]].concat(),
    ] {
        std::fs::write(&path, &bytes).unwrap();
        let server = server();
        let output = run(&server, &["--file", path.to_str().unwrap()], b"");
        assert!(output.status.success(), "{output:?}");
        assert_eq!(sent(&server)["code"], code);
    }
    let output = run(&server(), &["--file", "-"], b"\nreturn '\xe4'");
    let message = String::from_utf8(output.stderr).unwrap();
    assert!(!output.status.success());
    assert!(message.contains("line 2 is not valid UTF-8"), "{message}");
    let server = server();
    assert!(run(&server, &["--file", "-"], b"return 5").status.success());
    assert_eq!(sent(&server)["code"], "return 5");
}

#[test]
fn args_json_accepts_files_stdin_and_damaged_quoting() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("args.json");
    let text = "{\"n\": 12}";
    // PowerShell writes redirected output as UTF-16 with a byte order mark.
    let utf16 = format!("\u{feff}{text}");
    let utf16: Vec<u8> = utf16.encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(&path, utf16).unwrap();
    let file = format!("@{}", path.display());
    for typed in [&file, "-", text, r#"{\"n\":12}"#, "'{\"n\":12}'"] {
        let server = server();
        let output = run(
            &server,
            &["--code", "x", "--args-json", typed],
            text.as_bytes(),
        );
        assert!(output.status.success(), "{typed}: {output:?}");
        assert_eq!(sent(&server)["args"], json!({"n": 12}), "{typed}");
    }
    let output = run(&server(), &["--code", "x", "--args-json", "{n:12}"], b"");
    let message = String::from_utf8(output.stderr).unwrap();
    let words = "--args-json must be valid JSON: key must be a string at line 1 column 2 of {n:12}";
    assert!(message.starts_with(words), "{message}");
}

#[test]
fn integer_flags_accept_separators_and_exponents() {
    let sharded = [
        "--code",
        "x",
        "--execution-model",
        "sharded",
        "--units-per-shard",
        "1e3",
    ];
    for typed in ["200000", "200_000", "200,000", "2e5", "200000.0"] {
        let server = server();
        let output = run(
            &server,
            &[&sharded[..], &["--total-units", typed]].concat(),
            b"",
        );
        assert!(output.status.success(), "{typed}: {output:?}");
        let cut = json!({"totalUnits": 200_000, "unitsPerShard": 1000});
        assert_eq!(sent(&server)["shardConfig"], cut, "{typed}");
    }
    let output = run(
        &server(),
        &[&sharded[..], &["--total-units", "200.000"]].concat(),
        b"",
    );
    assert_eq!(output.stderr, b"--total-units must be an integer\n");
}

#[test]
fn zero_timeout_means_no_limit() {
    let server = server();
    let output = run(&server, &["--code", "x", "--timeout-ms", "0"], b"");
    assert!(output.status.success(), "{output:?}");
}

/// Runs the command with stderr on a pseudo-terminal, and returns what it printed there.
fn on_terminal(server: &Server, args: &[&str]) -> String {
    use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
    let controller = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
    grantpt(&controller).unwrap();
    unlockpt(&controller).unwrap();
    let name = ptsname(&controller, Vec::new()).unwrap();
    let terminal = File::options()
        .read(true)
        .write(true)
        .open(name.to_str().unwrap());
    let mut command = command(server, args);
    let command = command.stdout(Stdio::null()).stderr(terminal.unwrap());
    let status = command.status().unwrap();
    assert!(status.success(), "{status}");
    // Close the last writer, so that the read cannot block. The read fails if nothing was printed.
    command.stderr(Stdio::null());
    let mut shown = vec![0; 1 << 16];
    let length = File::from(controller).read(&mut shown).unwrap_or(0);
    String::from_utf8_lossy(&shown[..length]).into_owned()
}

#[test]
fn sharded_job_does_not_fall_back_to_a_single_run_on_a_terminal() {
    let sharded = [
        "--code",
        "x",
        "--execution-model",
        "sharded",
        "--total-units",
        "9",
        "--units-per-shard",
        "1",
    ];
    let waiting = r#"{"status":"running","executionModel":"sharded","waiting":"no worker","condition":{"waitsFor":"device"}}"#;
    let patient = Server::responding(&[(201, r#"{"jobId":"id-1"}"#), (200, waiting), (200, DONE)]);
    let shown = on_terminal(&patient, &sharded);
    assert!(shown.contains("no device is connected"), "{shown}");
    assert_eq!(sent(&patient)["allowDowngrade"], false);

    let server = server();
    on_terminal(
        &server,
        &[&sharded[..], &["--no-downgrade", "false"]].concat(),
    );
    assert_eq!(sent(&server)["allowDowngrade"], Value::Null);
    let in_a_script = self::server();
    run(&in_a_script, &sharded, b"");
    assert_eq!(sent(&in_a_script)["allowDowngrade"], Value::Null);
}

#[test]
fn terminal_shows_why_a_job_is_queued() {
    let queued = r#"{"status":"queued","condition":{"waitsFor":"slot"}}"#;
    let paused = r#"{"status":"queued","controlState":"paused","condition":{"waitsFor":"resume"}}"#;
    for (state, words) in [(queued, "waits for a free slot"), (paused, " paused")] {
        let server = Server::responding(&[(201, r#"{"jobId":"id-1"}"#), (200, state), (200, DONE)]);
        let shown = on_terminal(&server, &["--code", "x"]);
        assert!(shown.contains(words), "{shown}");
    }
}

#[test]
fn json_flag_prints_only_the_state_with_detailed_exit_codes() {
    let cancelled = r#"{"status":"failed","controlState":"cancelled","error":"stopped_by_client"}"#;
    let late =
        r#"{"status":"done","result":{"ok":false,"exitCode":124,"error":{"message":"too long"}}}"#;
    for (state, code, message) in [
        (DONE, 0, ""),
        (cancelled, 7, "Job failed: stopped_by_client\n"),
        (late, 124, "The script failed: too long\n"),
    ] {
        let server = Server::responding(&[(201, r#"{"jobId":"id-1"}"#), (200, state)]);
        let output = run(&server, &["--code", "x", "--json"], b"");
        assert_eq!(output.status.code(), Some(code));
        assert_eq!(String::from_utf8(output.stderr).unwrap(), message);
        let printed: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(printed, serde_json::from_str::<Value>(state).unwrap());
    }
}
