//! ufw and fail2ban block only the clients that they should.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use crate::vps::{SERVICE, Vps};

/// The address of a client that guesses keys, from a documentation range (RFC 5737).
const GUESSER: &str = "203.0.113.9";
/// One more than the fail2ban jail allows.
const GUESSES: u32 = 21;
const TIMEOUT: Duration = Duration::from_secs(60);

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn fail2ban_bans_key_guessing() -> Result<()> {
    let vps = Vps::with_nginx()?;
    vps.install(&["--install-fail2ban", "1"])?;
    for _ in 0..GUESSES {
        // Forward the address as nginx would.
        let response = ureq::get("http://127.0.0.1:18080/cluster/api/auth/check")
            .header("x-forwarded-for", GUESSER)
            .header("authorization", "Bearer guessed")
            .call();
        ensure!(matches!(response, Err(ureq::Error::StatusCode(401))));
    }
    let started = Instant::now();
    loop {
        let jail = vps.machine.run("fail2ban-client", &["status", SERVICE])?;
        if jail.stdout.contains(GUESSER) {
            break;
        }
        ensure!(
            started.elapsed() < TIMEOUT,
            "the address was not banned: {jail:?}"
        );
        std::thread::sleep(Duration::from_millis(200));
    }
    let removed = vps.deploy(&["--uninstall", "--delete-data"])?;
    ensure!(removed["ok"] == true, "{removed:#}");
    let jail = vps.machine.run("fail2ban-client", &["status", SERVICE])?;
    ensure!(!jail.is_ok, "{jail:?}");
    Ok(())
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn ufw_keeps_ssh_access_and_existing_rules() -> Result<()> {
    let vps = Vps::with_nginx()?;
    let rules = || vps.machine.shell("ufw status verbose");
    // No SSH daemon is listening, so enabling ufw could lock out an operator who connects another way.
    let report = vps.install(&["--enable-ufw", "1"])?;
    ensure!(report.to_string().contains("ufw stays off"), "{report:#}");

    // SSH on a port that its configuration does not mention, and a site that only a CDN may reach.
    vps.machine.shell(
        "cp /usr/bin/systemd-socket-activate /usr/local/lib/sshd
         /usr/local/lib/sshd -l 0.0.0.0:2222 true > /dev/null 2>&1 &
         apt-get install -y -q --no-install-recommends ufw; ufw limit 2222/tcp
         ufw allow from 192.0.2.0/24 to any port 443 proto tcp",
    )?;
    let added = || vps.machine.shell("ufw show added");
    let before = added()?;
    let report = vps.install(&["--enable-ufw", "1"])?;
    let found = rules()?;
    let for_port = |port: &str| -> Vec<&str> {
        let lines = found.lines().filter(|line| !line.contains("(v6)"));
        lines.filter(|line| line.starts_with(port)).collect()
    };
    ensure!(found.contains("Status: active"), "{found}");
    let [ssh] = for_port("2222/tcp")[..] else {
        anyhow::bail!("SSH has other rules now: {found}");
    };
    ensure!(
        ssh.contains("LIMIT") && for_port("80/tcp").len() == 1,
        "{found}"
    );
    let [cdn] = for_port("443/tcp")[..] else {
        anyhow::bail!("443 has other rules now: {found}");
    };
    ensure!(cdn.contains("192.0.2.0/24"), "{cdn}");
    ensure!(report.to_string().contains("stays as it is"), "{report:#}");

    // A second run adds no rules, and uninstalling removes those that were added.
    vps.install(&["--rotate-client-key", "0"])?;
    assert_eq!(rules()?, found);
    vps.deploy(&["--uninstall", "--delete-data"])?;
    assert_eq!(added()?, before);
    ensure!(rules()?.contains("inactive"));
    Ok(())
}
