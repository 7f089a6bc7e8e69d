//! Automated WCAG 2.2 A and AA checks: axe-core finds nothing in the pages' main states, light or dark.
//! `error_pages` checks its pages the same way.
//!
//! Criteria that need human judgement are not covered. Keyboard use is covered by each page's tests.

use anyhow::{Context, Result, ensure};
use serde_json::json;
use testkit::page::LIMIT;
use testkit::{Page, WorkerTab, artifacts};

use crate::client_page::go;
use crate::cluster::{Cluster, JOB_LIMIT, KEY, sharded, single};

/// A script that runs axe-core. It skips the sandbox frame, which shows nothing and would not respond to axe.
const RUN: &str = "axe.run(document, {iframes: false, runOnly: \
    ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa']}).then(it => ({\
        kept: it.passes.map(rule => rule.id), \
        broken: it.violations.flatMap(rule => rule.nodes.map(node => \
            `${rule.id}: ${node.target.join(' ')}: ${node.failureSummary}`))}))";
/// A script that lists fields without a label. axe-core credits a wrapping label to every field inside it, but browsers
/// only to the first.
const NAMELESS: &str = "\
    [...document.querySelectorAll('input, select, textarea')]\
    .filter(it => it.ariaHidden !== 'true')\
    .filter(it => !it.labels?.length && !it.ariaLabel && !it.hasAttribute('aria-labelledby'))\
    .map(it => it.outerHTML)";
const UNFOLD: &str = "document.querySelectorAll('details').forEach(it => { it.open = true })";

/// Loads axe-core once per page. The debugger evaluates it, so the page's CSP does not apply.
async fn load_checker(page: &Page) -> Result<()> {
    if page.evaluate("typeof axe").await? == "object" {
        return Ok(());
    }
    let script = std::fs::read_to_string(artifacts::axe()?)?;
    page.evaluate(&format!("{script}; 0")).await?;
    Ok(())
}

/// Returns the page's current violations.
async fn broken_rules(page: &Page) -> Result<Vec<String>> {
    let mut found = page.evaluate(RUN).await?;
    let kept: Vec<String> = serde_json::from_value(found["kept"].take())?;
    ensure!(
        kept.iter().any(|rule| rule == "color-contrast"),
        "axe-core checked nothing: {kept:?}"
    );
    Ok(serde_json::from_value(found["broken"].take())?)
}

/// Fails if the page has a violation in light or dark mode.
pub(crate) async fn check(page: &Page, state: &str) -> Result<()> {
    load_checker(page).await?;
    page.evaluate(UNFOLD).await?;
    for scheme in ["light", "dark"] {
        let feature = json!({"name": "prefers-color-scheme", "value": scheme});
        page.call("Emulation.setEmulatedMedia", json!({"features": [feature]}))
            .await?;
        let broken = broken_rules(page).await?;
        ensure!(broken.is_empty(), "{state}, {scheme}: {broken:#?}");
    }
    let nameless = page.evaluate(NAMELESS).await?;
    ensure!(nameless == json!([]), "{state}: no name: {nameless}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn worker_page_states_pass_wcag_checks() -> Result<()> {
    let mut cluster = Cluster::start().await?;
    let invite = cluster.api().invite_url()?;
    let tab = WorkerTab::open(&cluster.browser, &invite).await?;
    let page = tab.page();
    check(page, "consent").await?;
    tab.start().await?;
    check(page, "waiting for work").await?;
    let busy = "const end = performance.now() + 200; while (performance.now() < end); \
                return {hits: 1, samples: 1}";
    cluster.api().run_js(&sharded(busy, 100_000, 1))?;
    page.click("#jobs [name=show]").await?;
    page.wait_until("document.querySelector('#source-code').textContent")
        .await?;
    check(page, "running").await?;
    page.click("#pause-10").await?;
    page.wait_until("document.body.dataset.state === 'paused'")
        .await?;
    check(page, "paused").await?;
    cluster.server.kill()?;
    tab.wait_for_state(&["reconnecting"], LIMIT).await?;
    check(page, "reconnecting").await?;
    cluster.server.restart()?;
    tab.wait_for_state(&["paused"], LIMIT).await?;
    cluster.api().run_js(&single("for (;;);"))?;
    page.click("#resume").await?;
    page.wait_until("document.querySelector('#running-count').textContent !== '0'")
        .await?;
    page.click("#finish").await?;
    tab.wait_for_state(&["finishing"], LIMIT).await?;
    check(page, "finishing").await?;
    page.click("#leave").await?;
    page.wait_until("document.body.dataset.state === 'left'")
        .await?;
    check(page, "left").await?;

    let dead = format!("{}/worker?invite=v1.x.y", cluster.server.base());
    let dead = cluster.browser.open_isolated(&dead).await?;
    dead.wait_until("document.body.dataset.state === 'blocked'")
        .await?;
    check(&dead, "dead invite").await?;

    dead.evaluate("document.querySelector('label').remove()")
        .await?;
    let broken = broken_rules(&dead).await?;
    let named = broken.first().context("a field without a name is found")?;
    assert!(named.contains("#invite-words"), "{named}");
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn dashboard_states_pass_wcag_checks() -> Result<()> {
    let cluster = Cluster::start().await?;
    let client = format!("{}/client", cluster.server.base());
    let page = cluster.browser.open_isolated(&client).await?;
    page.wait_until("document.querySelector('#key')").await?;
    check(&page, "signing in").await?;
    page.fill("#key", KEY).await?;
    page.click("#sign-in").await?;
    page.wait_until("document.querySelector('#first-devices #invite-link')")
        .await?;
    check(&page, "no devices").await?;
    let tab = cluster.join().await?;
    go(&page, "new").await?;
    check(&page, "a new job").await?;
    let slow = "await new Promise(done => setTimeout(done, 400)); \
                if (__BRAIN__.shardId === 3) throw new Error('no luck'); return {hits: 1, samples: 2}";
    let mut job = sharded(slow, 40, 1);
    job["onShardError"] = json!("skip");
    let id = cluster.api().run_js(&job)?;
    page.evaluate(&format!("location.hash = 'jobs/{id}'; 0"))
        .await?;
    page.wait_until(
        "document.querySelector('#partial') && document.querySelector('#rows .device')",
    )
    .await?;
    check(&page, "a running job").await?;
    let is_done = "document.querySelector('#job-panel').dataset.status === 'done' \
                   && !document.querySelector('#download').hidden \
                   && document.querySelector('#job-errors li')";
    page.wait_until_within(JOB_LIMIT, is_done).await?;
    check(&page, "a job that is done").await?;
    go(&page, "home").await?;
    page.wait_until("document.querySelector('#recent li')")
        .await?;
    check(&page, "the cluster at a glance").await?;
    go(&page, "jobs").await?;
    page.click("#jobs tbody [type=checkbox]").await?;
    check(&page, "jobs").await?;
    page.click("#delete-chosen").await?;
    page.wait_until("document.querySelector('dialog[open]')")
        .await?;
    check(&page, "a question").await?;
    page.click("dialog [value=no]").await?;
    go(&page, "devices").await?;
    page.wait_until("document.querySelector('#workers tbody tr')")
        .await?;
    check(&page, "devices").await?;
    go(&page, "invites").await?;
    page.wait_until("document.querySelector('#invites tbody tr')")
        .await?;
    page.wait_until("document.querySelector('#invite')").await?;
    check(&page, "invites").await?;
    page.click("#show-room").await?;
    page.wait_until("document.querySelector('#joined li')")
        .await?;
    check(&page, "a room").await?;
    tab.close().await?;
    cluster.close().await
}
