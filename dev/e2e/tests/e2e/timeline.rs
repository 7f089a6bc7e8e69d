//! A script on the dashboard: its single row, its calls and exceptions, its timeline and the verdict.

use anyhow::{Context, Result};
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::{ApiClient, Browser, WorkerTab};

use crate::accessibility::check;
use crate::client_file::saved;
use crate::client_page::{go, texts};
use crate::cluster::{Cluster, JOB_LIMIT, KEY, single, text};
use crate::dashboard::{open_as, open_at, shows};

/// Names the only connected device that has no name yet.
pub(crate) fn name_new_device(api: &ApiClient, name: &str) -> Result<()> {
    let list = api.workers()?;
    let mut workers = list["workers"].as_array().into_iter().flatten();
    let new = workers
        .find(|it| it["deviceName"].is_null())
        .context("a new device")?;
    api.post(
        &format!("/api/workers/{}/name", text(new, "workerId")?),
        &json!({"deviceName": name}),
    )?;
    Ok(())
}

/// Makes and reports the calls of two functions as a client does, and returns the script's id.
fn run_script(api: &ApiClient) -> Result<String> {
    let report = json!({
        "session": "test", "client": "one", "name": "<i>fit.py",
        "functions": [
            {"name": "load", "calls": {"submitted": 3, "done": 3}},
            {"name": "score", "calls": {"submitted": 3, "done": 1, "raised": 2}},
        ],
        "exceptions": [{"function": "score", "type": "KeyError", "message": "<b>", "file": "fit.py", "line": 12, "count": 2}],
    });
    let reported = api.post("/api/sessions", &report)?.body;
    for name in ["load", "score"] {
        let code = "await new Promise(done => setTimeout(done, 50))";
        let job = json!({"session": "test", "name": name, "code": code, "items": [1, 2, 3]});
        api.post_bytes("/api/calls", &json!({"job": job}))?;
    }
    Ok(text(&reported, "id")?.to_owned())
}

/// Runs a script on the node of `api`, and follows it on the dashboard of `viewed`.
pub(crate) async fn follow_script(
    browser: &Browser,
    api: &ApiClient,
    viewed: &ApiClient,
) -> Result<()> {
    let _tab = WorkerTab::join(browser, &api.invite_url()?).await?;
    api.joined(1, JOB_LIMIT).await?;
    name_new_device(viewed, "Old <PC>")?;
    let id = run_script(api)?;
    let timeline = api.get(&format!("/api/sessions/{id}/timeline"))?.body;
    let attempts = &timeline["devices"][0]["attempts"];
    assert!(attempts.as_u64() >= Some(6), "{timeline}");
    let page = open_as(browser, viewed.base(), KEY, "home").await?;
    for (view, list) in [("home", "#recent"), ("jobs", "#jobs")] {
        go(&page, view).await?;
        shows(&page, list, "4 of 6 calls, 2 raised").await?;
        shows(&page, &format!("{list} .state"), "partly failed").await?;
        assert_eq!(texts(&page, &format!("{list} a")).await?, ["<i>fit.py"]);
    }
    page.click("#jobs a").await?;
    shows(&page, "#script-status.error", "2 calls raised an exception").await?;
    assert_eq!(
        texts(&page, "#functions .error").await?,
        ["score", "2", "All calls", "2"]
    );
    assert_eq!(
        texts(&page, "#exceptions p").await?,
        ["KeyError: <b>", "2 calls of score, fit.py, line 12"]
    );
    shows(
        &page,
        "#rows .device:has([data-span=computing])",
        &format!("{attempts} attempts"),
    )
    .await?;
    shows(&page, "#rows bdi", "Old <PC>").await?;
    shows(&page, "#verdict", "%").await?;
    check(&page, "a script").await?;

    let starts_at_zero = "document.querySelector('#axis span').innerText === '0 s'";
    page.wait_until(starts_at_zero).await?;
    page.click("#zoom-in").await?;
    page.wait_until(&format!("!({starts_at_zero})")).await?;
    page.click("#timeline-form").await?;
    shows(
        &page,
        "#timeline-table [data-label=Attempts]",
        &attempts.to_string(),
    )
    .await?;

    let files = TempDir::new()?;
    let directory = json!({"behavior": "allow", "downloadPath": files.path()});
    page.call("Page.setDownloadBehavior", directory).await?;
    page.click("#export-trace").await?;
    let trace: Value =
        serde_json::from_str(&saved(&files.path().join(format!("trace-{id}.json"))).await?)?;
    assert!(
        trace["traceEvents"].to_string().contains("Old <PC>"),
        "{trace}"
    );

    page.click("#cancel-script").await?;
    page.click("dialog [value=yes]").await?;
    shows(&page, "#script-status", "Cancelled.").await?;
    assert_eq!(
        api.get(&format!("/api/sessions/{id}"))?.body["status"],
        "cancelled"
    );
    page.check_console(&[])
}

#[tokio::test(flavor = "multi_thread")]
async fn script_has_one_row_and_a_page_with_its_exceptions_and_timeline() -> Result<()> {
    let cluster = Cluster::start().await?;
    follow_script(&cluster.browser, &cluster.api(), &cluster.api()).await?;
    cluster.close().await
}

/// A script that adds 1,000 devices to each timeline that the page fetches, and blames one of them.
const LARGE_FLEET: &str = "{
    const real = fetch;
    window.fetch = async (request) => {
        const response = await real(request);
        if (!request.url?.endsWith('/timeline')) return response;
        const timeline = await response.json();
        const span = {at: 0, ms: 5, kind: 'computing', shard: 0, attempts: 1, name: 0};
        timeline.devices = Array.from({length: 1000}, (_, n) =>
            ({workerId: `worker-${n}`, name: `PC ${n}`, attempts: 2, totalsMs: Array(7).fill(0), slots: [[span], [span]]}));
        timeline.verdict.workerId = 'worker-700';
        return Response.json(timeline);
    };
}";

#[tokio::test(flavor = "multi_thread")]
async fn large_fleet_renders_only_nearby_devices_and_the_blamed_one_first() -> Result<()> {
    let cluster = Cluster::start().await?;
    cluster.api().run_js(&single("return 1"))?;
    let page = open_at(&cluster, "jobs").await?;
    page.evaluate(LARGE_FLEET).await?;
    page.click("#jobs a").await?;
    shows(&page, "#rows .device:first-child:has(#blamed)", "PC 700").await?;
    page.wait_until("document.querySelector('#lanes').scrollTop = 1e6, document.querySelector('#rows').innerText.includes('PC 999')").await?;
    assert!(texts(&page, "#rows .device").await?.len() < 50);
    page.check_console(&[])?;
    cluster.close().await
}
