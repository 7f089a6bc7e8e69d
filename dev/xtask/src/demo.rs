//! `cargo xtask demo`: builds the programs, starts `cluster up`, and computes pi on it.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpListener};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use build_pages::Mode;
use devenv::BrowserKind;
use devenv::artifacts::executable;

use crate::{build, tools};

const USUAL_PORT: u16 = 8080;
const PI: &str = "run examples/pi-sharded.js --units 2000000000 --units-per-shard 50000000 --reducer sum:hits,samples";

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Port to listen on (default: 8080, or any free port).
    #[arg(long)]
    port: Option<u16>,
    /// Directory for keys and jobs (default: target/demo-data).
    #[arg(long)]
    data_dir: Option<PathBuf>,
    /// Let devices on any network join, through cloudflared.
    #[arg(long)]
    tunnel: bool,
    /// Exit after computing pi instead of staying up.
    #[arg(long)]
    once: bool,
}

pub(crate) fn run(args: &Args) -> Result<()> {
    build::skip_unused_cache()?;
    // Every Windows has Edge, which `cluster up` finds.
    if !cfg!(windows) && tools::ensure_browser(BrowserKind::Chromium)?.is_none() {
        println!(
            "This machine may have no browser to compute with: {}.",
            BrowserKind::Chromium.how_to_get()
        );
    }
    tools::require_node()?;
    // The dashboard and Python take a third of a first build, and pi needs neither.
    let is_first_build = !tools::root().join("dist/client.html").exists();
    if is_first_build {
        build::for_demo(Mode::WorkerOnly)?;
        let cluster = Cluster::start(args, Purpose::FirstResult)?;
        cluster.compute_pi()?;
        cluster.stop()?;
        println!(
            "Building the dashboard and Python. The cluster then starts again, and shows its invite."
        );
    }
    build::for_demo(Mode::Quick)?;
    let cluster = Cluster::start(args, Purpose::Use)?;
    if !is_first_build {
        cluster.compute_pi()?;
    }
    if args.once {
        return cluster.stop();
    }
    println!(
        "The cluster keeps running until Ctrl-C. The command is {}.\n\
         This build is not optimised. For real work, install Cluster (docs/INSTALL.md) and run `cluster up`.",
        cluster.command.display()
    );
    cluster.wait()
}

#[derive(Debug, Clone, Copy)]
enum Purpose {
    /// The cluster serves only this machine, and prints nothing unless it fails to start.
    FirstResult,
    Use,
}

/// A running `cluster up`. It stops when its input closes, so it also ends if this process fails or is killed.
struct Cluster {
    command: PathBuf,
    process: Child,
    host: String,
    key: String,
}

impl Cluster {
    /// Returns when the cluster is ready.
    fn start(args: &Args, purpose: Purpose) -> Result<Self> {
        let target = tools::target_dir()?;
        let command = executable(&target.join("debug"), "cluster");
        let data_dir = args.data_dir.clone().unwrap_or(target.join("demo-data"));
        let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
        let port = args.port.or(Some(USUAL_PORT).filter(is_free));

        let mut up = Command::new(&command);
        up.args(["up", "--stop-with-stdin", "--data-dir"])
            .arg(data_dir)
            .args(port.map(|port| format!("--port={port}")));
        let mut shown: Box<dyn Write + Send> = match purpose {
            Purpose::FirstResult => {
                up.arg("--local-only").stderr(Stdio::piped());
                Box::new(io::sink())
            }
            Purpose::Use => {
                up.args(args.tunnel.then_some("--tunnel"));
                Box::new(io::stdout())
            }
        };
        let mut process = up.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let mut output = BufReader::new(process.stdout.take().context("it is piped")?);
        let (host, key) = show_start(&mut output, &mut shown).inspect_err(|_| {
            drop(process.stdin.take());
            if let Some(mut messages) = process.stderr.take() {
                let _ = io::copy(&mut messages, &mut io::stderr());
            }
        })?;
        // A restarted tunnel prints its new invite.
        std::thread::spawn(move || io::copy(&mut output, &mut shown));
        Ok(Self {
            command,
            process,
            host,
            key,
        })
    }

    fn stop(mut self) -> Result<()> {
        drop(self.process.stdin.take());
        self.wait()
    }

    fn wait(mut self) -> Result<()> {
        // `Child::wait` would close the input.
        let _input = self.process.stdin.take();
        let status = self.process.wait()?;
        ensure!(status.success(), "`cluster up` failed ({status})");
        Ok(())
    }

    fn compute_pi(&self) -> Result<()> {
        println!("$ cluster {PI}");
        let mut run = Command::new(&self.command);
        run.args(PI.split(' ')).current_dir(tools::root());
        run.env("CLUSTER_HOST", &self.host)
            .env("CLIENT_API_KEY", &self.key);
        let output = run.stderr(Stdio::inherit()).output()?;
        ensure!(output.status.success(), "the job failed");
        let sums: serde_json::Value = serde_json::from_slice(&output.stdout)?;
        let sum = |name: &str| sums[name].as_f64().context("the job returned no sums");
        let (hits, samples) = (sum("hits")?, sum("samples")?);
        println!(
            "pi is about {}, from {samples} points",
            4.0 * hits / samples
        );
        Ok(())
    }
}

/// Shows the output of `cluster up` until it is ready. Returns the address and the key of the dashboard's link.
fn show_start(output: impl BufRead, shown: &mut impl Write) -> Result<(String, String)> {
    let mut account = None;
    for line in output.lines() {
        let line = line?;
        if line.starts_with("Ready.") {
            return account.context("`cluster up` printed no dashboard link");
        }
        writeln!(shown, "{line}")?;
        let link = line.strip_prefix("Dashboard: ");
        let parts = link.and_then(|link| link.split_once("/client#key="));
        account = account.or(parts.map(|(host, key)| (host.to_owned(), key.to_owned())));
    }
    anyhow::bail!("`cluster up` did not start")
}
