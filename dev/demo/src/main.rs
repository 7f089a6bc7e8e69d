//! `cargo xtask demo`: the whole system running on this machine.
//!
//! Every child process is owned by a handle and ends with the demo, on success, failure or Ctrl-C. The
//! server, keys and data are real, and the data directory is reused by the next run.

#![expect(clippy::print_stdout, reason = "a tool for people at a terminal")]

mod args;
mod keys;
mod network;
mod pi;

use std::io::IsTerminal;
use std::net::TcpListener;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::Parser;
use shared::qr;
use testkit::process::stop_signal;
use testkit::{ApiClient, Browser, BrowserKind, ServerProcess, ServerSetup, WorkerTab, artifacts};

use args::Args;
use keys::Keys;

const USUAL_PORT: u16 = 8080;
const TABS: usize = 2;
const WATCH_EVERY: Duration = Duration::from_millis(500);

/// Runs the demo. The binaries must be built first.
#[derive(Debug, Parser)]
struct Cli {
    #[command(flatten)]
    args: Args,
}

fn main() -> Result<()> {
    let args = Cli::parse().args;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()?;
    runtime.block_on(async {
        tokio::select! {
            shown = show(&args) => shown,
            stopped = stop_signal() => {
                println!();
                stopped
            }
        }
    })
}

async fn show(args: &Args) -> Result<()> {
    let data_dir = match &args.data_dir {
        Some(folder) => folder.clone(),
        None => artifacts::target_dir()?.join("demo-data"),
    };
    std::fs::create_dir_all(&data_dir).with_context(|| data_dir.display().to_string())?;
    let data_dir = data_dir.canonicalize()?;
    let program = artifacts::target_dir()?.join("release/cluster-server");
    let keys = Keys::load_or_make(&data_dir, &program)?;
    let setup = ServerSetup::new(program, &data_dir, keys.client_key())?;
    // So that phones and other devices around can join.
    let mut setup = setup.port(port(args.port)?).env("HOST", "0.0.0.0");
    for (name, value) in keys.variables() {
        setup = setup.env(name, value);
    }
    let mut server = setup.start()?;
    println!("server: {}", server.base());
    let api = server.api();
    let invite = api.invite()?;
    let url = text(&invite, "inviteUrl")?;
    let browsers = if BrowserKind::Chromium.find().is_some() {
        open_tabs(&url).await?
    } else {
        println!("Chromium or Chrome not found: open this link in any browser and press Start.\n");
        show_invite(&invite)?;
        Vec::new()
    };
    pi::compute(&api).await?;
    if !args.once {
        show_access(&api, &keys, &invite)?;
        stay(&mut server).await?;
    }
    for browser in browsers {
        browser.close().await?;
    }
    server.stop()?;
    Ok(())
}

/// A free port: the one that was asked for, or 8080, or any other.
fn port(asked: Option<u16>) -> Result<u16> {
    let is_free = |port| TcpListener::bind(("0.0.0.0", port)).is_ok();
    match asked {
        Some(port) if is_free(port) => Ok(port),
        Some(port) => bail!("port {port} is in use; choose another with --port, or leave it out"),
        None if is_free(USUAL_PORT) => Ok(USUAL_PORT),
        None => testkit::server::free_port(),
    }
}

/// Two volunteers: each a browser with a profile of its own, Start pressed.
async fn open_tabs(invite_url: &str) -> Result<Vec<Browser>> {
    let mut browsers = Vec::new();
    for number in 1..=TABS {
        let browser = Browser::launch(BrowserKind::Chromium).await?;
        WorkerTab::join(&browser, invite_url).await?;
        println!("browser worker {number} of {TABS} joined");
        browsers.push(browser);
    }
    Ok(browsers)
}

fn show_access(api: &ApiClient, keys: &Keys, invite: &serde_json::Value) -> Result<()> {
    println!("\nDashboard:    {}/client", api.base());
    println!("API key:      {}", keys.client_key());
    println!("as words:     {}", keys.mnemonic());
    println!(
        "for `cluster`: export CLIENT_API_KEY={}\n",
        keys.client_key()
    );
    println!("Other devices on this network, including phones, can join with this invite:");
    show_invite(invite)?;
    println!("\nCtrl-C stops the server and the browsers.");
    Ok(())
}

fn show_invite(invite: &serde_json::Value) -> Result<()> {
    let short = invite["shortInviteUrl"].as_str();
    let link = short.map_or_else(|| text(invite, "inviteUrl"), |link| Ok(link.to_owned()))?;
    let link = network::seen_from_outside(&link, network::outward_address());
    println!("{link}");
    show_qr(&link)
}

fn show_qr(url: &str) -> Result<()> {
    if std::io::stdout().is_terminal() {
        println!("{}", qr::terminal(url)?);
    }
    Ok(())
}

/// Returns only if the server ends by itself.
async fn stay(server: &mut ServerProcess) -> Result<()> {
    while server.is_running()? {
        tokio::time::sleep(WATCH_EVERY).await;
    }
    bail!("the server exited; its output:\n{}", server.log())
}

fn text(answer: &serde_json::Value, name: &str) -> Result<String> {
    let text = answer[name].as_str();
    Ok(text
        .with_context(|| format!("no {name} in {answer}"))?
        .into())
}
