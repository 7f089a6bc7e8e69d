//! A running `cloudflared`, which reports its address and its state on a metrics port.

use std::fs::{self, File};
use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use sdk::{Host, Http, HttpOptions, PublicUrl};
use serde::Deserialize;
use tempfile::TempDir;

use crate::local::process::Process;

const METRICS_TIMEOUT: Duration = Duration::from_secs(2);

/// The transport between `cloudflared` and Cloudflare.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Protocol {
    /// QUIC, over UDP, for the first minutes.
    Auto,
    /// HTTP/2, over TCP.
    Http2,
}

/// The process ends when this is dropped, or when this program is killed.
pub(super) struct Connector {
    pub(super) protocol: Protocol,
    process: Process,
    metrics: Http,
    _scratch: TempDir,
}

impl Connector {
    /// Starts a tunnel to `server`, which appends its output to `log`.
    pub(super) fn start(
        program: &Path,
        protocol: Protocol,
        server: &Host,
        log: &Path,
    ) -> io::Result<Self> {
        // The user's own configuration is for their other tunnels. Its rules would override `--url`, and could publish
        // another service.
        let scratch = TempDir::with_prefix("cluster-tunnel-")?;
        let config = scratch.path().join("config.yml");
        fs::write(&config, "no-autoupdate: true\n")?;
        let mut command = Command::new(program);
        for (name, _) in std::env::vars_os() {
            if name.to_string_lossy().starts_with("TUNNEL_") {
                command.env_remove(name);
            }
        }
        let metrics = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
        let log = File::options().create(true).append(true).open(log)?;
        let protocol_name = match protocol {
            Protocol::Auto => "auto",
            Protocol::Http2 => "http2",
        };
        command
            .args(["tunnel", "--config"])
            .arg(config)
            .args(["--no-autoupdate", "--protocol", protocol_name])
            .args(["--metrics", &metrics.to_string(), "--url", &server.origin()])
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log);
        let options = HttpOptions {
            limit: METRICS_TIMEOUT,
            ..HttpOptions::default()
        };
        let metrics = metrics.to_string().parse().map_err(io::Error::other)?;
        Ok(Self {
            protocol,
            process: Process::start(command, scratch.path())?,
            metrics: Http::new(metrics, &options),
            _scratch: scratch,
        })
    }

    /// Whether it is connected to Cloudflare. It has its address earlier.
    pub(super) fn is_ready(&self) -> bool {
        let response = self.metrics.get("/ready", &[]);
        response.is_ok_and(|it| it.status.is_success())
    }

    pub(super) fn url(&self) -> Option<PublicUrl> {
        #[derive(Deserialize)]
        struct QuickTunnel {
            hostname: String,
        }
        let QuickTunnel { hostname } = self.metrics.get("/quicktunnel", &[]).ok()?.json()?;
        let hostname = hostname.trim_start_matches("https://");
        format!("https://{hostname}").parse().ok()
    }

    /// Returns `None` while it runs.
    pub(super) fn exit_status(&mut self) -> Option<ExitStatus> {
        self.process.exit_status()
    }
}

impl Drop for Connector {
    fn drop(&mut self) {
        // After a gentler signal it would wait 30 s for the devices' connections.
        self.process.kill();
    }
}
