//! A volunteer's whole visit by keyboard, observed from outside: requests go only to the inviting server, and
//! the console shows no errors.

use anyhow::{Context, Result, ensure};
use serde_json::json;
use testkit::page::LIMIT;
use testkit::{Page, WorkerTab};

use crate::cluster::{Cluster, JOB_LIMIT, sharded};
use crate::keyboard::press_button;

const SHARDS: u64 = 40;

/// Returns the URLs that a page requested from any host other than the test server.
pub(crate) fn third_party_requests(page: &Page, cluster: &Cluster) -> Result<Vec<String>> {
    let address = cluster.server.address()?;
    let own = ["http", "ws"].map(|scheme| format!("{scheme}://{address}/"));
    let is_own = |asked: &String| own.iter().any(|own| asked.starts_with(own.as_str()));
    // These schemes cause no network request.
    let is_within = |asked: &String| {
        ["data:", "blob:", "about:"]
            .iter()
            .any(|scheme| asked.starts_with(scheme))
    };
    let mut asked = page.requests();
    ensure!(asked.iter().any(is_own), "no request was recorded");
    asked.retain(|asked| !is_own(asked) && !is_within(asked));
    Ok(asked)
}

#[tokio::test(flavor = "multi_thread")]
async fn worker_page_makes_no_third_party_requests_or_console_errors() -> Result<()> {
    let name = "Physics & <b>friends</b>";
    let cluster = Cluster::start_with(|setup| setup.env("SERVER_NAME", name)).await?;
    let api = cluster.api();
    let page = cluster.browser.open_isolated("about:blank").await?;
    page.watch_requests().await?;
    let tab = WorkerTab::follow(page, &api.invite_url()?).await?;
    let page = tab.page();
    let asker = format!("A request from {name} \u{b7} {}", cluster.server.base());
    assert_eq!(page.text(".asker").await?, asker);
    press_button(page, "#start").await?;
    tab.wait_for_state(&["idle"], LIMIT).await?;
    // Large enough that the device has to fetch its code.
    let padding = "/**/".repeat(4_000);
    let code = format!("{padding}return {{hits: 1, samples: __BRAIN__.units}}");
    let job = api.run_js(&sharded(&code, SHARDS, 1))?;
    let result = api.result(&job, JOB_LIMIT).await?;
    let expected = json!({"hits": SHARDS, "samples": SHARDS});
    assert_eq!(result["aggregate"], expected);
    press_button(page, "#pause-0").await?;
    tab.wait_for_state(&["paused"], LIMIT).await?;
    press_button(page, "#resume").await?;
    tab.wait_for_state(&["idle"], LIMIT).await?;
    press_button(page, "#leave").await?;
    tab.wait_for_state(&["left"], LIMIT).await?;

    let others = third_party_requests(page, &cluster)?;
    assert!(others.is_empty(), "{others:#?}");
    let asked = page.requests();
    for path in [
        "/worker?invite=",
        "/sandbox",
        "/assets/worker-runtime",
        "/api/public-config",
        "/api/content/",
        "/ws/worker",
    ] {
        let seen = asked.iter().find(|asked| asked.contains(path));
        seen.with_context(|| format!("no {path} in {asked:#?}"))?;
    }
    tab.check_console(&[])?;
    cluster.close().await
}
