//! Secret rotation as in `docs/SCALING.md`, while a tab moves between nodes.

use std::collections::BTreeMap;
use std::fs;

use anyhow::Result;
use setup::secrets::{INVITE_SECRET, PRIVATE_KEY, PUBLIC_KEY};
use tempfile::TempDir;
use testkit::postgres::Postgres;
use testkit::{Browser, BrowserKind, ServerSetup, WorkerTab};

use super::{Nodes, SERVERS, counting, until};
use crate::cable::Cable;
use crate::cluster::{JOB_LIMIT, setup, setup_with_own_key};

type Secrets = BTreeMap<String, String>;

fn secrets_in(directory: &TempDir) -> Result<Secrets> {
    let text = fs::read_to_string(directory.path().join("secrets.env"))?;
    let pairs = text.lines().filter_map(|line| line.split_once('='));
    Ok(pairs
        .map(|(name, value)| (name.into(), value.into()))
        .collect())
}

fn with(setup: ServerSetup, used: &Secrets, previous: Option<&Secrets>) -> ServerSetup {
    [PRIVATE_KEY, PUBLIC_KEY, INVITE_SECRET]
        .into_iter()
        .fold(setup, |setup, name| {
            let previous = previous.map_or("", |it| &it[name]);
            setup
                .env(name, &used[name])
                .env(format!("{name}_PREVIOUS"), previous)
        })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn signing_keys_rotate_node_by_node_while_a_tab_works() -> Result<()> {
    let postgres = Postgres::start();
    let mut nodes = Nodes::without_workers(&postgres)?;
    let fresh = TempDir::new()?;
    drop(setup_with_own_key(&fresh)?.start()?);
    let (old, new) = (secrets_in(&nodes.data[0])?, secrets_in(&fresh)?);
    let cable = Cable::to(nodes.servers[0].base()).await?;
    let link = nodes.servers[0].api().invite_url()?;
    let link = link.replace(nodes.servers[0].base(), cable.base());
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let tab = WorkerTab::join(&browser, &link).await?;

    let hasty = with(setup(&fresh)?, &new, Some(&old)).env("DATABASE_URL", &nodes.url);
    let rejection = hasty.run_until_exit()?.stderr;
    assert!(
        rejection.contains("JOB_SIGNING_PUBLIC_KEY_B64 differs"),
        "{rejection}"
    );

    let works_at = async |nodes: &Nodes, node_index: usize| -> Result<()> {
        cable.lead_to(nodes.servers[node_index].address()?);
        let api = nodes.servers[node_index].api();
        until(&api, "/api/nodes", |list| list["nodes"][0]["workers"] == 1).await?;
        let job = api.run_js(&counting(10))?;
        assert_eq!(api.result(&job, JOB_LIMIT).await?["aggregate"]["hits"], 10);
        Ok(())
    };
    for (step, (used, previous)) in [(&old, Some(&new)), (&new, Some(&old)), (&new, None)]
        .into_iter()
        .enumerate()
    {
        for node_index in 0..SERVERS {
            nodes.servers[node_index].stop()?;
            nodes.servers[node_index].set_up(|setup| with(setup, used, previous));
            nodes.servers[node_index].restart()?;
            if step == 1 && node_index == 0 {
                // Move the tab to a node with the new key, then to one with the old key.
                works_at(&nodes, 0).await?;
                works_at(&nodes, 1).await?;
            }
        }
        if step == 1 {
            works_at(&nodes, 2).await?;
            // The invite names the old key.
            WorkerTab::join(&browser, &link).await?.close().await?;
        }
    }
    works_at(&nodes, 0).await?;
    assert_eq!(tab.rejections().await?, "");
    tab.page().reload().await?;
    tab.wait_for_start().await?;
    browser.close().await
}
