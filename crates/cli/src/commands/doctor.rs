//! `cluster doctor`: runs checks against a server, and suggests a fix for each problem. Only `--jobs` changes anything.
//!
//! This module orders the checks and skips those whose prerequisites failed. Each check has its own submodule.

mod browsers;
mod clock;
mod events;
mod files;
mod finding;
mod invite;
mod jobs;
mod key;
mod pages;
mod probe;
mod proxies;
mod public_url;
mod server;
mod signing;
mod socket;
mod storage;
mod unexpected;
mod unreachable;
mod workers;

use sdk::{Client, Host};

use crate::commands::doctor::probe::Probe;
use crate::connection::settings::ServerArgs;
use crate::flags;
use crate::terminal::failure::Failure;
use crate::terminal::{interrupt, output};
use files::Files;
use finding::{Finding, Report};

/// The reason shown for a skipped check that needs the client key.
const NEEDS_KEY: &str = "needs a key that the server accepts";
const NEEDS_SERVER: &str = "needs a server that answers";
/// The names of all checks after `server`, in order.
const OTHERS: [&str; 12] = [
    "clock",
    "store",
    "pages",
    "key",
    "signing key",
    "invite",
    "websocket",
    "origin",
    "events",
    "workers",
    "proxy",
    "address",
];

#[derive(Debug, clap::Args)]
#[command(mut_args = flags::optional_value)]
pub(crate) struct DoctorArgs {
    /// An invite link or token to check
    #[arg(long)]
    invite: Option<String>,
    /// The server's env file, to compare with the running server
    #[arg(long, value_name = "PATH")]
    env_file: Option<String>,
    /// Also run a JavaScript, a Python and a WASI job on each connected kind of browser
    #[arg(long, value_parser = flags::truthy)]
    jobs: Option<bool>,
    /// Print the findings as JSON
    #[arg(long, value_parser = flags::truthy)]
    json: Option<bool>,
    #[command(flatten)]
    server: ServerArgs,
}

/// Runs all checks and prints the report. Returns [`Failure::Reported`] if a check failed.
pub(super) fn run(args: &DoctorArgs) -> Result<(), Failure> {
    let host = args.server.host()?;
    let files = Files::read(args.env_file.as_deref())?;
    let runs_jobs = args.jobs == Some(true);
    let report = Doctor {
        host: &host,
        probe: Probe::new(&host),
        key: args.server.key()?,
        may_send_key: args.server.check_encryption(&host).is_ok(),
        invite: args.invite.as_deref(),
        files,
        runs_jobs,
        means_stopped_cluster: args.server.means_stopped_cluster(),
    }
    .examine();
    if args.json == Some(true) {
        output::json(&report.to_json(&host.to_string()));
    } else {
        output::out(&report.to_lines());
    }
    if report.is_healthy() {
        Ok(())
    } else {
        Err(Failure::Reported)
    }
}

struct Doctor<'a> {
    host: &'a Host,
    probe: Probe,
    key: Option<String>,
    may_send_key: bool,
    invite: Option<&'a str>,
    files: Files,
    runs_jobs: bool,
    means_stopped_cluster: bool,
}

impl Doctor<'_> {
    fn examine(&self) -> Report {
        let mut report = Report::default();
        let (probe, host) = (&self.probe, self.host);
        let info = match server::check(probe, host) {
            Ok((finding, info)) => {
                report.add("server", finding);
                info
            }
            Err(finding) => {
                let finding = match self.means_stopped_cluster {
                    true => server::stopped_cluster(&finding),
                    false => finding,
                };
                report.add("server", finding);
                for name in OTHERS.iter().chain(self.job_checks()) {
                    report.add(name, Finding::skipped(NEEDS_SERVER));
                }
                return report;
            }
        };
        report.add("clock", clock::check(&info));
        let key = match self.may_send_key {
            true => key::check(probe, host, self.key.as_deref(), &self.files),
            false => Err(Finding::fail(
                "no key is sent to another machine over plain http",
                "use the https address that came with the key, or add --allow-plain-http",
            )),
        };
        let store = match (server::check_store(probe, host), &key) {
            (ready @ Finding::Ok(_), Ok(key)) => storage::check(probe, host, key).unwrap_or(ready),
            (finding, _) => finding,
        };
        report.add("store", store);
        report.add("pages", pages::check(probe, host));
        let (key, accepted) = match key {
            Ok(accepted) => (Finding::ok("the server accepts it"), Some(accepted)),
            Err(finding) => (finding, None),
        };
        report.add("key", key);
        report.add("signing key", signing::check(&info.config, &self.files));
        report.add("invite", invite::check(probe, host, self.invite, &info));
        let [websocket, origin] = socket::check(host, probe.via());
        report.add("websocket", websocket);
        report.add("origin", origin);
        match accepted {
            Some(key) => self.examine_with(&key, &info, &mut report),
            None => {
                for name in ["events", "workers", "proxy", "address"]
                    .iter()
                    .chain(self.job_checks())
                {
                    report.add(name, Finding::skipped(NEEDS_KEY));
                }
            }
        }
        report
    }

    fn examine_with(
        &self,
        key: &key::Accepted<'_>,
        info: &server::ServerInfo,
        report: &mut Report,
    ) {
        report.add("events", events::check(&self.probe, key));
        report.add("workers", workers::check(&self.probe, self.host, key));
        let [proxy, address] = proxies::check(&self.probe, self.host, key, info);
        report.add("proxy", proxy);
        report.add("address", address);
        if self.runs_jobs {
            // With the handler, Ctrl-C cancels the running job. Without it, the job would end by itself.
            let _ = interrupt::notice();
            let findings = jobs::check(&Client::new(self.host.clone(), key.header().1));
            for (name, finding) in jobs::NAMES.into_iter().zip(findings) {
                report.add(name, finding);
            }
        }
    }

    fn job_checks(&self) -> &'static [&'static str] {
        if self.runs_jobs { &jobs::NAMES } else { &[] }
    }
}
