//! Dashboard views: links, history and reload under any base path, showing the activity of real devices.

use anyhow::{Context, Result};
use serde_json::{Value, json};
use testkit::{Browser, Page, WorkerTab};

use crate::client_page::{create_invite, go, texts};
use crate::cluster::{Cluster, JOB_LIMIT, KEY, sharded};

/// Opens a view by its URL, and signs in there.
pub(crate) async fn open_at(cluster: &Cluster, view: &str) -> Result<Page> {
    open_as(&cluster.browser, cluster.server.base(), KEY, view).await
}

pub(crate) async fn open_as(browser: &Browser, base: &str, key: &str, view: &str) -> Result<Page> {
    let page = browser
        .open_isolated(&format!("{base}/client#{view}"))
        .await?;
    page.fill("#key", key).await?;
    page.click("#sign-in").await?;
    page.wait_until("document.querySelector('#views')?.checkVisibility()")
        .await?;
    Ok(page)
}

/// Waits until an element's text contains `text`.
pub(crate) async fn shows(page: &Page, selector: &str, text: &str) -> Result<()> {
    let (selector, text) = (json!(selector), json!(text));
    page.wait_until_within(
        JOB_LIMIT,
        &format!("document.querySelector({selector})?.innerText.includes({text})"),
    )
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn links_history_and_reload_work_under_a_base_path() -> Result<()> {
    let cluster = Cluster::start_with(|setup| setup.env("BASE_PATH", "/grid")).await?;
    let id = cluster
        .api()
        .run_js(&sharded("return {hits: 1, samples: 1}", 5, 1))?;
    let page = open_at(&cluster, &format!("jobs/{id}")).await?;
    shows(&page, "#job-id", &id).await?;
    let title = "document.querySelector('main h2').innerText";
    for (view, heading) in [("devices", "Devices"), ("jobs", "Jobs"), ("new", "New job")] {
        go(&page, view).await?;
        page.wait_until(&format!("{title} === '{heading}'")).await?;
    }
    page.evaluate("history.back()").await?;
    page.wait_until(&format!("{title} === 'Jobs'")).await?;
    page.reload().await?;
    page.wait_until(&format!("{title} === 'Jobs'")).await?;
    page.evaluate("history.go(-2)").await?;
    shows(&page, "#job-id", &id).await?;
    page.evaluate("history.go(2)").await?;
    page.wait_until(&format!("{title} === 'Jobs'")).await?;
    let path = page.evaluate("location.pathname").await?;
    assert_eq!(path, json!("/grid/client"));
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn key_in_fragment_signs_in_and_is_removed_from_history() -> Result<()> {
    let cluster = Cluster::start_with(|setup| setup.env("BASE_PATH", "/grid")).await?;
    let address = format!("{}/client", cluster.server.base());
    let link = format!("{address}#key={KEY}");
    let page = cluster.browser.open_isolated(&link).await?;
    let is_in = "document.querySelector('#views')?.checkVisibility()";
    page.wait_until(is_in).await?;
    let href = page.evaluate("location.href").await?;
    assert_eq!(href, json!(format!("{address}#home")));

    page.evaluate("location.hash = 'key=wrong'").await?;
    page.wait_until("document.querySelector('#key-error')?.innerText")
        .await?;
    page.reload().await?;
    page.wait_until(is_in).await?;

    page.click("#sign-out").await?;
    page.wait_until("document.querySelector('#sign-in')")
        .await?;
    let encoded: Vec<_> = KEY.bytes().map(|byte| format!("%{byte:02x}")).collect();
    page.evaluate(&format!("location.hash = 'key={}'", encoded.concat()))
        .await?;
    page.wait_until(is_in).await?;

    let history = page.call("Page.getNavigationHistory", json!({})).await?;
    let entries = history["entries"].as_array().context("a history")?;
    let has_key = |entry: &Value| entry["url"].to_string().contains("key=");
    assert!(!entries.iter().any(has_key), "{history}");
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn job_view_shows_shard_map_workers_and_errors() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tabs = cluster.join_two().await?;
    let code = "await new Promise(done => setTimeout(done, 60)); \
                if (__BRAIN__.shardId % 20 === 7) throw new RangeError(`no city ${__BRAIN__.shardId}`); \
                return {hits: 3, samples: 4}";
    let mut job = sharded(code, 100, 1);
    job["onShardError"] = json!("skip");
    let id = cluster.api().run_js(&job)?;
    let page = open_at(&cluster, &format!("jobs/{id}")).await?;
    page.wait_until_within(
        JOB_LIMIT,
        "document.querySelector('#shard-map')?.ariaLabel?.startsWith('100 of 100 shards done, 5 failed')",
    )
    .await?;
    let errors = texts(&page, "#job-errors li").await?;
    assert_eq!(errors.len(), 1, "they differ in a number alone: {errors:?}");
    assert!(
        errors[0].contains("no city 7 (line 1)") && errors[0].contains("5 shards, the first is 7"),
        "{errors:?}"
    );
    shows(&page, "#job-status", "Finished, but 5 shards failed.").await?;
    page.wait_until("document.querySelectorAll('#rows .device').length === 2 && document.querySelector('#rows [data-span=failed]')").await?;

    // Point at the first cell, then move seven cells with the arrow key. The timeline above may still move the map.
    page.evaluate(
        "(it => (({left, top}) => it.dispatchEvent(new PointerEvent('pointermove', {clientX: left + 3, clientY: top + 3})))\
         (it.getBoundingClientRect()))(document.querySelector('#shard-map'))",
    )
    .await?;
    shows(&page, "#shard-told", "Shard 0 done by ").await?;
    for _ in 0..7 {
        page.evaluate(
            "document.querySelector('#shard-map').dispatchEvent(new KeyboardEvent('keydown', {key: 'ArrowRight'}))",
        )
        .await?;
    }
    shows(&page, "#shard-told", "Shard 7 failed by ").await?;

    let known = cluster.api().get(&format!("/api/jobs/{id}/shards"))?;
    let points = known.body["tally"]["history"]["points"].as_array();
    let last = points.and_then(|it| it.last()).context("a history")?;
    assert_eq!(last["completed"], json!(100));
    assert_eq!(last["values"][1], json!(285), "hits of 95 shards: {last}");

    let typo = cluster
        .api()
        .run_js(&sharded("const hits = 1;\nreturn {hits, sampels}", 4, 1))?;
    page.evaluate(&format!("location.hash = 'jobs/{typo}'; 0"))
        .await?;
    shows(&page, "#job-error", "sampels is not defined (line 2)").await?;
    assert!(page.text("#job-error").await?.starts_with("ReferenceError"));
    shows(&page, "#job-errors button", "Run shard").await?;
    page.evaluate("location.hash = 'jobs?status=failed'; 0")
        .await?;
    shows(&page, "#jobs", "95 of 100 shards, 5 failed").await?;
    assert_eq!(
        texts(&page, "#jobs .state").await?,
        ["failed", "partly failed"]
    );
    page.check_console(&[])?;
    for tab in tabs {
        tab.check_console(&[])?;
    }
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn job_list_searches_stops_and_deletes_jobs() -> Result<()> {
    let cluster = Cluster::start().await?;
    for number in 0..30 {
        cluster.api().post(
            "/api/jobs/run",
            &json!({"code": "return 1", "units": 10, "unitsPerShard": 1, "name": format!("number {number}")}),
        )?;
    }
    let page = open_at(&cluster, "jobs").await?;
    let rows = "document.querySelectorAll('#jobs tbody tr').length";
    page.wait_until(&format!("{rows} === 25")).await?;
    page.click("#older").await?;
    page.wait_until(&format!("{rows} === 5")).await?;
    page.fill("#search", "number 17").await?;
    page.wait_until(&format!("{rows} === 1")).await?;
    shows(&page, "#jobs tbody", "number 17").await?;
    let hash = page.evaluate("location.hash").await?;
    assert_eq!(hash, json!("#jobs?q=number+17"), "the search can be linked");

    page.click("#jobs tbody [type=checkbox]").await?;
    page.click("#cancel-chosen").await?;
    page.click("dialog [value=yes]").await?;
    shows(&page, "#jobs tbody .state", "cancelled").await?;
    page.click("#jobs tbody [type=checkbox]").await?;
    page.click("#delete-chosen").await?;
    shows(&page, "dialog", "Its results are deleted").await?;
    page.click("dialog [value=no]").await?;
    page.click("#delete-chosen").await?;
    page.click("dialog [value=yes]").await?;
    page.wait_until("document.querySelector('#no-jobs').innerText === 'No job matches.'")
        .await?;
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn room_view_lists_joined_device_and_operator_removes_it() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open_at(&cluster, "invites").await?;
    create_invite(&page).await?;
    page.click("#show-room").await?;
    shows(&page, "#joined-count", "Nobody has joined").await?;
    let words = texts(&page, "#room-words span").await?;
    assert_eq!(words.len(), 8, "{words:?}");
    let link = page
        .evaluate("document.querySelector('#room-qr').alt.split(' ').at(-1)")
        .await?;
    let tab = WorkerTab::join(&cluster.browser, link.as_str().context("a link")?).await?;
    shows(&page, "#joined-count", "1 device joined").await?;
    page.wait_until("document.querySelectorAll('#joined li').length === 1")
        .await?;
    page.reload().await?;
    shows(&page, "#joined-count", "1 device joined").await?;

    go(&page, "devices").await?;
    page.click("#workers .menu summary").await?;
    page.click("#workers .menu button:nth-of-type(2)").await?;
    page.click("dialog [value=yes]").await?;
    page.wait_until("document.querySelector('#no-workers').checkVisibility()")
        .await?;
    tab.close().await?;
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn device_table_shows_job_reputation_and_round_trip() -> Result<()> {
    let cluster = Cluster::start_with(|setup| {
        setup
            .env("WS_HEARTBEAT_INTERVAL_MS", "5000")
            .env("WS_HEARTBEAT_TIMEOUT_MS", "2000")
    })
    .await?;
    let _tabs = cluster.join_two().await?;
    let page = open_at(&cluster, "devices").await?;
    let cell = |name: &str| {
        format!("document.querySelector('#workers tbody [data-label=\"{name}\"]').innerText")
    };
    page.wait_until("document.querySelector('#workers tbody tr')")
        .await?;
    assert_eq!(page.evaluate(&cell("Job")).await?, json!("–"));
    assert_eq!(page.evaluate(&cell("Reputation")).await?, json!("–"));

    let checked = cluster.api().post(
        "/api/jobs/run",
        &json!({"code": "return 1", "units": 20, "unitsPerShard": 1, "redundancy": "quorum", "reducer": {"type": "count"}}),
    )?;
    let checked = checked.body["jobId"].as_str().context("an id")?.to_owned();
    cluster.api().result(&checked, JOB_LIMIT).await?;
    page.wait_until(&format!("/^\\d+ confirmed$/.test({})", cell("Reputation")))
        .await?;

    let slow = cluster.api().post(
        "/api/jobs/run",
        &json!({
            "name": "Slow & <b>steady</b>", "code": "await new Promise(done => setTimeout(done, 200)); return 1",
            "units": 1000, "unitsPerShard": 1, "reducer": {"type": "count"},
        }),
    )?;
    page.wait_until(&format!("{} === 'Slow & <b>steady</b>'", cell("Job")))
        .await?;
    // Wait for the measured round trip, which replaces the browser's estimate.
    page.wait_until_within(
        JOB_LIMIT,
        &format!("/^\\d+ ms$/.test({})", cell("Round trip")),
    )
    .await?;
    page.click("#workers tbody [data-label=Job] a").await?;
    let id = slow.body["jobId"].as_str().context("an id")?;
    shows(&page, "#job-id", id).await?;
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn results_are_copied_as_values_and_as_a_table() -> Result<()> {
    let cluster = Cluster::start().await?;
    let _tab = cluster.join().await?;
    let api = cluster.api();
    let items = api.post(
        "/api/datasets?format=json",
        &json!([{"city": "Bonn, old"}, {"city": "Rome"}]),
    )?;
    let run = |body: serde_json::Value| -> Result<String> {
        let made = api.post("/api/jobs/run", &body)?;
        Ok(made.body["jobId"].as_str().context("an id")?.to_owned())
    };
    let jobs = [
        (
            run(json!({"code": "return {a: [1, 'x']}"}))?,
            "{\n  \"a\": [\n    1,\n    \"x\"\n  ]\n}",
        ),
        (
            run(json!({
                "code": "return {hits: 2}", "units": 3, "unitsPerShard": 1,
                "reducer": {"type": "sum", "fields": ["hits"]},
            }))?,
            "{\n  \"hits\": 6\n}",
        ),
        (
            run(json!({"code": "return item.city.length", "items": items.body["dataset"]}))?,
            "city\tresult\n\"Bonn, old\"\t9\nRome\t4",
        ),
    ];
    let page = open_at(&cluster, "home").await?;
    // The Clipboard API is missing over plain HTTP, and a test cannot read the system clipboard.
    page.evaluate(
        "Object.defineProperty(navigator, 'clipboard', {value: undefined}); \
         document.addEventListener('copy', () => globalThis.copied = document.activeElement.value); 0",
    )
    .await?;
    for (id, expected) in jobs {
        page.evaluate(&format!("location.hash = 'jobs/{id}'; 0"))
            .await?;
        shows(&page, "#job-id", &id).await?;
        page.wait_until_within(
            JOB_LIMIT,
            "document.querySelector('#copy')?.checkVisibility()",
        )
        .await?;
        page.click("#copy").await?;
        shows(&page, "#copy", "Copied").await?;
        let copied = page.evaluate("copied.replaceAll('\\r', '').trim()").await?;
        assert_eq!(copied, json!(expected));
    }
    page.check_console(&[])?;
    cluster.close().await
}
