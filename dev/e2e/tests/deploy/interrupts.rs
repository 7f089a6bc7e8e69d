//! Interrupted deployments either roll back or complete, and the report says which.

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::vps::{APP_DIR, SERVICE, Vps, other_version};

const SYSTEMCTL: &str = "/usr/bin/systemctl";

/// A script that creates a clone and a mock `cargo`, which hangs up the terminal and then writes to it.
const CLONE: &str = r"
mkdir -p /srv/clone/xtask /srv/clone/deploy /root/.cargo/bin
touch /srv/clone/xtask/Cargo.toml /srv/clone/deploy/Cargo.toml
rm -f /root/.cargo/bin/cargo
cat > /root/.cargo/bin/cargo <<'END'
#!/bin/sh -e
[ $1 = --version ] && exit
kill -KILL $(cat /run/line)
sleep 1
echo Compiling >&2
mkdir -p target/release
cp /usr/local/lib/real target/release/cluster-server
END
chmod 755 /root/.cargo/bin/cargo
";

/// Sends SIGINT to the installer once, just before it runs `program` with these arguments.
fn interrupt_before(vps: &Vps, program: &str, arguments: &str) -> Result<()> {
    let (_, name) = program.rsplit_once('/').unwrap();
    let first = format!("/usr/local/sbin/{name}");
    vps.machine.shell(&format!(
        "cat > {first} <<'END'\n#!/bin/sh\n[ \"$*\" = '{arguments}' ] && rm $0 && kill -INT $PPID\n\
         exec {program} \"$@\"\nEND\nchmod 755 {first}"
    ))?;
    Ok(())
}

fn check_rolled_back(report: &Value) {
    let text = report.to_string();
    assert!(
        report["ok"] == false && text.contains("interrupted"),
        "{report:#}"
    );
    assert!(
        text.contains("all changes of this run were rolled back"),
        "{report:#}"
    );
    assert_eq!(report["leftBehind"], serde_json::json!([]), "{report:#}");
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn ctrl_c_reverts_uninstall_until_point_of_no_return() -> Result<()> {
    let vps = Vps::with_nginx()?;
    let clean = vps.traces()?;
    vps.install(&[])?;
    let (installed, job) = (vps.lasting_traces()?, vps.api()?.add(2, 3)?);

    interrupt_before(&vps, SYSTEMCTL, &format!("disable {SERVICE} --now"))?;
    check_rolled_back(&vps.deploy(&["--uninstall", "--delete-data"])?);
    assert_eq!(vps.lasting_traces()?, installed);
    assert_eq!(vps.api()?.job(&job)?["status"], "queued");

    interrupt_before(&vps, "/usr/sbin/userdel", "cluster")?;
    let report = vps.deploy(&["--uninstall", "--delete-data"])?;
    ensure!(report["ok"] == true, "{report:#}");
    assert_eq!(vps.traces()?, clean);
    Ok(())
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn ctrl_c_reverts_a_rollback() -> Result<()> {
    let vps = Vps::installed()?;
    let newer = "/root/cluster-server";
    other_version(&vps, newer)?;
    let updated = vps.deploy(&["--binary", newer, "--rotate-client-key", "0"])?;
    ensure!(updated["ok"] == true, "{updated:#}");
    let (installed, job) = (vps.lasting_traces()?, vps.api()?.add(2, 3)?);

    interrupt_before(&vps, SYSTEMCTL, &format!("restart {SERVICE}"))?;
    check_rolled_back(&vps.deploy(&["--rollback"])?);
    assert_eq!(vps.lasting_traces()?, installed);
    assert_eq!(vps.api()?.job(&job)?["status"], "queued");

    let report = vps.deploy(&["--rollback"])?;
    ensure!(report["ok"] == true, "{report:#}");
    assert_ne!(vps.lasting_traces()?, installed);
    assert_eq!(vps.api()?.job(&job)?["status"], "queued");
    Ok(())
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn eof_at_confirmation_prompt_changes_nothing() -> Result<()> {
    let vps = Vps::with_nginx()?;
    let clean = vps.traces()?;
    let server = vps.binary();
    let ctrl_d = format!(
        "printf '\\004' | script --return --command '{server} deploy --domain localhost --binary {server}' /dev/null"
    );
    let output = vps.machine.shell(&ctrl_d)?;
    ensure!(output.contains("Go on?"), "{output}");
    assert_eq!(vps.traces()?, clean);
    Ok(())
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn deploy_finishes_after_terminal_hangup() -> Result<()> {
    let vps = Vps::with_nginx()?;
    let server = vps.binary();
    vps.machine.shell(&format!(
        "apt-get install -y -q --no-install-recommends sudo; cp {server} /usr/local/lib/real\n{CLONE}"
    ))?;
    // sudo runs its command in a separate pseudo-terminal, which survives the hangup.
    for sudo in ["", "sudo"] {
        let deploy = format!(
            "{sudo} {server} deploy --yes --domain localhost --source-dir /srv/clone --pull-local-source 0"
        );
        let line = format!("echo $$ > /run/line; exec script --command '{deploy}' /dev/null");
        let cut_off = vps.machine.run("sh", &["-c", &line])?;
        ensure!(!cut_off.is_ok, "{cut_off:?}");
        let status = vps.machine.shell(&format!(
            "flock /run/cluster-deploy.lock cat {APP_DIR}/deploy-status.txt"
        ))?;
        ensure!(
            status.contains("The cluster is at") && !status.contains("FAILED"),
            "{status}"
        );
    }
    let again = vps.install(&["--rotate-client-key", "0"])?;
    assert_eq!(again["changes"], serde_json::json!([]), "{again:#}");
    Ok(())
}
