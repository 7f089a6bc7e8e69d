//! Certificates from Pebble. Renewal under a working tab is in the end-to-end tests.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use testkit::ServerProcess;
use testkit::pebble::Pebble;

use super::{DOMAIN, ask, logged, setup, tls, with_files, write_certificate};
use crate::support::FakeClock;

const LIFETIME: Duration = Duration::from_secs(90 * 24 * 3600);
const LOADED: &str = "TLS certificate loaded";
const FAILED: &str = "cannot get a TLS certificate";

fn issued(pebble: &Pebble, directory: &Path, domains: &str) -> ServerProcess {
    let setup = setup(directory).env("ACME_EMAIL", "operator@grid.test");
    let server = pebble.configure(setup, domains).start().unwrap();
    logged(&server, LOADED, 1);
    server
}

fn presented(server: &ServerProcess, root: &str) -> Vec<u8> {
    let stream = tls(server, DOMAIN, root).unwrap();
    stream.conn.peer_certificates().unwrap()[0].to_vec()
}

fn stored(directory: &Path, name: &str) -> PathBuf {
    let mut authorities = directory.join("acme").read_dir().unwrap();
    authorities.next().unwrap().unwrap().path().join(name)
}

#[test]
fn acme_certificate_is_stored_privately_and_reused_offline() {
    let (mut pebble, data) = (
        Pebble::start(LIFETIME).unwrap(),
        tempfile::tempdir().unwrap(),
    );
    let root = pebble.root().unwrap();
    let mut server = issued(&pebble, data.path(), "Grid.test., www.grid.test");
    let stream = tls(&server, "www.grid.test", &root).unwrap();
    assert_eq!(ask(stream, "GET /api/jobs", DOMAIN, "").status, 200);
    for (name, mode) in [
        ("", 0o700),
        ("account.json", 0o600),
        ("certificate.pem", 0o600),
    ] {
        let found = stored(data.path(), name).metadata().unwrap().permissions();
        assert_eq!(found.mode() & 0o777, mode, "{name}");
    }
    let first = presented(&server, &root);
    pebble.stop();
    server.restart().unwrap();
    assert_eq!(presented(&server, &root), first);
    server.stop().unwrap();
    logged(&server, "stopping", 1);
    assert_eq!(server.log().matches("ordering a TLS").count(), 1);
}

#[test]
fn a_failed_renewal_is_explained_and_keeps_the_certificate() {
    let (mut pebble, data) = (
        Pebble::start(LIFETIME).unwrap(),
        tempfile::tempdir().unwrap(),
    );
    let root = pebble.root().unwrap();
    let mut server = issued(&pebble, data.path(), DOMAIN);
    let first = presented(&server, &root);
    server.kill().unwrap();
    // A CA that remembers the first validation may skip the second.
    pebble.restart().unwrap();

    // 61 days later, another web server has the port that the CA validates.
    let other = tempfile::tempdir().unwrap();
    write_certificate(other.path());
    let _other = with_files(other.path())
        .port(pebble.https_port)
        .start()
        .unwrap();
    let clock = FakeClock::new(other.path());
    clock.set("+61d");
    server.set_up(|setup| {
        let variables = clock.environment().into_iter();
        variables.fold(setup.port(0), |setup, (name, value)| setup.env(name, value))
    });
    server.restart().unwrap();
    let line = logged(&server, FAILED, 1);
    for part in [
        "could not validate grid.test",
        "AAAA records",
        "port 443",
        "stays in use until",
        "Next attempt in 2 minutes",
    ] {
        assert!(line.contains(part), "{line}");
    }
    assert_eq!(presented(&server, &root), first);

    let account = || std::fs::read(stored(data.path(), "account.json")).unwrap();
    let before = account();
    server.restart().unwrap();
    logged(&server, FAILED, 2);
    assert_eq!(account(), before);
}

#[test]
fn an_added_domain_is_ordered_even_if_the_ca_has_lost_the_account() {
    let (mut pebble, data) = (
        Pebble::start(LIFETIME).unwrap(),
        tempfile::tempdir().unwrap(),
    );
    drop(issued(&pebble, data.path(), DOMAIN));
    pebble.restart().unwrap();
    let server = issued(&pebble, data.path(), "grid.test,new.test");
    logged(&server, LOADED, 2);
    tls(&server, "new.test", &pebble.root().unwrap()).unwrap();
}

#[test]
fn a_server_without_a_certificate_says_why_and_stays_healthy() {
    let (pebble, data) = (
        Pebble::start(LIFETIME).unwrap(),
        tempfile::tempdir().unwrap(),
    );
    write_certificate(data.path());
    let untrusting = pebble.configure(setup(data.path()), DOMAIN);
    let server = untrusting.env("ACME_CA_FILE", "cert.pem").start().unwrap();
    let line = logged(&server, FAILED, 1);
    for part in ["ACME_CA_FILE", "HTTPS does not work without one"] {
        assert!(line.contains(part), "{line}");
    }
    assert!(tls(&server, DOMAIN, &pebble.root().unwrap()).is_err());
    let health = setup(data.path()).port(pebble.https_port).arg("health");
    let ended = health.run_until_exit().unwrap();
    assert!(ended.status.success(), "{}", ended.stderr);
}

#[test]
fn acme_uses_the_proxy_of_the_environment() {
    let data = tempfile::tempdir().unwrap();
    let proxy = testkit::PackageMirror::of(data.path()).unwrap();
    let server = setup(data.path())
        .env("TLS_DOMAIN", DOMAIN)
        .env("ACME_DIRECTORY_URL", "https://ca.invalid/directory")
        .env("https_proxy", proxy.url())
        .start()
        .unwrap();
    logged(&server, FAILED, 1);
    assert_eq!(proxy.requests(), ["ca.invalid:443"]);
}
