//! Uploads of the command and both clients that are interrupted, or limited by a proxy.

use std::net::SocketAddr;

use anyhow::Result;
use shared::ids::Digest32;
use testkit::process::OwnedProcess;

use super::senders::{Policy, Relay, Sender, new_file};
use super::{Home, Up, succeeded};

const FILE_BYTES: usize = 3_000_000;

fn upload(sender: Sender, home: &Home, up: &Up, relay: &Relay) -> std::process::Command {
    let mut command = sender.upload(home);
    command.env("CLUSTER_HOST", format!("http://{}", relay.address));
    command.env("CLIENT_API_KEY", up.after("#key="));
    command
}

fn address(up: &Up) -> Result<SocketAddr> {
    Ok(up.host().trim_start_matches("http://").parse()?)
}

fn assert_stored(up: &Up, content: &[u8]) -> Result<()> {
    let files = up.api().get("/api/files")?.body.to_string();
    assert!(
        files.contains(&Digest32::of(content).to_string()),
        "{files}"
    );
    Ok(())
}

#[test]
fn next_process_continues_an_upload_whose_connection_has_stalled() -> Result<()> {
    let home = Home::new()?;
    let up = Up::start(home.command("up --no-worker"))?;
    for sender in Sender::ALL {
        let content = new_file(&home, FILE_BYTES)?;
        let stalling = Relay::to(address(&up)?, Policy::StallsAfter(2_000_000))?;
        let first = OwnedProcess::spawn(&mut upload(sender, &home, &up, &stalling))?;
        stalling.wait_for_bytes(2_000_000);
        drop(first);
        let relay = Relay::to(address(&up)?, Policy::Passes)?;
        succeeded(upload(sender, &home, &up, &relay).output()?);
        assert!(relay.seen().len() < 1_500_000, "{sender:?}");
        assert_stored(&up, &content)?;
    }
    Ok(())
}

#[test]
fn upload_goes_on_in_pieces_that_a_proxy_allows() -> Result<()> {
    let home = Home::new()?;
    let up = Up::start(home.command("up --no-worker"))?;
    let relay = Relay::to(address(&up)?, Policy::RejectsAbove(100_000))?;
    for sender in Sender::ALL {
        for bytes in [150_000, FILE_BYTES] {
            let content = new_file(&home, bytes)?;
            succeeded(upload(sender, &home, &up, &relay).output()?);
            assert_stored(&up, &content)?;
        }
    }
    Ok(())
}
