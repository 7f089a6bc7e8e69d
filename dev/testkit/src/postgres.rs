//! A private PostgreSQL server for one test, reached over a Unix socket in its temporary directory.

use std::io;
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use devenv::{PGBOUNCER, is_root, postgres_programs};
use tempfile::TempDir;

use crate::process::OwnedProcess;

const START_LIMIT: Duration = Duration::from_secs(60);
/// The uid and gid of the user `nobody`. PostgreSQL refuses to run as root.
const NOBODY: u32 = 65534;
const DEFAULT_PORT: u16 = 5432;
/// The subdirectory that [`Postgres::make_standby`] writes.
const STANDBY: &str = "standby";
/// The database superuser.
pub const USER: &str = "cluster";

const ADMIN: &str = "user=cluster dbname=postgres";

/// A PostgreSQL instance. Dropping it kills the server and deletes its data.
#[derive(Debug)]
pub struct Postgres {
    programs: PathBuf,
    directory: TempDir,
    process: Option<OwnedProcess>,
    databases: AtomicU32,
    port: u16,
    /// Whether `fsync` is on, which is slower.
    is_durable: bool,
}

impl Postgres {
    /// Starts a server with `fsync` off. Panics if PostgreSQL is not installed.
    pub fn start() -> Self {
        let programs =
            postgres_programs().expect("this test needs PostgreSQL: install `postgresql`");
        Self::start_with(programs, false).expect("PostgreSQL starts")
    }

    /// Like [`Self::start`], with `fsync` on as in production. Returns `None` if PostgreSQL is not installed.
    pub fn start_durable() -> Option<Self> {
        let programs = postgres_programs()?;
        Some(Self::start_with(programs, true).expect("PostgreSQL starts"))
    }

    fn new(programs: PathBuf, is_durable: bool) -> Result<Self> {
        let directory = unprivileged_dir()?;
        Ok(Self {
            programs,
            directory,
            process: None,
            databases: AtomicU32::new(0),
            port: DEFAULT_PORT,
            is_durable,
        })
    }

    fn start_with(programs: PathBuf, is_durable: bool) -> Result<Self> {
        let mut postgres = Self::new(programs, is_durable)?;
        let data = postgres.data();
        postgres.run("initdb", |command| {
            command.arg("--pgdata").arg(data);
            command.args(["--username", USER, "--auth=trust", "--no-sync"]);
            command.args(["--encoding=UTF8", "--locale=C"])
        })?;
        postgres.restart()?;
        Ok(postgres)
    }

    /// Starts the stopped server on its existing data.
    pub fn restart(&mut self) -> Result<()> {
        self.start_again_with(&[])
    }

    /// Like [`Self::restart`], with extra `postgres` arguments.
    pub fn start_again_with(&mut self, arguments: &[&str]) -> Result<()> {
        let mut command = self.program("postgres");
        command.arg("-D").arg(self.data());
        command.arg("-k").arg(self.directory.path());
        // Killing the process loses no data even without `fsync`: the writes are in the kernel's page cache.
        let fsync = format!("fsync={}", if self.is_durable { "on" } else { "off" });
        command.args(["-c", "listen_addresses=", "-c", &fsync]);
        command.args(arguments);
        command.stdout(Stdio::null()).stderr(Stdio::null());
        let mut process = OwnedProcess::spawn(&mut command)?;
        let since = Instant::now();
        while self.run("pg_isready", |command| command).is_err() {
            ensure!(since.elapsed() < START_LIMIT, "PostgreSQL does not listen");
            std::thread::sleep(Duration::from_millis(50));
            // After a kill, leftover backends block a new start for a moment, so retry.
            if process.try_wait()?.is_some() {
                process = OwnedProcess::spawn(&mut command)?;
            }
        }
        self.process = Some(process);
        Ok(())
    }

    /// Kills all server processes with SIGKILL.
    pub fn kill(&mut self) -> Result<()> {
        if let Some(mut process) = self.process.take() {
            process.kill()?;
        }
        Ok(())
    }

    /// Takes a base backup for [`Self::fail_over`]. It receives no later writes, like a lagging standby.
    pub fn make_standby(&self) -> Result<()> {
        self.run("pg_basebackup", |command| {
            command.args(["-U", USER, "--checkpoint=fast", "--no-sync", "--pgdata"]);
            command.arg(self.directory.path().join(STANDBY))
        })
        .map(drop)
    }

    /// Kills the server and restarts it from the backup of [`Self::make_standby`].
    pub fn fail_over(&mut self) -> Result<()> {
        self.kill()?;
        std::fs::rename(self.data(), self.directory.path().join("lost"))?;
        std::fs::rename(self.directory.path().join(STANDBY), self.data())?;
        self.restart()
    }

    /// Restarts the server on a free loopback port with extra arguments, and returns the port.
    pub fn restart_on_loopback(&mut self, arguments: &[&str]) -> Result<u16> {
        self.kill()?;
        self.port = crate::ports::free_port()?;
        self.start_again_with(&[&["--listen_addresses=127.0.0.1"], arguments].concat())?;
        Ok(self.port)
    }

    /// Starts a synchronous streaming standby.
    pub fn start_standby(&self) -> Result<Self> {
        let mut standby = Self::new(self.programs.clone(), self.is_durable)?;
        self.run("pg_basebackup", |command| {
            command.args(["-U", USER, "--checkpoint=fast", "--no-sync"]);
            command
                .args(["--write-recovery-conf", "--pgdata"])
                .arg(standby.data())
        })?;
        standby.start_again_with(&["--wal_retrieve_retry_interval=100"])?;
        self.set("synchronous_standby_names", "*")?;
        let since = Instant::now();
        while self.sql(ADMIN, "SELECT sync_state FROM pg_stat_replication")? != "sync" {
            ensure!(
                since.elapsed() < START_LIMIT,
                "the standby does not connect"
            );
            std::thread::sleep(Duration::from_millis(50));
        }
        Ok(standby)
    }

    /// Turns this standby into a primary.
    pub fn promote(&self) -> Result<()> {
        self.sql(ADMIN, "SELECT pg_promote()").map(drop)
    }

    /// Changes a setting of the running server.
    pub fn set(&self, name: &str, value: &str) -> Result<()> {
        self.sql(ADMIN, &format!("ALTER SYSTEM SET {name} = '{value}'"))?;
        self.sql(ADMIN, "SELECT pg_reload_conf()").map(drop)
    }

    /// Returns the directory that holds the socket and the data.
    pub fn dir(&self) -> &Path {
        self.directory.path()
    }

    /// Makes a file private to the server's user, as PostgreSQL demands of keys.
    pub fn take_over(&self, file: &Path) -> io::Result<()> {
        std::fs::set_permissions(file, std::fs::Permissions::from_mode(0o600))?;
        chown_to_nobody(file)
    }

    /// Creates a database and returns its URL.
    pub fn create_database(&self) -> Result<String> {
        let number = self.databases.fetch_add(1, Ordering::Relaxed);
        let name = format!("cluster{number}");
        self.run("createdb", |command| command.args(["-U", USER, &name]))?;
        let directory = self.directory.path().display();
        Ok(format!("postgresql:///{name}?host={directory}&user={USER}"))
    }

    /// Terminates all connections from `cluster-server`, as a network failure would.
    pub fn end_connections(&self) -> Result<()> {
        let sql = "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity \
                   WHERE application_name LIKE 'cluster-server%'";
        self.run("psql", |command| {
            command.args(["-U", USER, "-d", "postgres", "-c", sql])
        })
        .map(drop)
    }

    /// Returns the path of the Unix socket.
    pub fn socket(&self) -> PathBuf {
        self.directory
            .path()
            .join(format!(".s.PGSQL.{}", self.port))
    }

    fn data(&self) -> PathBuf {
        self.directory.path().join("data")
    }

    fn program(&self, name: &str) -> Command {
        let mut command = unprivileged(&self.programs.join(name));
        command
            .env("PGHOST", self.directory.path())
            .env("PGPORT", self.port.to_string());
        command
    }

    /// Returns the number of transactions that a database has committed.
    pub fn transactions(&self, url: &str) -> Result<u64> {
        let sql = "SELECT xact_commit FROM pg_stat_database WHERE datname = current_database()";
        Ok(self.sql(url, sql)?.parse()?)
    }

    /// Runs SQL with `psql` and returns the rows of the last statement.
    pub fn sql(&self, url: &str, sql: &str) -> Result<String> {
        let rows = self.run("psql", |command| {
            command.args(["-At", "-d", url, "-c", sql])
        })?;
        Ok(rows.trim().to_owned())
    }

    fn run(&self, name: &str, with: impl FnOnce(&mut Command) -> &mut Command) -> Result<String> {
        let mut command = self.program(name);
        let output = with(&mut command).output();
        let output = output.with_context(|| name.to_owned())?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{name}: {stderr}");
        Ok(String::from_utf8_lossy_owned(output.stdout))
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        let _: Result<(), io::Error> = match &mut self.process {
            Some(process) => process.kill().map(drop),
            None => Ok(()),
        };
    }
}

/// A PgBouncer in front of a [`Postgres`], reached over a Unix socket.
#[derive(Debug)]
pub struct PgBouncer {
    _process: OwnedProcess,
    dir: TempDir,
}

impl PgBouncer {
    /// Starts PgBouncer with extra lines for `pgbouncer.ini`.
    pub fn start(postgres: &Postgres, settings: &str) -> Result<Self> {
        let dir = unprivileged_dir()?;
        let (upstream, own) = (postgres.dir().display(), dir.path().display());
        let file = dir.path().join("pgbouncer.ini");
        let text = format!(
            "[databases]\npostgres = host={upstream} port={} user={USER}\n\
             [pgbouncer]\nunix_socket_dir = {own}\nlisten_port = {DEFAULT_PORT}\nauth_type = any\n{settings}\n",
            postgres.port
        );
        std::fs::write(&file, text)?;
        chown_to_nobody(&file)?;
        let mut command = unprivileged(Path::new(PGBOUNCER));
        let process = OwnedProcess::spawn(command.arg("--quiet").arg(file))
            .context("cannot start PgBouncer; install `pgbouncer`")?;
        let since = Instant::now();
        while UnixStream::connect(dir.path().join(format!(".s.PGSQL.{DEFAULT_PORT}"))).is_err() {
            ensure!(since.elapsed() < START_LIMIT, "PgBouncer does not listen");
            std::thread::sleep(Duration::from_millis(20));
        }
        Ok(Self {
            _process: process,
            dir,
        })
    }

    /// Returns the pooled URL of the database `postgres`.
    pub fn url(&self) -> String {
        format!(
            "postgresql:///postgres?host={}&user={USER}",
            self.dir.path().display()
        )
    }
}

/// PostgreSQL and PgBouncer refuse to run as root.
fn unprivileged(program: &Path) -> Command {
    let mut command = Command::new(program);
    command.env_clear().current_dir("/").stdin(Stdio::null());
    if is_root() {
        command.uid(NOBODY).gid(NOBODY);
    }
    command
}

fn unprivileged_dir() -> io::Result<TempDir> {
    let dir = TempDir::with_prefix("cluster-postgres-")?;
    chown_to_nobody(dir.path())?;
    Ok(dir)
}

fn chown_to_nobody(path: &Path) -> io::Result<()> {
    match is_root() {
        true => chown(path, Some(NOBODY), Some(NOBODY)),
        false => Ok(()),
    }
}
