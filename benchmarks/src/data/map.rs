//! `cluster map` with two tabs, from input file to output file.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use testkit::artifacts::program;
use testkit::process_stat;

use super::write_items;
use crate::browser::Cluster;
use crate::report::{Figure, grouped};
use crate::setting::{KEY, Setting};

/// The baseline: a Node script that does the same mapping without a cluster.
const NODE: &str = "
const fs = require('node:fs');
const f = (item) => item.id;
const out = fs.createWriteStream(process.argv[2]);
let index = 0;
require('node:readline').createInterface({ input: fs.createReadStream(process.argv[1]) })
    .on('line', (line) => out.write(`{\"index\":${index++},\"value\":${JSON.stringify(f(JSON.parse(line)))}}\\n`))
    .on('close', () => out.end());
";

pub(super) fn run(setting: &Setting, cluster: &Cluster) -> Result<Vec<Figure>> {
    let directory = setting.directory()?;
    let [input, script, output] =
        ["items.ndjson", "id.js", "out.ndjson"].map(|name| directory.path().join(name));
    fs::write(&script, "export default (item) => item.id")?;
    let count = setting.pick(1_000_000, 1_000);
    write_items(&input, count / 10)?;
    seconds(&mut map(cluster, &script, &input, &output)?)?;
    write_items(&input, count)?;
    let (mut plain, mut ours) = (Vec::new(), Vec::new());
    for _ in 0..setting.pick(3, 1) {
        let mut node = Command::new("node");
        node.args(["--eval", NODE, "--"]).args([&input, &output]);
        plain.push(count as f64 / seconds(&mut node)?);
        check(&output, count)?;
        ours.push(count as f64 / seconds(&mut map(cluster, &script, &input, &output)?)?);
        check(&output, count)?;
    }
    let label = format!("{} items of 100 bytes, file to file", grouped(count as f64));
    let rate = ours.iter().sum::<f64>() / ours.len() as f64;
    let mut figures = vec![
        Figure::baseline(format!("{label}: one Node program"), "items/s", plain),
        Figure::high(format!("{label}: two tabs"), "items/s", ours).goal(50_000.0),
    ];
    if setting.is_long {
        let count = 10 * count;
        write_items(&input, count)?;
        process_stat::reset_peak(cluster.server.id())?;
        let before = process_stat::resident_bytes(cluster.server.id())?;
        let taken = seconds(&mut map(cluster, &script, &input, &output)?)?;
        let grown = process_stat::peak_bytes(cluster.server.id())?.saturating_sub(before);
        check(&output, count)?;
        let slower = rate / (count as f64 / taken);
        figures.extend([
            Figure::low(
                "ten times as many take, of ten times as long",
                "times",
                vec![slower],
            )
            .goal(1.1),
            Figure::low(
                "meanwhile the server's memory grows by",
                "MiB",
                vec![grown as f64 / f64::from(1 << 20)],
            )
            .goal(64.0),
        ]);
    }
    Ok(figures)
}

fn map(cluster: &Cluster, script: &Path, input: &Path, output: &Path) -> Result<Command> {
    let mut command = Command::new(program("cluster")?);
    command.arg("map").arg(script);
    command.arg("--input").arg(input);
    command.arg("--output").arg(output);
    command.args(["--host", cluster.server.base(), "--client-token", KEY]);
    Ok(command)
}

/// Runs a command and returns its duration in seconds.
fn seconds(command: &mut Command) -> Result<f64> {
    let started = Instant::now();
    let output = tokio::task::block_in_place(|| command.output())?;
    let seconds = started.elapsed().as_secs_f64();
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?}: {stderr}");
    Ok(seconds)
}

/// Checks the number of output lines, and the last result.
fn check(output: &Path, count: u64) -> Result<()> {
    let text = fs::read_to_string(output)?;
    let last = text.lines().last().context("results")?;
    let expected = format!(r#"{{"index":{0},"value":{0}}}"#, count - 1);
    ensure!(last == expected, "{last} instead of {expected}");
    ensure!(text.lines().count() as u64 == count, "not a line an item");
    Ok(())
}
