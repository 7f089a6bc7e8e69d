//! Restarts of `cluster up`: the invite, and the report on the previous run.

use std::fs;
use std::net::TcpListener;
use std::time::Instant;

use anyhow::{Result, ensure};
use sdk::Host;
use testkit::{Browser, BrowserKind, WorkerTab};

use super::{Home, LIMIT, Up};

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_keeps_the_invite_and_names_jobs_and_stranded_devices() -> Result<()> {
    let home = Home::new()?;
    let up = Up::start(home.command("up --no-worker"))?;
    let sent = home.run("invite --ttl-sec 7200");
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let link = sent.lines().find_map(|it| it.strip_prefix("Invite URL: "));
    let _tab = WorkerTab::join(&browser, link.unwrap()).await?;
    let device = up.api().joined(1, LIMIT).await?["workers"][0]["workerId"].clone();
    fs::write(home.at("p.js"), "return null")?;
    let run = "run p.js --units 2 --reducer first --name";
    home.run(&format!("{run} unseen --detach"));
    home.run(&format!("{run} watched"));
    let deadline = Instant::now() + LIMIT;
    while home.run("jobs --status unfinished") != "No jobs.\n" {
        ensure!(Instant::now() < deadline, "the jobs have not ended");
    }
    browser.close().await?;
    home.run(&format!("{run} hunt --detach"));
    let port = Host::typed(up.host())?.port();
    up.stop()?;

    let _taken = TcpListener::bind(("127.0.0.1", port))?;
    let up = Up::start(home.command("up --no-worker"))?;
    let code = up.after("/j/").to_owned();
    assert!(sent.contains(&format!("/j/{code}\n")), "{sent}");
    let printed = up.stop()?;
    for text in [
        "Jobs that continue:\n  hunt  running  0/",
        "shows one):\n  unseen  nothing found  2/2 shards",
        &format!("moved from port {port} to"),
        &format!("must open the invite again: {}.", device.as_str().unwrap()),
    ] {
        assert!(printed.contains(text), "{text}: {printed}");
    }
    assert!(!printed.contains("watched"), "{printed}");

    let printed = Up::start(home.command("up --no-worker"))?.stop()?;
    assert!(
        printed.contains("hunt") && printed.contains(&code),
        "{printed}"
    );
    assert!(
        !printed.contains("unseen") && !printed.contains("moved"),
        "{printed}"
    );
    Ok(())
}
