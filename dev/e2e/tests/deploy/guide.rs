//! The commands in `docs/OPERATIONS.md` that no other test runs, verbatim.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testkit::ApiClient;

use crate::vps::{APP_DIR, SERVICE, URL, Vps};

const KEEP_KEY: [&str; 2] = ["--rotate-client-key", "0"];

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn documented_backup_restore_and_doctor_commands_work() -> Result<()> {
    let vps = Vps::installed()?;
    let api = vps.api()?;
    let early = api.add(1, 2)?;
    let server = format!("cd {APP_DIR}; runuser -u cluster -- current/cluster-server");
    vps.machine
        .shell(&format!("{server} backup --data-dir data /tmp/cluster.db"))?;
    let late = api.add(3, 4)?;
    vps.machine.shell(&format!(
        "systemctl stop {SERVICE}; {server} restore --data-dir data /tmp/cluster.db; systemctl start {SERVICE}"
    ))?;
    assert_eq!(api.job(&early)?["status"], "queued");
    assert_eq!(api.get(&format!("/api/jobs/{late}"))?.status, 404);

    vps.machine.shell(&format!(
        "cd {APP_DIR}; export CLIENT_API_KEY=$(sed -n 's/^CLIENT_API_KEY=//p' .env)
         current/cluster doctor --host {URL} --env-file .env"
    ))?;
    let example = vps.machine.shell(&format!("{server} env-example"))?;
    ensure!(example.contains("METRICS_TOKEN"));
    Ok(())
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn every_secret_can_be_rotated() -> Result<()> {
    let vps = Vps::installed()?;
    let env = format!("{APP_DIR}/.env");
    let without = |name: &str| vps.machine.shell(&format!("sed -i /^{name}/d {env}"));
    let restart = || vps.machine.shell(&format!("systemctl restart {SERVICE}"));
    let status =
        |key: &str| -> Result<u16> { Ok(ApiClient::new(URL, key).get("/api/auth/check")?.status) };

    let old_key = vps.key()?;
    vps.install(&[])?;
    assert_eq!((status(&old_key)?, status(&vps.key()?)?), (200, 200));
    without("CLIENT_API_KEY_PREVIOUS")?;
    restart()?;
    assert_eq!((status(&old_key)?, status(&vps.key()?)?), (401, 200));

    let signing_key = || -> Result<Value> {
        let config = vps.api()?.get("/api/public-config")?;
        Ok(config.body["jobSigningPublicKeySpkiB64"].clone())
    };
    let (before, key) = (signing_key()?, vps.key()?);
    without("JOB_SIGNING_")?;
    vps.install(&KEEP_KEY)?;
    assert_ne!(signing_key()?, before);

    let secret = || {
        vps.machine
            .shell(&format!("grep ^WORKER_INVITE_SECRET= {env}"))
    };
    let rejection_of = |invite: &Value| -> Result<Value> {
        let token = invite["inviteToken"].as_str().unwrap();
        let entry = ApiClient::new(URL, token).get("/api/worker/entry")?;
        Ok(entry.body["refusal"].clone())
    };
    let (before, invite) = (secret()?, vps.api()?.invite()?);
    assert_eq!(rejection_of(&invite)?, Value::Null);
    without("WORKER_INVITE_SECRET")?;
    vps.install(&KEEP_KEY)?;
    assert_ne!(secret()?, before);
    assert_ne!(rejection_of(&invite)?, Value::Null);
    assert_eq!(rejection_of(&vps.api()?.invite()?)?, Value::Null);
    assert_eq!(vps.key()?, key, "nothing else is replaced");

    let tokens = ["the-first-of-the-tokens", "the-second-of-the-tokens"];
    let monitored = |token: &str| -> Result<u16> {
        Ok(ApiClient::new(URL, token)
            .get("/metrics/prometheus")?
            .status)
    };
    for token in tokens {
        without("METRICS_TOKEN")?;
        vps.machine
            .shell(&format!("echo METRICS_TOKEN={token} >> {env}"))?;
        restart()?;
        assert_eq!(monitored(token)?, 200);
    }
    assert_eq!(monitored(tokens[0])?, 401);
    Ok(())
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn raising_nginx_worker_connections_clears_the_warning() -> Result<()> {
    let vps = Vps::installed()?;
    vps.machine.shell(
        "cd /etc/nginx; sed -i 's/worker_connections .*/worker_connections 20000;/' nginx.conf
         sed -i '1i worker_rlimit_nofile 65536;' nginx.conf; nginx -t; systemctl restart nginx",
    )?;
    let report = vps.install(&KEEP_KEY)?;
    ensure!(
        !report.to_string().contains("worker_connections"),
        "{report:#}"
    );
    assert_eq!(report["changes"], json!([]));
    Ok(())
}
