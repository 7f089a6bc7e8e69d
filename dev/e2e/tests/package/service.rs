//! The archive and the Debian package, which install a persistent service.

use anyhow::{Context, Result, ensure};
use testkit::{ApiClient, BootedMachine};

use crate::{machine_for, pi};

const URL: &str = "http://127.0.0.1:8080";
const DATA: &str = "/var/lib/cluster-server";

#[tokio::test]
#[ignore = "needs built packages; `cargo xtask package --try` runs it"]
async fn debian_package_installs_upgrades_and_purges_cleanly() -> Result<()> {
    let (machine, package) = machine_for("cluster-server_", ".deb")?;
    machine.shell(&format!("dpkg --install {package}"))?;
    check(&machine).await?;
    // An upgrade keeps the operator's settings.
    machine.shell(&format!(
        "echo SERVER_NAME=Ours >> /etc/cluster-server.env; dpkg --install {package}
         grep -q ^SERVER_NAME=Ours /etc/cluster-server.env"
    ))?;
    check(&machine).await?;
    // The service may listen on the port of HTTPS.
    machine.shell(
        "printf 'HOST=127.0.0.1\\nPORT=443\\n' >> /etc/cluster-server.env
         systemctl restart cluster-server; cluster-server health --port 443",
    )?;
    machine.shell(&format!(
        "dpkg --purge cluster-server; ! systemctl is-active cluster-server
         [ ! -e {DATA} ] && [ ! -e /usr/bin/cluster ] && [ ! -e /etc/cluster-server.env ]"
    ))?;
    Ok(())
}

#[tokio::test]
#[ignore = "needs built packages; `cargo xtask package --try` runs it"]
async fn archive_installs_a_working_service() -> Result<()> {
    let (machine, archive) = machine_for("cluster-0", ".tar.gz")?;
    machine.shell(&format!(
        "tar --extract --file {archive} --strip-components=1 --directory /usr/local
         systemctl daemon-reload; systemctl enable --now cluster-server"
    ))?;
    check(&machine).await
}

/// Checks that the service runs a job with its generated keys, and that the CLI reaches it.
async fn check(machine: &BootedMachine) -> Result<()> {
    machine.shell("systemctl is-active cluster-server")?;
    let line = machine.shell(&format!("grep ^CLIENT_API_KEY= {DATA}/secrets.env"))?;
    let (_, key) = line.trim().split_once('=').context("NAME=value")?;
    pi::compute(&ApiClient::new(URL, key)).await?;
    let jobs = machine.shell(&format!("cluster jobs --client-token {key}"))?;
    ensure!(jobs.contains("done"), "{jobs}");
    Ok(())
}
