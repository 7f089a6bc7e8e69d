//! A key on its way from another machine to `cluster up`: only inside TLS, and only to the server of its fingerprint.

use std::fs;
use std::io::Read;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread;

use anyhow::{Context, Result};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use sdk::Host;

use super::senders::{Policy, Relay, Sender, new_file};
use super::{Home, LIMIT, Up, succeeded};

/// Creates a key. Returns it, and the address that comes with it.
fn new_key(teacher: &Home) -> Result<(String, Host)> {
    let output = teacher.command("keys add ada").output()?;
    let said = String::from_utf8(output.stderr.clone())?;
    let (_, rest) = said.split_once("login --host ").context(said.clone())?;
    let address = rest.split('`').next().unwrap_or_default().parse()?;
    Ok((succeeded(output).trim().to_owned(), address))
}

/// Returns the address with its fingerprint, but another socket.
fn moved(address: &Host, socket: SocketAddr) -> String {
    address
        .address()
        .replace(address.authority(), &socket.to_string())
}

fn contains(bytes: &[u8], text: &str) -> bool {
    bytes.windows(text.len()).any(|it| it == text.as_bytes())
}

#[test]
fn relay_sees_no_key_also_after_a_restart_with_a_renewed_certificate() -> Result<()> {
    let (teacher, student) = (Home::new()?, Home::new()?);
    let up = Up::start(teacher.command("up --https --no-worker"))?;
    let (key, address) = new_key(&teacher)?;
    assert_eq!(up.after("For keys:"), address.address());
    let renewed = up.after("Cert file:").to_owned();
    up.stop()?;
    fs::remove_file(renewed)?;
    let up = Up::start(teacher.command("up --https --no-worker"))?;

    let server = Host::typed(up.host())?.authority().parse()?;
    let relay = Relay::to(server, Policy::Passes)?;
    let through = moved(&address, relay.address);
    student.run(&format!("login --host {through} --client-token {key}"));
    for sender in Sender::ALL {
        new_file(&student, 300_000)?;
        succeeded(sender.upload(&student).output()?);
    }
    let report = student.run("doctor");
    assert!(report.contains("the server accepts it"), "{report}");
    assert!(relay.seen().len() > 900_000);
    assert!(!contains(&relay.seen(), &key));
    Ok(())
}

/// Starts a TLS server that presents `certificate`, or else one of its own. Reports what each connection has sent it.
fn other_server(certificate: Option<&Path>) -> Result<(SocketAddr, mpsc::Receiver<usize>)> {
    let own =
        rcgen::generate_simple_self_signed([sdk::PINNED_NAME, "127.0.0.1"].map(String::from))?;
    let presented =
        certificate.map_or(Ok(own.cert.der().clone()), CertificateDer::from_pem_file)?;
    let provider = sdk::crypto_provider();
    let key = PrivatePkcs8KeyDer::from(own.signing_key.serialize_der());
    let key = CertifiedKey::new(
        vec![presented],
        provider.key_provider.load_private_key(key.into())?,
    );
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(key)));
    let (listener, config) = (TcpListener::bind("127.0.0.1:0")?, Arc::new(config));
    let (address, (sender, received)) = (listener.local_addr()?, mpsc::channel());
    thread::spawn(move || {
        for socket in listener.incoming().flatten() {
            let session = ServerConnection::new(Arc::clone(&config)).unwrap();
            let bytes = StreamOwned::new(session, socket).read(&mut [0; 64]);
            let _ = sender.send(bytes.unwrap_or(0));
        }
    });
    Ok((address, received))
}

#[test]
fn server_with_another_certificate_or_without_the_private_key_gets_no_request() -> Result<()> {
    let (teacher, student) = (Home::new()?, Home::new()?);
    let up = Up::start(teacher.command("up --https --no-worker"))?;
    let (key, address) = new_key(&teacher)?;
    let copy = Path::new(up.after("Cert file:")).with_file_name("pinned.crt");
    new_file(&student, 10)?;
    for certificate in [None, Some(copy.as_path())] {
        for sender in Sender::ALL {
            let (socket, received) = other_server(certificate)?;
            let mut command = sender.upload(&student);
            command.env("CLUSTER_HOST", moved(&address, socket));
            let output = command.env("CLIENT_API_KEY", &key).output()?;
            let said = String::from_utf8(output.stderr)?;
            assert!(!output.status.success(), "{sender:?}");
            if certificate.is_none() {
                assert!(said.contains("does not have the fingerprint"), "{said}");
            }
            assert_eq!(received.recv_timeout(LIMIT)?, 0, "{sender:?}");
            assert!(received.try_iter().all(|bytes| bytes == 0), "{sender:?}");
        }
    }
    Ok(())
}

mod root {
    use sdk::{Http, HttpOptions};
    use testkit::machine::run_on_machine;

    use super::*;
    use crate::up::networks::ip;

    #[test]
    fn keys_and_groups_get_https_by_default_wherever_the_laptop_is() {
        run_on_machine(&[], || lesson().unwrap());
    }

    fn lesson() -> Result<()> {
        let (teacher, student) = (Home::new()?, Home::new()?);
        ip("address add 192.168.1.20/32 dev lo");
        let up = Up::start(teacher.command_on_network("up --no-worker"))?;
        let (key, address) = new_key(&teacher)?;
        let school = format!("192.168.1.20:{}", address.port());
        assert_eq!(address.as_str(), format!("https://{school}"));
        assert!(
            up.after("Invite:")
                .starts_with(&format!("http://{school}/j/"))
        );
        let invite = teacher.run("invite --group lab");
        assert!(
            invite.contains(&format!("Network Invite URL: https://{school}/j/")),
            "{invite}"
        );

        let fingerprint = address.fingerprint().context("no fingerprint")?;
        assert!(
            invite.contains(&format!("#sha256={fingerprint}\n")),
            "{invite}"
        );

        let options = HttpOptions {
            follows_redirects: false,
            ..HttpOptions::default()
        };
        let plain = Http::new(address.plain().parse()?, &options);
        assert_eq!(plain.get("/worker", &[])?.status, 200);
        let dashboard = format!("https://{school}/client");
        assert_eq!(
            plain.get("/client", &[])?.redirect(),
            Some(dashboard.as_str())
        );
        let page = Http::new(address.clone(), &options).get("/client", &[])?;
        assert_eq!(page.status, 200);
        assert_eq!(page.header("strict-transport-security"), None);
        // As the original tool's clients do.
        let bearer = format!("Bearer {key}");
        assert_eq!(
            plain
                .get("/api/auth/check", &[("authorization", &bearer)])?
                .status,
            200
        );

        new_file(&student, 10)?;
        let send = |sender: Sender, host: &str| {
            let mut command = sender.upload(&student);
            command
                .env("CLUSTER_HOST", host)
                .env("CLIENT_API_KEY", &key)
                .output()
        };
        for sender in Sender::ALL {
            let said = String::from_utf8(send(sender, "http://192.168.1.21:8080")?.stderr)?;
            assert!(said.contains("The key was not sent"), "{said}");
        }
        up.stop()?;

        ip("address delete 192.168.1.20/32 dev lo");
        ip("address add 10.0.0.7/32 dev lo");
        let up = Up::start(teacher.command_on_network("up --no-worker"))?;
        let at_home = address.address().replace("192.168.1.20", "10.0.0.7");
        assert_eq!(up.after("For keys:"), at_home);
        for sender in Sender::ALL {
            succeeded(send(sender, &at_home)?);
        }
        Ok(())
    }
}
