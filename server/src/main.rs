//! The `cluster-server` binary: parses settings, runs a command and returns an exit code.

use std::io::{ErrorKind, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use server::config::{
    self, Command, Config, Given, Mistyped, SourceError, data_dir, database_url, env_example,
    parse_args,
};
use server::secrets::{self, ServerSecrets};
use server::{Banner, Ended, Server, health_check, logging, stop_requests};
use setup::secrets::Secrets;
use store::migration;
use store::postgres::drain;
use store::sqlite::backup;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// Delay between restart attempts.
const PAUSE: Duration = Duration::from_secs(1);

fn main() -> ExitCode {
    #[cfg(unix)]
    server::forbid_core_dumps();
    match parse_args(
        std::env::args_os(),
        |name| std::env::var_os(name),
        Path::new(".env"),
    ) {
        Err(SourceError::Arguments(error)) => {
            let _ = error.print();
            ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(1))
        }
        Err(error @ (SourceError::Environment(_) | SourceError::EnvFile { .. })) => {
            fail(&error.to_string())
        }
        Ok(command) => match run(command) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => fail(&format!("{error:#}")),
        },
    }
}

/// Prints one line per error, so that each can be read alone.
fn fail(text: &str) -> ExitCode {
    let mut stderr = std::io::stderr().lock();
    for line in text.lines() {
        let _ = writeln!(stderr, "cluster-server: {line}");
    }
    ExitCode::FAILURE
}

fn run(command: Command) -> anyhow::Result<()> {
    match command {
        Command::GenSecrets => print(&secrets::generate().to_lines()),
        Command::EnvExample => print(&env_example()),
        Command::Health(given) => {
            let (host, port) = config::listener(&given)?;
            health_check::check(&host, port)
        }
        Command::Manual { directory } => {
            let said = manpages::write(config::command(), &directory)?;
            print(&format!("{said}\n"))
        }
        Command::Deploy(typed) => {
            let is_well = config::deploy::run(&typed)?;
            anyhow::ensure!(is_well, "some steps failed; see the report above");
            Ok(())
        }
        Command::Backup { given, file, force } => {
            print(&backup::backup(&own_data_dir(&given)?, &file, force)?.to_string())
        }
        Command::Restore { given, file } => {
            print(&backup::restore(&own_data_dir(&given)?, &file)?.to_string())
        }
        Command::Drain(given) => {
            print(&drain(&data_dir(&given), &needed_url(&given)?)?.to_string())
        }
        Command::Migrate { given, back } => {
            let url = needed_url(&given)?;
            let moved = match back {
                Some(file) => migration::into_file(&url, &file)?,
                None => migration::into_server(&data_dir(&given), &url)?,
            };
            print(&moved.to_string())
        }
        Command::Serve(given) => serve(Config::new(&given)?, given.mistyped()),
    }
}

fn needed_url(given: &Given) -> anyhow::Result<String> {
    database_url(given).context(
        "set DATABASE_URL to the PostgreSQL database, like postgres://USER:PASSWORD@HOST/DATABASE",
    )
}

/// Returns the data directory. Fails if the database is PostgreSQL, and so is not in it.
fn own_data_dir(given: &Given) -> anyhow::Result<PathBuf> {
    anyhow::ensure!(
        database_url(given).is_none(),
        "DATABASE_URL is set: back up that database with pg_dump, or export it with `cluster-server migrate --back FILE`, and copy DATA_DIR like any directory"
    );
    Ok(data_dir(given))
}

fn print(text: &str) -> anyhow::Result<()> {
    let mut stdout = std::io::stdout().lock();
    stdout.write_all(text.as_bytes())?;
    Ok(stdout.flush()?)
}

#[tokio::main]
async fn serve(config: Config, mistyped: &[Mistyped]) -> anyhow::Result<()> {
    logging::start(&config.log);
    for Mistyped { path, name, meant } in mistyped {
        tracing::warn!("{path} sets the unknown setting {name}; {meant} is probably meant");
    }
    #[cfg(unix)]
    server::raise_file_limit();
    // Handling SIGXFSZ makes a write beyond the file size limit fail instead of killing the process.
    #[cfg(unix)]
    let _file_size = tokio::signal::unix::signal(rustix::process::Signal::XFSZ.as_raw().into())?;
    let secrets = ServerSecrets::complete(&config.secrets, &config.store.data_dir)?;
    let server = start(&config, &secrets.secrets).await?;
    if std::io::stdout().is_terminal() {
        introduce(&server, &secrets).await?;
    } else if let Some(path) = &secrets.kept_in {
        tracing::info!(path = %path.display(), "secrets are kept in a file");
    }
    // Otherwise it is only in the log, and scripts find the address in the first line.
    let shows_certificate = server.url().starts_with("https:") || config.edge.stops_with_input;
    if shows_certificate && let Some(certificate) = server.self_signed_certificate() {
        print(&format!("{certificate}\n"))?;
    }
    print(&format!("Listening on {}\n", server.url()))?;
    let stop = CancellationToken::new();
    stop_requests::stop_at_signal(stop.clone())?;
    if config.edge.stops_with_input {
        server.attend_supervisor(stop.clone());
    }
    let mut ended = server.run(stop.clone()).await?;
    while ended == Ended::Lost && !stop.is_cancelled() {
        tracing::warn!("this node timed out, or the database lost its last commits; restarting");
        ended = match start(&config, &secrets.secrets).await {
            Ok(server) => server.run(stop.clone()).await?,
            // The database may still be unreachable.
            Err(error) => {
                tracing::warn!("cannot restart yet: {error:#}");
                tokio::time::sleep(PAUSE).await;
                Ended::Lost
            }
        };
    }
    Ok(())
}

async fn start(config: &Config, secrets: &Secrets) -> anyhow::Result<Server> {
    let listener = listen(config).await?;
    Ok(Server::start(config.clone(), secrets, listener).await?)
}

async fn listen(config: &Config) -> anyhow::Result<TcpListener> {
    let (host, port) = (config.edge.host.as_str(), config.edge.port);
    TcpListener::bind((host, port)).await.map_err(|error| {
        let is_privileged = error.kind() == ErrorKind::PermissionDenied && port < 1024;
        let advice = match is_privileged && cfg!(target_os = "linux") {
            true => "ports below 1024 need a capability: run `sudo setcap cap_net_bind_service=+ep` on this program, set AmbientCapabilities and CapabilityBoundingSet to CAP_NET_BIND_SERVICE and PrivateUsers=no in its systemd unit, or set PORT to a higher port",
            false => "set PORT to a free port and HOST to an address of this machine",
        };
        anyhow::Error::new(error).context(format!("cannot listen on {host}:{port}; {advice}"))
    })
}

async fn introduce(server: &Server, secrets: &ServerSecrets) -> anyhow::Result<()> {
    let introduction = Banner {
        local_url: server.local_url(),
        network_urls: server.network_urls(),
        pinned_url: server.pinned_url(),
        secrets: &secrets.secrets,
        kept_in: secrets.kept_in.as_deref(),
        invite_url: server.first_invite_url().await?,
    };
    print(&introduction.to_lines())
}
