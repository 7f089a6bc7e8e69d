//! The Windows programs under Wine, with tabs of the Linux browser.

use std::fs;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::Result;
use testkit::ports::free_port;
use testkit::process::OwnedProcess;
use testkit::{Browser, BrowserKind, WorkerTab, artifacts};

use crate::cluster::{Cluster, JOB_LIMIT, KEY};
use crate::up::{Up, succeeded};
use crate::wine::{Wine, windows_path};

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
    let wine = Wine::for_rust_programs()?;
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
    let wine = Wine::for_rust_programs()?;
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

mod windows_python {
    use super::*;

    const SCRIPT: &str = "import pathlib, sys
from cluster_client import LocalCluster
settings = {'ASSETS_DIR': sys.argv[1], 'PYTHON_PACKAGES_URL': 'off'}
with LocalCluster(local_only=True, data_dir='data', settings=settings) as local:
    pathlib.Path('link').write_text(local.local_invite_url)
    found = local.submit(lambda: (sys.platform, str(pathlib.Path('a/b')))).result()
assert found == ('emscripten', str(pathlib.Path('a/b'))), found
";

    #[tokio::test(flavor = "multi_thread")]
    async fn local_cluster_computes_and_stops_under_wine() -> Result<()> {
        let wine = Wine::for_rust_programs()?;
        wine.add_secrets(&wine.at("data"))?;
        fs::write(wine.at("script.py"), SCRIPT)?;
        let programs = artifacts::windows_program("cluster")?.with_file_name("");
        let mut python = wine.python(Some(programs))?;
        let mut python = OwnedProcess::spawn(python.arg("script.py").arg(pages()))?;
        let read_link = || fs::read_to_string(wine.at("link")).unwrap_or_default();
        wait_until("the cluster starts", || !read_link().is_empty());
        let link = read_link();
        let browser = Browser::launch(BrowserKind::Chromium).await?;
        let _tab = WorkerTab::join(&browser, &link).await?;
        assert!(python.wait_for(JOB_LIMIT)?.is_some_and(|it| it.success()));
        let address = link.split('/').nth(2).unwrap();
        wait_until("the server ends", || TcpStream::connect(address).is_err());
        browser.close().await
    }
}
