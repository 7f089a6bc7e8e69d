//! The volunteer's page over time: coming back, credit, purpose, memory and language.

use anyhow::Result;
use serde_json::{Value, json};
use testkit::page::LIMIT;
use testkit::{ApiClient, Page, WorkerTab};

use crate::accessibility;
use crate::client_page::{create_invite, go, open_signed_in};
use crate::cluster::{Cluster, JOB_LIMIT, KEY, text};
use crate::dashboard::open_as;
use crate::groups::{SHARDS, assert_right, invite_to, shows_group, submit};

const NAME: &str = "<b>Ada's</b> laptop";
const ENDLESS: &str = "await new Promise((it) => setTimeout(it, 1e6))";

async fn shows(page: &Page, selector: &str, text: &str) -> Result<()> {
    page.wait_until(&format!(
        "document.querySelector('{selector}')?.innerText.includes({})",
        json!(text)
    ))
    .await
}

pub(crate) async fn set(page: &Page, id: &str, value: &str) -> Result<()> {
    let script = format!(
        "Object.assign(document.getElementById('{id}'), {{value: {}}}).dispatchEvent(new Event('change', {{bubbles: true}}))",
        json!(value)
    );
    page.evaluate(&script).await.map(drop)
}

async fn open_with(cluster: &Cluster, script: &str) -> Result<WorkerTab> {
    let page = cluster.browser.open_isolated("about:blank").await?;
    page.run_before_load(script).await?;
    WorkerTab::follow(page, &cluster.api().invite_url()?).await
}

fn run(api: &ApiClient, body: &Value) -> Result<String> {
    Ok(text(&api.post("/api/jobs/run", body)?.body, "jobId")?.into())
}

pub(crate) async fn until(is_done: impl Fn() -> Result<bool>) -> Result<()> {
    let poll = async {
        while !is_done()? {
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        }
        Ok(())
    };
    tokio::time::timeout(LIMIT, poll).await?
}

/// `sql` runs a statement in the server's database, and returns its one number.
async fn member_returns(mut cluster: Cluster, sql: impl Fn(&str) -> Result<u64>) -> Result<()> {
    let api = cluster.api();
    let first = WorkerTab::open(
        &cluster.browser,
        text(&invite_to(&api, "lab")?, "inviteUrl")?,
    )
    .await?;
    let invite = api.get("/api/invites")?.body["invites"][0].take();
    set(first.page(), "device-name", NAME).await?;
    first.start().await?;
    let for_lab = || submit(&api, json!({"requires": {"group": "lab"}}), 5);
    assert_right(&api, &for_lab()?).await?;
    until(|| Ok(sql("SELECT coalesce(max(shards), 0) FROM devices")? == SHARDS)).await?;
    let before = api.workers()?["workers"][0].take();
    first.page().goto("about:blank").await?;
    let mut pass_days = |days: u64| {
        cluster.server.kill()?;
        sql(&format!(
            "UPDATE own_times SET running_ms = running_ms + {} RETURNING running_ms",
            days * 86_400_000
        ))?;
        cluster.server.restart()
    };
    pass_days(7)?;

    // A new tab has no invite.
    let page = cluster
        .browser
        .open_beside(first.page(), api.base())
        .await?;
    shows(&page, "#volunteer", "Continue").await?;
    let address = page
        .evaluate("document.querySelector('#volunteer').href")
        .await?;
    let tab = WorkerTab::follow(page, address.as_str().unwrap_or_default()).await?;
    let page = tab.page();
    shows_group(&tab, "lab").await?;
    shows(page, "#thanks", &format!("Pieces done: {SHARDS}.")).await?;
    assert_eq!(api.workers()?["count"], 0, "it needs consent again");
    tab.start().await?;
    until(|| Ok(api.workers()?["workers"][0]["deviceName"] == NAME)).await?;
    assert_eq!(
        api.workers()?["workers"][0]["contribution"],
        before["contribution"]
    );
    assert_eq!(tab.done_count().await?, SHARDS);
    assert_right(&api, &for_lab()?).await?;
    api.post(
        &format!("/api/workers/{}/name", text(&before, "workerId")?),
        &json!({"deviceName": "Lab PC"}),
    )?;
    shows(page, "#given-name", "Lab PC").await?;
    // The server has restarted since the first job, which counts all the same.
    let dashboard = open_as(&cluster.browser, api.base(), KEY, "devices").await?;
    let total = (2 * SHARDS).to_string();
    shows(&dashboard, "#workers [data-label=Shards]", &total).await?;
    dashboard.goto("about:blank").await?;

    page.goto("about:blank").await?;
    pass_days(31)?;
    page.goto(&format!("{}/worker", api.base())).await?;
    shows(page, "#explanation", "away for too long").await?;
    until(|| Ok(sql("SELECT count(*) FROM devices")? == 0)).await?;

    // It joins again, and its invite is revoked while it is away.
    page.goto(&format!("{}/j/{}", api.base(), text(&invite, "shortCode")?))
        .await?;
    tab.wait_for_start().await?;
    tab.start().await?;
    page.goto("about:blank").await?;
    api.delete(&format!("/api/invites/{}", text(&invite, "jti")?))?;
    pass_days(7)?;
    let page = cluster
        .browser
        .open_beside(page, &format!("{}/worker", api.base()))
        .await?;
    shows(&page, "#explanation", "withdrawn").await?;
    assert_eq!(
        page.evaluate("document.querySelector('#start').disabled")
            .await?,
        true
    );
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn member_returns_after_a_week_and_a_crash_unless_revoked() -> Result<()> {
    let cluster = Cluster::start().await?;
    let file = cluster.data().join("cluster.db");
    member_returns(cluster, |sql| {
        Ok(rusqlite::Connection::open(&file)?.query_row(sql, (), |row| row.get(0))?)
    })
    .await
}

mod postgres {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn member_returns_after_a_week_and_a_crash_unless_revoked() -> Result<()> {
        let postgres = testkit::postgres::Postgres::start();
        let url = postgres.create_database()?;
        let cluster = Cluster::start_with(|it| it.env("DATABASE_URL", &url)).await?;
        member_returns(cluster, |sql| {
            let printed = postgres.sql(&url, &format!("SET search_path = cluster; {sql}"))?;
            let number = printed.lines().find_map(|it| it.trim().parse().ok());
            anyhow::Context::context(number, printed)
        })
        .await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn script_is_one_entry_with_its_purpose_and_is_refused_as_a_whole() -> Result<()> {
    let about = "We screen <i>drugs</i> & \"more\" __LINK__";
    let cluster = Cluster::start_with(|it| it.env("SERVER_DESCRIPTION", about)).await?;
    let api = cluster.api();
    let tab = open_with(
        &cluster,
        "Object.defineProperty(navigator, 'hardwareConcurrency', {value: 4})",
    )
    .await?;
    let page = tab.page();
    shows(page, "#project", about).await?;
    set(page, "device-name", NAME).await?;
    tab.start().await?;
    let step =
        |code| json!({"code": code, "session": "s", "name": "Secret", "purpose": "<i>Malaria</i>"});
    for _ in 0..2 {
        run(&api, &step(ENDLESS))?;
    }
    shows(page, "#running-count", "2").await?;
    shows(page, "#jobs li:only-child", "<i>Malaria</i>").await?;
    assert!(!page.text("body").await?.contains("Secret"));
    page.click("#jobs [name=refuse]").await?;
    tab.wait_for_state(&["idle"], LIMIT).await?;
    let later = run(&api, &step("return 1"))?;
    until(|| Ok(api.job(&later)?["waiting"].to_string().contains("refus"))).await?;
    api.result(&run(&api, &json!({"code": "return 1"}))?, JOB_LIMIT)
        .await?;

    let dashboard = open_signed_in(&cluster).await?;
    go(&dashboard, "invites").await?;
    create_invite(&dashboard).await?;
    dashboard.click("#show-room").await?;
    shows(&dashboard, "#joined", NAME).await?;
    shows(&dashboard, "#together", "1 piece done").await?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn page_shows_its_job_above_the_buttons_and_then_its_end() -> Result<()> {
    let cluster = Cluster::start().await?;
    let (api, tab) = (cluster.api(), cluster.join().await?);
    let page = tab.page();
    crate::views::show_on(page, (320, 640)).await?;
    let gap = "document.querySelector('#controls').offsetTop - document.querySelector('#current').offsetTop";
    shows(page, "#current", "Nothing at the moment.").await?;
    let while_idle = page.evaluate(gap).await?;
    assert!(while_idle.as_i64() > Some(0), "{while_idle}");
    let job = run(
        &api,
        &json!({
            "code": "await new Promise((it) => setTimeout(it, 100))", "units": 100_000, "unitsPerShard": 1,
            "reducer": {"type": "count"}, "name": "Secret", "purpose": "<i>Malaria</i>", "private": true,
        }),
    )?;
    shows(page, "#jobs", "<i>Malaria</i>").await?;
    assert_eq!(page.evaluate(gap).await?, while_idle, "the buttons stay");

    api.post(&format!("/api/jobs/{job}/pause"), &json!({}))?;
    tab.wait_for_state(&["idle"], LIMIT).await?;
    assert_eq!(page.text("#ended").await?, "", "a pause is no end");
    api.cancel(&job)?;
    shows(page, "#ended", "<i>Malaria</i>\nThis job has ended.").await?;
    assert!(!page.text("body").await?.contains("Secret"));
    accessibility::check(page, "a job has ended").await?;
    set(page, "language", "de").await?;
    shows(page, "#ended", "Dieser Auftrag ist beendet.").await?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn unused_cores_are_explained_and_a_crash_lowers_the_memory() -> Result<()> {
    let cluster = Cluster::start().await?;
    let api = cluster.api();
    let laptop =
        "Object.defineProperties(navigator, {hardwareConcurrency: {value: 8}, deviceMemory: {}})";
    let tab = open_with(&cluster, laptop).await?;
    let page = tab.page();
    tab.start().await?;
    run(
        &api,
        &json!({"code": ENDLESS, "units": 40, "unitsPerShard": 1, "requires": {"memoryMb": 1500}}),
    )?;
    shows(page, "#cores", "2 of 8. This job fills the memory").await?;
    shows(page, "#running-count", "2").await?;
    until(|| Ok(api.workers()?["workers"][0]["unusedCores"]["reason"] == "memory")).await?;
    page.crash_frame()?;
    shows(page, "#cores", "1 of 8. This device ran out of memory").await?;
    page.reload().await?;
    tab.wait_for_start().await?;
    tab.start().await?;
    let label = page
        .evaluate("document.querySelector('#memory-label').textContent")
        .await?;
    assert_eq!(
        label, "Memory for jobs, in MB (empty: 2000)",
        "a reload is no crash"
    );
    set(page, "memory", "4500").await?;
    shows(page, "#cores", "3 of 8. This job fills the memory").await?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn duplicated_or_hidden_page_does_not_count_as_crashed() -> Result<()> {
    const MARKER: &str = "sessionStorage.cluster_crash_ceiling";
    let cluster = Cluster::start().await?;
    let tab = open_with(&cluster, "").await?;
    let page = tab.page();
    tab.start().await?;
    set(page, "memory", "1000").await?;
    run(
        &cluster.api(),
        &json!({"code": ENDLESS, "requires": {"memoryMb": 900}}),
    )?;
    page.wait_until(&format!("!!{MARKER}")).await?;

    // A running page keeps a marker in session storage, from which the tab's next page detects a crash. A duplicated
    // tab inherits the marker and wrongly records a crash. The original page must then undo that record.
    let marker = page.evaluate(MARKER).await?;
    let copy = cluster.browser.open_beside(page, "about:blank").await?;
    copy.run_before_load(&format!("if (window === top) {MARKER} = {marker}"))
        .await?;
    copy.goto(&format!("{}/worker", cluster.api().base()))
        .await?;
    copy.wait_until(&format!(
        "{MARKER} === '' && localStorage.cluster_memory_ceiling === ''"
    ))
    .await?;

    for (is_hidden, condition) in [(false, "!!"), (true, "!")] {
        page.evaluate(&format!(
            "Object.defineProperty(document, 'hidden', {{value: {is_hidden}, configurable: true}})
                .dispatchEvent(new Event('visibilitychange'))"
        ))
        .await?;
        page.wait_until(&format!("{condition}{MARKER}")).await?;
    }
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn member_takes_a_new_invite_and_falls_back_from_an_invalid_one() -> Result<()> {
    let cluster = Cluster::start().await?;
    let api = cluster.api();
    let invite = || -> Result<(String, String)> {
        let url = text(&invite_to(&api, "lab")?, "inviteUrl")?.to_owned();
        let id = text(&api.get("/api/invites")?.body["invites"][0], "jti")?.to_owned();
        Ok((url, format!("/api/invites/{id}")))
    };
    let (old_url, old_path) = invite()?;
    let tab = WorkerTab::join(&cluster.browser, &old_url).await?;
    let visit = async |url: &str| {
        tab.page().goto("about:blank").await?;
        tab.page().goto(url).await?;
        tab.wait_for_start().await?;
        tab.start().await?;
        shows_group(&tab, "lab").await
    };
    visit(&invite()?.0).await?;
    api.delete(&old_path)?;
    let (revoked_url, revoked_path) = invite()?;
    api.delete(&revoked_path)?;
    visit(&revoked_url).await?;
    let job = submit(&api, json!({"requires": {"group": "lab"}}), 5)?;
    assert_right(&api, &job).await?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn phone_without_storage_gets_its_language_and_the_offer_to_stay_on() -> Result<()> {
    let cluster = Cluster::start().await?;
    let phone = "Object.defineProperties(navigator, {languages: {value: ['nl', 'de-AT']}, userAgentData: {value: {mobile: true}}});
        for (const it of ['localStorage', 'sessionStorage']) Object.defineProperty(window, it, {get() { throw new Error('blocked') }})";
    let tab = open_with(&cluster, phone).await?;
    let page = tab.page();
    shows(page, "#start-bar #awake-choice", "Bildschirm anlassen").await?;
    shows(page, "#languages", "Maschinelle").await?;
    let catalogues = "performance.getEntriesByType('resource').filter((it) => it.name.includes('/text-')).length";
    assert_eq!(page.evaluate(catalogues).await?, 1);
    accessibility::check(page, "consent in German").await?;
    set(page, "device-name", NAME).await?;
    tab.start().await?;
    until(|| Ok(cluster.api().workers()?["workers"][0]["deviceName"] == NAME)).await?;
    for (language, headline, leave) in [
        ("zh", "等待任务", "立即退出"),
        ("en", "Waiting for work", "Leave now"),
    ] {
        set(page, "language", language).await?;
        shows(page, "#headline", headline).await?;
        shows(page, &format!("[lang={language}] #leave"), leave).await?;
    }
    tab.check_console(&[])?;
    cluster.close().await
}
