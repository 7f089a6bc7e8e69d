//! `cluster up --tunnel` and `--public-url`. A stand-in with a real TLS proxy takes the place of `cloudflared`.

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::symlink;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use rustix::process::{Pid, Signal, kill_process};
use sdk::{Host, Http, HttpOptions};
use serde_json::{Value, json};
use testkit::{Browser, BrowserKind, WorkerTab, artifacts};

use super::{Home, LIMIT, Up, succeeded};

/// The host name of the stand-in's tunnels, which the test browsers resolve to loopback.
const NAME: &str = "lan.test";

impl Home {
    pub(super) fn with_cloudflared() -> Result<Self> {
        let home = Self::new()?;
        fs::create_dir(home.at("bin"))?;
        let stand_in = artifacts::root().join("dev/e2e/python/cloudflared.py");
        symlink(stand_in, home.at("bin/cloudflared"))?;
        let made = rcgen::generate_simple_self_signed([NAME, "localhost"].map(String::from))?;
        let key = pem("PRIVATE KEY", &made.signing_key.serialize_der());
        fs::write(
            home.at("edge.pem"),
            key + &pem("CERTIFICATE", made.cert.der()),
        )?;
        Ok(home)
    }

    fn tunnel_command(&self, words: &str) -> Result<Command> {
        self.with_stand_in(self.command(words))
    }

    pub(super) fn with_stand_in(&self, mut command: Command) -> Result<Command> {
        command.env("PATH", self.path_with_bin()?);
        command.env("STAND_IN_NAME", NAME);
        command.env("STAND_IN_PEM", self.at("edge.pem"));
        command.env("STAND_IN_OFFLINE", self.at("offline"));
        command.env("STAND_IN_NO_UDP", self.at("no-udp"));
        command.env("STAND_IN_REFUSAL", self.at("refusal"));
        Ok(command)
    }

    /// Kills the only `cloudflared`.
    fn kill_tunnel(&self) -> Result<()> {
        let mut tunnels = self.processes();
        tunnels.retain(|(_, line)| line.contains("bin/cloudflared"));
        assert_eq!(tunnels.len(), 1, "{tunnels:?}");
        Ok(kill_process(
            Pid::from_raw(tunnels[0].0).unwrap(),
            Signal::KILL,
        )?)
    }
}

fn pem(label: &str, der: &[u8]) -> String {
    let text = BASE64.encode(der);
    format!("-----BEGIN {label}-----\n{text}\n-----END {label}-----\n")
}

/// Returns a client that reaches the tunnel of an invite.
fn visitor(invite: &str) -> Result<Http> {
    let host = Host::typed(invite)?;
    let options = HttpOptions {
        address: Some((Ipv4Addr::LOCALHOST, host.port()).into()),
        ..HttpOptions::default()
    };
    Ok(Http::new(host, &options))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tab_joins_through_the_tunnel_and_through_its_successor() -> Result<()> {
    let home = Home::with_cloudflared()?;
    fs::create_dir(home.at(".cloudflared"))?;
    let own_rules = "ingress:\n  - service: http_status:404\n";
    fs::write(home.at(".cloudflared/config.yml"), own_rules)?;
    let mut up = Up::start(home.tunnel_command("up --tunnel --no-worker")?)?;
    let (api, first) = (up.api(), up.after("Invite:").to_owned());
    assert!(first.starts_with("https://lan.test:"), "{first}");

    let flags = ["--ignore-certificate-errors"];
    let browser = Browser::launch_with(BrowserKind::Chromium, &flags, &[]).await?;
    let room = browser.open(up.after("Dashboard:")).await?;
    room.wait_until("document.querySelector('#show-room')")
        .await?;
    room.click("#show-room").await?;
    let shows = |link: &str| {
        let host = Host::typed(link).unwrap();
        let address = "document.querySelector('#room-address')?.textContent";
        format!("{address} === '{}/worker'", host.origin())
    };
    room.wait_until(&shows(&first)).await?;

    let tab = WorkerTab::join(&browser, &first).await?;
    assert_eq!(api.result(&api.add(2, 40)?, LIMIT).await?, json!(42));
    tab.close().await?;

    let poster = api
        .post("/api/invites/worker", &json!({"validDays": 30}))?
        .json();
    home.kill_tunnel()?;
    let line = up.read_until("Invite:")?;
    let second = line.split_whitespace().nth(1).context("a link")?;
    assert_ne!(Host::typed(second)?.port(), Host::typed(&first)?.port());
    assert_eq!(
        second.rsplit('/').next(),
        poster["shortCode"].as_str(),
        "it lasts longest"
    );
    room.wait_until(&shows(second)).await?;
    assert!(room.text("#part-room").await?.contains("30 days left"));
    let _tab = WorkerTab::join(&browser, second).await?;
    assert_eq!(api.result(&api.add(1, 2)?, LIMIT).await?, json!(3));

    browser.close().await?;
    let printed = up.stop()?;
    assert_eq!(printed.matches("Cloudflare can read").count(), 1);
    home.assert_no_process_stays();
    Ok(())
}

#[test]
fn a_visitor_is_never_this_machine_and_a_kill_ends_the_tunnel() -> Result<()> {
    let home = Home::with_cloudflared()?;
    let mut up = Up::start(home.tunnel_command("up --tunnel --no-worker")?)?;
    let visitor = visitor(up.after("Invite:"))?;
    let key = format!("Bearer {}", up.after("#key="));
    let forged = |key: &str, address: &str, path: &str| {
        let headers = [
            ("authorization", key),
            ("host", "localhost"),
            ("x-forwarded-host", "localhost"),
            ("x-forwarded-for", address),
        ];
        visitor.get(path, &headers).unwrap()
    };
    let seen: Value = forged(&key, "::1", "/api/connection").json().unwrap();
    assert_eq!(
        seen["client"], "0.0.0.0",
        "the stand-in's visitors are on loopback"
    );
    assert_eq!(forged("", "::1", "/metrics/prometheus").status, 401);
    let guess = |n| forged("Bearer guess", &format!("192.0.2.{n}"), "/api/jobs").status;
    let statuses: Vec<u16> = (1..=61).map(|n| guess(n).as_u16()).collect();
    assert!(
        statuses[0] == 401 && statuses.contains(&429),
        "{statuses:?}"
    );
    assert_eq!(
        home.run("jobs"),
        "No jobs.\n",
        "the owner is not locked out"
    );

    up.process.child_mut().kill()?;
    home.assert_no_process_stays();
    Ok(())
}

#[test]
fn a_tunnel_that_reconnects_keeps_its_address() -> Result<()> {
    let home = Home::with_cloudflared()?;
    let words = "up --tunnel --tunnel-timeout 3 --no-worker";
    let mut up = Up::start(home.tunnel_command(words)?)?;
    fs::write(home.at("offline"), "")?;
    up.read_until("The tunnel has lost its connection")?;
    fs::remove_file(home.at("offline"))?;
    up.read_until("keeps its address")?;
    assert_eq!(
        visitor(up.after("Invite:"))?.get("/health", &[])?.status,
        200
    );
    Ok(())
}

#[test]
fn a_network_without_udp_gets_a_tunnel_at_the_start_and_after_a_move() -> Result<()> {
    let home = Home::with_cloudflared()?;
    let words = "up --tunnel --tunnel-timeout 16 --no-worker";
    let mut up = Up::start(home.tunnel_command(words)?)?;
    fs::write(home.at("no-udp"), "")?;
    let line = up.read_until("Invite:")?;
    let moved = line.split_whitespace().nth(1).context("a link")?;
    assert_eq!(visitor(moved)?.get("/health", &[])?.status, 200);
    up.stop()?;

    let up = Up::start(home.tunnel_command(words)?)?;
    assert_eq!(
        visitor(up.after("Invite:"))?.get("/health", &[])?.status,
        200
    );
    home.kill_tunnel()
}

#[test]
fn each_new_reason_against_a_successor_is_printed_once() -> Result<()> {
    let home = Home::with_cloudflared()?;
    let mut up = Up::start(home.tunnel_command("up --tunnel --no-worker")?)?;
    let refuse = |reason: &str| {
        fs::write(home.at("next"), reason)?;
        fs::rename(home.at("next"), home.at("refusal"))
    };
    refuse("too many requests")?;
    home.kill_tunnel()?;
    let log = home.at(".local/share/cluster/up/tunnel.log");
    let deadline = Instant::now() + LIMIT;
    while fs::read_to_string(&log)?
        .matches("too many requests")
        .count()
        < 2
    {
        ensure!(Instant::now() < deadline, "there was no second attempt");
        thread::sleep(Duration::from_millis(50));
    }
    refuse("no such host")?;
    up.read_until("no such host")?;
    let printed = up.stop()?;
    assert_eq!(printed.matches("too many requests").count(), 1, "{printed}");
    Ok(())
}

#[test]
fn bad_addresses_and_tunnels_leave_no_process() -> Result<()> {
    let home = Home::with_cloudflared()?;
    let fails = |mut command: Command, text: &str| {
        let output = command.output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && error.contains(text),
            "{output:?}"
        );
        assert_eq!(home.processes(), []);
    };
    fails(
        home.command("up --public-url grid.example"),
        "write it like https://",
    );
    fails(
        home.command("up --tunnel --public-url https://grid.example"),
        "--public-url",
    );
    let mut missing = home.command("up --tunnel");
    missing.env("PATH", home.at("nowhere"));
    fails(missing, "Install it from https://");
    let mut broken = home.tunnel_command("up --tunnel")?;
    broken.env_remove("STAND_IN_PEM");
    fails(broken, "KeyError: 'STAND_IN_PEM'");
    fs::write(home.at("offline"), "")?;
    fails(
        home.tunnel_command("up --tunnel --tunnel-timeout 2")?,
        "not ready after 2 s",
    );
    Ok(())
}

#[test]
fn public_url_is_in_invites_and_the_doctor_tries_it() -> Result<()> {
    let home = Home::new()?;
    let other = Up::start(home.command("up --no-worker --data-dir other"))?;
    let printed = home.command("invite").output()?;
    assert!(String::from_utf8(printed.stderr)?.contains("open only on this machine"));
    let diagnosis = |words: &str| {
        let home = Home::new()?;
        let up = Up::start(home.command(words))?;
        let invite = succeeded(home.command("invite").output()?);
        let report = home.command("doctor").output()?.stdout;
        up.stop()?;
        anyhow::Ok((invite, String::from_utf8(report)?))
    };
    let (invite, report) = diagnosis(&format!("up --no-worker --public-url {}", other.host()))?;
    assert!(invite.contains(&format!("Short Invite URL: {}/j/", other.host())));
    assert!(report.contains("where another server responds"), "{report}");

    let port = Host::typed(other.host())?.port();
    other.stop()?;
    let url = format!("http://localhost:{port}/grid");
    let (invite, report) = diagnosis(&format!("up --no-worker --port {port} --public-url {url}"))?;
    assert!(invite.contains(&format!("Short Invite URL: {url}/j/")));
    assert!(
        report.contains(&format!("{url}, where this server responds")),
        "{report}"
    );
    Ok(())
}
