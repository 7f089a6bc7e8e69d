//! Tests of the output lines, streams and exit codes that scripts rely on, against a mock server.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::process::{Command, Output};

use crate::support::Server;

fn cluster(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_cluster"))
        .args(args)
        .env_remove("CLIENT_API_KEY")
        .env_remove("CLUSTER_HOST")
        .env("XDG_CONFIG_HOME", "/nonexistent")
        .env("XDG_DATA_HOME", "/nonexistent")
        .output()
        .unwrap()
}

fn with_server(server: &Server, args: &[&str]) -> Output {
    let server = ["--host", &server.host, "--client-token", "key"];
    cluster(&[args, &server].concat())
}

#[track_caller]
fn assert_output(output: &Output, code: i32, stdout: &str, stderr: &str) {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    assert_eq!(
        (
            output.status.code(),
            text(&output.stdout).as_str(),
            text(&output.stderr).as_str()
        ),
        (Some(code), stdout, stderr)
    );
}

#[test]
fn submit_prints_each_change_and_the_result() {
    let server = Server::responding(&[
        (201, r#"{"jobId":"id-1","status":"queued"}"#),
        (
            200,
            r#"{"jobId":"id-1","status":"queued","executionModel":"single","result":null}"#,
        ),
        (
            200,
            r#"{"jobId":"id-1","status":"queued","executionModel":"single","result":null}"#,
        ),
        (
            200,
            r#"{"jobId":"id-1","status":"done","executionModel":"single","result":42}"#,
        ),
    ]);
    let output = with_server(&server, &["submit", "--a", "2", "--b", "40"]);
    let stdout = format!(
        "Submitting add job to {}: 2 + 40\nJob queued: id-1\nStatus: queued\n\
         Execution Model: single\nStatus: done\nExecution Model: single\nResult: 42\n",
        server.host
    );
    assert_output(&output, 0, &stdout, "");
    let requests = server.requests();
    let (head, body) = requests[0].rsplit_once(" | ").unwrap();
    assert_eq!(head, "POST /api/jobs HTTP/1.1 | authorization: Bearer key");
    let body: serde_json::Value = serde_json::from_str(body).unwrap();
    assert_eq!(body, serde_json::json!({"a": 2, "b": 40}));
    assert!(requests[1].starts_with("GET /api/jobs/id-1 HTTP/1.1"));
}

#[test]
fn run_js_builds_its_request_from_flags() {
    let server = Server::responding(&[
        (201, r#"{"jobId":"id-2","status":"running","note":null}"#),
        (
            200,
            r#"{"status":"done","executionModel":"sharded","result":{"aggregate":{"value":3}}}"#,
        ),
    ]);
    let output = with_server(
        &server,
        &[
            "run-js",
            "--code",
            "return 1",
            "--execution-model",
            "sharded",
            "--total-units",
            "95",
            "--units-per-shard",
            "10",
            "--sum-fields",
            " value , ",
            "--args",
            "[1]",
            "--run-timeout-ms",
            "500",
            "--no-downgrade",
            "--priority",
            "7",
            "--on-shard-error",
            "Skip",
            "--no-speculation",
        ],
    );
    assert!(output.status.success(), "{output:?}");
    let body = server.requests()[0].split(" | ").last().unwrap().to_owned();
    let body: serde_json::Value = serde_json::from_str(&body).unwrap();
    assert_eq!(
        body,
        serde_json::json!({
            "code": "return 1", "args": [1], "timeoutMs": 500, "executionModel": "sharded",
            "shardConfig": {"totalUnits": 95, "unitsPerShard": 10},
            "reducer": {"type": "sum", "fields": ["value"]},
            "allowDowngrade": false, "priority": 7, "onShardError": "skip", "speculation": false,
        })
    );
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    let result = "Result: {\n  \"aggregate\": {\n    \"value\": 3\n  }\n}\n";
    assert!(stdout.ends_with(result), "{stdout}");
}

#[test]
fn run_js_sends_seed_random_and_reducer_field() {
    let done = (
        200,
        r#"{"status":"done","executionModel":"sharded","result":1}"#,
    );
    let server = Server::responding(&[(201, r#"{"jobId":"id-7"}"#), done]);
    let script = ["run-js", "--code", "1", "--execution-model", "sharded"];
    let cut = ["--total-units", "9", "--units-per-shard", "3"];
    let chance = ["--seed", "18446744073709551615", "--random", "System"];
    let reducer = ["--reducer", "max", "--reducer-field", "score"];
    let flags = [&script[..], &cut, &chance, &reducer].concat();
    let output = with_server(&server, &flags);
    assert!(output.status.success(), "{output:?}");
    let body = server.requests()[0].split(" | ").last().unwrap().to_owned();
    let body: serde_json::Value = serde_json::from_str(&body).unwrap();
    assert_eq!(
        body,
        serde_json::json!({
            "code": "1", "executionModel": "sharded",
            "shardConfig": {"totalUnits": 9, "unitsPerShard": 3},
            "reducer": {"type": "max", "field": "score"},
            "seed": "18446744073709551615", "random": "system",
        })
    );
}

#[test]
fn reducer_is_given_by_name_or_as_json() {
    let whole = r#"{"type":"histogram","field":"x","from":0,"to":1,"bins":4}"#;
    for (typed, sent) in [
        ("Count", r#"{"type":"count"}"#),
        ("mean", r#"{"type":"mean","fields":["hits","samples"]}"#),
        ("max", r#"{"type":"max","field":"value"}"#),
        (whole, whole),
    ] {
        let server = Server::responding(&[
            (201, r#"{"jobId":"id-6"}"#),
            (
                200,
                r#"{"status":"done","executionModel":"sharded","result":1}"#,
            ),
        ]);
        let flags = [
            "--total-units",
            "9",
            "--units-per-shard",
            "3",
            "--reducer",
            typed,
        ];
        let script = ["run-js", "--code", "1", "--execution-model", "sharded"];
        let output = with_server(&server, &[&script[..], &flags[..]].concat());
        assert!(output.status.success(), "{output:?}");
        let body = server.requests()[0].split(" | ").last().unwrap().to_owned();
        let body: serde_json::Value = serde_json::from_str(&body).unwrap();
        let sent: serde_json::Value = serde_json::from_str(sent).unwrap();
        assert_eq!(body["reducer"], sent);
    }
}

#[test]
fn sharding_flags_on_a_single_run_are_ignored_with_a_note() {
    let server = Server::responding(&[
        (201, r#"{"jobId":"id-5"}"#),
        (
            200,
            r#"{"status":"done","executionModel":"single","result":1}"#,
        ),
    ]);
    let flags = [
        "--total-units",
        "95",
        "--reducer",
        "min",
        "--priority",
        "3",
        "--on-shard-error",
        "fail",
    ];
    let output = with_server(
        &server,
        &[&["run-js", "--code", "return 1"], &flags[..]].concat(),
    );
    let stdout = format!(
        "Submitting custom JS job to {}\nJob queued: id-5\nStatus: done\n\
         Execution Model: single\nResult: 1\n",
        server.host
    );
    let note = "Note: without --execution-model sharded the script runs as a whole; --total-units, \
                --reducer, --on-shard-error has no effect\n";
    assert_output(&output, 0, &stdout, note);
    let body = server.requests()[0].split(" | ").last().unwrap().to_owned();
    let body: serde_json::Value = serde_json::from_str(&body).unwrap();
    assert_eq!(
        body,
        serde_json::json!({"code": "return 1", "executionModel": "single", "priority": 3})
    );
}

#[test]
fn a_failed_job_ends_with_its_error() {
    let server = Server::responding(&[
        (201, r#"{"jobId":"id-3"}"#),
        (
            200,
            r#"{"status":"failed","executionModel":"single","error":"stopped_by_client"}"#,
        ),
    ]);
    let output = with_server(&server, &["run-js", "--code", "return 1"]);
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(
        String::from_utf8_lossy(&output.stderr),
        "Job failed: stopped_by_client\n"
    );
}

#[test]
fn rejection_prints_only_the_servers_message() {
    let server = Server::responding(&[(401, r#"{"error":"Unauthorized client token."}"#)]);
    let output = with_server(&server, &["submit", "--a", "1", "--b", "2"]);
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(
        String::from_utf8_lossy(&output.stderr),
        "Unauthorized client token.\n"
    );
}

#[test]
fn server_and_worker_text_is_sanitized() {
    let rejection = r#"{"error":"no\u001b[2J\u009b1A\nResult: 1"}"#;
    let server = Server::responding(&[(401, rejection)]);
    let output = with_server(&server, &["submit", "--a", "1", "--b", "2"]);
    let host = &server.host;
    assert_output(
        &output,
        1,
        &format!("Submitting add job to {host}: 1 + 2\n"),
        "no\u{fffd}[2J\u{fffd}1A Result: 1\n",
    );
    let server = Server::responding(&[
        (200, r#"{"jobId":"j","note":"a\nb\u0007"}"#),
        (
            200,
            r#"{"status":"failed","executionModel":"single","error":"x\r\nResult: \u001bc"}"#,
        ),
    ]);
    let output = with_server(&server, &["submit", "--a", "1", "--b", "2"]);
    assert_eq!(
        String::from_utf8_lossy(&output.stderr),
        "Note: a b\u{fffd}\nJob failed: x Result: \u{fffd}c\n"
    );
    let script = "one\\n\\ttwo\\u001b]0;t\\u0007";
    let result = format!(
        r#"{{"status":"done","result":{{"exitCode":0,"ok":true,"durationMs":1,"output":{{"text":"{script}"}}}}}}"#
    );
    let server = Server::responding(&[(200, r#"{"jobId":"j"}"#), (200, &result)]);
    let output = with_server(&server, &["run-js", "--code", "1"]);
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(
        stdout.contains("output:\none\n\ttwo\u{fffd}]0;t\u{fffd}\nreturnValue"),
        "{stdout:?}"
    );
}

#[test]
fn waiting_for_a_job_times_out() {
    let queued = r#"{"status":"queued","executionModel":"single"}"#;
    let server = Server::responding(&[(201, r#"{"jobId":"id-4"}"#), (200, queued), (200, queued)]);
    let output = with_server(
        &server,
        &["submit", "--a", "1", "--b", "2", "--timeout-ms", "20"],
    );
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(
        String::from_utf8_lossy(&output.stderr),
        "Timed out after 20 ms waiting for job completion\n",
        "one line, for scripts"
    );
}

#[test]
fn an_invite_is_printed_line_by_line_and_written_as_png() {
    let server = Server::responding(&[(
        201,
        r#"{"inviteUrl":"http://h/worker?invite=t","phraseCode":"lamp river","phraseInviteUrl":
           "http://h/p/lamp-river","shortInviteUrl":null,"inviteQrDataUrl":
           "data:image/png;base64,AAEC","expiresAt":"2026-01-01T01:00:00.000Z","ttlSec":3600}"#,
    )]);
    let dir = tempfile::tempdir().unwrap();
    let png = dir.path().join("qr.png");
    let output = with_server(&server, &["invite", "--qr-file", png.to_str().unwrap()]);
    let stdout = format!(
        "Invite URL: http://h/worker?invite=t\nWorker Phrase: lamp river\n\
         Phrase Invite URL: http://h/p/lamp-river\nExpires At: 2026-01-01T01:00:00.000Z\n\
         TTL Seconds: 3600\nQR PNG: {}\n",
        png.display()
    );
    assert_output(&output, 0, &stdout, "");
    assert_eq!(std::fs::read(png).unwrap(), [0, 1, 2]);
}

#[test]
fn localhost_invite_has_a_network_link_and_qr_code() {
    let server = Server::responding(&[(
        201,
        r#"{"inviteUrl":"http://localhost/worker?invite=t","inviteQrDataUrl":
           "data:image/png;base64,AAEC","network":{"inviteUrl":"http://10.0.0.7/worker?invite=t",
           "shortInviteUrl":"http://10.0.0.7/j/k7m2xqa","phraseInviteUrl":null,
           "inviteQrDataUrl":"data:image/png;base64,AwQF"}}"#,
    )]);
    let dir = tempfile::tempdir().unwrap();
    let png = dir.path().join("qr.png");
    let output = with_server(&server, &["invite", "--qr-file", png.to_str().unwrap()]);
    let stdout = format!(
        "Invite URL: http://localhost/worker?invite=t\n\
         Network Invite URL: http://10.0.0.7/j/k7m2xqa\nQR PNG: {}\n",
        png.display()
    );
    assert_output(&output, 0, &stdout, "");
    assert_eq!(std::fs::read(png).unwrap(), [3, 4, 5]);
}

#[test]
fn mnemonics_and_keys_convert_both_ways() {
    let words = "abandon amount liar amount expire adjust cage candy arch gather drum buyer";
    let key = "AAECAwQFBgcICQoLDA0ODw";
    let output = cluster(&["token-mnemonic", "--token", key]);
    assert_output(&output, 0, &format!("Mnemonic: {words}\n"), "");
    let output = cluster(&["mnemonic-token", "--phrase", words]);
    assert_output(&output, 0, &format!("Token (base64url): {key}\n"), "");
    let output = cluster(&["mnemonic-token", "--phrase", words, "--format", "hex"]);
    assert_output(
        &output,
        0,
        "Token (hex): 000102030405060708090a0b0c0d0e0f\n",
        "",
    );
}

#[test]
fn gen_secrets_prints_five_consistent_variables() {
    let output = cluster(&["gen-secrets"]);
    assert!(output.status.success() && output.stderr.is_empty());
    let lines = String::from_utf8(output.stdout).unwrap();
    let pairs: Vec<_> = lines
        .lines()
        .map(|line| line.split_once('=').unwrap())
        .collect();
    let names: Vec<_> = pairs.iter().map(|(name, _)| *name).collect();
    assert_eq!(
        names,
        [
            "CLIENT_API_KEY",
            "CLIENT_API_KEY_MNEMONIC",
            "WORKER_INVITE_SECRET",
            "JOB_SIGNING_PRIVATE_KEY_B64",
            "JOB_SIGNING_PUBLIC_KEY_B64",
        ]
    );
    let lengths = [pairs[0].1.len(), pairs[2].1.len()];
    assert_eq!(lengths, [43, 64], "32 and 48 bytes as base64url");
    assert_ne!(cluster(&["gen-secrets"]).stdout, lines.as_bytes());

    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("env");
    std::fs::write(&file, &lines).unwrap();
    let output = cluster(&["token-mnemonic", "--env-file", file.to_str().unwrap()]);
    assert_output(&output, 0, &format!("Mnemonic: {}\n", pairs[1].1), "");
}

#[test]
fn a_key_is_found_in_an_env_file_as_the_server_reads_it() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("env");
    let path = file.to_str().unwrap();
    let words = "abandon amount liar amount expire adjust cage candy arch gather drum buyer";
    for line in [
        "CLIENT_API_KEY=AAECAwQFBgcICQoLDA0ODw",
        "export CLIENT_API_KEY=\"AAECAwQFBgcICQoLDA0ODw\" # mine",
    ] {
        std::fs::write(&file, format!("PORT=1\n{line}\n")).unwrap();
        let output = cluster(&["token-mnemonic", "--env-file", path]);
        assert_output(&output, 0, &format!("Mnemonic: {words}\n"), "");
    }
    std::fs::write(&file, "CLIENT_APIKEY=AAECAwQFBgcICQoLDA0ODw\n").unwrap();
    let output = cluster(&["token-mnemonic", "--env-file", path]);
    let message = format!(
        "Note: {path} sets CLIENT_APIKEY, which nothing reads; CLIENT_API_KEY is probably meant\n\
         Missing client token. Provide --client-token or set CLIENT_API_KEY env var.\n"
    );
    assert_output(&output, 1, "", &message);
    std::fs::write(&file, "CLIENT_API_KEY='hunter2\n").unwrap();
    let output = cluster(&["token-mnemonic", "--env-file", path]);
    let message =
        format!("Failed to read env file '{path}': line 1 is not of the form NAME=value\n");
    assert_output(&output, 1, "", &message);
}

#[test]
fn error_messages_that_scripts_match_are_stable() {
    let cases: &[(&[&str], &str)] = &[
        (&["submit", "--b", "1"], "Missing required flag --a"),
        (
            &["submit", "--a", "x", "--b", "1"],
            "--a must be an integer",
        ),
        (
            &["submit", "--a", "1", "--b", "1"],
            "Missing client token. Provide --client-token or set CLIENT_API_KEY env var.\n\
             Note: `cluster up` starts a cluster on this machine that needs neither",
        ),
        (
            &["run-js"],
            "Provide exactly one of --file or --code for run-js.",
        ),
        (
            &["run-js", "--code", "x", "--file", "y"],
            "Provide exactly one of --file or --code for run-js.",
        ),
        (
            &["run-js", "--code", "x", "--args-json", "{"],
            "--args-json must be valid JSON",
        ),
        (
            &["run-js", "--code", "x", "--execution-model", "both"],
            "--execution-model must be 'single' or 'sharded'",
        ),
        (
            &[
                "run-js",
                "--code",
                "x",
                "--execution-model",
                "sharded",
                "--total-units",
                "1",
                "--units-per-shard",
                "1",
                "--sum-fields",
                ",",
            ],
            "--sum-fields must contain at least one field name",
        ),
        (
            &[
                "run-js",
                "--code",
                "x",
                "--execution-model",
                "sharded",
                "--total-units",
                "1",
                "--units-per-shard",
                "1",
                "--reducer",
                "median",
            ],
            "--reducer must be one of: sum, collect, min, max, mean, count, histogram, top, bottom, first",
        ),
        (
            &[
                "run-js",
                "--code",
                "x",
                "--execution-model",
                "sharded",
                "--total-units",
                "1",
                "--units-per-shard",
                "1",
                "--on-shard-error",
                "retry",
            ],
            "--on-shard-error must be one of: fold, fail, skip",
        ),
        (
            &["run-js", "--code", "x", "--priority", "0"],
            "--priority must be a positive integer",
        ),
        (
            &["run-js", "--code", "x", "--priority", "101"],
            "priority must be an integer from 1 to 100.",
        ),
        (
            &["run-js", "--code", "x", "--run-timeout-ms", "-1"],
            "timeoutMs must be >= 0.",
        ),
        (
            &["run-js", "--code", "x", "--seed", "-1"],
            "--seed must be an integer from 0 to 18446744073709551615",
        ),
        (
            &["run-js", "--code", "x", "--random", "dice"],
            "--random must be one of: seeded, system",
        ),
        (&["frobnicate"], "Unknown command: frobnicate"),
        (
            &["mnemonic-token", "--phrase", "one two"],
            "Could not convert mnemonic to token: 2 words; a mnemonic has 12, 15, 18, 21 or 24",
        ),
    ];
    for (args, message) in cases {
        assert_output(&cluster(args), 1, "", &format!("{message}\n"));
    }
    let output = cluster(&["run-js", "--file", "/no/such/script.js"]);
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        stderr.starts_with("Failed to read script file '/no/such/script.js': "),
        "{stderr}"
    );
}

#[test]
fn non_utf8_environment_variable_is_an_error() {
    let wrong = OsStr::from_bytes(&[0xff; 20]);
    for (name, args) in [
        ("CLIENT_API_KEY", &["workers"][..]),
        ("CLIENT_API_KEY", &["token-mnemonic"]),
        ("JOB_SIGNING_PUBLIC_KEY_B64", &["doctor"]),
        ("DATA_DIR", &["doctor"]),
    ] {
        let output = Command::new(env!("CARGO_BIN_EXE_cluster"))
            .args(args)
            .env_clear()
            .env(name, wrong)
            .output()
            .unwrap();
        let message = format!("{name} in the environment is not UTF-8; set it again\n");
        assert_output(&output, 1, "", &message);
    }
}

#[test]
fn unprintable_key_is_rejected_before_sending() {
    for key in ["schl\u{fc}ssel", "key\nkey", "key\u{7f}"] {
        let output = cluster(&["workers", "--client-token", key]);
        let message =
            "The client token holds characters that no key has: it must be printable ASCII\n";
        assert_output(&output, 1, "", message);
    }
}

#[test]
fn help_marks_required_arguments() {
    let sharded = ["run-js", "--code", "x", "--execution-model", "sharded"];
    for args in [
        &["submit"][..],
        &["submit", "--a", "1"],
        &sharded,
        &[&sharded[..], &["--total-units", "1"]].concat(),
        &["pause"],
        &["resume"],
        &["cancel"],
        &["revoke-invite"],
        &["ban"],
        &["mnemonic-token"],
    ] {
        let message = String::from_utf8(cluster(args).stderr).unwrap();
        let missing = message.trim().strip_prefix("Missing ");
        let missing = missing.unwrap_or_else(|| panic!("{args:?}: {message}"));
        let mut missing = missing.trim_start_matches("required flag ").split(',');
        let missing = missing.next().unwrap();
        let help = String::from_utf8(cluster(&[args[0], "--help"]).stdout).unwrap();
        let is_marked = |line: &str| line.contains(missing) && line.contains("required");
        let one_line = help.replace("\n          ", " ");
        assert!(one_line.lines().any(is_marked), "{missing}: {help}");
    }
}

#[test]
fn missing_command_prints_usage_on_stdout_and_exits_1() {
    let output = cluster(&[]);
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stdout).contains("Usage: cluster"));
    assert!(output.stderr.is_empty());
    assert_eq!(cluster(&["--help"]).status.code(), Some(0));
}

#[test]
fn unreachable_server_error_names_its_address() {
    let args = [
        "submit",
        "--a",
        "1",
        "--b",
        "2",
        "--client-token",
        "k",
        "--host",
    ];
    // A port that was just released, so that nothing listens on it.
    let left = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr();
    let left = format!("http://{}", left.unwrap());
    let output = cluster(&[&args[..], &[&left]].concat());
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        stderr.starts_with(&format!("Cannot reach {left}: ")),
        "{stderr}"
    );
    assert!(
        stderr.trim_end().ends_with("Set --host to its address."),
        "{stderr}"
    );
}

#[test]
fn pause_cancel_and_stop_all_control_jobs() {
    let server = Server::responding(&[
        (
            200,
            r#"{"ok":true,"jobId":"0b1e0000-0000-4000-8000-000000000000","controlState":"paused"}"#,
        ),
        (400, r#"{"error":"terminal"}"#),
        (200, r#"{"ok":true,"stopped":3}"#),
        (400, r#"{"error":"job_not_found"}"#),
        (400, r#"{"error":"not_sharded"}"#),
    ]);
    let run = |args: &[&str]| {
        let server = ["--host", &server.host, "--client-token", "key"];
        cluster(&[args, &server].concat())
    };
    assert_output(
        &run(&["pause", "--job-id", "0b1e0000-0000-4000-8000-000000000001"]),
        0,
        "Job 0b1e0000-0000-4000-8000-000000000001: paused\n",
        "",
    );
    let ended = "terminal: the job has ended already\n";
    assert_output(
        &run(&["cancel", "0b1e0000-0000-4000-8000-000000000001"]),
        1,
        "",
        ended,
    );
    assert_output(&run(&["stop-all"]), 0, "Stopped jobs: 3\n", "");
    let unknown = "job_not_found: the server knows no job 0b1e0000-0000-4000-8000-000000000002\n";
    assert_output(
        &run(&["cancel", "0b1e0000-0000-4000-8000-000000000002"]),
        1,
        "",
        unknown,
    );
    let whole = "not_sharded: a single run cannot be paused. Let it finish, or end it with \
                 `cluster cancel 0b1e0000-0000-4000-8000-000000000003` and submit it again later. \
                 Jobs with --units, and those of `cluster map`, can be paused\n";
    assert_output(
        &run(&["pause", "0b1e0000-0000-4000-8000-000000000003"]),
        1,
        "",
        whole,
    );
    let requests = server.requests();
    assert!(
        requests[0].starts_with("POST /api/jobs/0b1e0000-0000-4000-8000-000000000001/pause"),
        "{}",
        requests[0]
    );
    assert!(
        requests[1].starts_with("POST /api/jobs/0b1e0000-0000-4000-8000-000000000001/cancel"),
        "{}",
        requests[1]
    );
    assert!(
        requests[2].starts_with("POST /api/jobs/stop-all"),
        "{}",
        requests[2]
    );
    let nameless = cluster(&["resume", "--client-token", "key"]);
    let missing = "Missing JOB, the id of a job; `cluster jobs` lists them\n";
    assert_output(&nameless, 1, "", missing);
}

#[test]
fn watch_follows_the_event_stream() {
    let events = "event: snapshot\ndata: {\"status\":\"running\",\"executionModel\":\"single\"}\n\n\
                event: change\ndata: {\"status\":\"done\"}\n\n";
    let server = Server::responding(&[
        (200, r#"{"status":"queued","executionModel":"single"}"#),
        (200, events),
        (
            200,
            r#"{"status":"done","executionModel":"single","result":42}"#,
        ),
        (404, r#"{"error":"Job not found."}"#),
    ]);
    assert_output(
        &with_server(&server, &["watch", "0b1e0000-0000-4000-8000-000000000001"]),
        0,
        "Status: queued\nExecution Model: single\nStatus: running\nExecution Model: single\n\
         Status: done\nExecution Model: single\nResult: 42\n",
        "",
    );
    let unknown = with_server(&server, &["watch", "0b1e0000-0000-4000-8000-000000000002"]);
    assert_output(&unknown, 1, "", "Job not found.\n");
}

#[test]
fn invites_are_listed_in_lines_and_revoked_by_their_id() {
    let server = Server::responding(&[
        (
            200,
            r#"{"invites":[
               {"jti":"b2","label":null,"issuedAt":"2026-01-01T00:30:00.000Z","expiresAt":
                "2026-01-01T01:30:00.000Z","maxUses":null,"uses":4,"revoked":false,"latest":true,"state":"open"},
               {"jti":"a1","label":"class 7","issuedAt":"2026-01-01T00:00:00.000Z","expiresAt":
                "2026-01-01T01:00:00.000Z","maxUses":3,"uses":1,"revoked":false,"latest":false,"state":"replaced"}]}"#,
        ),
        (200, r#"{"ok":true,"jti":"a1","disconnected":2}"#),
        (404, r#"{"error":"Invite not found."}"#),
        (200, r#"{"invites":[]}"#),
        (200, r#"{"invites":[]}"#),
    ]);
    assert_output(
        &with_server(&server, &["invites"]),
        0,
        "b2  open      4 used    until 2026-01-01T01:30:00.000Z\n\
         a1  replaced  1/3 used  until 2026-01-01T01:00:00.000Z  class 7\n",
        "",
    );
    assert_output(
        &with_server(&server, &["revoke-invite", "a1"]),
        0,
        "Invite a1: revoked\nDisconnected workers: 2\n",
        "",
    );
    let gone = with_server(&server, &["revoke-invite", "c3"]);
    assert_output(&gone, 1, "", "Invite not found.\n");
    assert_output(&with_server(&server, &["invites"]), 0, "No invites.\n", "");
    let json = with_server(&server, &["invites", "--json"]);
    assert_output(&json, 0, "{\n  \"invites\": []\n}\n", "");
    let requests = server.requests();
    assert!(
        requests[0].starts_with("GET /api/invites HTTP"),
        "{}",
        requests[0]
    );
    let delete = "DELETE /api/invites/a1 HTTP";
    assert!(requests[1].starts_with(delete), "{}", requests[1]);
}

#[test]
fn job_list_shows_status_and_shards() {
    let server = Server::responding(&[
        (
            200,
            r#"{"runtime":{"jobs":[
           {"jobId":"j2","status":"running","controlState":"paused","createdAt":"2026-01-01T01:00:00.000Z",
            "totalShards":10,"completedShards":4},
           {"jobId":"j3","status":"running","controlState":"running","createdAt":"2026-01-01T00:30:00.000Z",
            "totalShards":10,"completedShards":5,"timeLeftMs":180000},
           {"jobId":"j1","status":"done","controlState":"running","createdAt":"2026-01-01T00:00:00.000Z"}]}}"#,
        ),
        (200, r#"{"sessions":[]}"#),
    ]);
    assert_output(
        &with_server(&server, &["jobs"]),
        0,
        "j2  paused   4/10 shards  since 2026-01-01T01:00:00.000Z\n\
         j3  running  5/10 shards  since 2026-01-01T00:30:00.000Z  3 minutes left\n\
         j1  done     as a whole   since 2026-01-01T00:00:00.000Z\n",
        "",
    );
}

#[test]
fn job_list_words_the_condition() {
    let server = Server::responding(&[
        (
            200,
            r#"{"runtime":{"jobs":[
           {"jobId":"j1","status":"running","controlState":"running","createdAt":"2026-01-01T00:00:00.000Z",
            "condition":{"working":true,"stalled":true,"keyRemoved":true}},
           {"jobId":"j2","status":"queued","controlState":"running","createdAt":"2026-01-01T00:00:00.000Z",
            "condition":{"working":false,"waitsFor":"storage"}},
           {"jobId":"j3","status":"done","controlState":"running","createdAt":"2026-01-01T00:00:00.000Z",
            "condition":{"working":false,"outcome":"no-hit"}}]}}"#,
        ),
        (200, r#"{"sessions":[]}"#),
    ]);
    assert_output(
        &with_server(&server, &["jobs"]),
        0,
        "j1  running  as a whole  since 2026-01-01T00:00:00.000Z        may be in an endless loop; its key was removed\n\
         j2  queued   as a whole  since 2026-01-01T00:00:00.000Z        waits for storage space\n\
         j3  done     as a whole  since 2026-01-01T00:00:00.000Z        nothing found\n",
        "",
    );
}

#[test]
fn workers_are_listed_and_controlled_by_id() {
    let server = Server::responding(&[
        (
            200,
            r#"{"count":2,"totalSlots":6,"workers":[{"workerId":"worker-ab12cd","state":"busy",
               "maxSlots":4,"inFlightCount":9},{"workerId":"worker-e","state":"busy","draining":true,
               "maxSlots":2,"inFlightCount":1},{"workerId":"worker-f","state":"idle","maxSlots":1,
               "inFlightCount":0,"memoryMb":2000,"gpu":true,"dataLimitReached":true},
               {"workerId":"worker-g","state":"idle","silent":true,"maxSlots":2,"inFlightCount":0}]}"#,
        ),
        (
            200,
            r#"{"ok":true,"workerId":"worker-ab12cd","state":"draining"}"#,
        ),
        (404, r#"{"error":"Worker not found."}"#),
    ]);
    assert_output(
        &with_server(&server, &["workers"]),
        0,
        "worker-ab12cd  busy      4 slots  9 held\n\
         worker-e       draining  2 slots  1 held\n\
         worker-f       limited   1 slots  0 held  2000 MB  GPU  daily data limit reached\n\
         worker-g       silent    2 slots  0 held\n",
        "",
    );
    assert_output(
        &with_server(&server, &["drain", "worker-ab12cd"]),
        0,
        "Worker worker-ab12cd: draining\n",
        "",
    );
    let gone = with_server(&server, &["ban", "nobody"]);
    let hint = "Worker not found. `cluster workers --all` lists them\n";
    assert_output(&gone, 1, "", hint);
    let requests = server.requests();
    let drain = "POST /api/workers/worker-ab12cd/drain";
    assert!(requests[1].starts_with(drain), "{}", requests[1]);
    let ban = "POST /api/workers/nobody/ban";
    assert!(requests[2].starts_with(ban), "{}", requests[2]);
}

#[test]
fn all_workers_include_absent_members_and_refusals() {
    let server = Server::responding(&[(
        200,
        r#"{"count":1,"totalSlots":2,"workers":[{"workerId":"a","state":"idle","maxSlots":2,"inFlightCount":0,
           "paused":true,"pausedBy":"ada","browser":"Firefox 115","languages":["javascript","wasm"]}],
           "banned":[{"workerId":"c","deviceName":"Lab PC","bannedAt":"2027-01-01T04:00:00.000Z"}],
           "away":[{"workerId":"b","deviceName":"Moto","lastSeenAt":"2027-01-01T02:00:00.000Z","browser":"Chromium 95"}],
           "refusals":[{"reason":"too-old","detail":"no BigInt","browser":"Safari 12","count":2,"refusedAt":"2027-01-01T03:00:00.000Z"}]}"#,
    )]);
    assert_output(
        &with_server(&server, &["workers", "--all"]),
        0,
        "a  paused  2 slots  0 held  Firefox 115  javascript,wasm  paused by ada\n\
         b  away since 2027-01-01T02:00:00.000Z  \"Moto\"  Chromium 95\n\
         Safari 12  refused at 2027-01-01T03:00:00.000Z  the browser is too old  2 times  \"no BigInt\"\n\
         c  banned since 2027-01-01T04:00:00.000Z  \"Lab PC\"\n",
        "",
    );
    assert!(server.requests()[0].starts_with("GET /api/workers?all=1"));
}

#[test]
fn devices_to_pause_are_selected_in_exactly_one_way() {
    for (args, body) in [
        (
            &["pause-device", "a", "b"][..],
            serde_json::json!({"workers": ["a", "b"]}),
        ),
        (
            &["pause-device", "--group", "lab"],
            serde_json::json!({"group": "lab"}),
        ),
        (&["pause-device", "--all"], serde_json::json!({"all": true})),
    ] {
        let server = Server::responding(&[(200, r#"{"ok":true,"paused":true,"workers":["a"]}"#)]);
        for invalid in [&["pause-device"][..], &["pause-device", "a", "--all"]] {
            assert_eq!(with_server(&server, invalid).status.code(), Some(2));
        }
        assert_output(&with_server(&server, args), 0, "Worker a: paused\n", "");
        let sent = server.requests()[0].split(" | ").last().unwrap().to_owned();
        assert_eq!(sent.parse::<serde_json::Value>().unwrap(), body);
    }
}

#[test]
fn invite_sends_and_prints_max_uses() {
    let server = Server::responding(&[(201, r#"{"inviteUrl":"http://h/w","maxUses":3}"#)]);
    let output = with_server(&server, &["invite", "--max-uses", "3"]);
    assert_output(&output, 0, "Invite URL: http://h/w\nMax Uses: 3\n", "");
    let body = server.requests()[0].split(" | ").last().unwrap().to_owned();
    let body: serde_json::Value = serde_json::from_str(&body).unwrap();
    assert_eq!(body, serde_json::json!({"maxUses": 3}));
}

#[test]
fn missing_or_malformed_ids_are_rejected_locally() {
    for (args, message) in [
        (
            &["revoke-invite"][..],
            "Missing JTI, the id of an invite; `cluster invites` lists them",
        ),
        (
            &["revoke-invite", "../jobs"],
            "'../jobs' is not the id of an invite",
        ),
        (&["revoke-invite", ""], "'' is not the id of an invite"),
        (
            &["ban"],
            "Missing WORKER, the name of a worker; `cluster workers` lists them",
        ),
        (&["ban", "no name"], "'no name' is not the name of a worker"),
    ] {
        let output = cluster(&[args, &["--client-token", "k"]].concat());
        assert_output(&output, 1, "", &format!("{message}\n"));
    }
}
