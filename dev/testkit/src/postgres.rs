//! A PostgreSQL server of a test's own, reached over a socket in its folder, and gone with it.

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
/// It does not run as root. Nobody has this id.
const NOBODY: u32 = 65534;
const DEFAULT_PORT: u16 = 5432;
/// The folder of a standby.
const STANDBY: &str = "standby";
/// Whom it lets in.
pub const USER: &str = "cluster";

const ADMIN: &str = "user=cluster dbname=postgres";

/// A server with databases of its own.
#[derive(Debug)]
pub struct Postgres {
    programs: PathBuf,
    folder: TempDir,
    process: Option<OwnedProcess>,
    databases: AtomicU32,
    port: u16,
    /// What it has written outlives a power cut, which takes time.
    is_durable: bool,
}

impl Postgres {
    /// Starts a server.
    ///
    /// # Panics
    /// PostgreSQL is not installed, or does not start.
    pub fn start() -> Self {
        let programs =
            postgres_programs().expect("this test needs PostgreSQL: install `postgresql`");
        Self::start_with(programs, false).expect("PostgreSQL starts")
    }

    /// As [`Self::start`], but each commit is on the disk, as in production. `None` if PostgreSQL is not installed.
    ///
    /// # Panics
    /// It does not start.
    pub fn start_durable() -> Option<Self> {
        let programs = postgres_programs()?;
        Some(Self::start_with(programs, true).expect("PostgreSQL starts"))
    }

    fn new(programs: PathBuf, is_durable: bool) -> Result<Self> {
        let folder = unprivileged_dir()?;
        Ok(Self {
            programs,
            folder,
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
        postgres.start_again()?;
        Ok(postgres)
    }

    /// Starts it where it was.
    ///
    /// # Errors
    /// It does not listen.
    pub fn start_again(&mut self) -> Result<()> {
        self.start_again_with(&[])
    }

    /// The same with further arguments.
    ///
    /// # Errors
    /// As [`Self::start_again`].
    pub fn start_again_with(&mut self, arguments: &[&str]) -> Result<()> {
        let mut command = self.program("postgres");
        command.arg("-D").arg(self.data());
        command.arg("-k").arg(self.folder.path());
        // Whoever kills it leaves the system with what it has written.
        let fsync = format!("fsync={}", if self.is_durable { "on" } else { "off" });
        command.args(["-c", "listen_addresses=", "-c", &fsync]);
        command.args(arguments);
        command.stdout(Stdio::null()).stderr(Stdio::null());
        let mut process = OwnedProcess::spawn(&mut command)?;
        let since = Instant::now();
        while self.run("pg_isready", |command| command).is_err() {
            ensure!(since.elapsed() < START_LIMIT, "PostgreSQL does not listen");
            std::thread::sleep(Duration::from_millis(50));
            // Processes of a killed one take a moment to notice, and keep the next one out.
            if process.try_wait()?.is_some() {
                process = OwnedProcess::spawn(&mut command)?;
            }
        }
        self.process = Some(process);
        Ok(())
    }

    /// `kill -9` of all its processes.
    ///
    /// # Errors
    /// Those of ending a process.
    pub fn kill(&mut self) -> Result<()> {
        if let Some(mut process) = self.process.take() {
            process.kill()?;
        }
        Ok(())
    }

    /// Makes a standby that has all until now, and gets nothing more.
    ///
    /// # Errors
    /// It cannot be made.
    pub fn make_standby(&self) -> Result<()> {
        self.run("pg_basebackup", |command| {
            command.args(["-U", USER, "--checkpoint=fast", "--no-sync", "--pgdata"]);
            command.arg(self.folder.path().join(STANDBY))
        })
        .map(drop)
    }

    /// Kills it, and has that one take its place.
    ///
    /// # Errors
    /// There is none, or it does not start.
    pub fn fail_over(&mut self) -> Result<()> {
        self.kill()?;
        std::fs::rename(self.data(), self.folder.path().join("lost"))?;
        std::fs::rename(self.folder.path().join(STANDBY), self.data())?;
        self.start_again()
    }

    /// Restarts it on a free loopback port with further arguments, and returns the port.
    ///
    /// # Errors
    /// It does not start.
    pub fn restart_on_loopback(&mut self, arguments: &[&str]) -> Result<u16> {
        self.kill()?;
        self.port = crate::server::free_port()?;
        self.start_again_with(&[&["--listen_addresses=127.0.0.1"], arguments].concat())?;
        Ok(self.port)
    }

    /// Starts a synchronous streaming standby.
    ///
    /// # Errors
    /// It does not start.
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
    ///
    /// # Errors
    /// It is not a standby.
    pub fn promote(&self) -> Result<()> {
        self.sql(ADMIN, "SELECT pg_promote()").map(drop)
    }

    /// Changes a setting of the running server.
    ///
    /// # Errors
    /// The setting is invalid.
    pub fn set(&self, name: &str, value: &str) -> Result<()> {
        self.sql(ADMIN, &format!("ALTER SYSTEM SET {name} = '{value}'"))?;
        self.sql(ADMIN, "SELECT pg_reload_conf()").map(drop)
    }

    /// The directory of its socket and data.
    pub fn dir(&self) -> &Path {
        self.folder.path()
    }

    /// Makes a file private to the server's user, as PostgreSQL demands of keys.
    ///
    /// # Errors
    /// The file does not exist.
    pub fn take_over(&self, file: &Path) -> io::Result<()> {
        std::fs::set_permissions(file, std::fs::Permissions::from_mode(0o600))?;
        give_away(file)
    }

    /// Makes a database, and gives its address.
    ///
    /// # Errors
    /// It cannot be made.
    pub fn create_database(&self) -> Result<String> {
        let number = self.databases.fetch_add(1, Ordering::Relaxed);
        let name = format!("cluster{number}");
        self.run("createdb", |command| command.args(["-U", USER, &name]))?;
        let folder = self.folder.path().display();
        Ok(format!("postgresql:///{name}?host={folder}&user={USER}"))
    }

    /// Ends all connections of servers, as a broken network does.
    ///
    /// # Errors
    /// It does not answer.
    pub fn end_connections(&self) -> Result<()> {
        let sql = "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity \
                   WHERE application_name LIKE 'cluster-server%'";
        self.run("psql", |command| {
            command.args(["-U", USER, "-d", "postgres", "-c", sql])
        })
        .map(drop)
    }

    /// Where it listens.
    pub fn socket(&self) -> PathBuf {
        self.folder.path().join(format!(".s.PGSQL.{}", self.port))
    }

    fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    fn program(&self, name: &str) -> Command {
        let mut command = unprivileged(&self.programs.join(name));
        command
            .env("PGHOST", self.folder.path())
            .env("PGPORT", self.port.to_string());
        command
    }

    /// How many transactions a database has committed.
    ///
    /// # Errors
    /// It does not answer.
    pub fn transactions(&self, url: &str) -> Result<u64> {
        let sql = "SELECT xact_commit FROM pg_stat_database WHERE datname = current_database()";
        Ok(self.sql(url, sql)?.parse()?)
    }

    /// Runs SQL with `psql` and returns the rows of the last statement.
    ///
    /// # Errors
    /// A statement fails.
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
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{name}: {said}");
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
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
    /// Starts one with further lines of `pgbouncer.ini`.
    ///
    /// # Errors
    /// It is not installed, or does not start.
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
        give_away(&file)?;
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

    /// The pooled address of the database `postgres`.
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
    give_away(dir.path())?;
    Ok(dir)
}

fn give_away(path: &Path) -> io::Result<()> {
    match is_root() {
        true => chown(path, Some(NOBODY), Some(NOBODY)),
        false => Ok(()),
    }
}
