//! `cluster map` with results of an earlier job: `--incremental`, and library files that only a later item loads.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::cluster::Cluster;
use crate::command_line::prepared;
use crate::long_shards::until;

/// `run` tells a reused result from one that was computed again.
const DRAW: &str = "export default (item) => {
    if (item === 'bad') throw new Error('no');
    const run = crypto.getRandomValues(new Uint32Array(2)).join();
    return { item, draw: Math.random(), run, n: args.n };
};";

struct Project<'n> {
    net: &'n Cluster,
    directory: TempDir,
}

impl<'n> Project<'n> {
    fn new(net: &'n Cluster, program: &str) -> Result<Self> {
        let directory = TempDir::new()?;
        let project = Self { net, directory };
        project.write("p.js", program)?;
        Ok(project)
    }

    fn write(&self, name: &str, text: &str) -> Result<()> {
        let path = self.directory.path().join(name);
        fs::create_dir_all(path.parent().unwrap_or(Path::new("")))?;
        Ok(fs::write(path, text)?)
    }

    fn read(&self, name: &str) -> Result<String> {
        Ok(fs::read_to_string(self.directory.path().join(name))?)
    }

    /// Returns the command that maps over the words of `items`.
    fn command(&self, items: &str, flags: &str) -> Result<Command> {
        self.write("in.txt", &items.replace(' ', "\n"))?;
        let line = format!("map p.js --input in.txt {flags}");
        let arguments = Vec::from_iter(line.split_whitespace());
        let mut command = prepared(self.net.server.base(), &arguments)?;
        command.current_dir(&self.directory);
        command.env("XDG_CACHE_HOME", self.directory.path().join("cache"));
        Ok(command)
    }

    /// Returns standard output and standard error.
    async fn map(&self, items: &str, flags: &str) -> Result<(String, String)> {
        let mut command = self.command(items, flags)?;
        let Output { stdout, stderr, .. } =
            tokio::task::spawn_blocking(move || command.output()).await??;
        Ok((String::from_utf8(stdout)?, String::from_utf8(stderr)?))
    }

    /// Runs with `--incremental`, expects `note`, and returns the values.
    async fn again(&self, items: &str, flags: &str, note: &str) -> Result<Vec<Value>> {
        let flags = format!("--incremental --output out.json {flags}");
        let (_, stderr) = self.map(items, &flags).await?;
        ensure!(stderr.contains(note), "no {note:?} in {stderr}");
        let lines: Vec<Value> = serde_json::from_str(&self.read("out.json")?)?;
        Ok(lines.iter().map(|line| line["value"].clone()).collect())
    }
}

async fn computes_only_new_and_failed_items(net: &Cluster) -> Result<()> {
    let project = Project::new(net, DRAW)?;
    let first = project.again("a b bad c", "", "does not exist yet").await?;
    let second = (project.again("new c a b bad", "", "Reused 3 of 5 results")).await?;
    assert_eq!(second[0]["item"], "new");
    assert_eq!(
        json!(second[1..]),
        json!([first[3], first[0], first[1], null])
    );
    let third = project.again("b new", "", "Reused 2 of 2 results").await?;
    assert_eq!(json!(third), json!([first[1], second[0]]));

    // `c` is only in the job before the subset.
    let fourth = project.again("b new c b", "", "Reused 3 of 4").await?;
    assert_eq!(fourth[2], first[3]);
    assert_ne!(fourth[3]["draw"], fourth[0]["draw"]);

    let seeded = project
        .again("b c b", "--seed 1", "Reused no results")
        .await?;
    let moved = project
        .again("c b b", "--seed 1 --arg n=1", "Reused no results")
        .await?;
    assert_ne!(moved[0]["run"], seeded[1]["run"]);
    assert_eq!(
        [1, 0, 2].map(|it| &moved[it]["draw"]),
        [0, 1, 2].map(|it| &seeded[it]["draw"])
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn incremental_map_reuses_results_or_says_why_not() -> Result<()> {
    let net = Cluster::start().await?;
    let _tabs = net.join_two().await?;
    computes_only_new_and_failed_items(&net).await?;

    let project = Project::new(&net, "return item + item + (args.n ?? '')")?;
    project.write("table", "1")?;
    project.write("out.json", "the user's own")?;
    project
        .again("a", "", "no earlier --incremental run")
        .await?;
    project.again("b", "", "every item is new").await?;
    let checked = "--redundancy quorum";
    project.again("b", checked, "were not checked").await?;
    project.again("b", checked, "Reused 1 of 1").await?;
    project.again("b", "--arg n=1", "arguments have").await?;
    project
        .again("b", "--arg n=1 --file table", "a --file has")
        .await?;
    project.write("p.js", "return item + '!'")?;
    let values = project.again("b", "", "the program has changed").await?;
    assert_eq!(values, ["b!"]);

    for items in ["b", "a b"] {
        project.map(items, "--incremental --output out.csv").await?;
    }
    assert_eq!(project.read("out.csv")?, "item,result\r\na,a!\r\nb,b!\r\n");
    project.write("p.js", "return item + index")?;
    project
        .again("a b c", "", "the program has changed")
        .await?;
    let values = project.again("b a c", "", "Reused 1 of 3").await?;
    assert_eq!(values, ["b0", "a1", "c2"]);
    let (_, stderr) = project.map("a", "--incremental").await?;
    assert!(stderr.contains("--incremental needs --output"), "{stderr}");
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_run_is_reused_and_stale_or_edited_files_are_named() -> Result<()> {
    let net = Cluster::start().await?;
    let project = Project::new(&net, "return item + item")?;
    let flags = "--incremental --output out --output-name {}.txt";
    let mut killed = project.command("a b", flags)?.spawn()?;
    let records = project.directory.path().join("cache/cluster/incremental");
    let is_record = |it: fs::DirEntry| it.file_name().len() == 64;
    let recorded =
        until(|| Ok(fs::read_dir(&records).is_ok_and(|it| it.flatten().any(is_record)))).await;
    killed.kill()?;
    killed.wait()?;
    recorded?;
    let _tab = net.join().await?;
    let (_, stderr) = project.map("a b c", flags).await?;
    assert!(stderr.contains("Reused 2 of 3"), "{stderr}");

    project.write("out/a.txt", "edited")?;
    let (_, stderr) = project.map("a c", flags).await?;
    for note in ["edits are in out/a.txt.old\n", "this run's: out/b.txt\n"] {
        assert!(stderr.contains(note), "{stderr}");
    }
    assert_eq!(
        [project.read("out/a.txt")?, project.read("out/a.txt.old")?],
        ["aa", "edited"]
    );

    // An earlier release recorded no runtime for JavaScript.
    for record in fs::read_dir(&records)?.flatten() {
        let text = fs::read_to_string(record.path())?;
        fs::write(record.path(), text.replace(r#""runtime":"#, r#""other":"#))?;
    }
    let (_, stderr) = project.map("a c", flags).await?;
    assert!(stderr.contains("runtime for this language"), "{stderr}");
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn library_file_of_a_later_item_is_added_and_own_file_is_not() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    // Like many libraries, this one remembers a failed load.
    let program = "const loads = (globalThis.loads ??= {});
        const path = item === 'own' ? 'own.txt' : `node_modules/maps/${item}.txt`;
        return (loads[path] ??= fetch(path).then((it) => (it.ok ? it.text() : 'missing')));";
    let project = Project::new(&net, program)?;
    project.write("own.txt", "private")?;
    for name in ["a", "b", "c", "d"] {
        project.write(&format!("node_modules/maps/{name}.txt"), &name.repeat(2))?;
    }
    let (stdout, stderr) = project.map("a own b b c", "").await?;
    let lines = stdout.lines().map(serde_json::from_str::<Value>);
    let values = lines.map(|line| Ok(line?["value"].clone()));
    let values = values.collect::<Result<Vec<_>>>()?;
    assert_eq!(values, ["aa", "missing", "bb", "bb", "cc"], "{stderr}");
    assert!(stderr.contains("Reused 2 of 5 results"), "{stderr}");
    assert!(project.read("p.js.lock")?.contains("maps/c.txt"));

    let (_, stderr) = project.map("c d", "--output out.csv").await?;
    assert_eq!(project.read("out.csv")?, "item,result\r\nc,cc\r\nd,dd\r\n");
    assert!(stderr.contains("Reused 1 of 2 results"), "{stderr}");
    net.close().await
}

mod postgres {
    use testkit::postgres::Postgres;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn incremental_map_reuses_results() -> Result<()> {
        let postgres = Postgres::start();
        let url = postgres.create_database()?;
        let net = Cluster::start_with(|setup| setup.env("DATABASE_URL", &url)).await?;
        let _tab = net.join().await?;
        computes_only_new_and_failed_items(&net).await?;
        net.close().await
    }
}
