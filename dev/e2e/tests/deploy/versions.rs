//! Upgrade and rollback: the version left running has the expected jobs.

use anyhow::{Result, ensure};
use rusqlite::Connection;

use crate::vps::{APP_DIR, SERVICE, Vps, other_version};

/// A fake release that runs the real server under the wrong base path, so that its health check fails.
const ELSEWHERE: &str = r#"#!/bin/sh
if [ "$1" = --version ]; then echo cluster-server 9; exit; fi
exec /usr/local/lib/real --base-path /elsewhere "$@"
"#;

/// A fake old release that cannot read the current database, and fails its health check after a restore.
const TOO_OLD: &str = r#"#!/bin/sh
case $1 in
    backup) echo "it has schema 99" >&2; exit 1 ;;
    restore) exec /usr/local/lib/real "$@" ;;
esac
ls data/cluster-replaced-* && exec /usr/local/lib/real --base-path /elsewhere "$@"
"#;

/// Returns an installed machine, with a copy of the real server where the service can read it.
fn installed() -> Result<Vps> {
    let vps = Vps::installed()?;
    let copy = format!("cp {} /usr/local/lib/real", vps.binary());
    vps.machine.shell(&copy)?;
    Ok(vps)
}

fn write_program(vps: &Vps, path: &str, text: &str) -> Result<()> {
    std::fs::write(vps.machine.file(path), text)?;
    vps.machine.shell(&format!("chmod 755 {path}")).map(|_| ())
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn failed_upgrade_rolls_back() -> Result<()> {
    let vps = installed()?;
    let api = vps.api()?;
    let job = api.add(2, 3)?;
    let before = vps.lasting_traces()?;

    write_program(&vps, "/usr/local/lib/elsewhere", ELSEWHERE)?;
    let binary = "/usr/local/lib/elsewhere";
    let report = vps.deploy(&["--binary", binary, "--rotate-client-key", "0"])?;
    ensure!(report["ok"] == false, "{report:#}");
    let steps = report["steps"].as_array().unwrap();
    let last = steps.last().unwrap();
    assert_eq!(
        last["text"], "the previous version is running again",
        "{report:#}"
    );
    assert_eq!(api.job(&job)?["status"], "queued");
    assert_eq!(vps.lasting_traces()?, before);
    let status = vps.machine.shell(&format!(
        "cat {APP_DIR}/deploy-status.txt; systemctl is-active {SERVICE}"
    ))?;
    ensure!(
        status.contains("FAILED") && status.ends_with("active\n"),
        "{status}"
    );
    Ok(())
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn rollback_past_schema_change_restores_pre_upgrade_backup() -> Result<()> {
    let vps = installed()?;
    let api = vps.api()?;
    let early = api.add(1, 2)?;
    let newer = "/usr/local/lib/cluster-server";
    other_version(&vps, newer)?;
    let updated = vps.deploy(&["--binary", newer, "--rotate-client-key", "0"])?;
    ensure!(updated["ok"] == true, "{updated:#}");
    let late = api.add(3, 4)?;

    // Simulate a schema change by the newer version.
    vps.machine.shell(&format!("systemctl stop {SERVICE}"))?;
    let database = vps.machine.file(&format!("{APP_DIR}/data/cluster.db"));
    // SQLite cannot work through the machine's `/proc/<pid>/root` path, so edit a copy.
    let copy = tempfile::NamedTempFile::new()?;
    std::fs::copy(&database, copy.path())?;
    Connection::open(copy.path())?.pragma_update(None, "user_version", 9_999)?;
    std::fs::write(&database, std::fs::read(copy.path())?)?;

    let report = vps.deploy(&["--rollback"])?;
    ensure!(report["ok"] == true, "{report:#}");
    ensure!(
        report.to_string().contains("is kept as"),
        "the report names the kept database: {report:#}"
    );
    assert_eq!(api.job(&early)?["status"], "queued");
    assert_eq!(api.get(&format!("/api/jobs/{late}"))?.status, 404);
    Ok(())
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn failed_rollback_restores_the_newer_database() -> Result<()> {
    let vps = installed()?;
    vps.machine.shell(&format!(
        "cd {APP_DIR}; mkdir releases/old; ln -s releases/old previous; install -d -o cluster -m 700 backups
         runuser -u cluster -- current/cluster-server backup --data-dir data backups/before-update.db"
    ))?;
    write_program(
        &vps,
        &format!("{APP_DIR}/releases/old/cluster-server"),
        TOO_OLD,
    )?;
    let api = vps.api()?;
    let job = api.add(3, 4)?;

    let report = vps.deploy(&["--rollback"])?;
    ensure!(report["ok"] == false, "{report:#}");
    assert_eq!(report["leftBehind"], serde_json::json!([]), "{report:#}");
    assert_eq!(api.job(&job)?["status"], "queued");
    Ok(())
}
