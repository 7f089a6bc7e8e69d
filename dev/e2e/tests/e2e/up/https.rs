//! `cluster up --https`: the operator's own machine, the local network, and a browser that refuses WebSockets.

use std::fs;
use std::os::unix::fs::chown;
use std::os::unix::process::CommandExt;
use std::path::Path;

use anyhow::Result;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use sha2::{Digest, Sha256};
use testkit::artifacts;
use testkit::process::OwnedProcess;

use super::{Home, LIMIT, NOBODY, Up, succeeded};

/// Runs a command as on another machine, which has no `local.json`. Returns whether it succeeded, and all its output.
fn from_elsewhere(up: &Up, words: &str, trusted: Option<&Path>) -> Result<(bool, String)> {
    let elsewhere = Home::new()?;
    let mut command = elsewhere.command(words);
    command.env("CLIENT_API_KEY", up.after("#key="));
    command.envs(trusted.map(|file| ("SSL_CERT_FILE", file)));
    let output = command.output()?;
    let printed = String::from_utf8([output.stdout, output.stderr].concat())?;
    Ok((output.status.success(), printed))
}

fn certificate_file(up: &Up) -> &Path {
    Path::new(up.after("Cert file:"))
}

#[test]
fn own_commands_need_nothing_and_others_need_the_fingerprint_or_the_certificate() -> Result<()> {
    let home = Home::new()?;
    let up = Up::start(home.command("up --https --no-worker"))?;
    let certificate = CertificateDer::from_pem_file(certificate_file(&up))?;
    let digest = Sha256::digest(&certificate);
    let bytes: Vec<String> = digest.iter().map(|it| format!("{it:02X}")).collect();
    assert_eq!(up.after("SHA-256:"), bytes.join(":"));
    assert!(
        home.run("doctor")
            .contains("ignores forged X-Forwarded-For")
    );

    let secure = up.host().replace("http:", "https:");
    for command in ["workers", "doctor"] {
        let words = format!("{command} --host {secure}");
        let (has_succeeded, printed) = from_elsewhere(&up, &words, None)?;
        assert!(!has_succeeded, "{printed}");
        assert!(printed.contains("ends in #sha256="), "{printed}");
        let (has_succeeded, printed) = from_elsewhere(&up, &words, Some(certificate_file(&up)))?;
        assert!(has_succeeded, "{printed}");
    }

    // Another cluster's certificate has the same names.
    let other = Up::start(home.command("up --https --no-worker --data-dir other"))?;
    let words = format!("workers --host {secure}");
    let (has_succeeded, printed) = from_elsewhere(&up, &words, Some(certificate_file(&other)))?;
    assert!(!has_succeeded, "{printed}");
    assert!(printed.contains("ends in #sha256="), "{printed}");
    assert!(home.fails("up --https --tunnel").contains("--tunnel"));
    Ok(())
}

#[test]
fn headless_machine_joins_only_with_the_fingerprint_or_if_it_accepts_any_certificate() -> Result<()>
{
    let (home, volunteer) = (Home::new()?, Home::new()?);
    let up = Up::start(home.command("up --https --no-worker"))?;
    let link = up.after("machine, open").replace("http:", "https:");
    let program = volunteer.at("cluster");
    fs::copy(artifacts::program("cluster")?, &program)?;
    if devenv::is_root() {
        chown(volunteer.at(""), Some(NOBODY), Some(NOBODY))?;
    }
    let join = |words: &str, link: &str| {
        let mut command = volunteer.command_of(program.clone(), &format!("{words} {link}"));
        if devenv::is_root() {
            command.uid(NOBODY).gid(NOBODY);
        }
        command
    };
    let refusal = String::from_utf8(join("join", &link).output()?.stderr)?;
    assert!(refusal.contains("add --insecure"), "{refusal}");
    let other = format!("{link}#sha256={}", "0".repeat(64));
    let refusal = String::from_utf8(join("join", &other).output()?.stderr)?;
    assert!(
        refusal.contains("does not have the fingerprint"),
        "{refusal}"
    );
    let pinned = format!(
        "{link}#{}",
        up.after("For keys:").split_once('#').unwrap().1
    );
    for (words, link) in [
        ("join --threads 1", &pinned),
        ("join --insecure --threads 1", &link),
    ] {
        let mut joined = OwnedProcess::spawn(&mut join(words, link))?;
        assert!(home.run("submit --a 2 --b 40").contains("42"));
        assert!(joined.stop(LIMIT)?.success());
    }
    Ok(())
}

mod root {
    use std::net::Ipv4Addr;

    use sdk::{Host, Http, HttpOptions, Reply};
    use testkit::machine::run_on_machine;
    use testkit::{Browser, BrowserKind};

    use super::*;
    use crate::up::networks::ip;

    const SCHOOL: Ipv4Addr = Ipv4Addr::new(192, 168, 1, 20);
    const HOME: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 7);

    /// Requests the worker page as a volunteer who has accepted the certificate.
    fn worker_page(scheme: &str, port: u16) -> Result<Reply> {
        let options = HttpOptions {
            address: Some((SCHOOL, port).into()),
            follows_redirects: false,
            ..HttpOptions::default()
        };
        let host = format!("{scheme}://{SCHOOL}:{port}").parse()?;
        Ok(Http::new(host, &options).get("/worker", &[])?)
    }

    #[test]
    fn invite_is_https_and_each_address_keeps_its_certificate() {
        run_on_machine(&[], || moving_laptop().unwrap());
    }

    fn moving_laptop() -> Result<()> {
        let home = Home::new()?;
        let start = || Up::start(home.command_on_network("up --https --no-worker"));
        ip(&format!("address add {SCHOOL}/32 dev lo"));
        let up = start()?;
        let (invite, port) = (up.after("Invite:"), Host::typed(up.host())?.port());
        assert!(invite.starts_with(&format!("https://{SCHOOL}:{port}/j/")));
        for words in ["will warn once", "does not prove who", "Show Details"] {
            assert!(up.printed.contains(words), "{}", up.printed);
        }
        let (plain, page) = (worker_page("http", port)?, worker_page("https", port)?);
        let target = format!("https://{SCHOOL}:{port}/worker");
        assert_eq!(plain.status, 307);
        assert_eq!(plain.redirect(), Some(target.as_str()));
        assert_eq!(page.status, 200);
        assert_eq!(page.header("strict-transport-security"), None);
        let report = home.run(&format!("doctor --invite {invite}"));
        assert!(report.contains("lets devices in"), "{report}");
        let (first, copy) = (up.after("SHA-256:").to_owned(), home.at("copy.pem"));
        fs::copy(certificate_file(&up), &copy)?;

        // A second network appears while the server runs.
        ip(&format!("address add {HOME}/32 dev lo"));
        let is_accepted = |address: Ipv4Addr, trusted: &Path| {
            let words = format!("workers --host https://{address}:{port}");
            from_elsewhere(&up, &words, Some(trusted)).map(|it| it.0)
        };
        assert!(!is_accepted(HOME, &copy)?);
        let added = certificate_file(&up).with_file_name(format!("{HOME}.pem"));
        assert!(is_accepted(HOME, &added)?);
        assert!(is_accepted(SCHOOL, &copy)?);
        up.stop()?;

        ip(&format!("address delete {SCHOOL}/32 dev lo"));
        let up = start()?;
        assert_eq!(certificate_file(&up), added);
        up.stop()?;
        ip(&format!("address delete {HOME}/32 dev lo"));
        ip(&format!("address add {SCHOOL}/32 dev lo"));
        assert_eq!(start()?.after("SHA-256:"), first);
        Ok(())
    }

    #[test]
    fn room_view_explains_the_warning() {
        run_on_machine(&[], || {
            let runtime = tokio::runtime::Runtime::new().unwrap();
            runtime.block_on(room()).unwrap();
        });
    }

    async fn room() -> Result<()> {
        let home = Home::new()?;
        ip(&format!("address add {SCHOOL}/32 dev lo"));
        let up = Up::start(home.command_on_network("up --https --no-worker"))?;
        let browser = Browser::launch(BrowserKind::Chromium).await?;
        let room = browser.open(up.after("Dashboard:")).await?;
        room.wait_until("document.querySelector('#show-room')")
            .await?;
        room.click("#show-room").await?;
        room.wait_until("document.querySelector('#part-room #certificate-notice')")
            .await?;
        let shown = room.text("#part-room").await?;
        let address = format!("https://{SCHOOL}:");
        for words in [&address, "warn once", "does not prove who", "Show Details"] {
            assert!(shown.contains(words), "{shown}");
        }
        browser.close().await
    }
}

/// iOS is reported to refuse WebSockets to a server whose certificate was accepted at a warning.
mod scientific {
    use std::net::SocketAddr;
    use std::sync::Arc;

    use anyhow::Context;
    use rustls::ServerConfig;
    use rustls::pki_types::PrivateKeyDer;
    use testkit::{Browser, BrowserKind, PackageMirror, WorkerTab};
    use tokio::net::{TcpListener, TcpStream};
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::*;
    use crate::filter::{Filter, SOCKET, relay};

    const PROGRAM: &str = "import numpy as np\ndef run():\n    return int(np.arange(1000).sum())\n";

    /// Starts a relay that has the cluster's certificate, and lets no WebSocket through. Returns its base URL.
    async fn without_websockets(up: &Up) -> Result<String> {
        let file = certificate_file(up);
        let chain = vec![CertificateDer::from_pem_file(file)?];
        let key = PrivateKeyDer::from_pem_file(file.with_file_name("private.key"))?;
        let config = ServerConfig::builder_with_provider(sdk::crypto_provider())
            .with_safe_default_protocol_versions()?
            .with_no_client_auth();
        let acceptor = TlsAcceptor::from(Arc::new(config.with_single_cert(chain, key)?));
        let connector = TlsConnector::from(Arc::new(sdk::tls_unverified()?));
        let server: SocketAddr = up.host().strip_prefix("http://").context("http")?.parse()?;
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let base = format!("https://{}", listener.local_addr()?);
        tokio::spawn(async move {
            while let Ok((device, _)) = listener.accept().await {
                let (device, connector) = (acceptor.accept(device), connector.clone());
                tokio::spawn(async move {
                    let (device, socket) = (device.await?, TcpStream::connect(server).await?);
                    let server = connector.connect(server.ip().into(), socket).await?;
                    relay(device, server, Filter::Closes, &[SOCKET]).await
                });
            }
        });
        Ok(base)
    }

    async fn packages_through_the_fallback(kind: BrowserKind, flags: &[&str]) -> Result<()> {
        let (home, mirror) = (Home::new()?, PackageMirror::scientific()?);
        let mut command = home.command("up --https --no-worker");
        command.env("PYTHON_PACKAGES_URL", mirror.url());
        command.env("PYTHON_PACKAGES_LOCK", mirror.lock());
        let up = Up::start(command)?;
        let base = without_websockets(&up).await?;
        let invite = up.after("machine, open").replace(up.host(), &base);
        let browser = Browser::launch_with(kind, flags, &[]).await?;
        let _tab = WorkerTab::join(&browser, &invite).await?;

        fs::write(home.at("sum.py"), PROGRAM)?;
        let mut run = home.command("run sum.py");
        let output = tokio::task::spawn_blocking(move || run.output()).await??;
        assert_eq!(succeeded(output).trim(), "499500");
        assert!(mirror.requests().iter().any(|it| it.starts_with("numpy")));
        let metrics = up.api().text("/metrics/prometheus")?;
        assert!(metrics.contains("/frames"), "{metrics}");
        assert!(!metrics.contains("/ws/worker"), "{metrics}");
        browser.close().await
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn job_with_packages_runs_through_the_fallback_in_chromium() -> Result<()> {
        packages_through_the_fallback(BrowserKind::Chromium, &["--ignore-certificate-errors"]).await
    }

    #[cfg(feature = "webkit")]
    #[tokio::test(flavor = "multi_thread")]
    async fn job_with_packages_runs_through_the_fallback_in_webkit() -> Result<()> {
        packages_through_the_fallback(BrowserKind::WebKit, &[]).await
    }
}
