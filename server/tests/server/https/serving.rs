//! Redirects, links, headers and limits of a server that speaks HTTPS.

use std::io::{Read, Write};
use std::net::TcpListener;

use serde_json::Value;
use testkit::ports::free_port;

use super::{DOMAIN, ask, logged, port, tcp, tls, with_files, write_certificate};
use crate::support::shown_on_terminal;

#[test]
fn plain_http_is_redirected_on_both_ports_unless_it_is_local_or_a_health_check() {
    let data = tempfile::tempdir().unwrap();
    write_certificate(data.path());
    let second = free_port().unwrap();
    let setup = with_files(data.path()).env("TLS_DOMAIN", DOMAIN);
    let server = setup
        .env("TLS_REDIRECT_PORT", second.to_string())
        .start()
        .unwrap();
    let target = format!("https://{DOMAIN}:{}/worker?invite=Ab", port(&server));
    for port in [port(&server), second] {
        for (host, headers) in [
            (DOMAIN, ""),
            ("other.test:80", "x-forwarded-proto: https\r\n"),
            ("localhost", "x-forwarded-for: 192.0.2.1\r\n"),
        ] {
            let response = ask(tcp(port), "GET /worker?invite=Ab", host, headers);
            assert_eq!(response.status, 308);
            assert_eq!(response.header("location"), Some(target.as_str()));
            assert_eq!(response.header("strict-transport-security"), None);
        }
        assert_eq!(ask(tcp(port), "GET /readyz", DOMAIN, "").status, 200);
        assert_eq!(ask(tcp(port), "GET /api/jobs", "localhost", "").status, 200);
    }
}

#[test]
fn links_headers_and_origins_are_https() {
    let data = tempfile::tempdir().unwrap();
    let root = write_certificate(data.path());
    let server = with_files(data.path())
        .env("TLS_DOMAIN", DOMAIN)
        .start()
        .unwrap();
    let secure = || tls(&server, DOMAIN, &root).unwrap();
    let page = ask(secure(), "GET /worker", DOMAIN, "");
    assert_eq!(page.unsafe_header(), None);
    assert!(page.header("strict-transport-security").is_some());

    let create = "POST /api/invites/worker";
    let own = format!("https://{DOMAIN}:{}/", port(&server));
    for (response, base) in [
        (ask(secure(), create, DOMAIN, ""), "https://grid.test/"),
        (ask(secure(), create, "192.0.2.1", ""), &own),
        (ask(tcp(port(&server)), create, "localhost", ""), &own),
    ] {
        let invite: Value = serde_json::from_str(&response.body).unwrap();
        for link in ["inviteUrl", "shortInviteUrl", "phraseInviteUrl"] {
            assert!(invite[link].as_str().unwrap().starts_with(base), "{link}");
        }
        assert!(invite["network"].is_null());
    }

    for (scheme, is_rejected) in [("https", false), ("http", true)] {
        let origin = format!("origin: {scheme}://{DOMAIN}\r\n");
        let response = ask(secure(), "GET /ws/worker", DOMAIN, &origin);
        assert_eq!(response.status == 403, is_rejected, "{}", response.body);
    }
}

#[test]
fn the_banner_names_the_domain() {
    let data = tempfile::tempdir().unwrap();
    write_certificate(data.path());
    let values = [
        ("TLS_DOMAIN", DOMAIN),
        ("TLS_CERT_FILE", "cert.pem"),
        ("TLS_KEY_FILE", "key.pem"),
    ];
    let lines = shown_on_terminal(data.path(), &values);
    for start in [
        "Dashboard:   https://grid.test:",
        "Invite:      https://grid.test:",
    ] {
        assert!(lines.iter().any(|it| it.starts_with(start)), "{start}");
    }
}

#[test]
fn a_taken_redirect_port_is_only_a_warning_and_a_stalled_handshake_is_closed() {
    let data = tempfile::tempdir().unwrap();
    let root = write_certificate(data.path());
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let second = taken.local_addr().unwrap().port().to_string();
    let server = with_files(data.path())
        .env("TLS_REDIRECT_PORT", second)
        .start()
        .unwrap();
    logged(&server, "TLS_REDIRECT_PORT", 1);
    let mut stalled = tcp(port(&server));
    stalled.write_all(&[0x16, 3, 1]).unwrap();
    tls(&server, DOMAIN, &root).unwrap();
    assert_eq!(stalled.read(&mut [0]).unwrap(), 0);
}
