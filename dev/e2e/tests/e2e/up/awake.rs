//! The inhibitor locks that `cluster up` takes over D-Bus.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::mpsc;

use anyhow::{Context, Result};
use testkit::artifacts;
use testkit::process::OwnedProcess;

use super::{Home, LIMIT, Up};

const START_JOB: &str =
    "run p.js --units 100000 --units-per-shard 1 --reducer first --name hunt --detach";

fn start(home: &Home, words: &str, bus: &str) -> Result<Up> {
    let program = "await new Promise((go) => setTimeout(go, 200)); return null";
    fs::write(home.at("p.js"), program)?;
    let mut command = home.command(words);
    command.env_remove("CLUSTER_ALLOW_SLEEP");
    command.env("DBUS_SYSTEM_BUS_ADDRESS", bus);
    Up::start(command)
}

#[test]
fn sleep_is_blocked_only_while_a_job_runs_and_a_failure_is_one_note() -> Result<()> {
    let mut logind = Command::new("dbus-run-session");
    // Only the system's Python has the bindings for D-Bus.
    logind.args(["--", "/usr/bin/python3"]);
    logind.arg(artifacts::root().join("dev/e2e/python/logind.py"));
    let mut logind = OwnedProcess::spawn(logind.stdout(Stdio::piped()))?;
    let output = BufReader::new(logind.child_mut().stdout.take().context("a pipe")?);
    let (sender, locks) = mpsc::channel();
    std::thread::spawn(move || {
        output
            .lines()
            .map_while(Result::ok)
            .try_for_each(|it| sender.send(it))
    });
    let bus = locks.recv_timeout(LIMIT)?;
    let becomes = |held: &str| {
        while locks.recv_timeout(LIMIT).context(held.to_owned())? != held {}
        anyhow::Ok(())
    };
    let both = "Cluster blocks idle, Cluster blocks sleep";

    let home = Home::new()?;
    let up = start(&home, "up --threads 1", &bus)?;
    assert!(locks.try_recv().is_err(), "nothing runs yet");
    home.run(START_JOB);
    becomes(both)?;
    home.run("pause hunt");
    becomes("none")?;
    home.run("resume hunt");
    becomes(both)?;
    assert!(!up.stop()?.contains("awake"));
    becomes("none")?;

    // The job continues, so each of these starts has the same reason to take a lock.
    let outlast_a_poll = "run-js --code await(new(Promise)((go)=>setTimeout(go,3000)))";
    let up = start(&home, "up --threads 2 --allow-sleep", &bus)?;
    home.run(outlast_a_poll);
    up.stop()?;
    assert!(locks.try_recv().is_err(), "--allow-sleep takes no lock");
    let no_bus = format!("unix:path={}", home.at("no-bus").display());
    let up = start(&home, "up --threads 2", &no_bus)?;
    home.run(outlast_a_poll);
    home.run(outlast_a_poll);
    let printed = up.stop()?;
    assert_eq!(
        printed.matches("cannot keep this computer awake").count(),
        1,
        "{printed}"
    );
    Ok(())
}
