//! The warnings that an operator sees when the storage is full.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;
use testkit::ApiClient;

use crate::client_page::{go, open_signed_in};
use crate::cluster::{Cluster, JOB_LIMIT, text};
use crate::command_line::cluster;

#[tokio::test(flavor = "multi_thread")]
async fn doctor_dashboard_and_key_list_say_what_fills_the_storage() -> Result<()> {
    let net = Cluster::start_with(|setup| setup.env("STORAGE_MAX_BYTES", "64kb")).await?;
    let api = net.api();
    let created = api.post("/api/keys", &json!({"name": "ada"}))?.body;
    ApiClient::new(net.server.base(), text(&created, "key")?).upload(vec![1; 57_000])?;
    assert_eq!(api.delete("/api/keys/ada")?.status, 204);

    let page = open_signed_in(&net).await?;
    let shows = |id: &str, words: &str| {
        format!("document.querySelector('#{id}')?.innerText.includes('{words}')")
    };
    page.evaluate("location.hash = ''").await?;
    page.wait_until(&shows(
        "storage-full",
        "storage is full. All keys use 57.3 kB of 65.5 kB",
    ))
    .await?;
    go(&page, "keys").await?;
    page.wait_until(&shows("revoked-storage", "ada (57.3 kB)"))
        .await?;

    let doctor = cluster(&net.server, &["doctor"]).await?.stdout;
    assert!(
        doctor.contains("warn  store       the server's storage is full"),
        "{doctor}"
    );
    let keys = cluster(&net.server, &["keys"]).await?.stderr;
    assert!(
        keys.contains("the removed key ada still takes 57.3 kB"),
        "{keys}"
    );
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn storage_is_full_while_a_large_result_waits_for_space() -> Result<()> {
    for (has_second_key, problem) in [
        (false, "the server's storage is full"),
        (true, "this key's share of the storage is full"),
    ] {
        let net = Cluster::start_with(|setup| setup.env("STORAGE_MAX_BYTES", "6mb")).await?;
        let api = net.api();
        if has_second_key {
            api.post("/api/keys", &json!({"name": "ada"}))?;
        }
        let _tab = net.join().await?;
        let directory = tempfile::tempdir()?;
        let program = directory.path().join("fill.js");
        std::fs::write(&program, "return new Uint8Array(2_400_000).fill(item.x);")?;
        let program = program.to_str().context("UTF-8")?;
        let map = ["map", program, "--grid", "x=1..4", "--detach"];
        let ran = cluster(&net.server, &map).await?;
        ensure!(ran.code == Some(0), "{}", ran.stderr);

        let deadline = Instant::now() + JOB_LIMIT;
        loop {
            let doctor = cluster(&net.server, &["doctor"]).await?.stdout;
            if doctor.contains(problem) {
                break;
            }
            ensure!(Instant::now() < deadline, "{doctor}");
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        net.close().await?;
    }
    Ok(())
}
