//! The Windows programs under Wine, with tabs of the Linux browser.

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tempfile::TempDir;
use testkit::ports::free_port;
use testkit::process::OwnedProcess;
use testkit::{Browser, BrowserKind, WorkerTab, artifacts};

use crate::cluster::{Cluster, JOB_LIMIT, KEY};
use crate::up::{Up, succeeded};

/// Rust's standard library imports this function of Windows 10, which Wine has had only since version 8.12.
const PROCESS_PRNG: &str = "#include <windows.h>
#include <ntsecapi.h>
__declspec(dllexport) BOOL WINAPI ProcessPrng(PBYTE data, SIZE_T length) { return RtlGenRandom(data, length); }
";

/// A private Wine prefix. Dropping it kills its processes.
struct Wine(TempDir);

impl Wine {
    fn new() -> Result<Self> {
        let wine = Self(tempfile::tempdir()?);
        let mut boot = wine.unix("wine");
        // Wine's services inherit these streams, and would keep pipes open.
        boot.stdout(Stdio::null()).stderr(Stdio::null());
        ensure!(boot.arg("wineboot").status()?.success(), "wineboot failed");
        let library = wine.at("prefix/drive_c/windows/system32/bcryptprimitives.dll");
        if !library.exists() {
            fs::write(wine.at("prng.c"), PROCESS_PRNG)?;
            let mut compiler = wine.unix("x86_64-w64-mingw32-gcc");
            succeeded(
                compiler
                    .args(["-shared", "prng.c", "-o"])
                    .arg(library)
                    .output()?,
            );
        }
        Ok(wine)
    }

    fn at(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    fn variables(&self) -> [(&'static str, PathBuf); 5] {
        [
            ("HOME", self.at("")),
            ("LANG", "C.UTF-8".into()),
            ("WINEPREFIX", self.at("prefix")),
            ("WINEDEBUG", "-all".into()),
            // Wine would offer to download .NET and a browser engine.
            ("WINEDLLOVERRIDES", "mscoree,mshtml=".into()),
        ]
    }

    fn unix(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.env_clear().envs(self.variables());
        command.envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        command.current_dir(self.0.path()).stdin(Stdio::null());
        command
    }

    fn command(&self, program: &str, words: &str) -> Result<Command> {
        let mut command = self.unix("wine");
        command.arg(artifacts::windows_program(program)?);
        command.args(words.split(' '));
        command.env("PYTHON_PACKAGES_URL", "off");
        Ok(command)
    }

    /// Saves secrets from the Linux server, because an unoptimised build takes minutes to generate an RSA key.
    fn add_secrets(&self, data_dir: &Path) -> Result<()> {
        let mut generate = Command::new(artifacts::program("cluster-server")?);
        let secrets = succeeded(generate.arg("gen-secrets").output()?);
        fs::create_dir_all(data_dir)?;
        Ok(fs::write(data_dir.join("secrets.env"), secrets)?)
    }
}

impl Drop for Wine {
    fn drop(&mut self) {
        // Both act on this prefix alone.
        for action in ["--kill", "--wait"] {
            let _ = self.unix("wineserver").arg(action).status();
        }
    }
}

/// Wine shows the Linux file system as drive Z.
fn windows_path(path: &Path) -> String {
    format!("Z:{}", path.display()).replace('/', "\\")
}

fn pages() -> String {
    windows_path(&artifacts::root().join("dist"))
}

fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + JOB_LIMIT;
    while !holds() {
        assert!(Instant::now() < deadline, "timed out: {what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn map_survives_server_kill_and_restore_under_wine() -> Result<()> {
    const ITEMS: usize = 400;
    let wine = Wine::new()?;
    let data = wine.at("my data");
    wine.add_secrets(&data)?;
    let server = artifacts::windows_program("cluster-server")?;
    let mut cluster = Cluster::start_with(|setup| {
        let variables = wine.variables().into_iter();
        let setup = variables.fold(setup, |setup, (name, value)| setup.env(name, value));
        (setup.binary("wine".into()).arg(server))
            .env("DATA_DIR", windows_path(&data))
            .env("ASSETS_DIR", pages())
            .env("LOG_LEVEL", "info")
            .env("RECLAIM_SEC", "1")
    })
    .await?;
    let _tab = cluster.join().await?;
    let base = cluster.server.base().to_owned();
    let client = |words: &str| {
        let mut command = wine.command("cluster", words).unwrap();
        command
            .env("CLUSTER_HOST", &base)
            .env("CLIENT_API_KEY", KEY);
        command
    };
    let rows = |row: fn(usize) -> String| (0..ITEMS).map(row).collect::<String>();
    fs::write(
        wine.at("n.csv"),
        format!("n\r\n{}", rows(|n| format!("{n}\r\n"))),
    )?;
    let program = "export default async (row) => {
        await new Promise((done) => setTimeout(done, 20));
        return { square: row.n * row.n };
    };";
    fs::write(wine.at("square.js"), program)?;

    let mut map = OwnedProcess::spawn(&mut client("map square.js --input n.csv --output out.csv"))?;
    let job = || cluster.api().get("/api/jobs").unwrap().body["jobs"][0].clone();
    wait_until("progress", || {
        job()["task"]["shards"]["completed"].as_u64() > Some(0)
    });
    let job = job();
    assert_eq!(job["status"], "running", "{job}");
    cluster.server.kill()?;
    cluster.server.restart()?;
    assert!(map.wait_for(JOB_LIMIT)?.is_some_and(|it| it.success()));
    let table = |name: &str| fs::read_to_string(wine.at(name)).unwrap().replace('\r', "");
    let expected = format!("n,square\n{}", rows(|n| format!("{n},{}\n", n * n)));
    assert_eq!(table("out.csv"), expected);

    let maintain = |words: &str| {
        let mut command = wine.command("cluster-server", words).unwrap();
        succeeded(
            command
                .env("DATA_DIR", windows_path(&data))
                .output()
                .unwrap(),
        )
    };
    maintain("backup copy.db");
    cluster.server.kill()?;
    maintain("restore copy.db");
    cluster.server.restart()?;
    let id = job["jobId"].as_str().unwrap();
    succeeded(client(&format!("results {id} --output again.csv")).output()?);
    assert_eq!(table("again.csv"), expected);
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_up_maps_and_leaves_no_children_under_wine() -> Result<()> {
    let wine = Wine::new()?;
    wine.add_secrets(&wine.at("data"))?;
    let mut command = wine.command("cluster", "up --local-only --data-dir data -- --assets-dir")?;
    command.arg(pages());
    let mut up = Up::start(command)?;
    assert!(
        up.printed.contains("Chromium, Chrome or Edge"),
        "{}",
        up.printed
    );
    let link = up.after("machine, open").to_owned();
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let _tab = WorkerTab::join(&browser, &link).await?;

    fs::create_dir_all(wine.at("in/Köln"))?;
    fs::write(wine.at("in/Köln/a b.txt"), "quiet")?;
    let program = "export default ({ name, file }) =>
        new TextEncoder().encode(`${name} ${file.text().toUpperCase()}`);";
    fs::write(wine.at("shout.js"), program)?;
    let map = r"map .\shout.js --input .\in --output out\new --output-name {name}";
    succeeded(wine.command("cluster", map)?.output()?);
    let written = fs::read_to_string(wine.at("out/new/Köln/a b.txt"))?;
    assert_eq!(written, "Köln/a b.txt QUIET");
    browser.close().await?;

    // No Windows browser is at hand. This Edge is a script whose child, a server, shows whether it is alive.
    let port = free_port()?;
    wine.add_secrets(&wine.at("edge"))?;
    let server = windows_path(&artifacts::windows_program("cluster-server")?);
    let script = format!("\"{server}\" --host 127.0.0.1 --port {port} --data-dir edge\r\n");
    fs::write(wine.at("edge.bat"), script)?;
    let mut join = wine.command("cluster", &format!("join {link}"))?;
    join.env("CHROMIUM", windows_path(&wine.at("edge.bat")));
    let mut join = OwnedProcess::spawn(&mut join)?;
    let is_alive = || TcpStream::connect(("127.0.0.1", port)).is_ok();
    wait_until("the browser starts", is_alive);
    join.child_mut().kill()?;
    wait_until("the browser ends", || !is_alive());

    up.process.child_mut().kill()?;
    let address = up.host().trim_start_matches("http://");
    wait_until("the server ends", || TcpStream::connect(address).is_err());
    Ok(())
}
