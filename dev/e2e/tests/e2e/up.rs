//! `cluster up` and `cluster join`: the real programs and the browser that they find, in a home directory of their own.

mod awake;
mod guides;
mod hosts;
mod https;
mod keys;
mod networks;
mod restarts;
mod senders;
mod students;
mod tunnel;
mod uploads;

use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::{PermissionsExt, chown, symlink};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use testkit::process::OwnedProcess;
use testkit::{ApiClient, BrowserKind, artifacts};

use crate::cluster::{JOB_LIMIT, KEY, setup};

const LIMIT: Duration = Duration::from_secs(60);
const NOBODY: u32 = 65_534;

/// An empty home directory for one test user.
struct Home(TempDir);

/// A running `cluster up`, and what it has printed as far as that was read.
pub(crate) struct Up {
    pub(crate) process: OwnedProcess,
    pub(crate) printed: String,
    lines: mpsc::Receiver<String>,
}

impl Up {
    pub(crate) fn start(mut command: Command) -> Result<Self> {
        let (output, writer) = std::io::pipe()?;
        command.stdout(writer.try_clone()?).stderr(writer);
        let process = OwnedProcess::spawn(command.stdin(Stdio::null()))?;
        drop(command);
        let (sender, lines) = mpsc::channel();
        thread::spawn(move || {
            let mut output = BufReader::new(output).lines().map_while(Result::ok);
            output.try_for_each(|line| sender.send(line))
        });
        let mut up = Self {
            process,
            printed: String::new(),
            lines,
        };
        up.read_until("Ready.")?;
        Ok(up)
    }

    /// Returns the next line that contains `text`.
    fn read_until(&mut self, text: &str) -> Result<String> {
        loop {
            let line = self.lines.recv_timeout(JOB_LIMIT);
            let line = line.with_context(|| format!("no {text:?} after: {}", self.printed))?;
            self.printed += &format!("{line}\n");
            if line.contains(text) {
                return Ok(line);
            }
        }
    }

    /// Stops the cluster, and returns all that it has printed.
    fn stop(mut self) -> Result<String> {
        ensure!(self.process.stop(LIMIT)?.success(), "{}", self.printed);
        Ok(self
            .lines
            .iter()
            .fold(self.printed, |all, line| all + &line + "\n"))
    }

    fn api(&self) -> ApiClient {
        ApiClient::new(self.host(), self.after("#key="))
    }

    /// Returns the printed word that follows `label`.
    pub(crate) fn after(&self, label: &str) -> &str {
        let (_, rest) = self.printed.split_once(label).expect(&self.printed);
        rest.split_whitespace().next().unwrap()
    }

    pub(crate) fn host(&self) -> &str {
        self.after("Dashboard:").split("/client").next().unwrap()
    }
}

impl Home {
    fn new() -> Result<Self> {
        Ok(Self(tempfile::tempdir()?))
    }

    fn at(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    fn command(&self, words: &str) -> Command {
        self.command_of(artifacts::program("cluster").unwrap(), words)
    }

    fn command_of(&self, program: PathBuf, words: &str) -> Command {
        let mut command = Command::new(program);
        command.args(words.split(' ')).current_dir(self.0.path());
        command.env_clear().env("HOME", self.0.path());
        for name in ["PATH", "CHROMIUM"] {
            command.envs(std::env::var_os(name).map(|value| (name, value)));
        }
        command
            .env("CLUSTER_LOCAL_ONLY", "1")
            .env("CLUSTER_ALLOW_SLEEP", "1")
            .env("PYTHON_PACKAGES_URL", "off");
        command
    }

    /// Returns a `PATH` on which the programs in this home's `bin` come first.
    fn path_with_bin(&self) -> Result<String> {
        Ok(format!(
            "{}:{}",
            self.at("bin").display(),
            std::env::var("PATH")?
        ))
    }

    /// Runs a command that must succeed, and returns its standard output.
    fn run(&self, words: &str) -> String {
        succeeded(self.command(words).output().unwrap())
    }

    /// Runs a command that must fail, and returns its standard error.
    fn fails(&self, words: &str) -> String {
        let output = self.command(words).output().unwrap();
        assert!(!output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    }

    /// Returns the PIDs and command lines of the processes that run in this home directory.
    fn processes(&self) -> Vec<(i32, String)> {
        let all = fs::read_dir("/proc").unwrap().flatten();
        let is_here = |cwd: PathBuf| cwd.starts_with(self.0.path());
        let here = all.filter(|it| fs::read_link(it.path().join("cwd")).is_ok_and(is_here));
        let described = here.filter_map(|it| {
            let line = fs::read_to_string(it.path().join("cmdline")).ok()?;
            Some((it.file_name().to_str()?.parse().ok()?, line))
        });
        described.collect()
    }

    fn assert_no_process_stays(&self) {
        let deadline = Instant::now() + LIMIT;
        while !self.processes().is_empty() && Instant::now() < deadline {
            thread::sleep(Duration::from_millis(50));
        }
        assert_eq!(self.processes(), []);
    }
}

pub(crate) fn succeeded(output: Output) -> String {
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn commands_find_local_cluster_and_jobs_survive_restart() -> Result<()> {
    let home = Home::new()?;
    // Settings of the user's own project, which are not meant for this server.
    fs::write(home.at(".env"), "BASE_PATH=/shop\n")?;
    symlink(artifacts::program("cluster")?, home.at("cluster"))?;
    let mut command = home.command_of("./cluster".into(), "up");
    command.envs([
        ("DATABASE_URL", "mysql:shop"),
        ("PORT", "many"),
        ("PUBLIC_URL", "/shop"),
        ("LOG_FORMAT", "%s"),
    ]);
    let mut up = Up::start(command)?;
    assert!(!up.printed.contains("press Start"), "{}", up.printed);
    assert!(!up.host().contains("shop"), "{}", up.printed);
    assert!(home.run("submit --a 2 --b 40").contains("42"));
    let (_, hint) = up.printed.split_once("try `").expect(&up.printed);
    let mut pasted = home.command_of("/bin/sh".into(), "-c");
    pasted.args(hint.split('`').next()).env("PATH", "");
    assert!(succeeded(pasted.current_dir("/").output()?).contains("42"));
    let published = home.at(".local/share/cluster/local.json");
    assert_eq!(published.metadata()?.permissions().mode() & 0o777, 0o600);
    assert!(home.fails("up").contains("already running on port"));

    assert!(up.process.stop(LIMIT)?.success());
    home.assert_no_process_stays();
    assert!(!published.exists());
    assert!(home.fails("jobs").contains("Start it with `cluster up`"));

    let again = Up::start(home.command("up --no-worker"))?;
    assert_eq!(again.after("Dashboard:"), up.after("Dashboard:"));
    assert!(home.run("jobs").contains("done"));
    Ok(())
}

#[test]
fn falls_back_to_next_browser_and_kill_leaves_no_process() -> Result<()> {
    let home = Home::new()?;
    fs::create_dir(home.at("bin"))?;
    symlink("/bin/false", home.at("bin/chromium"))?;
    let browser = BrowserKind::Chromium.find().context("Chromium")?;
    symlink(browser, home.at("bin/chromium-browser"))?;
    let mut command = home.command("up");
    command
        .env("PATH", home.path_with_bin()?)
        .env_remove("CHROMIUM");
    let mut up = Up::start(command)?;
    assert!(home.run("submit --a 1 --b 2").contains('3'));
    let is_browser = |(_, line): &(i32, String)| line.contains("--user-data-dir");
    assert!(home.processes().iter().any(is_browser));

    up.process.child_mut().kill()?;
    home.assert_no_process_stays();
    assert!(home.fails("jobs").contains("Start it with `cluster up`"));
    Ok(())
}

#[test]
fn killed_browser_is_restarted() -> Result<()> {
    let home = Home::new()?;
    let _up = Up::start(home.command("up --threads 1"))?;
    let mut browser = home.processes();
    browser.retain(|(_, line)| line.contains("--user-data-dir"));
    assert_ne!(browser, []);
    for (id, _) in browser {
        // A child process may have exited already.
        let _ = kill_process(Pid::from_raw(id).unwrap(), Signal::KILL);
    }
    let printed = home.run("submit --a 2 --b 40 --timeout-ms 90000");
    assert!(printed.contains("Result: 42"), "{printed}");
    Ok(())
}

#[test]
fn without_a_browser_up_prints_a_link_for_cluster_join() -> Result<()> {
    let home = Home::new()?;
    let mut command = home.command("up");
    command.env("CHROMIUM", "/bin/false");
    let up = Up::start(command)?;
    let said = "No worker was started on this machine. Cannot use /bin/false";
    assert!(up.printed.contains(said), "{}", up.printed);

    let volunteer = Home::new()?;
    let program = volunteer.at("cluster");
    fs::copy(artifacts::program("cluster")?, &program)?;
    let mut join = volunteer.command_of(program, &format!("join {}", up.after("machine, open")));
    if devenv::is_root() {
        chown(volunteer.at(""), Some(NOBODY), Some(NOBODY))?;
        join.uid(NOBODY).gid(NOBODY);
    }
    let mut join = OwnedProcess::spawn(&mut join)?;
    assert!(home.run("submit --a 2 --b 40").contains("42"));
    assert!(join.stop(LIMIT)?.success());
    volunteer.assert_no_process_stays();
    Ok(())
}

#[test]
fn saved_login_and_local_cluster_need_a_choice() -> Result<()> {
    let (home, data) = (Home::new()?, tempfile::tempdir()?);
    let other = setup(&data)?.start()?;
    let job = other.api().add(1, 2)?;
    home.run(&format!(
        "login --host {} --client-token {KEY}",
        other.base()
    ));
    let login = fs::read(home.at(".config/cluster/login.json"))?;

    let up = Up::start(home.command("up --no-worker"))?;
    let note = format!("--host {} or --host {}", up.host(), other.base());
    assert!(up.printed.contains(&note), "{}", up.printed);
    assert!(home.fails("jobs").contains(&note));
    assert!(
        home.run(&format!("jobs --host {}", other.base()))
            .contains(&job)
    );
    assert!(
        !home
            .run(&format!("jobs --host {}", up.host()))
            .contains(&job)
    );
    assert_eq!(fs::read(home.at(".config/cluster/login.json"))?, login);

    let second = Up::start(home.command("up --no-worker --data-dir second"))?;
    assert!(second.printed.contains("use your other local cluster"));
    Ok(())
}

#[test]
fn server_startup_failure_is_reported() -> Result<()> {
    let home = Home::new()?;
    let taken = std::net::TcpListener::bind("127.0.0.1:0")?;
    let port = taken.local_addr()?.port();
    let error = home.fails(&format!("up --port {port}"));
    assert!(error.contains(&format!("Port {port} is in use")), "{error}");
    let error = home.fails("up -- --reclaim-sec soon");
    assert!(error.contains("RECLAIM_SEC"), "{error}");
    // The data directory's own settings also override the defaults that `cluster up` chooses.
    fs::create_dir(home.at("own"))?;
    fs::write(home.at("own/.env"), "RECLAIM_SEC=soon\n")?;
    let error = home.fails("up --data-dir own");
    assert!(error.contains("RECLAIM_SEC"), "{error}");
    fs::write(home.at("file"), "")?;
    let error = home.fails("up --data-dir file/data");
    assert!(error.contains("Choose another with --data-dir"), "{error}");
    Ok(())
}
