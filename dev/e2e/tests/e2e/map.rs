//! `cluster map` from file to file with real tabs, including loss of server, tab and page during the run.

use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use testkit::ServerSetup;

use crate::cluster::{AWAY, Cluster, JOB_LIMIT};
use crate::command_line::command_at;

/// A program that is slow enough for the disruptions to occur in mid-job.
const SCORE: &str = "\
export default (item, job) => {
  if (item.city === 'Nowhere') throw new RangeError(`no such city: ${item.id}`);
  let score = 0;
  for (let i = 0; i < job.args.rounds; i += 1) score = (score * 31 + item.price * i) % 1e9;
  return { score, zip: item.zip };
};
";

/// Writes a customer table as a spreadsheet would export it.
fn customers(directory: &Path, count: usize) -> Result<PathBuf> {
    let mut text = String::from("id;zip;price;city\r\n");
    for id in 0..count {
        let city = if id % 1000 == 17 { "Nowhere" } else { "Köln" };
        write!(text, "{id};{:05};{};{city}\r\n", id % 99_999, id % 7)?;
    }
    let file = directory.join("customers.csv");
    fs::write(&file, text)?;
    Ok(file)
}

fn path(path: &Path) -> Result<&str> {
    path.to_str().context("a path of a test is UTF-8")
}

#[tokio::test(flavor = "multi_thread")]
async fn map_output_is_identical_after_server_and_tab_loss() -> Result<()> {
    const ITEMS: usize = 20_000;
    let settings = |setup: ServerSetup| setup.env("RECLAIM_SEC", "1");
    let mut net = Cluster::start_with(settings).await?;
    let [first, second] = net.join_two().await?;
    let directory = tempfile::tempdir()?;
    let input = customers(directory.path(), ITEMS)?;
    let script = directory.path().join("score.js");
    fs::write(&script, SCORE)?;
    let server = net.server.base().to_owned();
    let map = async |output: &Path| {
        let arguments = [
            "map",
            path(&script)?,
            "--input",
            path(&input)?,
            "--output",
            path(output)?,
            "--arg",
            "rounds=20000",
        ];
        let ran = command_at(&server, &arguments).await?;
        // Some items fail on purpose.
        ensure!(ran.code == Some(4), "{:?} {}", ran.code, ran.stderr);
        ensure!(ran.stderr.contains("no such city: 17"), "{}", ran.stderr);
        fs::read_to_string(output).context("the output")
    };
    let quiet = map(&directory.path().join("quiet.csv")).await?;
    let lines: Vec<&str> = quiet.lines().collect();
    assert_eq!(lines.len(), ITEMS + 1);
    assert_eq!(lines[0], "id,zip,price,city,score,error");
    assert!(lines[1].starts_with("0,00000,0,Köln,0,"), "{}", lines[1]);
    assert_eq!(
        lines[18],
        "17,00017,3,Nowhere,,RangeError: no such city: 17"
    );

    let disturb = async {
        let job = newest_job(&net).await?;
        net.api().completed(&job, 1000, JOB_LIMIT).await?;
        net.server.kill()?;
        net.server.restart()?;
        net.api().joined(2, JOB_LIMIT).await?;
        first.close().await?;
        second.page().reload().await?;
        let third = net.join().await?;
        Ok([second, third])
    };
    let disturbed = directory.path().join("disturbed.csv");
    let (disturbed, tabs) = tokio::try_join!(map(&disturbed), disturb)?;
    assert!(
        disturbed == quiet,
        "not byte for byte what a quiet run gives"
    );
    tabs.iter().try_for_each(|tab| tab.check_console(AWAY))?;
    net.close().await
}

async fn newest_job(net: &Cluster) -> Result<String> {
    for _ in 0..600 {
        let jobs = net.api().get("/api/jobs?status=unfinished")?.body;
        if let Some(job) = jobs["jobs"][0]["jobId"].as_str() {
            return Ok(job.to_owned());
        }
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    anyhow::bail!("no job was submitted")
}
