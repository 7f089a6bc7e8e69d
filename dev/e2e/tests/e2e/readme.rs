//! The README's commands for each kind of work, on a real tab.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use testkit::artifacts;

use crate::cluster::{Cluster, JOB_LIMIT, KEY};

const README: &str = include_str!("../../../../README.md");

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
        if line.starts_with("python -c") {
            assert_eq!(output, "[1, 2]\n");
        }
    }
    net.close().await
}

mod slow {
    use super::*;
    use crate::up::Up;

    /// `cluster up` stands for the demo, which runs it after its build.
    #[test]
    fn set_up_works_in_a_new_environment() -> Result<()> {
        let clone = tempfile::tempdir()?;
        let at = |path| clone.path().join(path);
        fs::create_dir(at("target"))?;
        symlink(
            artifacts::program("cluster")?.with_file_name(""),
            at("target/debug"),
        )?;
        symlink(artifacts::root().join("clients"), at("clients"))?;
        symlink(artifacts::root().join("examples"), at("examples"))?;
        let shell = |script: &str| {
            let mut shell = Command::new("/bin/sh");
            shell.args(["-ec", script]).current_dir(&clone);
            shell
                .env_remove("CLUSTER_HOST")
                .env_remove("CLIENT_API_KEY");
            shell
                .env("XDG_CONFIG_HOME", at("config"))
                .env("XDG_DATA_HOME", at("data"));
            shell
        };
        let mut demo = shell("exec target/debug/cluster up --data-dir target/demo-data");
        demo.env("CLUSTER_LOCAL_ONLY", "1")
            .env("CLUSTER_ALLOW_SLEEP", "1")
            .env("PYTHON_PACKAGES_URL", "off");
        let mut up = Up::start(demo)?;
        let setup = section()?
            .split("```")
            .find_map(|it| it.strip_prefix("sh\n"))
            .context("no set-up")?;
        let script = format!("{setup}cluster jobs\n{}", commands()?[..2].join("\n"));
        let output = quiet_output(shell(&script))?;
        ensure!(output.ends_with("348513 primes\n[1, 2]\n"), "{output}");
        ensure!(up.process.stop(JOB_LIMIT)?.success());
        Ok(())
    }
}

fn section() -> Result<&'static str> {
    let mut sections = README.split("\n## ");
    sections
        .find(|it| it.starts_with("Run something"))
        .context("no such section")
}

/// Returns the table's commands as lines for the shell. A notebook prints the value of its cell.
fn commands() -> Result<Vec<String>> {
    let cells = section()?.lines().filter_map(|row| {
        row.split(" | ")
            .nth(1)?
            .strip_prefix('`')?
            .strip_suffix('`')
    });
    let commands = Vec::from_iter(cells.map(|cell| match cell.split_once("; ") {
        Some((import, value)) => format!("python -c '{import}; print({value})'"),
        None => cell.to_owned(),
    }));
    ensure!(commands.len() == 4, "{commands:?}");
    Ok(commands)
}

/// Returns the standard output of a command that must succeed without a warning.
fn quiet_output(mut command: Command) -> Result<String> {
    let output = command.output()?;
    let stderr = String::from_utf8(output.stderr)?;
    let has_warning = ["Warning", "Differs", "Note:"]
        .iter()
        .any(|it| stderr.contains(it));
    ensure!(
        output.status.success() && !has_warning,
        "{:?}: {stderr}",
        command.get_args()
    );
    Ok(String::from_utf8(output.stdout)?)
}
