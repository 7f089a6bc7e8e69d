//! `cluster up`: a server and one worker on this machine, until Ctrl-C.

use std::io;
use std::path::PathBuf;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use sdk::Client;
use serde_json::json;
use shared::api::{InviteCreated, InviteRequest};
use shared::group::LOCAL_GROUP;
use shared::ids::Digest32;
use shared::qr;

use super::invite::is_loopback_url;
use crate::connection::account::Account;
use crate::connection::connection_file::ConnectionFile;
use crate::connection::settings;
use crate::flags;
use crate::local::engine;
use crate::local::local_cluster::{DataDir, Server, ServerOptions};
use crate::local::worker_page::{WorkerOptions, WorkerPage, keep_working};
use crate::terminal::failure::Failure;
use crate::terminal::{interrupt, output};

/// The longest lifetime that the server allows.
const INVITE_TTL_SEC: u64 = 86_400;
const SERVER_CHECK_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, clap::Args)]
pub(crate) struct UpArgs {
    /// Number of shards that this machine runs in parallel [default: chosen for this machine]
    #[arg(long, value_name = "N", value_parser = flags::count)]
    threads: Option<u64>,
    /// Port to listen on [default: the previous one if it is free, else any free port]
    #[arg(long)]
    port: Option<u16>,
    /// Directory for jobs, results and keys [default: cluster/up in your data directory]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Start no worker on this machine
    #[arg(long)]
    no_worker: bool,
    /// Listen on 127.0.0.1 only, so that no other device can connect [env: CLUSTER_LOCAL_ONLY]
    #[arg(long, env = "CLUSTER_LOCAL_ONLY", hide_env = true, value_parser = clap::builder::FalseyValueParser::new())]
    local_only: bool,
    /// For programs: use a separate data directory and a new key, print one line of JSON, and stop when standard input
    /// closes
    #[arg(long)]
    managed: bool,
    /// Stop when standard input closes
    #[arg(long)]
    stop_with_stdin: bool,
    /// After --, flags for cluster-server
    #[arg(last = true, id = "server_flags", value_name = "SERVER_FLAGS")]
    // Starts with the `--` itself, which `command_line` repeats.
    separated: Vec<String>,
}

pub(super) fn run(args: &UpArgs) -> Result<(), Failure> {
    interrupt::notice()?;
    if args.managed || args.stop_with_stdin {
        thread::spawn(|| {
            let _ = io::copy(&mut io::stdin(), &mut io::sink());
            interrupt::request();
        });
    }
    let data = match &args.data_dir {
        None if args.managed => DataDir::take_any()?,
        named => DataDir::take(named.as_deref())?,
    };
    let options = ServerOptions {
        port: args.port,
        is_local_only: args.local_only,
        // A saved notebook shows the dashboard's link, so its key must not outlive the cluster.
        key: args.managed.then(new_key).transpose()?,
        flags: args.separated.get(1..).unwrap_or_default(),
    };
    let mut server = Server::start(&data, options)?;
    if interrupt::is_requested() {
        // The links of a cluster that is stopping would be of no use, and a new invite would replace the last one.
        return Ok(());
    }
    let client = Client::new(server.host.clone(), &server.key);
    if args.managed && args.data_dir.is_none() {
        // Cancel leftover jobs: the program that submitted them has exited.
        client.stop_all()?;
    }
    let own_link = (!args.no_worker)
        .then(|| own_link(&server, &client))
        .transpose()?;
    let links = Links::new(&server, &client)?;
    let _published = match args.managed {
        true => None,
        false => publish(&server, &data, &links)?,
    };
    thread::scope(|scope| {
        let (joined, has_joined) = mpsc::channel();
        let data = &data;
        scope.spawn(move || match own_link {
            None => drop(joined),
            Some(link) => run_worker(data, &link, args.threads, &joined),
        });
        let worker_error = has_joined.recv().unwrap_or_default();
        if !interrupt::is_requested() {
            match args.managed {
                true => print_json(&server, &links, worker_error.as_deref()),
                false => print_ready(args, &links, worker_error.as_deref()),
            }
        }
        let ended = supervise(&mut server);
        interrupt::request();
        ended
    })
}

fn supervise(server: &mut Server) -> Result<(), Failure> {
    while !interrupt::is_requested() {
        server.check()?;
        interrupt::sleep(SERVER_CHECK_INTERVAL);
    }
    Ok(())
}

fn new_key() -> Result<String, Failure> {
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes)
        .map_err(|error| Failure::message(format!("Cannot generate a key: {error}")))?;
    Ok(Digest32::of(&bytes).to_string())
}

/// Creates the link by which this machine's worker joins its group. It is never shown, and has no short code that the
/// list of invites could show.
fn own_link(server: &Server, client: &Client) -> Result<String, Failure> {
    let invite: InviteCreated = client.invite(&InviteRequest {
        ttl_sec: Some(INVITE_TTL_SEC),
        group: Some(LOCAL_GROUP.parse().expect("a valid group name")),
        short_links: Some(false),
        ..InviteRequest::default()
    })?;
    Ok(format!(
        "{}/worker?invite={}",
        server.host, invite.invite_token
    ))
}

/// Runs this machine's worker until an interrupt. `joined` receives `None` once it has joined, or why it could not.
fn run_worker(
    data: &DataDir,
    link: &str,
    threads: Option<u64>,
    joined: &mpsc::Sender<Option<String>>,
) {
    let options = WorkerOptions {
        profile: &data.browser_profile(),
        link,
        threads,
        name: None,
        report: |_| {},
    };
    // The receiver waits for the first message.
    let page = match WorkerPage::join(options) {
        Ok(page) => page,
        Err(error) => return drop(joined.send(Some(Failure::from(error).into_text()))),
    };
    let _ = joined.send(None);
    if let Err(failure) = keep_working(page) {
        output::err(&format!(
            "This machine's worker has stopped. {}\nThe server keeps running. Restart it to get the worker back.",
            failure.into_text()
        ));
    }
}

struct Links {
    /// The dashboard URL, with the key in its fragment. Browsers never send that, and the dashboard removes it from the
    /// address bar.
    dashboard: String,
    local_invite: String,
    /// `None` if other devices cannot reach this machine.
    network_invite: Option<String>,
}

impl Links {
    fn new(server: &Server, client: &Client) -> Result<Self, Failure> {
        let invite: InviteCreated = client.invite(&InviteRequest {
            ttl_sec: Some(INVITE_TTL_SEC),
            ..InviteRequest::default()
        })?;
        let local_path = match invite.short_code {
            Some(code) => format!("j/{code}"),
            None => format!("worker?invite={}", invite.invite_token),
        };
        let (short, phrase, long) = match invite.network {
            Some(it) => (it.short_invite_url, it.phrase_invite_url, it.invite_url),
            None => (
                invite.short_invite_url,
                invite.phrase_invite_url,
                invite.invite_url,
            ),
        };
        let link = short.or(phrase).unwrap_or(long);
        Ok(Self {
            dashboard: format!("{}/client#key={}", server.host, server.key),
            // The server's own links have its domain, if there is one.
            local_invite: format!("{}/{local_path}", server.host),
            network_invite: (!is_loopback_url(&link)).then_some(link),
        })
    }
}

/// Lets later commands find the cluster, and shows the user how to reach it.
fn publish(
    server: &Server,
    data: &DataDir,
    links: &Links,
) -> Result<Option<ConnectionFile>, Failure> {
    let published = ConnectionFile::publish(&Account::new(&server.host, &server.key));
    let published = published
        .map_err(|error| Failure::message(format!("Cannot save the cluster's address: {error}")))?;
    // The links come last, because the code alone nearly fills a terminal of 24 lines.
    if let Some(link) = &links.network_invite {
        output::picture(&qr::terminal(link).unwrap_or_default());
        output::out(&format!(
            "Invite:    {link} (for devices on this network, 24 hours)"
        ));
    }
    output::out(&format!("Dashboard: {}", links.dashboard));
    output::out(&format!("Data:      {}", data.path().display()));
    let host = &server.host;
    if published.is_none() {
        output::err(&format!(
            "Note: commands and clients use your other local cluster. For this one, set CLUSTER_HOST={host} and \
             CLIENT_API_KEY={}",
            server.key
        ));
    } else if let Some(other) = settings::overriding_local_cluster() {
        output::err(&format!("Note: {other}"));
    }
    Ok(published)
}

fn print_ready(args: &UpArgs, links: &Links, worker_error: Option<&str>) {
    if links.network_invite.is_none() && !args.local_only {
        output::err(
            "Note: this machine has no address that other devices can reach. It may be offline, or in a container or WSL.",
        );
    }
    if let Some(error) = worker_error {
        output::err(&format!("No worker was started on this machine. {error}"));
    } else if !args.no_worker && engine::is_root() {
        output::err(
            "Note: as root, the browser runs without its process sandbox. Run only code that you trust.",
        );
    }
    let next = match args.no_worker || worker_error.is_some() {
        true => format!(
            "To compute on this machine, open {} in a browser and press Start.",
            links.local_invite
        ),
        false => format!(
            "In another terminal, try `{} submit --a 2 --b 40`.",
            own_command()
        ),
    };
    output::out(&format!("{next}\nReady. Ctrl-C stops the cluster."));
}

/// Returns a command that starts this program from any directory: its name if it was found on the PATH, else its path.
fn own_command() -> String {
    let typed = PathBuf::from(std::env::args_os().next().unwrap_or("cluster".into()));
    let command = match typed.components().count() {
        1 => typed,
        _ => std::path::absolute(&typed).unwrap_or(typed),
    };
    output::shell_quoted(&command.to_string_lossy())
}

fn print_json(server: &Server, links: &Links, worker_error: Option<&str>) {
    let invite = links.network_invite.as_deref();
    let ready = json!({
        "url": server.host.as_str(),
        "key": server.key,
        "dashboardUrl": links.dashboard,
        "inviteUrl": invite,
        "qrDataUrl": invite.and_then(|link| qr::data_url(link).ok()),
        "localInviteUrl": links.local_invite,
        "workerError": worker_error,
    });
    output::out(&ready.to_string());
}
