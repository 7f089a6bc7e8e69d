//! The inhibitor locks of `cluster up`. The real `systemd-inhibit` talks to a stand-in for logind on a private D-Bus.

use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};
use std::sync::mpsc;

use anyhow::{Context, Result};
use testkit::artifacts;
use testkit::process::OwnedProcess;

use super::{Home, LIMIT, Up};

const START_JOB: &str =
    "run p.js --units 100000 --units-per-shard 1 --reducer first --name hunt --detach";
const OUTLAST_A_POLL: &str = "run-js --code await(new(Promise)((go)=>setTimeout(go,3000)))";
/// As the real program, it runs the command that follows its three options. It records them meanwhile. As version
/// 49.0, it fails if that command has options.
const GNOME_SESSION_INHIBIT: &str = r#"#!/bin/sh
lock="$5 $6"; shift 6
case " $*" in *" -"*) exit 1; esac
echo "$lock" > gnome-lock; "$@"; rm gnome-lock
"#;

struct Logind {
    _process: OwnedProcess,
    bus: String,
    /// The locks after each change.
    locks: mpsc::Receiver<String>,
}

impl Logind {
    fn refusing(kinds: &[&str]) -> Result<Self> {
        let mut logind = Command::new("dbus-run-session");
        // Only the system's Python has the bindings for D-Bus.
        logind.args(["--", "/usr/bin/python3"]);
        logind.arg(artifacts::root().join("dev/e2e/python/logind.py"));
        let mut process = OwnedProcess::spawn(logind.args(kinds).stdout(Stdio::piped()))?;
        let output = BufReader::new(process.child_mut().stdout.take().context("a pipe")?);
        let (sender, locks) = mpsc::channel();
        std::thread::spawn(move || {
            output
                .lines()
                .map_while(Result::ok)
                .try_for_each(|it| sender.send(it))
        });
        Ok(Self {
            _process: process,
            bus: locks.recv_timeout(LIMIT)?,
            locks,
        })
    }

    fn wait_for(&self, held: &str) -> Result<()> {
        while self.locks.recv_timeout(LIMIT).context(held.to_owned())? != held {}
        Ok(())
    }
}

fn start(home: &Home, words: &str, bus: &str) -> Result<Up> {
    let program = "await new Promise((go) => setTimeout(go, 200)); return null";
    fs::write(home.at("p.js"), program)?;
    let mut command = home.command(words);
    command.env("PATH", home.path_with_bin()?);
    command.env_remove("CLUSTER_ALLOW_SLEEP");
    command.env("DBUS_SYSTEM_BUS_ADDRESS", bus);
    // The developer's own desktop is left alone.
    command.env("DBUS_SESSION_BUS_ADDRESS", "disabled:");
    Up::start(command)
}

#[test]
fn sleep_is_blocked_only_while_a_job_runs_and_a_kill_ends_the_locks() -> Result<()> {
    let (logind, home) = (Logind::refusing(&[])?, Home::new()?);
    let gnome = home.at("bin/gnome-session-inhibit");
    fs::create_dir(home.at("bin"))?;
    fs::write(&gnome, GNOME_SESSION_INHIBIT)?;
    fs::set_permissions(&gnome, fs::Permissions::from_mode(0o755))?;
    let both = "Cluster blocks idle:sleep";

    let mut up = start(&home, "up --threads 2", &logind.bus)?;
    assert!(logind.locks.try_recv().is_err(), "nothing runs yet");
    home.run(START_JOB);
    logind.wait_for(both)?;
    home.run("pause hunt");
    logind.wait_for("none")?;
    home.run("resume hunt");
    logind.wait_for(both)?;
    home.run(OUTLAST_A_POLL);
    assert_eq!(
        fs::read_to_string(home.at("gnome-lock"))?,
        "--inhibit suspend\n"
    );
    up.process.child_mut().kill()?;
    logind.wait_for("none")?;
    home.assert_no_process_stays();
    assert!(!home.at("gnome-lock").exists());

    // The job continues, so this start has the same reason to take a lock.
    let up = start(&home, "up --threads 2 --allow-sleep", &logind.bus)?;
    home.run(OUTLAST_A_POLL);
    up.stop()?;
    assert!(
        logind.locks.try_recv().is_err(),
        "--allow-sleep takes no lock"
    );
    Ok(())
}

#[test]
fn only_a_refusal_of_every_lock_is_noted_and_only_once() -> Result<()> {
    let home = Home::new()?;
    let remote = Logind::refusing(&["sleep"])?;
    let strict = Logind::refusing(&["sleep", "idle"])?;
    let no_bus = format!("unix:path={}", home.at("no-bus").display());
    for (bus, notes) in [(&remote.bus, 0), (&strict.bus, 1), (&no_bus, 0)] {
        let up = start(&home, "up --threads 1", bus)?;
        home.run(OUTLAST_A_POLL);
        home.run(OUTLAST_A_POLL);
        let printed = up.stop()?;
        assert_eq!(printed.matches("awake").count(), notes, "{printed}");
    }
    remote.wait_for("Cluster blocks idle")
}
