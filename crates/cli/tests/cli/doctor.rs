//! Tests of `cluster doctor` with unreachable servers. Those with real servers and proxies are in `dev/e2e`.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::process::Command;
use std::sync::Arc;

use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ServerConfig, ServerConnection};

/// Asserts that the `server` check fails with these lines, and that all other checks are skipped.
#[track_caller]
fn assert_server_fails(host: &str, seen: &str, fix: &str) {
    let directory = tempfile::tempdir().unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_cluster"))
        .args(["doctor", "--host", host])
        .env_clear()
        .current_dir(directory.path())
        .output()
        .unwrap();
    let stdout = String::from_utf8(output.stdout).unwrap();
    let lines = format!(
        "fail  server      {seen}\n                  Fix: {fix}\n\
         skip  the rest    needs a server that answers\n13 checks: 1 fail, 12 skip\n"
    );
    assert_eq!(
        (
            output.status.code(),
            stdout.as_str(),
            output.stderr.as_slice()
        ),
        (Some(1), lines.as_str(), &b""[..])
    );
}

/// Starts a listener that passes each connection to `serve`, and returns its port.
fn listen(serve: impl Fn(std::net::TcpStream) + Send + 'static) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            serve(stream.unwrap());
        }
    });
    port
}

/// Starts a server that sends the same bytes for every request, and returns its port.
fn responding(response: &'static str) -> u16 {
    listen(move |mut stream| {
        let mut head = [0; 4096];
        let _ = stream.read(&mut head);
        stream.write_all(response.as_bytes()).unwrap();
    })
}

/// Starts a TLS server with a self-signed certificate, and returns its port.
fn over_tls(is_ca: IsCa) -> u16 {
    let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    params.is_ca = is_ca;
    let key = KeyPair::generate().unwrap();
    let certificate = params.self_signed(&key).unwrap();
    let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
    let provider = sdk::crypto_provider();
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certificate.into()], key)
        .unwrap();
    let config = Arc::new(config);
    listen(move |mut stream| {
        let mut session = ServerConnection::new(Arc::clone(&config)).unwrap();
        let _ = session.complete_io(&mut stream);
    })
}

#[test]
fn closed_port_is_distinguished_from_dns_failure() {
    // A port that was just released, so that nothing listens on it.
    let left = TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    assert_server_fails(
        &format!("http://{left}"),
        &format!("nothing listens at {left}"),
        "start the server there, or set --host to its address and port",
    );
    // A DNS label has at most 63 characters, so this lookup fails without a query.
    let name = "n".repeat(64);
    assert_server_fails(
        &format!("http://{name}"),
        &format!("no address is known for the name {name}"),
        "check the spelling of --host, or the name's DNS entry",
    );
}

#[test]
fn wrong_scheme_is_reported_with_the_right_host_flag() {
    let plain = responding("HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\n");
    assert_server_fails(
        &format!("https://127.0.0.1:{plain}/base"),
        "that port expects plain http, not https",
        &format!("--host http://127.0.0.1:{plain}/base"),
    );
    let secure = over_tls(IsCa::NoCa);
    assert_server_fails(
        &format!("http://127.0.0.1:{secure}"),
        "that port expects https, not plain http",
        &format!("--host https://127.0.0.1:{secure}"),
    );
    let nginx = responding(
        "HTTP/1.1 400 Bad Request\r\ncontent-type: text/html\r\nconnection: close\r\n\r\n\
         <html>The plain HTTP request was sent to HTTPS port</html>",
    );
    assert_server_fails(
        &format!("http://127.0.0.1:{nginx}"),
        "that port expects https, not plain http",
        &format!("--host https://127.0.0.1:{nginx}"),
    );
}

#[test]
fn self_signed_certificate_is_reported() {
    assert_server_fails(
        &format!("https://127.0.0.1:{}", over_tls(IsCa::NoCa)),
        "its certificate is not signed by a certificate authority (CA) that this machine trusts",
        "for `cluster up`, use the whole address that it prints for keys, which ends in #sha256=…. \
         Otherwise let the proxy send the whole chain (fullchain.pem) of a public authority such as Let's \
         Encrypt; a private CA must be trusted by every device, here by `update-ca-certificates` or \
         SSL_CERT_FILE",
    );
}

#[test]
fn every_command_explains_a_ca_certificate_that_serves_as_the_servers() {
    let port = over_tls(IsCa::Ca(BasicConstraints::Unconstrained));
    for command in ["doctor", "workers"] {
        let output = Command::new(env!("CARGO_BIN_EXE_cluster"))
            .args([command, "--host", &format!("https://127.0.0.1:{port}")])
            .env_clear()
            .env("CLIENT_API_KEY", "k".repeat(32))
            .output()
            .unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(printed.contains("basicConstraints=CA:FALSE"), "{printed}");
        assert!(!printed.contains("Is the server running?"), "{printed}");
    }
}

#[test]
fn connection_closed_without_a_response_is_reported() {
    let port = listen(|mut stream| {
        let _ = stream.read(&mut [0; 4096]);
    });
    assert_server_fails(
        &format!("http://127.0.0.1:{port}"),
        &format!("127.0.0.1:{port} closes the connection without a response"),
        &format!(
            "see whether it speaks https (--host https://127.0.0.1:{port}), and whether the proxy \
             there reaches the server"
        ),
    );
}

#[test]
fn response_of_another_program_is_quoted() {
    let json = responding("HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{\"status\":\"UP\"}");
    let host = format!("http://127.0.0.1:{json}");
    assert_server_fails(
        &host,
        "other JSON (status 200) came instead of the server's response: {\"status\":\"UP\"}",
        &format!(
            "{host} is another program, or a proxy that does not pass this path on: set --host to \
             the server with its BASE_PATH, and let the proxy pass on all below it"
        ),
    );
}

#[test]
fn doctor_accepts_pasted_host_forms() {
    let json = responding("HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{\"status\":\"UP\"}");
    for typed in [
        format!("127.0.0.1:{json}"),
        format!("http:/127.0.0.1:{json}/client"),
        format!("\"http://127.0.0.1:{json}/worker?invite=v1.a.b\""),
    ] {
        let output = Command::new(env!("CARGO_BIN_EXE_cluster"))
            .args(["doctor", "--json", "--host", &typed])
            .env_clear()
            .output()
            .unwrap();
        let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(
            report["host"],
            format!("http://127.0.0.1:{json}"),
            "{typed}"
        );
    }
}
