//! A quick tunnel of the user's `cloudflared`: a public HTTPS address that needs no account, and lasts as long as the
//! process. `connector` runs one such process, and `reasons` words its failures.

mod connector;
mod reasons;

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use sdk::{Host, PublicUrl};

use super::data_dir::{DataDir, failure_with_log};
use crate::local::backoff::Backoff;
use crate::local::engine;
use crate::terminal::failure::Failure;
use crate::terminal::{interrupt, output};
use connector::{Connector, Protocol};
use reasons::Reasons;

const PROGRAM: &str = "cloudflared";
const DOWNLOADS: &str = "https://github.com/cloudflare/cloudflared/releases";
const START_POLL_INTERVAL: Duration = Duration::from_millis(200);
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// How long `cloudflared` may be without a connection before a second one is started. On a network that drops UDP, it
/// changes from QUIC to HTTP/2 only after minutes, and never once QUIC has worked.
const FALLBACK_AFTER: Duration = Duration::from_secs(10);
/// A tunnel's DNS record appears up to about 4 s after its connection. Resolvers remember an earlier miss for half an
/// hour, so nobody may learn the name before then, and we must not look it up either.
const DNS_DELAY: Duration = Duration::from_secs(5);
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

    /// Opens a tunnel to `server`, and waits until its address can be shared. Returns `None` after an interrupt.
    pub(crate) fn open(&self, server: &Host) -> Result<Option<Tunnel>, Failure> {
        self.connect(server, &mut Reasons::new(&self.log))
            .map_err(|what| failure_with_log(&what, &self.log))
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
            match self.successor(&mut tunnel.connector, server, &mut backoff) {
                _ if interrupt::is_requested() => return,
                None => output::err("The tunnel has reconnected, and keeps its address."),
                Some(successor) => {
                    tunnel = successor;
                    moved(tunnel.url.clone());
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
            if let Some(status) = connector.exit_status() {
                return Some(format!("The tunnel has ended ({status}); see {log}"));
            }
            if connector.is_ready() {
                ready_at = Instant::now();
            } else if ready_at.elapsed() > self.fallback_after() {
                return Some(format!("The tunnel has lost its connection; see {log}"));
            }
        }
    }

    /// Opens the tunnel that replaces `old`. Returns `None` if `old` reconnects first, and after an interrupt.
    fn successor(
        &self,
        old: &mut Connector,
        server: &Host,
        backoff: &mut Backoff,
    ) -> Option<Tunnel> {
        let deadline = Instant::now() + self.timeout * RECONNECT_FACTOR;
        let is_over = |old: &Connector| interrupt::is_requested() || old.is_ready();
        let mut reasons = Reasons::new(&self.log);
        let successor = loop {
            interrupt::sleep(backoff.next_delay());
            if is_over(old) {
                return None;
            }
            match self.connect(server, &mut reasons) {
                Ok(opened) => break opened?,
                Err(_) if is_over(old) => return None,
                Err(what) => reasons.report(&format!(
                    "Cannot open a new tunnel yet, and will keep trying. {what}"
                )),
            }
        };
        // After a mere outage the old one reconnects within its own backoff. It cannot if the network now drops UDP.
        let is_cut_off =
            old.protocol == Protocol::Auto && successor.connector.protocol == Protocol::Http2;
        while !is_over(old) {
            if is_cut_off || old.exit_status().is_some() || Instant::now() > deadline {
                return Some(successor);
            }
            interrupt::sleep(WATCH_INTERVAL);
        }
        None
    }

    /// As [`Self::open`], but the error is one sentence. The first process keeps trying beside the one for HTTP/2,
    /// because some networks pass only QUIC.
    fn connect(&self, server: &Host, reasons: &mut Reasons) -> Result<Option<Tunnel>, String> {
        let start = |protocol| {
            Connector::start(&self.program, protocol, server, &self.log)
                .map_err(|error| format!("Cannot start {}: {error}", self.program.display()))
        };
        reasons.skip_log();
        let mut connectors = vec![start(Protocol::Auto)?];
        let started = Instant::now();
        let (mut has_address, mut has_fallback) = (false, false);
        while !interrupt::is_requested() {
            let ready = connectors.iter().enumerate().find_map(|(at, connector)| {
                let url = connector.url()?;
                has_address = true;
                connector.is_ready().then_some((at, url))
            });
            if let Some((at, url)) = ready {
                let connector = connectors.swap_remove(at);
                drop(connectors);
                interrupt::sleep(DNS_DELAY);
                return Ok((!interrupt::is_requested()).then_some(Tunnel { url, connector }));
            }
            let statuses = connectors.iter_mut().map(Connector::exit_status);
            let ended = statuses
                .collect::<Option<Vec<_>>>()
                .and_then(|mut all| all.pop());
            let is_late = ended.is_some() || started.elapsed() > self.fallback_after();
            if has_address && is_late && !has_fallback {
                reasons.report("Note: the tunnel has not connected over UDP, so TCP is tried too");
                connectors.push(start(Protocol::Http2)?);
                has_fallback = true;
            } else if let Some(status) = ended {
                return Err(format!(
                    "{PROGRAM} ended before the tunnel was ready ({status})"
                ));
            } else if started.elapsed() > self.timeout {
                let needed = match has_address {
                    true => "that this network allows outgoing connections to port 7844",
                    false => "that this computer is online and can reach api.trycloudflare.com",
                };
                return Err(format!(
                    "The tunnel was not ready after {} s. Check {needed}, or raise --tunnel-timeout",
                    self.timeout.as_secs()
                ));
            }
            interrupt::sleep(START_POLL_INTERVAL);
        }
        Ok(None)
    }

    /// Leaves HTTP/2 at least half of a short timeout.
    fn fallback_after(&self) -> Duration {
        FALLBACK_AFTER.min(self.timeout / 2)
    }
}
