//! The real `cluster` against the real server with a real tab: the lines and exit codes of
//! `docs/OUTPUT.md`.

use std::process::{Command, Output, Stdio};

use anyhow::{Context, Result};
use http_api::RunJsRequest;
use testkit::{ServerProcess, artifacts};

use crate::cluster::{Cluster, KEY};

pub(crate) struct Ran {
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

/// Runs `cluster` against a server.
pub(crate) async fn cluster(server: &ServerProcess, arguments: &[&str]) -> Result<Ran> {
    command_at(server.base(), arguments).await
}

/// Runs `cluster` against the server at this URL, without blocking the test's other tasks.
pub(crate) async fn command_at(server: &str, arguments: &[&str]) -> Result<Ran> {
    let mut command = prepared(server, arguments)?;
    let Output {
        status,
        stdout,
        stderr,
    } = tokio::task::spawn_blocking(move || command.output()).await??;
    Ok(Ran {
        code: status.code(),
        stdout: String::from_utf8(stdout)?,
        stderr: String::from_utf8(stderr)?,
    })
}

/// Builds a `cluster` command for the server at this URL.
pub(crate) fn prepared(server: &str, arguments: &[&str]) -> Result<Command> {
    let separator = arguments.iter().position(|it| *it == "--");
    let (own, passed_on) = arguments.split_at(separator.unwrap_or(arguments.len()));
    let mut command = Command::new(artifacts::program("cluster")?);
    command
        .env_clear()
        .env("CLIENT_API_KEY", KEY)
        .env("HOME", "/nonexistent")
        .envs(std::env::var_os("PATH").map(|path| ("PATH", path)))
        .envs(std::env::var_os("CHROMIUM").map(|path| ("CHROMIUM", path)))
        .current_dir(artifacts::root())
        .args(own)
        .args(["--host", server])
        .args(passed_on)
        .stdin(Stdio::null());
    Ok(command)
}

#[tokio::test(flavor = "multi_thread")]
async fn cli_submits_waits_and_prints_as_documented() -> Result<()> {
    let net = Cluster::start().await?;
    let tab = net.join().await?;
    let (server, host) = (&net.server, net.server.base());

    let sum = cluster(server, &["submit", "--a", "2", "--b", "40"]).await?;
    assert_eq!(
        (sum.code, sum.stderr.as_str()),
        (Some(0), ""),
        "{}",
        sum.stdout
    );
    let lines: Vec<&str> = sum.stdout.lines().collect();
    assert_eq!(lines[0], format!("Submitting add job to {host}: 2 + 40"));
    assert!(lines[1].starts_with("Job queued: "), "{}", sum.stdout);
    assert!(lines.contains(&"Status: done"), "{}", sum.stdout);
    assert_eq!(*lines.last().unwrap(), "Result: 42");

    let code = "console.log('hello'); return {hits: args.n}";
    let arguments = ["run-js", "--code", code, "--args-json", "{\"n\": 785}"];
    let single = cluster(server, &arguments).await?;
    assert_eq!(single.code, Some(0), "{} {}", single.stdout, single.stderr);
    let from = single.stdout.find("Result: ").expect("a result");
    let lines: Vec<&str> = single.stdout[from..].lines().collect();
    assert_eq!(lines[0], "Result: ok=true exitCode=0");
    assert!(lines[1].starts_with("durationMs="), "{lines:?}");
    assert_eq!(
        lines[2..],
        ["output:", "[log] hello", "returnValue: {\"hits\":785}"]
    );

    let code = "await new Promise((wake) => setTimeout(wake, 1000)); return 5";
    let job = server.api().submit(&RunJsRequest::new(code))?;
    let watched = cluster(server, &["watch", &job]).await?;
    assert_eq!(watched.code, Some(0), "{}", watched.stderr);
    let lines: Vec<&str> = watched.stdout.lines().collect();
    assert!(lines.contains(&"Status: done"), "{lines:?}");
    assert_eq!(*lines.last().unwrap(), "returnValue: 5");

    let thrown = cluster(server, &["run-js", "--code", "throw new Error('boom 17')"]).await?;
    assert_eq!(thrown.code, Some(0), "{} {}", thrown.stdout, thrown.stderr);
    let lines: Vec<&str> = thrown.stdout.lines().collect();
    assert!(lines.contains(&"Result: ok=false exitCode=1"), "{lines:?}");
    assert!(lines.contains(&"error: boom 17"), "{lines:?}");
    tab.check_console(&[])?;
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn cli_runs_the_sharded_example() -> Result<()> {
    let net = Cluster::start().await?;
    let _tabs = net.join_two().await?;
    let ran = cluster(
        &net.server,
        &[
            "run-js",
            "--file",
            "examples/pi-sharded.js",
            "--execution-model",
            "sharded",
            "--total-units",
            "5000000",
            "--units-per-shard",
            "100000",
        ],
    )
    .await?;
    assert_eq!(ran.code, Some(0), "{} {}", ran.stdout, ran.stderr);
    assert!(
        ran.stdout.contains("Execution Model: sharded"),
        "{}",
        ran.stdout
    );
    let hits = testkit::kernels::pi_hits(0, 5_000_000);
    assert!(
        ran.stdout.contains(&format!("\"hits\": {hits}")),
        "{hits}: {}",
        ran.stdout
    );
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn cli_reports_timeout_and_wrong_key() -> Result<()> {
    let net = Cluster::start().await?;
    let late = cluster(
        &net.server,
        &["submit", "--a", "1", "--b", "1", "--timeout-ms", "900"],
    )
    .await?;
    assert_eq!(late.code, Some(1));
    assert!(
        late.stderr
            .contains("Timed out after 900 ms waiting for job completion"),
        "{}",
        late.stderr
    );
    let unauthorized = cluster(
        &net.server,
        &["submit", "--a", "1", "--b", "1", "--client-token", "wrong"],
    )
    .await?;
    assert_eq!(unauthorized.code, Some(1));
    assert_eq!(unauthorized.stderr.trim(), "Unauthorized client token.");
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn try_runs_first_shard_locally_and_counts_towards_quorum() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let run = async |name: &str, code: &str, more: &[&str]| {
        let program = directory.path().join(name);
        std::fs::write(&program, code)?;
        let program = program.to_string_lossy();
        let typed = [&["run", &*program, "--try"][..], more].concat();
        cluster(&net.server, &typed).await
    };
    // One device cannot form a quorum of two, unless the trial run supplies a known result.
    let only = ["--units", "5", "--units-per-shard", "5", "--redundancy"];
    let quorum = [&only[..], &["quorum", "--reducer", "sum:n,lot"]].concat();
    let code = "return {n: __BRAIN__.units, lot: Math.random()}";
    let known = run("lot.js", code, &quorum).await?;
    assert_eq!(known.code, Some(0), "{}", known.stderr);
    let contains = |lines: &str, what: &str| lines.contains(what);
    let tried = "The first shard, run on this machine in ";
    assert!(contains(&known.stderr, tried), "{}", known.stderr);
    assert!(contains(&known.stdout, "\"n\": 5"), "{}", known.stdout);

    let infinite = run("far.js", "return [1 / 0]", &[]).await?;
    assert_eq!(infinite.stdout, "[1e999]\n", "{}", infinite.stderr);

    let file = directory.path().join("prices.csv");
    std::fs::write(&file, "price\n9.5\n7\n")?;
    let program = directory.path().join("twice.py");
    std::fs::write(&program, "def run(item):\n    return item['price'] * 2\n")?;
    let (program, file) = (program.to_string_lossy(), file.to_string_lossy());
    let map = ["map", &*program, "--input", &*file, "--try"];
    let mapped = cluster(&net.server, &map).await?;
    assert_eq!(mapped.code, Some(0), "{}", mapped.stderr);
    assert!(contains(&mapped.stderr, "returned 19"), "{}", mapped.stderr);

    let jobs = || -> Result<usize> {
        let listed = net.server.api().get("/api/jobs")?.body;
        Ok(listed["jobs"].as_array().context("a list of jobs")?.len())
    };
    let before = jobs()?;
    let failed = run("wrong.js", "throw new RangeError('no luck')", &[]).await?;
    assert_eq!(failed.code, Some(3), "{}", failed.stderr);
    assert!(contains(&failed.stderr, "no luck"), "{}", failed.stderr);
    assert_eq!(jobs()?, before, "nothing was submitted");
    net.close().await
}
