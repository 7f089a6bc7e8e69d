//! Pebble, a test ACME CA, with a DNS server that resolves every name to loopback. It really validates challenges.

use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;
use tempfile::TempDir;

use crate::ports::free_port;
use crate::process::OwnedProcess;
use crate::server::ServerSetup;

const START_LIMIT: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(20);

/// A running CA. Dropping it ends its processes.
#[derive(Debug)]
pub struct Pebble {
    /// The port on which the CA validates challenges, instead of 443.
    pub https_port: u16,
    port: u16,
    management_port: u16,
    ca: Option<OwnedProcess>,
    _dns: OwnedProcess,
    dns_address: String,
    directory: TempDir,
}

impl Pebble {
    /// Starts a CA whose certificates are valid for `lifetime`.
    pub fn start(lifetime: Duration) -> Result<Self> {
        let directory = TempDir::with_prefix("cluster-pebble-")?;
        let (port, management_port, https_port) = (free_port()?, free_port()?, free_port()?);
        let own = rcgen::generate_simple_self_signed(["127.0.0.1".into()])?;
        let config = json!({"pebble": {
            "listenAddress": format!("127.0.0.1:{port}"),
            "managementListenAddress": format!("127.0.0.1:{management_port}"),
            "certificate": "cert.pem",
            "privateKey": "key.pem",
            "tlsPort": https_port,
            "certificateValidityPeriod": lifetime.as_secs(),
        }});
        for (name, text) in [
            ("cert.pem", own.cert.pem()),
            ("key.pem", own.signing_key.serialize_pem()),
            ("config.json", config.to_string()),
        ] {
            std::fs::write(directory.path().join(name), text)?;
        }
        let dns_port = free_port()?;
        let dns_address = format!("127.0.0.1:{dns_port}");
        let mut dns = Command::new("pebble-challtestsrv");
        dns.args(["-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv6="])
            .args(["-management=127.0.0.1:0", "-dns01", &dns_address]);
        let mut pebble = Self {
            https_port,
            port,
            management_port,
            ca: None,
            _dns: listening(&mut dns, &[dns_port])?,
            dns_address,
            directory,
        };
        pebble.restart()?;
        Ok(pebble)
    }

    /// Stops the CA, and keeps the files that servers were configured with.
    pub fn stop(&mut self) {
        self.ca = None;
    }

    /// Restarts the CA, which forgets all accounts and gets a new root.
    pub fn restart(&mut self) -> Result<()> {
        self.stop();
        let mut command = Command::new("pebble");
        command
            .args(["-config", "config.json", "-dnsserver", &self.dns_address])
            .current_dir(self.directory.path())
            // These turn off Pebble's random delays, nonce rejections and skipped validations.
            // Even at 0, it reuses a valid authorization in 1 order of 100.
            .env("PEBBLE_VA_NOSLEEP", "1")
            .env("PEBBLE_WFE_NONCEREJECT", "0")
            .env("PEBBLE_AUTHZREUSE", "0");
        self.ca = Some(listening(&mut command, &[self.port, self.management_port])?);
        Ok(())
    }

    /// Makes a server order a certificate for `domains` here, and listen where the CA validates.
    #[must_use]
    pub fn configure(&self, setup: ServerSetup, domains: &str) -> ServerSetup {
        let directory_url = format!("https://127.0.0.1:{}/dir", self.port);
        let ca_file = self.directory.path().join("cert.pem");
        setup
            .port(self.https_port)
            .env("ACME_DIRECTORY_URL", directory_url)
            .env("ACME_CA_FILE", ca_file)
            .arg("--domain")
            .arg(domains)
    }

    /// Fetches the CA's root certificate, as PEM.
    pub fn root(&self) -> Result<String> {
        let tls = sdk::agent_tls().disable_verification(true).build();
        let config = ureq::Agent::config_builder().proxy(None).tls_config(tls);
        let url = format!("https://127.0.0.1:{}/roots/0", self.management_port);
        let response = config.build().new_agent().get(url).call()?;
        Ok(response.into_body().read_to_string()?)
    }
}

/// Starts a program and waits until it listens on these ports.
fn listening(command: &mut Command, ports: &[u16]) -> Result<OwnedProcess> {
    command.stdin(Stdio::null()).stdout(Stdio::null());
    let name = command.get_program().display().to_string();
    let mut process = OwnedProcess::spawn(command)
        .with_context(|| format!("cannot start {name}: install `pebble`"))?;
    let deadline = Instant::now() + START_LIMIT;
    for port in ports {
        while TcpStream::connect(("127.0.0.1", *port)).is_err() {
            let is_starting = process.try_wait()?.is_none() && Instant::now() < deadline;
            ensure!(is_starting, "{name} does not listen on port {port}");
            std::thread::sleep(POLL);
        }
    }
    Ok(process)
}
