//! `cluster up`: a server and one worker on this machine, until Ctrl-C.

mod handicaps;
mod links;
mod restart;

use std::io;
use std::path::PathBuf;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use http_api::{DISK_RESERVE_BYTES, InviteCreated, InviteRequest, disk_shortage};
use sdk::supervision::CertificateFile;
use sdk::{Client, PublicUrl};
use shared::group::LOCAL_GROUP;
use shared::ids::Digest32;

use crate::commands::invite::certificate_warning;
use crate::connection::account::Account;
use crate::connection::connection_file::ConnectionFile;
use crate::connection::settings;
use crate::flags;
use crate::local::engine;
use crate::local::local_cluster::{
    Cloudflared, DataDir, Server, ServerOptions, Tunnel, keep_awake,
};
use crate::local::worker_page::{WorkerOptions, WorkerPage, keep_working};
use crate::terminal::failure::Failure;
use crate::terminal::{interrupt, output};
use links::{INVITE_TTL_SEC, Links};

const SERVER_CHECK_INTERVAL: Duration = Duration::from_millis(200);
const TUNNEL_NOTE: &str = "Note: anyone on the internet can now reach this server. Joining needs the invite, and all \
    else the key. Cloudflare can read the traffic. The address changes with each start of the tunnel; for a \
    lasting one, run a named tunnel or a proxy, and pass --public-url.";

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
    /// Listen on 127.0.0.1 only, so that no other device can connect directly [env: CLUSTER_LOCAL_ONLY]
    #[arg(long, env = "CLUSTER_LOCAL_ONLY", hide_env = true, value_parser = clap::builder::FalseyValueParser::new())]
    local_only: bool,
    /// Invite all devices on this network over HTTPS, as keys and groups are anyway, with a self-signed certificate about which their browsers warn once
    #[arg(long, conflicts_with_all = ["tunnel", "public_url"])]
    https: bool,
    /// Let devices on any network join, through a Cloudflare quick tunnel. Needs the program cloudflared
    #[arg(long, conflicts_with = "public_url")]
    tunnel: bool,
    /// How long to wait for the tunnel
    #[arg(long, value_name = "SECONDS", default_value_t = 45, requires = "tunnel", value_parser = clap::value_parser!(u64).range(1..=3600))]
    tunnel_timeout: u64,
    /// Address at which devices reach the cluster, through a tunnel or proxy that you run on this machine
    #[arg(long, value_name = "URL")]
    public_url: Option<PublicUrl>,
    /// Let this computer sleep while jobs run [env: CLUSTER_ALLOW_SLEEP]
    #[arg(long, env = "CLUSTER_ALLOW_SLEEP", hide_env = true, value_parser = clap::builder::FalseyValueParser::new())]
    allow_sleep: bool,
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
    let cloudflared = (args.tunnel)
        .then(|| Cloudflared::find(&data, Duration::from_secs(args.tunnel_timeout)))
        .transpose()?;
    let options = ServerOptions {
        port: args.port,
        is_local_only: args.local_only,
        is_https: args.https,
        public_url: args.public_url.as_ref(),
        has_tunnel: args.tunnel,
        // A saved notebook shows the dashboard's link, so its key must not outlive the cluster.
        key: args.managed.then(new_key).transpose()?,
        flags: args.separated.get(1..).unwrap_or_default(),
    };
    let mut server = Server::start(&data, options)?;
    let tunnel = match &cloudflared {
        Some(cloudflared) => open_tunnel(cloudflared, &mut server)?,
        None => None,
    };
    if interrupt::is_requested() {
        // The links of a cluster that is stopping would be of no use.
        return Ok(());
    }
    let client = Client::new(server.host.clone(), &server.key);
    // The jobs and the invite in such a directory are those of a program that has exited.
    let is_borrowed = args.managed && args.data_dir.is_none();
    if is_borrowed {
        client.stop_all()?;
    }
    let own_link = (!args.no_worker)
        .then(|| own_link(&server, &client))
        .transpose()?;
    let tunnel_url = tunnel.as_ref().map(|it| &it.url);
    let links = Links::new(&server, &client, tunnel_url, !is_borrowed)?;
    let _published = match args.managed {
        true => None,
        false => {
            restart::print_jobs(&data, &mut server, &client)?;
            restart::print_port_change(&server, &client, args.public_url.is_some())?;
            publish(&server, &data, &links)
        }
    };
    if !args.managed {
        let client = client.clone();
        thread::spawn(move || handicaps::report(&client));
    }
    if !args.allow_sleep {
        // Not scoped, so that a system service that hangs cannot delay the exit.
        let client = Client::new(server.host.clone(), &server.key);
        thread::spawn(move || keep_awake(&client));
    }
    thread::scope(|scope| {
        let (moved, has_moved) = mpsc::channel();
        if let Some((cloudflared, tunnel)) = cloudflared.zip(tunnel) {
            let host = server.host.clone();
            scope.spawn(move || cloudflared.maintain(tunnel, &host, |url| drop(moved.send(url))));
        }
        let (joined, has_joined) = mpsc::channel();
        let data = &data;
        scope.spawn(move || match own_link {
            None => drop(joined),
            Some(link) => run_worker(data, &link, args.threads, &joined),
        });
        let worker_error = has_joined.recv().unwrap_or_default();
        if !interrupt::is_requested() {
            match args.managed {
                true => links::print_json(&server, &links, worker_error.as_deref()),
                false => print_ready(args, data, &links, worker_error.as_deref()),
            }
        }
        let ended = supervise(args, &mut server, &client, &has_moved);
        interrupt::request();
        ended
    })
}

/// Returns `None` after an interrupt.
fn open_tunnel(cloudflared: &Cloudflared, server: &mut Server) -> Result<Option<Tunnel>, Failure> {
    output::note("opening a tunnel, which takes about fifteen seconds");
    let tunnel = cloudflared.open(&server.host)?;
    if let Some(tunnel) = &tunnel {
        server.set_public_url(tunnel.url.clone());
        output::err(TUNNEL_NOTE);
    }
    Ok(tunnel)
}

/// Runs until an interrupt, or until the server fails. `has_moved` has the addresses of restarted tunnels.
fn supervise(
    args: &UpArgs,
    server: &mut Server,
    client: &Client,
    has_moved: &mpsc::Receiver<PublicUrl>,
) -> Result<(), Failure> {
    while !interrupt::is_requested() {
        server.check()?;
        for url in has_moved.try_iter() {
            server.set_public_url(url.clone());
            output::err(&format!(
                "The tunnel has a new address, {url}. Devices that used the old one must open the invite again, and \
                 holders of keys must sign in there or run `cluster login --host {url}{}`.",
                server.host.base_path()
            ));
            if !args.managed
                && let Ok(links) = Links::new(server, client, Some(&url), true)
            {
                links.invite.iter().for_each(links::Invite::print);
            }
        }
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
        accepts_any_certificate: false,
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

/// Lets later commands find the cluster, and shows the user how to reach it.
fn publish(server: &Server, data: &DataDir, links: &Links) -> Option<ConnectionFile> {
    let published = ConnectionFile::publish(&Account::new(&server.host, &server.key));
    if let Some((address, certificate)) = links.pinned.as_ref().zip(server.certificate.as_ref()) {
        print_encrypted_access(address, certificate);
    }
    // The links come last, because the code alone nearly fills a terminal of 24 lines.
    if let Some(invite) = &links.invite {
        invite.print();
    }
    output::out(&format!("Dashboard: {}", links.dashboard));
    output::out(&format!("Data:      {}", data.path().display()));
    if server.certificate.is_some()
        && links
            .invite
            .as_ref()
            .is_some_and(links::Invite::is_direct_https)
    {
        output::err(&format!("Note: {}", certificate_warning()));
    }
    let variables = format!(
        "CLUSTER_HOST={} and CLIENT_API_KEY={}",
        server.host, server.key
    );
    let note = match &published {
        Ok(Some(_)) => settings::overriding_local_cluster(),
        Ok(None) => Some(format!(
            "commands and clients use your other local cluster. For this one, set {variables}"
        )),
        Err(error) => Some(format!(
            "commands and clients cannot find this cluster, because its address cannot be saved in your home \
             directory: {error}. For them, set {variables}"
        )),
    };
    if let Some(note) = note {
        output::err(&format!("Note: {note}"));
    }
    published.ok().flatten()
}

fn print_encrypted_access(address: &str, certificate: &CertificateFile) {
    let CertificateFile { fingerprint, path } = certificate;
    output::out(&format!("For keys:  {address} (on other machines)"));
    output::out(&format!(
        "Cert file: {path} (the certificate that browsers get)"
    ));
    output::out(&format!("SHA-256:   {fingerprint} (its fingerprint)"));
}

fn print_ready(args: &UpArgs, data: &DataDir, links: &Links, worker_error: Option<&str>) {
    match &links.invite {
        Some(invite) if invite.is_for_this_network => {
            output::err(
                "Note: for devices on other networks, or on guest Wi-Fi, restart with --tunnel.",
            );
        }
        Some(_) => {}
        None if args.local_only => output::err(
            "Note: invites open only on this machine. For other devices, restart with --tunnel, or without --local-only.",
        ),
        None => output::err(
            "Note: invites open only on this machine, which has no address that other devices can reach. It may be \
             offline, or in a container or WSL. Restart with --tunnel or --public-url.",
        ),
    }
    if let Some(error) = worker_error {
        output::err(&format!("No worker was started on this machine. {error}"));
    } else if !args.no_worker && engine::is_root() {
        output::err(
            "Note: as root, the browser runs without its process sandbox. Run only code that you trust.",
        );
    }
    if let Ok(free) = fs4::available_space(data.path())
        && free < DISK_RESERVE_BYTES
    {
        output::err(&format!(
            "Warning: files, datasets and results cannot be stored. {}",
            disk_shortage(free)
        ));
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
