//! `cluster join`: runs the worker page in a headless browser. Running the command counts as pressing Start.

use std::io;

use http_api::self_signed::FINGERPRINT_MARK;
use sdk::{CallError, Host, Http, HttpOptions};
use shared::caption::DeviceName;

use crate::local::engine::is_root;
use crate::local::pinned_relay;
use crate::local::worker_page::{WorkerOptions, WorkerPage, keep_working};
use crate::terminal::failure::Failure;
use crate::terminal::{interrupt, output};
use crate::{flags, user_dirs};

#[derive(Debug, clap::Args)]
pub(crate) struct JoinArgs {
    /// Invite link (required)
    link: Option<String>,
    /// Number of shards to run in parallel [default: chosen for this machine]
    #[arg(long, value_name = "N", value_parser = flags::count)]
    threads: Option<u64>,
    /// Name of this device in lists, up to 40 characters [default: the previous one]
    #[arg(long)]
    name: Option<DeviceName>,
    /// Accept any certificate, for a link without a fingerprint. Nothing then proves who the server is
    #[arg(long)]
    insecure: bool,
}

pub(super) fn run(args: &JoinArgs) -> Result<(), Failure> {
    let link = args.link.as_deref().ok_or_else(|| {
        Failure::usage("Missing LINK, the link of an invite; whoever runs the cluster makes one with `cluster invite`")
    })?;
    if !["http://", "https://"]
        .iter()
        .any(|it| link.starts_with(it))
    {
        return Err(Failure::usage(format!(
            "'{link}' is not a link; it must begin with https:// or http://"
        )));
    }
    if is_root() {
        return Err(Failure::message(
            "A browser protects this machine from what it runs, but not when it runs as root. Make a user for it: \
             useradd --system --create-home cluster-worker, then sudo -u cluster-worker cluster join LINK",
        ));
    }
    let link = &for_browser(link)?;
    interrupt::notice()?;
    let unusable = |error: io::Error| {
        Failure::message(format!(
            "Cannot create the browser profile in your home directory: {error}. Set HOME to a directory that you can \
             write to"
        ))
    };
    let profile = user_dirs::data().map_err(unusable)?.join("browser");
    let lock = user_dirs::try_lock(&profile.with_extension("lock")).map_err(unusable)?;
    let _lock = lock.ok_or_else(|| {
        Failure::message(
            "`cluster join` is already running for this user; one instance uses the whole machine",
        )
    })?;
    let started = WorkerPage::launch(WorkerOptions {
        profile: &profile,
        link,
        threads: args.threads,
        name: args.name.as_ref(),
        accepts_any_certificate: args.insecure,
        report: output::err,
    });
    let started = started.and_then(|mut page| page.start().map(|()| page));
    let ended = started.map_err(Failure::from).and_then(keep_working);
    if interrupt::is_requested() {
        output::err("You have left.");
        return Ok(());
    }
    ended
}

/// Returns the link that the browser opens. One with a fingerprint leads through a relay that checks it.
fn for_browser(link: &str) -> Result<String, Failure> {
    let Some((page, _)) = link.split_once(FINGERPRINT_MARK) else {
        return Ok(link.to_owned());
    };
    let host = Host::typed(link)?;
    let fingerprint = host.fingerprint().expect("the link has one");
    // The browser would report another certificate only as a closed connection.
    let reached = Http::new(host.clone(), &HttpOptions::default()).get("/health", &[]);
    reached.map_err(CallError::from)?;
    let origin = pinned_relay::start(&host, fingerprint)
        .map_err(|error| Failure::message(format!("Cannot listen on loopback: {error}")))?;
    let path = page.splitn(4, '/').nth(3).unwrap_or_default();
    Ok(format!("{origin}/{path}"))
}
