//! The README's script, and the manual's first command for each kind of work, on a real tab.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use testkit::artifacts;

use crate::cluster::{Cluster, JOB_LIMIT, KEY};

const README: &str = include_str!("../../../../README.md");
const INDEX: &str = include_str!("../../../../docs/README.md");

#[tokio::test(flavor = "multi_thread")]
async fn examples_run_without_a_warning() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    symlink(
        artifacts::root().join("examples"),
        directory.path().join("examples"),
    )?;
    let programs = [
        artifacts::program("cluster")?.with_file_name(""),
        artifacts::python_client_directory(&artifacts::target_dir()?).join("bin"),
    ];
    // The script computes for a minute, and is left to the slow test.
    for line in commands()?.into_iter().skip(1) {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &line]).current_dir(&directory);
        shell.env("PATH", std::env::join_paths(&programs)?);
        shell.env("XDG_CACHE_HOME", directory.path());
        shell.env("PYTHONPATH", artifacts::root().join("clients/python/src"));
        shell
            .env("CLUSTER_HOST", net.server.base())
            .env("CLIENT_API_KEY", KEY);
        let output = tokio::task::spawn_blocking(move || quiet_output(shell)).await??;
        if line.starts_with("python3 -c") {
            assert_eq!(output, "[1, 2]\n");
        }
    }
    net.close().await
}

#[test]
fn script_is_shown_as_it_is() -> Result<()> {
    let script = fs::read_to_string(artifacts::root().join("examples/primes.py"))?;
    ensure!(script.ends_with(block("python")?), "{script}");
    Ok(())
}

mod slow {
    use super::*;
    use crate::tutorial::{DEMO, built_clone, pattern, shell};
    use crate::up::Up;

    #[test]
    fn set_up_works_in_a_new_environment() -> Result<()> {
        let clone = built_clone()?;
        let mut up = Up::start(shell(clone.path(), DEMO)?)?;
        let (set_up, commands) = (block("sh")?, commands()?);
        ensure!(set_up.contains(&commands[0]), "{set_up}");
        let script = format!("exec 2>&1\n{set_up}cluster jobs\n{}", commands[1]);
        let output = shell(clone.path(), &script)?.output()?;
        let printed = String::from_utf8(output.stdout)?;
        ensure!(
            output.status.success() && !has_warning(&printed),
            "{printed}"
        );
        let shown = pattern(&format!("…{}[1, 2]\n…", block("text")?))?;
        ensure!(shown.is_match(&printed), "{printed}");
        ensure!(up.process.stop(JOB_LIMIT)?.success());
        Ok(())
    }
}

/// Returns the README's code block of this language from its section "Run something".
fn block(language: &str) -> Result<&'static str> {
    let mut sections = README.split("\n## ");
    let section = sections.find(|it| it.starts_with("Run something"));
    let mut parts = section.context("no such section")?.split("```");
    let block = parts.find_map(|it| it.strip_prefix(language)?.strip_prefix('\n'));
    block.with_context(|| format!("no {language} block"))
}

/// Returns the commands of the index's first table as lines for the shell. A notebook prints the value of its cell.
fn commands() -> Result<Vec<String>> {
    let (introduction, _) = INDEX.split_once("\n## ").context("no sections")?;
    let cells = introduction
        .lines()
        .filter_map(|row| row.split(" | ").nth(1)?.strip_circumfix('`', '`'));
    let commands = Vec::from_iter(cells.map(|cell| match cell.split_once("; ") {
        Some((import, value)) => format!("python3 -c '{import}; print({value})'"),
        None => cell.to_owned(),
    }));
    ensure!(commands.len() == 4, "{commands:?}");
    Ok(commands)
}

/// Returns the standard output of a command that must succeed without a warning.
fn quiet_output(mut command: Command) -> Result<String> {
    let output = command.output()?;
    let stderr = String::from_utf8(output.stderr)?;
    ensure!(
        output.status.success() && !has_warning(&stderr),
        "{:?}: {stderr}",
        command.get_args()
    );
    Ok(String::from_utf8(output.stdout)?)
}

fn has_warning(output: &str) -> bool {
    ["Warning", "Differs", "Note:"]
        .iter()
        .any(|it| output.contains(it))
}
