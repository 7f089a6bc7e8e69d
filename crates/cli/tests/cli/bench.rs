//! Tests of `cluster bench` without a browser, with custom scripts and presets, and against a mock server.

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use crate::support::Server;
use tempfile::TempDir;

/// Builds a local benchmark command with an empty environment, and `directory` as its `PATH` and working directory.
fn command(directory: &TempDir, flags: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cluster"));
    command
        .args(["bench", "--mode", "local"])
        .args(flags)
        .env_clear()
        .env("PATH", directory.path())
        .current_dir(directory.path());
    command
}

fn bench(directory: &TempDir, flags: &[&str]) -> Output {
    command(directory, flags).output().unwrap()
}

fn directory_with_node() -> TempDir {
    let path = std::env::var_os("PATH").unwrap();
    let mut found = std::env::split_paths(&path).map(|directory| directory.join("node"));
    let node: PathBuf = found.find(|node| node.is_file()).expect("tests need Node");
    let directory = TempDir::new().unwrap();
    std::os::unix::fs::symlink(node, directory.path().join("node")).unwrap();
    directory
}

fn write(directory: &TempDir, name: &str, text: &str) {
    fs::write(directory.path().join(name), text).unwrap();
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).unwrap()
}

#[test]
fn bench_in_node_matches_the_recorded_sums() {
    let directory = directory_with_node();
    let flags = [
        "--benchmarks",
        "primes,sha256_pow",
        "--calibrate",
        "0",
        "--scale",
        "0.05",
    ];
    let output = bench(&directory, &[&flags[..], &["--json", "all.json"]].concat());
    assert_eq!((output.status.code(), text(&output.stderr)), (Some(0), ""));
    let lines: Vec<&str> = text(&output.stdout).lines().collect();
    assert_eq!(lines[0], "LOCAL SUMMARY");
    assert!(lines[1].starts_with("Node "), "{lines:?}");
    let primes: Vec<&str> = lines[4].split_whitespace().take(2).collect();
    assert_eq!(primes, ["primes", "90,000"], "{lines:?}");
    let report = fs::read(directory.path().join("all.json")).unwrap();
    let report: serde_json::Value = serde_json::from_slice(&report).unwrap();
    for benchmark in report["benchmarks"].as_array().unwrap() {
        assert_eq!(benchmark["numbers"], "same, as recorded", "{benchmark}");
    }
}

#[test]
fn local_script_gets_the_same_context_as_on_workers() {
    let directory = directory_with_node();
    let script = "const {units, offset, shardId, totalShards, totalUnits} = __BRAIN__;
        if (args.units !== undefined || totalUnits !== 10) throw 'not as in the cluster';
        return {units, offset, shardId, totalShards}";
    write(&directory, "sharded.js", script);
    let whole = "if (globalThis.__BRAIN__) throw 'not as in the cluster';
        return {units: args.units, offset: args.offset}";
    write(&directory, "whole.js", whole);
    let presets = r#"{"own": {"totalUnits": 10, "unitsPerShard": 4, "sumFields": ["*"]}}"#;
    write(&directory, "own.json", presets);
    let own = ["--preset-file", "own.json", "--calibrate", "0", "--json"];
    let sums = |flags: &[&str]| {
        let output = bench(&directory, &[&own[..], flags].concat());
        assert_eq!(text(&output.stderr), "");
        let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        report["benchmarks"][0]["local"]["sums"].to_string()
    };
    let shards = r#"{"units":10,"offset":12,"shardId":3,"totalShards":9}"#;
    assert_eq!(sums(&["--script", "sharded.js"]), shards);
    let single = ["--script", "whole.js", "--cluster-execution", "single"];
    assert_eq!(sums(&single), r#"{"units":10,"offset":0}"#);
}

/// Runs a benchmark in Node, and returns the report's verdict on its sums.
fn verdict(flags: &[&str]) -> String {
    let directory = directory_with_node();
    let output = bench(&directory, &[flags, &["--json"]].concat());
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    report["benchmarks"][0]["numbers"]
        .as_str()
        .unwrap()
        .to_owned()
}

#[test]
fn verdict_is_same_only_if_sums_were_compared() {
    let small = ["--calibrate", "0", "--scale", "0.01"];
    let small_pi = [&small[..], &["--benchmarks", "pi"]].concat();
    assert_eq!(verdict(&small_pi), "not compared");
    assert_eq!(verdict(&[&small_pi[..], &["--runs", "2"]].concat()), "same");
    // The calibration run has a size with recorded sums.
    let calibrated = ["--benchmarks", "primes", "--target-suite-seconds", "0.1"];
    assert_eq!(verdict(&calibrated), "same, as recorded");
}

#[test]
fn wrong_sum_is_reported_and_fails() {
    let directory = directory_with_node();
    write(
        &directory,
        "double.js",
        "return {doubled: 2 * __BRAIN__.units, text: 'a'}",
    );
    let presets = r#"{"double": {"totalUnits": 10, "unitsPerShard": 3, "sumFields": ["doubled"],
        "recorded": {"10": {"doubled": 21}}}}"#;
    write(&directory, "presets.json", presets);
    let own = ["--script", "double.js", "--preset-file", "presets.json"];
    let output = bench(
        &directory,
        &[&own[..], &["--calibrate", "0", "--md"]].concat(),
    );
    assert_eq!(output.status.code(), Some(1));
    let wrong = "double: doubled is 20 (local), not 21 (recorded)\n";
    assert_eq!(text(&output.stderr), wrong);
    assert!(
        text(&output.stdout).contains("| double |    10 |"),
        "{output:?}"
    );

    // A size without recorded sums has nothing to be compared with.
    let quick = [
        "--target-suite-seconds",
        "0.1",
        "--min-calibration-units",
        "100000",
    ];
    let output = bench(&directory, &[&own[..], &quick].concat());
    assert_eq!((output.status.code(), text(&output.stderr)), (Some(0), ""));

    write(&directory, "double.js", "return {}");
    let output = bench(&directory, &own);
    assert_eq!(
        text(&output.stderr),
        "double: the script returned no number 'doubled'\n"
    );
    write(&directory, "double.js", "throw new Error('no such luck')");
    let output = bench(&directory, &own);
    assert_eq!(
        text(&output.stderr),
        "double on this machine: Error: no such luck\n"
    );
}

#[test]
fn unwritable_report_file_fails_before_measuring() {
    let directory = directory_with_node();
    write(&directory, "endless.js", "for (;;);");
    let output = bench(
        &directory,
        &["--script", "endless.js", "--json", "gone/x.json"],
    );
    let message = "Cannot write to 'gone/x.json': No such file or directory (os error 2)\n";
    assert_eq!(text(&output.stderr), message);
}

#[test]
fn json_and_markdown_cannot_both_use_stdout() {
    let output = bench(&TempDir::new().unwrap(), &["--json", "--md"]);
    let message = "--json and --md cannot both be printed; name a file for one of them\n";
    assert_eq!(text(&output.stderr), message);
}

#[test]
fn failed_benchmark_does_not_stop_the_others() {
    let directory = directory_with_node();
    let script = "if (args.benchmark === 'endless') for (;;); return {n: 1}";
    write(&directory, "own.js", script);
    let preset = r#"{"totalUnits": 10, "unitsPerShard": 5, "sumFields": ["n"]}"#;
    let presets = ["first", "endless", "last"].map(|name| format!("\"{name}\": {preset}"));
    write(
        &directory,
        "own.json",
        &format!("{{{}}}", presets.join(",")),
    );
    let own = ["--script", "own.js", "--preset-file", "own.json"];
    let rest = ["--calibrate", "0", "--timeout-ms", "3000"];
    let output = bench(&directory, &[own, rest].concat());
    assert_eq!(output.status.code(), Some(1));
    let message = "Timed out after 3000 ms waiting for endless on this machine: does the script end? --timeout-ms gives it longer\n";
    assert_eq!(text(&output.stderr), message);
    let lines: Vec<&str> = text(&output.stdout).lines().collect();
    let measured = |name| lines.iter().any(|line| line.starts_with(name));
    assert!(measured("first ") && measured("last "), "{lines:?}");
    assert_eq!(lines.last(), Some(&"Failed: endless"));
}

/// Waits for the first child of a process, and returns its id.
#[cfg(target_os = "linux")]
fn child_of(process: u32) -> String {
    let children = format!("/proc/{process}/task/{process}/children");
    loop {
        let listed = fs::read_to_string(&children).unwrap();
        if let Some(child) = listed.split_whitespace().next() {
            return child.to_owned();
        }
        std::thread::sleep(Duration::from_millis(10));
    }
}

#[cfg(target_os = "linux")]
#[test]
fn ctrl_c_stops_bench_and_its_engine_cleanly() {
    let directory = directory_with_node();
    write(&directory, "endless.js", "for (;;);");
    // The signal arrives while Node starts, or while it runs the script.
    for pause_ms in [0, 1000] {
        let running = command(&directory, &["--script", "endless.js"])
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let node = child_of(running.id());
        std::thread::sleep(Duration::from_millis(pause_ms));
        send("-INT", &running.id().to_string());
        let output = running.wait_with_output().unwrap();
        assert_eq!(
            (output.status.code(), text(&output.stderr)),
            (Some(1), "Interrupted\n"),
            "{pause_ms}"
        );
        assert!(!Path::new("/proc").join(node).exists());
    }
}

/// A fake browser that starts a child process and never responds.
#[cfg(target_os = "linux")]
const SILENT_BROWSER: &str = "#!/bin/sh
sleep 1000 &
echo $! > child.part
mv child.part child
wait
";

#[cfg(target_os = "linux")]
fn eventually(what: &str, holds: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(20);
    while !holds() {
        assert!(Instant::now() < deadline, "{what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

#[cfg(target_os = "linux")]
#[test]
fn browser_and_profile_are_removed_after_any_signal() {
    use std::os::unix::fs::PermissionsExt;
    for signal in ["-INT", "-HUP", "-KILL"] {
        let directory = TempDir::new().unwrap();
        let browser = directory.path().join("browser");
        write(&directory, "browser", SILENT_BROWSER);
        fs::set_permissions(&browser, fs::Permissions::from_mode(0o755)).unwrap();
        let profiles = directory.path().join("profiles");
        fs::create_dir(&profiles).unwrap();
        let mut running = command(&directory, &[])
            .env("PATH", std::env::var_os("PATH").unwrap())
            .env("CHROMIUM", &browser)
            .env("TMPDIR", &profiles)
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let child = directory.path().join("child");
        eventually("the browser runs", || child.exists());
        let child = fs::read_to_string(child).unwrap();
        send(signal, &running.id().to_string());
        running.wait().unwrap();
        let process = Path::new("/proc").join(child.trim());
        eventually(signal, || !process.exists());
        eventually(signal, || fs::read_dir(&profiles).unwrap().next().is_none());
    }
}

#[test]
fn sighup_cancels_the_benchmark_job() {
    let polls = [(200, RUNNING); 50];
    let server = Server::responding(&[&[(200, WORKERS), (201, CREATED)], &polls[..]].concat());
    let running = cluster_bench(&server, &["--poll-ms", "100"]);
    let mut requests = server.requests.iter();
    requests.find(|line| line.starts_with("GET /api/jobs/id-1 "));
    for _ in 0..2 {
        send("-HUP", &running.id().to_string());
    }
    let output = running.wait_with_output().unwrap();
    assert_eq!(text(&output.stderr), "Interrupted\n");
    let is_cancelled = requests.any(|line| line.starts_with("POST /api/jobs/id-1/cancel "));
    assert!(is_cancelled);
}

const WORKERS: &str = r#"{"count": 1, "totalSlots": 2, "workers": []}"#;
const CREATED: &str = r#"{"jobId": "id-1", "status": "queued"}"#;
const RUNNING: &str =
    r#"{"status": "running", "task": {"shards": {"completed": 1, "failed": 0, "total": 100}}}"#;

/// Starts a benchmark of the cluster only.
fn cluster_bench(server: &Server, flags: &[&str]) -> Child {
    let fixed = ["bench", "--mode", "cluster", "--benchmarks", "pi"];
    let own = ["--host", &server.host, "--client-token", "key"];
    Command::new(env!("CARGO_BIN_EXE_cluster"))
        .args([&fixed[..], &own, flags].concat())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap()
}

fn send(signal: &str, target: &str) {
    let kill = Command::new("kill").args([signal, "--", target]).status();
    assert!(kill.unwrap().success());
}

#[test]
fn bench_timeout_names_the_blocked_reason() {
    let alone =
        r#"{"status": "running", "waiting": "no worker","condition":{"waitsFor":"device"}}"#;
    let polls = [(200, alone); 50];
    let server = Server::responding(&[&[(200, WORKERS), (201, CREATED)], &polls[..]].concat());
    let running = cluster_bench(&server, &["--timeout-ms", "300"]);
    let output = running.wait_with_output().unwrap();
    let message = "Timed out after 300 ms waiting for pi in the cluster, waiting: no worker\n";
    assert_eq!(text(&output.stderr), message);
}

#[test]
fn ctrl_c_ends_the_wait_for_an_unreachable_server() {
    let server = Server::responding(&[(200, WORKERS), (201, CREATED), (200, RUNNING)]);
    let mut running = cluster_bench(&server, &[]);
    let mut stderr = BufReader::new(running.stderr.take().unwrap());
    let mut line = String::new();
    stderr.read_line(&mut line).unwrap();
    let note = format!(
        "Note: {} cannot be reached; waiting for it to come back\n",
        server.host
    );
    assert_eq!(line, note);
    send("-INT", &running.id().to_string());
    let mut rest = String::new();
    stderr.read_to_string(&mut rest).unwrap();
    assert_eq!(rest, "Interrupted\n");
    assert_eq!(running.wait().unwrap().code(), Some(1));
    assert!(server.requests()[1].starts_with("POST /api/jobs/run-js "));
}

#[test]
fn missing_engine_error_says_what_to_install() {
    let is_elsewhere = Path::new("/Applications/Google Chrome.app").exists();
    let output = bench(&TempDir::new().unwrap(), &[]);
    assert!(
        is_elsewhere || output.status.code() == Some(1),
        "{output:?}"
    );
    let stderr = text(&output.stderr);
    assert!(
        is_elsewhere || stderr.contains("needs Chrome, Chromium or Edge"),
        "{stderr}"
    );
}
