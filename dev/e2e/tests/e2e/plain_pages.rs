//! The plain pages: metrics, the image viewer and the guide.

use std::fs;

use anyhow::Result;
use serde_json::json;
use testkit::{Page, artifacts};

use crate::cluster::{Cluster, KEY, sharded};

/// A substring of the browser's console message for a 401 response.
const WRONG_KEY: &str = "401";

async fn open(cluster: &Cluster, path: &str) -> Result<Page> {
    let address = format!("{}/{path}", cluster.server.base());
    cluster.browser.open_isolated(&address).await
}

async fn sign_in(page: &Page, key: &str) -> Result<()> {
    page.fill("#key", key).await?;
    page.click("#sign-in button").await
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_page_requires_the_key_and_updates_live() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open(&cluster, "metrics").await?;
    sign_in(&page, "wrong").await?;
    page.wait_until("document.querySelector('#key-error').textContent")
        .await?;
    assert_eq!(page.text("#key-error").await?, "This key is not accepted.");
    sign_in(&page, KEY).await?;
    page.wait_until("document.querySelector('#connected')?.innerText === '0'")
        .await?;

    let tab = cluster.join().await?;
    let job = cluster
        .api()
        .run_js(&sharded("return {hits: 1, samples: 1}", 30, 10))?;
    page.wait_until("document.querySelector('#connected').innerText === '1'")
        .await?;
    page.wait_until("document.querySelector('#recent').innerText.includes('3 of 3 shards')")
        .await?;
    page.wait_until(
        "document.querySelector('#workers [data-label=Shards]')?.innerText.startsWith('3')",
    )
    .await?;
    tab.check_console(&[])?;

    page.reload().await?;
    page.wait_until("document.querySelector('#recent a')")
        .await?;
    page.click("#recent a").await?;
    page.wait_until(&format!(
        "location.pathname === '/client' && location.hash === '#jobs/{job}' \
         && document.querySelector('#job-panel')?.dataset.status === 'done'"
    ))
    .await?;
    page.check_console(&[WRONG_KEY])?;
    cluster.close().await
}

/// Returns an expression that tests whether a pixel is painted.
fn painted(x: u32, y: u32) -> String {
    format!(
        "document.querySelector('#picture').getContext('2d').getImageData({x}, {y}, 1, 1).data[3] === 255"
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn image_viewer_paints_tiles_live_and_after_reload() -> Result<()> {
    let cluster = Cluster::start().await?;
    let render = fs::read_to_string(artifacts::root().join("examples/raytrace-sharded.js"))?;
    let wait =
        "if (__BRAIN__.shardId === 7) for (const end = Date.now() + 4000; Date.now() < end;);";
    let start = "export default (given) => {";
    assert!(render.contains(start));
    let job = cluster.api().run_js(&json!({
        "code": render.replace(start, &format!("{start} {wait}")), "args": {"width": 40, "height": 32, "samples": 1},
        "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": 32, "unitsPerShard": 4}, "reducer": {"type": "collect"},
    }))?;
    let page = open(&cluster, &format!("raytrace-viewer#{job}")).await?;
    sign_in(&page, KEY).await?;
    let _tab = cluster.join().await?;
    page.wait_until("/^running: .* 7 painted/.test(document.querySelector('#standing').innerText)")
        .await?;
    assert_eq!(page.evaluate(&painted(39, 27)).await?, json!(true));
    assert_eq!(page.evaluate(&painted(39, 31)).await?, json!(false));
    let whole =
        "document.querySelector('#standing').innerText === 'done: 8 of 8 shards, 8 painted'";
    page.wait_until(whole).await?;
    assert_eq!(page.evaluate(&painted(39, 31)).await?, json!(true));

    page.reload().await?;
    page.wait_until(whole).await?;
    let size = "(it => [it.width, it.height])(document.querySelector('#picture'))";
    assert_eq!(page.evaluate(size).await?, json!([40, 32]));
    page.fill("#job", "00000000-0000-4000-8000-000000000000")
        .await?;
    page.click("#watch button").await?;
    page.wait_until("document.querySelector('#watch-error').textContent === 'Job not found.'")
        .await?;
    page.check_console(&["404"])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn guide_needs_no_key_or_javascript() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open(&cluster, "parallel-guide.html").await?;
    assert_eq!(page.text("h1").await?, "Cutting a job into shards");
    assert_eq!(page.evaluate("document.scripts.length").await?, json!(0));
    page.click("main a[href=raytrace-viewer]").await?;
    page.wait_until("location.pathname === '/raytrace-viewer'")
        .await?;
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn api_docs_page_searches_routes_and_sends_requests() -> Result<()> {
    let cluster = Cluster::start_with(|setup| setup.env("BASE_PATH", "/grid")).await?;
    let job = cluster.api().add(2, 3)?;
    let address = format!("{}/api/docs", cluster.server.base());
    let page = cluster
        .browser
        .open_isolated(&format!("{address}#getJobsJob"))
        .await?;
    // The route in the URL fragment is expanded, and its command uses this server's address.
    let route = "document.querySelector('#getJobsJob')";
    page.wait_until(&format!("{route}.checkVisibility()"))
        .await?;
    let command = page
        .evaluate(&format!("{route}.querySelector('.command').textContent"))
        .await?;
    let host = cluster.server.base();
    assert_eq!(
        command,
        json!(format!(
            "curl {host}/api/jobs/JOB \\\n  -H \"Authorization: Bearer $CLIENT_API_KEY\""
        ))
    );

    // Three routes, and the types of their responses.
    page.fill("#find", "cancel").await?;
    let shown =
        "[...document.querySelectorAll('.route')].filter(it => it.checkVisibility()).length";
    page.wait_until(&format!("{shown} === 5")).await?;
    page.fill("#find", "").await?;

    page.fill("#getJobsJob-job", &job).await?;
    page.click("#getJobsJob form button").await?;
    page.wait_until(&format!(
        "{route}.querySelector('form + pre').innerText.startsWith('Sign in')"
    ))
    .await?;
    page.evaluate(&format!(
        "sessionStorage.setItem('cluster_client_token', '{KEY}'); 0"
    ))
    .await?;
    page.reload().await?;
    page.fill("#getJobsJob-job", &job).await?;
    page.click("#getJobsJob form button").await?;
    page.wait_until(&format!(
        "{route}.querySelector('form + pre').innerText.includes('\"jobId\": \"{job}\"')"
    ))
    .await?;

    // Type names link to their definitions.
    page.click("#getJobsJob a[href$=TaskView]").await?;
    page.wait_until("document.querySelector('#type-TaskView').checkVisibility()")
        .await?;
    page.check_console(&["401"])?;
    cluster.close().await
}
