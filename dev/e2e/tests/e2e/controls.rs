//! The volunteer's controls on the worker page, and their effects.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;
use testkit::page::LIMIT;
use testkit::{ApiClient, WorkerTab};

use crate::cluster::{Cluster, JOB_LIMIT, sharded, single};

/// A script that takes 100 ms of wall-clock time, however busy the machine is.
const TENTH: &str = "const end = performance.now() + 100; while (performance.now() < end); \
    return {hits: 1, samples: __BRAIN__.units}";

/// Mocks of the battery, wake lock and visibility APIs, and helpers that change the page's settings.
const DEVICE: &str = "globalThis.battery = Object.assign(new EventTarget(), {level: 1, charging: true}); \
    navigator.getBattery = async () => battery; \
    globalThis.drain = (level, charging) => { \
        Object.assign(battery, {level, charging}); \
        battery.dispatchEvent(new Event('levelchange')); \
    }; \
    globalThis.locks = []; \
    globalThis.permission = null; \
    Object.defineProperty(navigator, 'wakeLock', {value: {request: async (kind) => { \
        await permission; \
        const lock = {kind, released: false, release: async () => { lock.released = true }}; \
        locks.push(lock); \
        return lock; \
    }}}); \
    globalThis.seem = (visibilityState) => { \
        Object.defineProperty(document, 'visibilityState', {value: visibilityState, configurable: true}); \
        document.dispatchEvent(new Event('visibilitychange')); \
    }; \
    globalThis.set = (id, value) => { \
        const field = document.getElementById(id); \
        field[field.type === 'checkbox' ? 'checked' : 'value'] = value; \
        field.dispatchEvent(new Event('change', {bubbles: true})); \
    }; \
    globalThis.clock = (hours) => \
        new Date(Date.now() + hours * 3600e3).toTimeString().slice(0, 5);";

/// Opens the worker page with the [`DEVICE`] mocks, without pressing Start.
async fn open(cluster: &Cluster) -> Result<WorkerTab> {
    let tab = WorkerTab::open(&cluster.browser, &cluster.api().invite_url()?).await?;
    tab.page().run_before_load(DEVICE).await?;
    reload(&tab).await?;
    Ok(tab)
}

async fn join(cluster: &Cluster) -> Result<WorkerTab> {
    let tab = open(cluster).await?;
    tab.start().await?;
    Ok(tab)
}

async fn reload(tab: &WorkerTab) -> Result<()> {
    tab.page().reload().await?;
    tab.wait_for_start().await
}

async fn paused_by(tab: &WorkerTab, cause: &str) -> Result<()> {
    let condition = format!(
        "document.body.dataset.state === 'paused' && document.body.dataset.cause === '{cause}'"
    );
    tab.page().wait_until(&condition).await
}

async fn running(tab: &WorkerTab) -> Result<()> {
    tab.wait_for_state(&["running"], LIMIT).await
}

/// Waits until the element with this id shows this number.
async fn says(tab: &WorkerTab, id: &str, number: u64) -> Result<()> {
    let condition = format!("document.getElementById('{id}').textContent === '{number}'");
    tab.page().wait_until(&condition).await
}

/// Submits a job of 100 ms shards.
fn tenths(api: &ApiClient, shards: u64) -> Result<String> {
    api.run_js(&sharded(TENTH, shards, 1))
}

/// Waits until the job is done, with every shard counted once.
async fn complete(api: &ApiClient, job: &str, shards: u64) -> Result<()> {
    let result = api.result(job, JOB_LIMIT).await?;
    let expected = json!({"hits": shards, "samples": shards});
    assert_eq!(result["aggregate"], expected);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn each_pause_rule_shows_its_cause_and_can_be_overridden() -> Result<()> {
    let cluster = Cluster::start().await?;
    let api = cluster.api();
    let tab = join(&cluster).await?;
    let page = tab.page();
    // Enough data for the limit of 1 MB.
    for _ in 0..2 {
        let job = api.run_js(&single("return 'x'.repeat(700000)"))?;
        api.ended(&job, JOB_LIMIT).await?;
    }
    tenths(&api, 100_000)?;
    running(&tab).await?;
    for (cause, begin, end) in [
        ("battery", "drain(.1, false)", "drain(.9, false)"),
        ("unplugged", "set('plugged', true)", "set('plugged', false)"),
        (
            "hidden",
            "set('visible', true); seem('hidden')",
            "seem('visible')",
        ),
        (
            "hours",
            "set('from', clock(2)); set('to', clock(3))",
            "set('from', clock(-2))",
        ),
        ("data", "set('data-cap', 1)", "set('data-cap', '')"),
    ] {
        page.evaluate(begin).await?;
        paused_by(&tab, cause).await.context(cause)?;
        says(&tab, "running-count", 0).await?;
        let countdown = page.text("#countdown").await?;
        assert_eq!(countdown.starts_with("Resumes in"), cause == "hours");
        page.click("#resume").await?;
        running(&tab).await.context(cause)?;
        page.evaluate(end).await?;
        // Triggering the rule again shows that the override ended when its cause did.
        let has_ended = "new Promise((wake) => setTimeout(wake, 2500))";
        page.evaluate(has_ended).await?;
        page.evaluate(begin).await?;
        paused_by(&tab, cause).await.context(cause)?;
        page.evaluate(end).await?;
        running(&tab).await.context(cause)?;
    }
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn pause_releases_shards_and_survives_a_reload() -> Result<()> {
    let cluster = Cluster::start().await?;
    let api = cluster.api();
    let tab = join(&cluster).await?;
    let job = tenths(&api, 60)?;
    running(&tab).await?;
    tab.page().click("#pause-0").await?;
    paused_by(&tab, "hand").await?;
    says(&tab, "waiting-count", 0).await?;
    says(&tab, "running-count", 0).await?;
    let done = tab.done_count().await?;

    let other = cluster.join().await?;
    complete(&api, &job, 60).await?;
    assert_eq!(
        tab.done_count().await?,
        done,
        "the tab computed while paused"
    );
    other.close().await?;

    reload(&tab).await?;
    tab.page().click("#start").await?;
    paused_by(&tab, "hand").await?;
    let next = tenths(&api, 4)?;
    tab.page().click("#resume").await?;
    complete(&api, &next, 4).await?;

    reload(&tab).await?;
    tab.start().await?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_tab_can_stop_its_running_shards() -> Result<()> {
    let cluster = Cluster::start().await?;
    let api = cluster.api();
    let tab = join(&cluster).await?;
    api.run_js(&single("for (;;);"))?;
    says(&tab, "running-count", 1).await?;
    tab.page().click("#pause-60").await?;
    paused_by(&tab, "hand").await?;
    says(&tab, "running-count", 1).await?;
    tab.page().click("#stop").await?;
    says(&tab, "running-count", 0).await?;
    let deadline = Instant::now() + LIMIT;
    while api.workers()?["workers"][0]["inFlightCount"] != json!(0) {
        ensure!(Instant::now() < deadline, "{}", api.workers()?);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let countdown = tab.page().text("#countdown").await?;
    assert!(countdown.contains("Resumes in"), "{countdown}");
    tab.check_console(&[])?;
    cluster.close().await
}

/// Only an upper bound is checked, because a busy machine may deliver less than the duty cycle.
#[tokio::test(flavor = "multi_thread")]
async fn device_stays_within_its_duty_cycle() -> Result<()> {
    const SHARDS: u64 = 15;
    let cluster = Cluster::start().await?;
    let api = cluster.api();
    let tab = join(&cluster).await?;
    tab.page().evaluate("set('threads', 1)").await?;
    let job = tenths(&api, 100_000)?;
    for duty in [50.0, 25.0] {
        tab.page().evaluate(&format!("set('duty', {duty})")).await?;
        let seen = api.job(&job)?["task"]["shards"]["completed"].as_u64();
        let first = seen.context("a count")? + 3;
        api.completed(&job, first, JOB_LIMIT).await?;
        let began = Instant::now();
        api.completed(&job, first + SHARDS, JOB_LIMIT).await?;
        let percent = 10.0 * SHARDS as f64 / began.elapsed().as_secs_f64();
        assert!(percent < 1.3 * duty, "{percent} instead of {duty}");
    }
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn finish_and_leave_delivers_all_results() -> Result<()> {
    let cluster = Cluster::start().await?;
    let api = cluster.api();
    let tab = join(&cluster).await?;
    let job = tenths(&api, 60)?;
    running(&tab).await?;
    tab.page().click("#finish").await?;
    tab.wait_for_state(&["left"], LIMIT).await?;
    let done = tab.done_count().await?;
    let completed = api.job(&job)?["task"]["shards"]["completed"].as_u64();
    assert_eq!(completed, Some(done), "all its results were accepted");
    ensure!(done < 60, "the job was over too early to tell anything");

    cluster.join().await?;
    complete(&api, &job, 60).await?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn volunteer_can_inspect_and_refuse_a_single_job() -> Result<()> {
    let cluster = Cluster::start().await?;
    let api = cluster.api();
    let tab = join(&cluster).await?;
    let page = tab.page();
    let endless = "for (;;); // \u{fc} <b>\"'&</b> \u{1f980}\n\t";
    let refused = api.run_js(&json!({"code": endless, "args": {"text": "<i>"}}))?;
    says(&tab, "running-count", 1).await?;
    let button = |name: &str| format!("#jobs button[name={name}][value=\"{refused}\"]");
    page.click(&button("show")).await?;
    page.wait_until("!document.getElementById('source').hidden")
        .await?;
    let code = page
        .evaluate("document.getElementById('source-code').textContent")
        .await?;
    assert_eq!(code, json!(endless));
    let args = page
        .evaluate("JSON.parse(document.getElementById('source-args').textContent)")
        .await?;
    assert_eq!(args, json!({"text": "<i>"}));

    page.evaluate(&format!(
        "document.querySelector('{}').focus()",
        button("refuse")
    ))
    .await?;
    let other = tenths(&api, 30)?;
    page.wait_until(&format!("document.getElementById('job-{other}')"))
        .await?;
    let described = "document.activeElement.getAttribute('aria-describedby')";
    let described = page.evaluate(described).await?;
    assert_eq!(described, format!("job-{refused}"), "the focus has stayed");
    page.click(&button("refuse")).await?;
    let is_gone = format!("!document.querySelector('{}')", button("refuse"));
    page.wait_until(&is_gone).await?;
    page.wait_until("document.getElementById('refusals').innerText.includes('refused on this')")
        .await?;
    complete(&api, &other, 30).await?;
    assert_ne!(api.job(&refused)?["status"], "done");
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn wake_lock_is_held_only_while_enabled_and_working() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = open(&cluster).await?;
    let page = tab.page();
    let held = async |taken: u64, held: u64| {
        let condition = format!(
            "locks.length === {taken} && locks.filter(it => !it.released).length === {held} \
             && locks.every(it => it.kind === 'screen')"
        );
        page.wait_until(&condition).await
    };
    page.click("#awake").await?;
    held(0, 0).await?;
    tab.start().await?;
    held(1, 1).await?;
    // Browsers release the wake lock of a hidden page.
    page.evaluate("seem('hidden'); locks[0].released = true; 0")
        .await?;
    page.evaluate("seem('visible')").await?;
    held(2, 1).await?;
    page.click("#awake").await?;
    held(2, 0).await?;
    page.click("#awake").await?;
    held(3, 1).await?;
    page.click("#pause-0").await?;
    held(3, 0).await?;
    page.click("#resume").await?;
    held(4, 1).await?;
    page.click("#awake").await?;
    held(4, 0).await?;
    // The browser grants the lock only after the volunteer has left.
    page.evaluate("permission = new Promise(done => { globalThis.permit = done }); 0")
        .await?;
    page.click("#awake").await?;
    page.click("#leave").await?;
    page.evaluate("permit()").await?;
    held(5, 0).await?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn volunteer_settings_survive_a_reload() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = open(&cluster).await?;
    let page = tab.page();
    let fields = [
        ("duty", json!("50")),
        ("plugged", json!(true)),
        ("least-battery", json!("35")),
        ("visible", json!(true)),
        ("from", json!("22:15")),
        ("to", json!("06:00")),
        ("data-cap", json!("250")),
    ];
    for (id, value) in &fields {
        page.evaluate(&format!("set('{id}', {value})")).await?;
    }
    page.evaluate("set('threads', 1)").await?;
    page.evaluate("set('least-battery', '999')").await?;
    page.evaluate("set('least-battery', '35')").await?;
    reload(&tab).await?;
    for (id, value) in fields {
        let shown = format!(
            "(field => field.type === 'checkbox' ? field.checked : field.value)\
             (document.getElementById('{id}'))"
        );
        assert_eq!(page.evaluate(&shown).await?, value, "{id}");
    }
    assert_eq!(page.evaluate("threads.value").await?, json!("1"));
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn place_of_a_pressed_button_takes_no_second_tap() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = open(&cluster).await?;
    // What a second tap would hit is noted at once, so that the test does not race the guard's timer.
    let watch = "addEventListener('click', ({clientX, clientY}) => { \
        globalThis.below = document.elementFromPoint(clientX + 10, clientY + 10).className }, {once: true})";
    tab.page().evaluate(watch).await?;
    tab.start().await?;
    assert_eq!(tab.page().evaluate("below").await?, "tap-guard");
    tab.page()
        .wait_until("!document.querySelector('.tap-guard')")
        .await?;
    cluster.close().await
}
