//! The container build context, with the Dockerfile's steps run on a test machine because a container engine
//! may be unavailable.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use testkit::process::OwnedProcess;
use testkit::{ApiClient, BootedMachine};

use crate::{machine_for, pi};

const CONTEXT: &str = "/context";
const START_LIMIT: Duration = Duration::from_secs(30);

#[tokio::test]
#[ignore = "needs built packages; `cargo xtask package --try` runs it"]
async fn dockerfile_steps_produce_a_working_server() -> Result<()> {
    let (machine, context) = machine_for("cluster-server-image", ".tar.gz")?;
    machine.shell(&format!(
        "mkdir {CONTEXT}; tar --extract --file {context} --directory {CONTEXT}"
    ))?;
    let image = Image::build(&machine)?;
    ensure!(
        !image.run(&machine, &image.health)?.succeeded()?,
        "nothing runs yet"
    );
    let _server = image.run(&machine, &image.entry)?;
    let start = Instant::now();
    while !image.run(&machine, &image.health)?.succeeded()? {
        ensure!(start.elapsed() < START_LIMIT, "it does not become healthy");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    let line = machine.shell("grep ^CLIENT_API_KEY= /data/secrets.env")?;
    let (_, key) = line.trim().split_once('=').context("NAME=value")?;
    pi::compute(&ApiClient::new("http://127.0.0.1:8080", key)).await
}

/// The runtime configuration from a Dockerfile.
#[derive(Default)]
struct Image {
    user: String,
    directory: String,
    variables: Vec<String>,
    entry: Vec<String>,
    health: Vec<String>,
}

impl Image {
    fn build(machine: &BootedMachine) -> Result<Self> {
        let mut image = Self::default();
        let text = machine.shell(&format!("cat {CONTEXT}/Dockerfile"))?;
        for line in text.lines().filter(|line| !line.is_empty()) {
            let (instruction, rest) = line
                .split_once(' ')
                .context("an instruction with arguments")?;
            match instruction {
                "COPY" => copy(machine, rest)?,
                "ENV" => image.variables.extend(rest.split(' ').map(str::to_owned)),
                "USER" => image.user = rest.into(),
                "WORKDIR" => image.directory = rest.into(),
                "ENTRYPOINT" => image.entry = serde_json::from_str(rest)?,
                "HEALTHCHECK" => {
                    let (_, command) = rest.split_once("CMD ").context("a command")?;
                    image.health = serde_json::from_str(command)?;
                }
                // The base image, ports and volumes are left to the container engine.
                "FROM" | "EXPOSE" | "VOLUME" | "#" => {}
                other => anyhow::bail!("this test does not know {other}"),
            }
        }
        Ok(image)
    }

    fn run(&self, machine: &BootedMachine, command: &[String]) -> Result<Run> {
        let (user, group) = self.user.split_once(':').context("a user and a group")?;
        let mut run = machine.command("setpriv");
        run.arg(format!("--reuid={user}"))
            .arg(format!("--regid={group}"))
            .args(["--clear-groups", "env", "--ignore-environment"])
            .arg(format!("--chdir={}", self.directory))
            .args(&self.variables)
            .args(command);
        Ok(Run(OwnedProcess::spawn(&mut run)?))
    }
}

/// A process started with the image's user and environment.
struct Run(OwnedProcess);

impl Run {
    fn succeeded(mut self) -> Result<bool> {
        let status = self.0.wait_for(START_LIMIT)?;
        Ok(status.context("it does not end")?.success())
    }
}

/// Performs a `COPY [--chown=USER:GROUP] FROM TO` instruction.
fn copy(machine: &BootedMachine, words: &str) -> Result<()> {
    let mut words: Vec<&str> = words.split(' ').collect();
    let owner = words[0].strip_prefix("--chown=");
    if owner.is_some() {
        words.remove(0);
    }
    let [from, to] = words[..] else {
        anyhow::bail!("this test copies one thing at a time: {words:?}");
    };
    let owner = owner.unwrap_or("0:0");
    machine.shell(&format!(
        "mkdir -p $(dirname {to}); cp -r {CONTEXT}/{from} {to}; chown -R {owner} {to}"
    ))?;
    Ok(())
}
