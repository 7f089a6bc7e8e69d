//! The warnings that an operator sees when the files of a removed key fill the storage.

use anyhow::Result;
use serde_json::json;
use testkit::ApiClient;

use crate::client_page::{go, open_signed_in};
use crate::cluster::{Cluster, text};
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
