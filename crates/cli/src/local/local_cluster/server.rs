//! The `cluster-server` child process of a local cluster.

use std::env;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpListener};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use sdk::supervision::{CertificateFile, Event, Request};
use sdk::{Host, PublicUrl};
use setup::secrets;

use super::data_dir::{DataDir, failure_with_log};
use crate::connection::settings;
use crate::local::{children, engine};
use crate::terminal::failure::Failure;

const PROGRAM: &str = "cluster-server";
const RECLAIM: &str = "RECLAIM_SEC";
const MAX_SLOTS: &str = "WORKER_MAX_CONCURRENT_JOBS";
const RATE_LIMIT: &str = "API_RATE_LIMIT_MAX";
/// Requests a minute. Through a tunnel, a whole class has its school's one address, and each dashboard makes about 100.
const CLASS_RATE_LIMIT: u32 = 12_000;

/// Prefixes of variables that the server would read, but that were set for another server or another program. A
/// `DATABASE_URL` in the user's shell, for example, must not receive our tables.
const FOREIGN: [&str; 15] = [
    "ACME_",
    "ALLOWED_ORIGINS",
    "ASSETS_DIR",
    "BASE_PATH",
    "CLIENT_API_KEY",
    "DATABASE_URL",
    "HSTS",
    "JOB_SIGNING_",
    "LOG_",
    "NODE_ENV",
    "PUBLIC_URL",
    "SERVER_NAME",
    "TLS_",
    "TRUST_PROXY",
    "WORKER_INVITE_SECRET",
];

pub(crate) struct ServerOptions<'a> {
    /// `None` reuses the previous run's port if it is free, and otherwise takes any.
    pub(crate) port: Option<u16>,
    pub(crate) is_local_only: bool,
    pub(crate) is_https: bool,
    pub(crate) public_url: Option<&'a PublicUrl>,
    /// A tunnel will connect, whose address is not known yet.
    pub(crate) has_tunnel: bool,
    /// Replaces the key in the data directory for this run.
    pub(crate) key: Option<String>,
    pub(crate) flags: &'a [String],
}

/// A running server. It stops when its input closes: when this is dropped, or when this process is killed.
pub(crate) struct Server {
    process: Process,
    pub(crate) host: Host,
    pub(crate) key: String,
    /// The previous run's port, if this run has another.
    pub(crate) former_port: Option<u16>,
    /// The certificate at the address of invites, if it is self-signed.
    pub(crate) certificate: Option<CertificateFile>,
}

impl Server {
    /// Returns once the server accepts connections.
    pub(crate) fn start(data: &DataDir, options: ServerOptions<'_>) -> Result<Self, Failure> {
        let program = program()?;
        let failed = |error: io::Error| {
            Failure::message(format!("Cannot start {}: {error}", program.display()))
        };
        let mut command = Command::new(&program);
        configure(&mut command, data, &options)?;
        command.stderr(File::create(data.log()).map_err(failed)?);
        children::adopt(command.stdin(Stdio::piped()).stdout(Stdio::piped()));
        let mut process = Process {
            child: command.spawn().map_err(failed)?,
            log: data.log(),
        };
        let ready = process.wait_until_ready();
        let (url, certificate) =
            ready.ok_or_else(|| process.failure("The server did not start"))?;
        // A server with a certificate also speaks plain HTTP on loopback.
        let url = url.replacen("https://", "http://", 1);
        let host = Host::typed(&url.replacen("://0.0.0.0:", "://127.0.0.1:", 1))?;
        let former_port = data.last_port().filter(|port| *port != host.port());
        data.save_port(host.port()).map_err(failed)?;
        let key = match options.key {
            Some(key) => Some(key),
            None => settings::key_of_env_file(&data.secrets().to_string_lossy())?,
        };
        let key = key.ok_or_else(|| {
            Failure::message(
                "The server did not generate a key: remove CLIENT_API_KEY from its settings",
            )
        })?;
        Ok(Self {
            process,
            host,
            key,
            former_port,
            certificate,
        })
    }

    /// Gives the server the address of its tunnel.
    pub(crate) fn set_public_url(&mut self, url: PublicUrl) {
        self.send(&Request::SetPublicUrl(url));
    }

    /// Subscribes to the server's events, which must then be read until they end. Panics on a second call.
    pub(super) fn events(&mut self) -> impl Iterator<Item = Event> + Send + use<> {
        self.send(&Request::Subscribe);
        let output = self.process.child.stdout.take();
        let lines = BufReader::new(output.expect("stdout is piped, and taken once")).lines();
        lines
            .map_while(Result::ok)
            .filter_map(|line| serde_json::from_str(&line).ok())
    }

    fn send(&mut self, request: &Request) {
        let line = serde_json::to_string(request).expect("a request has no unserialisable part");
        if let Some(input) = &mut self.process.child.stdin {
            // This fails only if the server has exited, which `check` reports.
            let _ = writeln!(input, "{line}");
        }
    }

    /// Fails if the server has exited.
    pub(crate) fn check(&mut self) -> Result<(), Failure> {
        match self.process.child.try_wait() {
            Ok(Some(status)) => Err(self
                .process
                .failure(&format!("The server ended ({status})"))),
            Ok(None) | Err(_) => Ok(()),
        }
    }
}

struct Process {
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Returns the URL at which the server listens, and its self-signed certificate; `None` if it exits instead.
    fn wait_until_ready(&mut self) -> Option<(String, Option<CertificateFile>)> {
        let mut certificate = None;
        let lines = BufReader::new(self.child.stdout.as_mut()?).lines();
        for line in lines.map_while(Result::ok) {
            match line.strip_prefix("Listening on ") {
                Some(url) => return Some((url.into(), certificate)),
                None => certificate = certificate.or(CertificateFile::from_line(&line)),
            }
        }
        None
    }

    fn failure(&self, what: &str) -> Failure {
        failure_with_log(what, &self.log)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // `wait` first closes the server's stdin, which makes it stop.
        let _ = self.child.wait();
    }
}

/// Finds the server next to this executable, where it has the same version, or else on the `PATH`.
fn program() -> Result<PathBuf, Failure> {
    let name = format!("{PROGRAM}{}", env::consts::EXE_SUFFIX);
    let beside = env::current_exe().map(|own| own.with_file_name(name));
    let beside = beside.ok().filter(|path| path.is_file());
    let found = beside.or_else(|| engine::on_path(&[PROGRAM]).pop());
    found.ok_or_else(|| {
        Failure::message(format!(
            "A local cluster needs the program {PROGRAM}: install it beside `cluster` or on the PATH"
        ))
    })
}

/// Configures the server through environment variables, so that the user's flags override them.
fn configure(
    command: &mut Command,
    data: &DataDir,
    options: &ServerOptions<'_>,
) -> Result<(), Failure> {
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if FOREIGN.iter().any(|prefix| text.starts_with(prefix)) {
            command.env_remove(name);
        }
    }
    let address = match options.is_local_only {
        true => Ipv4Addr::LOCALHOST,
        false => Ipv4Addr::UNSPECIFIED,
    };
    // macOS and Windows let both addresses be bound at once, and loopback then belongs to the other program.
    let is_free = |port: &u16| {
        let can_bind = |address| TcpListener::bind((address, *port)).is_ok();
        can_bind(address) && can_bind(Ipv4Addr::LOCALHOST)
    };
    if let Some(port) = options.port.filter(|port| !is_free(port)) {
        return Err(Failure::message(format!(
            "Port {port} is in use or reserved. Choose another with --port, or omit it for a free one"
        )));
    }
    let port = options.port.or_else(|| data.last_port().filter(is_free));
    let own_settings = fs::read_to_string(data.path().join(".env")).unwrap_or_default();
    let defaults = [
        // The local worker is a new page after each start, so waiting long for its old shards only idles it.
        (RECLAIM, "3".to_owned()),
        // A server's default would leave most of a workstation idle.
        (MAX_SLOTS, shared::limits::MAX_SLOTS.to_string()),
        (RATE_LIMIT, CLASS_RATE_LIMIT.to_string()),
    ];
    for (name, value) in defaults {
        let sets_it = |line: &str| !line.trim_start().starts_with('#') && line.contains(name);
        if env::var_os(name).is_none() && !own_settings.lines().any(sets_it) {
            command.env(name, value);
        }
    }
    if let Some(url) = options.public_url {
        command.env("PUBLIC_URL", url.to_string());
        command.env("BASE_PATH", url.host().base_path());
    }
    if options.is_https {
        command.env("TLS_SELF_SIGNED", "true");
    }
    if options.has_tunnel {
        command.env("TRUST_PROXY", "local");
    }
    // In the data directory, the server reads the .env there and not that of the user's project.
    command.current_dir(data.path()).args(options.flags);
    command
        .env("DATA_DIR", data.path())
        .env("HOST", address.to_string())
        .env("PORT", port.unwrap_or(0).to_string())
        .env("STOP_WITH_STDIN", "true")
        .envs(options.key.iter().map(|key| (secrets::CLIENT_KEY, key)));
    Ok(())
}
