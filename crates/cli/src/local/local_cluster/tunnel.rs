//! A quick tunnel of the user's `cloudflared`: a public HTTPS address that needs no account, and lasts as long as the
//! process. The process reports its address and its state on a metrics port.

use std::fs::{self, File};
use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use sdk::{Host, Http, HttpOptions, PublicUrl};
use serde::Deserialize;
use tempfile::TempDir;

use super::data_dir::{DataDir, failure_with_log};
use crate::local::backoff::Backoff;
use crate::local::engine;
use crate::local::process::Process;
use crate::terminal::failure::Failure;
use crate::terminal::{interrupt, output};

const PROGRAM: &str = "cloudflared";
const DOWNLOADS: &str = "https://github.com/cloudflare/cloudflared/releases";
const START_POLL_INTERVAL: Duration = Duration::from_millis(200);
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
const METRICS_TIMEOUT: Duration = Duration::from_secs(2);
/// A tunnel that has lost its connection gets this many times the timeout of a start to reconnect, because only that
/// keeps its address.
const RECONNECT_FACTOR: u32 = 5;

/// The installed program.
pub(crate) struct Cloudflared {
    program: PathBuf,
    log: PathBuf,
    /// Time for a new tunnel to become ready.
    timeout: Duration,
}

/// A tunnel that has become ready. It ends when it is dropped, or when this process is killed.
pub(crate) struct Tunnel {
    pub(crate) url: PublicUrl,
    connector: Connector,
}

/// A running `cloudflared`.
struct Connector {
    process: Process,
    metrics: Http,
    _scratch: TempDir,
}

impl Cloudflared {
    /// Finds the program, and empties its log.
    pub(crate) fn find(data: &DataDir, timeout: Duration) -> Result<Self, Failure> {
        let program = engine::on_path(&[PROGRAM]).pop().ok_or_else(|| {
            let how = match std::env::consts::OS {
                "macos" => "with `brew install cloudflared`".into(),
                "windows" => "with `winget install Cloudflare.cloudflared`".into(),
                _ => format!("from {DOWNLOADS}"),
            };
            Failure::message(format!(
                "--tunnel needs the program {PROGRAM}, which is not on the PATH. Install it {how}; it needs no account"
            ))
        })?;
        let log = data.tunnel_log();
        // There is none before the first tunnel.
        let _ = fs::remove_file(&log);
        Ok(Self {
            program,
            log,
            timeout,
        })
    }

    /// Opens a tunnel to `server`, and waits until it is ready. Returns `None` after an interrupt.
    pub(crate) fn open(&self, server: &Host) -> Result<Option<Tunnel>, Failure> {
        let mut connector = self.start(server).map_err(|error| {
            Failure::message(format!("Cannot start {}: {error}", self.program.display()))
        })?;
        let started = Instant::now();
        while !interrupt::is_requested() {
            if let Some(url) = connector.url().filter(|_| connector.is_ready()) {
                return Ok(Some(Tunnel { url, connector }));
            }
            if let Some(status) = connector.process.exit_status() {
                let what = format!("{PROGRAM} ended before the tunnel was ready ({status})");
                return Err(failure_with_log(&what, &self.log));
            }
            if started.elapsed() > self.timeout {
                let what = format!(
                    "The tunnel was not ready after {} s. Check that this network allows outgoing connections to port \
                     7844, or raise --tunnel-timeout",
                    self.timeout.as_secs()
                );
                return Err(failure_with_log(&what, &self.log));
            }
            interrupt::sleep(START_POLL_INTERVAL);
        }
        Ok(None)
    }

    /// Replaces the tunnel whenever it has died, until an interrupt. `moved` gets each new address.
    pub(crate) fn maintain(&self, mut tunnel: Tunnel, server: &Host, moved: impl Fn(PublicUrl)) {
        let mut backoff = Backoff::default();
        loop {
            let opened = Instant::now();
            let Some(cause) = self.wait_for_failure(&mut tunnel.connector) else {
                return;
            };
            output::err(&format!("{cause}. Opening a new one."));
            backoff.record_uptime(opened.elapsed());
            // The old one stays until its successor is ready: if only the network was down, it reconnects.
            loop {
                interrupt::sleep(backoff.next_delay());
                if interrupt::is_requested() {
                    return;
                }
                let successor = self.open(server);
                if tunnel.connector.is_ready() {
                    output::err("The tunnel has reconnected, and keeps its address.");
                    break;
                }
                if let Ok(Some(successor)) = successor {
                    tunnel = successor;
                    moved(tunnel.url.clone());
                    break;
                }
            }
        }
    }

    /// Returns what has happened, or `None` after an interrupt.
    fn wait_for_failure(&self, connector: &mut Connector) -> Option<String> {
        let (mut ready_at, log) = (Instant::now(), self.log.display());
        loop {
            interrupt::sleep(WATCH_INTERVAL);
            if interrupt::is_requested() {
                return None;
            }
            if let Some(status) = connector.process.exit_status() {
                return Some(format!("The tunnel has ended ({status}); see {log}"));
            }
            if connector.is_ready() {
                ready_at = Instant::now();
            } else if ready_at.elapsed() > self.timeout * RECONNECT_FACTOR {
                return Some(format!("The tunnel has lost its connection; see {log}"));
            }
        }
    }

    fn start(&self, server: &Host) -> io::Result<Connector> {
        // The user's own configuration is for their other tunnels. Its rules would override `--url`, and could publish
        // another service.
        let scratch = TempDir::with_prefix("cluster-tunnel-")?;
        let config = scratch.path().join("config.yml");
        fs::write(&config, "no-autoupdate: true\n")?;
        let mut command = Command::new(&self.program);
        for (name, _) in std::env::vars_os() {
            if name.to_string_lossy().starts_with("TUNNEL_") {
                command.env_remove(name);
            }
        }
        let metrics = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
        let log = File::options().create(true).append(true).open(&self.log)?;
        command
            .args(["tunnel", "--config"])
            .arg(config)
            // Some releases otherwise try only QUIC, which school and guest networks often block.
            .args(["--no-autoupdate", "--protocol", "auto"])
            .args(["--metrics", &metrics.to_string(), "--url", &server.origin()])
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log);
        let options = HttpOptions {
            limit: METRICS_TIMEOUT,
            ..HttpOptions::default()
        };
        let metrics = metrics.to_string().parse().map_err(io::Error::other)?;
        Ok(Connector {
            process: Process::start(command, scratch.path())?,
            metrics: Http::new(metrics, &options),
            _scratch: scratch,
        })
    }
}

impl Connector {
    /// Whether it is connected to Cloudflare. It has its address earlier.
    fn is_ready(&self) -> bool {
        let response = self.metrics.get("/ready", &[]);
        response.is_ok_and(|it| it.status.is_success())
    }

    fn url(&self) -> Option<PublicUrl> {
        #[derive(Deserialize)]
        struct QuickTunnel {
            hostname: String,
        }
        let QuickTunnel { hostname } = self.metrics.get("/quicktunnel", &[]).ok()?.json()?;
        let hostname = hostname.trim_start_matches("https://");
        format!("https://{hostname}").parse().ok()
    }
}

impl Drop for Connector {
    fn drop(&mut self) {
        // After a gentler signal it would wait 30 s for the devices' connections.
        self.process.kill();
    }
}
