//! The README's Python example and its commands for the `examples/` directory, on a real tab with NumPy.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use testkit::{PackageMirror, artifacts};

use crate::cluster::{Cluster, JOB_LIMIT, KEY};

const README: &str = include_str!("../../../../README.md");
const INTERVAL: &str = "[3.28291667 4.95      ]\n";

#[tokio::test(flavor = "multi_thread")]
async fn examples_run_without_a_warning() -> Result<()> {
    let mirror = PackageMirror::scientific()?;
    let net = Cluster::start_with(|setup| mirror.used_by(setup)).await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    symlink(
        artifacts::root().join("examples"),
        directory.path().join("examples"),
    )?;
    fs::write(
        directory.path().join("bootstrap.py"),
        python_block("python\n")?,
    )?;
    let programs = [
        artifacts::program("cluster")?.with_file_name(""),
        artifacts::python_client_directory(&artifacts::target_dir()?).join("bin"),
    ];
    let commands = README.lines().filter(|it| {
        ["cluster map examples/", "cluster run examples/"]
            .iter()
            .any(|start| it.starts_with(start))
    });
    ensure!(commands.clone().count() > 0, "the README has no commands");
    for line in ["python bootstrap.py"].into_iter().chain(commands) {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", line]).current_dir(&directory);
        shell.env("PATH", std::env::join_paths(&programs)?);
        shell.env("PYTHONPATH", artifacts::root().join("clients/python/src"));
        shell
            .env("CLUSTER_HOST", net.server.base())
            .env("CLIENT_API_KEY", KEY);
        let output = tokio::task::spawn_blocking(move || quiet_output(shell)).await??;
        if line.starts_with("python") {
            assert_eq!(output, INTERVAL);
        }
    }
    net.close().await
}

mod slow {
    use super::*;
    use crate::up::Up;

    /// `cluster up` stands for the demo, which runs it after its build.
    #[test]
    fn python_section_works_in_a_new_environment() -> Result<()> {
        let (clone, mirror) = (tempfile::tempdir()?, PackageMirror::scientific()?);
        let at = |path| clone.path().join(path);
        fs::create_dir(at("target"))?;
        symlink(
            artifacts::program("cluster")?.with_file_name(""),
            at("target/debug"),
        )?;
        symlink(artifacts::root().join("clients"), at("clients"))?;
        fs::write(at("bootstrap.py"), python_block("python\n")?)?;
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
            .env("PYTHON_PACKAGES_URL", mirror.url())
            .env("PYTHON_PACKAGES_LOCK", mirror.lock());
        let mut up = Up::start(demo)?;
        let script = format!("{}cluster jobs\npython bootstrap.py", python_block("sh\n")?);
        let output = quiet_output(shell(&script))?;
        ensure!(output.ends_with(INTERVAL), "{output}");
        ensure!(up.process.stop(JOB_LIMIT)?.success());
        Ok(())
    }
}

/// Returns the first code block of the Python section whose fence continues with `language`.
fn python_block(language: &str) -> Result<&'static str> {
    let (_, section) = README
        .split_once("## From Python")
        .context("no Python section")?;
    let block = section
        .split("```")
        .find_map(|it| it.strip_prefix(language));
    block.with_context(|| format!("no block of {language}"))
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
