//! Unusual devices: plain HTTP on a home network, browsers without storage, and multiple tabs.

use anyhow::{Context, Result};
use serde_json::{Value, json};
use testkit::page::LIMIT;
use testkit::{Browser, BrowserKind, WorkerTab};

use crate::cluster::{Cluster, JOB_LIMIT, sharded, single, text};

const SHARDS: u64 = 60;

/// Runs and checks a job that uses only `crypto.getRandomValues`, which needs no secure context.
async fn works(cluster: &Cluster) -> Result<()> {
    let code = "const few = crypto.getRandomValues(new Uint8Array(4)).length; \
                return {hits: few, samples: __BRAIN__.units}";
    let job = cluster.api().run_js(&sharded(code, SHARDS, 1))?;
    let result = cluster.api().result(&job, JOB_LIMIT).await?;
    let expected = json!({"hits": 4 * SHARDS, "samples": SHARDS});
    assert_eq!(result["aggregate"], expected, "{result}");
    Ok(())
}

fn ids(workers: &Value) -> Result<Vec<String>> {
    let rows = workers["workers"].as_array().context("workers")?;
    let ids = rows.iter().map(|row| row["workerId"].as_str());
    let ids = ids.map(|id| id.map(str::to_owned)).collect::<Option<_>>();
    ids.context("ids of workers")
}

#[tokio::test(flavor = "multi_thread")]
async fn worker_page_works_over_plain_http() -> Result<()> {
    let cluster = Cluster::start().await?;
    let invite = cluster.api().invite_url()?;
    let invite = invite.replace("127.0.0.1", "lan.test");
    let tab = WorkerTab::join(&cluster.browser, &invite).await?;
    let secure = "[isSecureContext, typeof crypto.subtle, typeof crypto.randomUUID, \
                   typeof navigator.wakeLock, typeof navigator.getBattery]";
    let secure = tab.page().evaluate(secure).await?;
    let none = "undefined";
    assert_eq!(secure, json!([false, none, none, none, none]));
    works(&cluster).await?;
    // The battery's settings are hidden, because their API is missing.
    let offered = "['#battery', '#awake'].map(id => document.querySelector(id).checkVisibility())";
    assert_eq!(tab.page().evaluate(offered).await?, json!([false, true]));
    let code = "return (await crypto.subtle.digest('SHA-256', new Uint8Array(1))).byteLength";
    let job = cluster.api().run_js(&json!({"code": code}))?;
    let result = cluster.api().result(&job, JOB_LIMIT).await?;
    let error = result["error"]["message"].as_str().context("an error")?;
    assert!(error.contains("page over plain http"), "{error}");
    let job = cluster
        .api()
        .run_js(&json!({"code": "return crypto.randomUUID()"}))?;
    let result = cluster.api().result(&job, JOB_LIMIT).await?;
    let error = result["error"]["message"].as_str().context("an error")?;
    assert!(error.contains("page over plain http"), "{error}");
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn worker_page_works_without_web_storage() -> Result<()> {
    let mut cluster = Cluster::start_with(|setup| setup.env("RECLAIM_SEC", "1")).await?;
    let page = cluster.browser.open_isolated("about:blank").await?;
    let blocked = "for (const name of ['localStorage', 'sessionStorage']) \
        Object.defineProperty(window, name, {get() { throw new DOMException('no', 'SecurityError') }})";
    page.run_before_load(blocked).await?;
    page.goto(&cluster.api().invite_url()?).await?;
    page.click("#start").await?;
    let workers = cluster.api().joined(1, LIMIT).await?;
    works(&cluster).await?;
    cluster.server.kill()?;
    cluster.server.restart()?;
    let again = cluster.api().joined(1, LIMIT).await?;
    assert_eq!(ids(&again)?, ids(&workers)?, "the same worker returns");
    works(&cluster).await?;
    cluster.close().await
}

/// A single-use invite admits one worker identity, which a duplicated tab takes over if the first does not leave.
#[tokio::test(flavor = "multi_thread")]
async fn duplicated_tab_takes_over_when_invite_is_used_up() -> Result<()> {
    let cluster = Cluster::start().await?;
    let options = json!({"maxUses": 1});
    let invite = cluster.api().post("/api/invites/worker", &options)?.body;
    let first = WorkerTab::join(&cluster.browser, text(&invite, "inviteUrl")?).await?;
    first.overlook_other_tabs().await?;
    let kept = first.page().evaluate("({...sessionStorage})").await?;
    let copy = cluster
        .browser
        .open_beside(first.page(), "about:blank")
        .await?;
    let as_copied = format!("Object.assign(sessionStorage, {kept})");
    copy.run_before_load(&as_copied).await?;
    let worker = format!("{}/worker", cluster.server.base());
    let copy = WorkerTab::follow(copy, &worker).await?;
    copy.start().await?;
    first.wait_for_state(&["dismissed"], LIMIT).await?;
    let message = first.page().text("header").await?;
    assert!(
        message.contains("in another tab") && message.contains("Try again"),
        "{message}"
    );
    works(&cluster).await?;
    cluster.close().await
}

mod firefox {
    use super::*;

    /// Tor Browser, and Firefox with `resistFingerprinting`, have a coarse clock, so short durations measure as zero.
    #[tokio::test(flavor = "multi_thread")]
    async fn coarse_clock_is_reported_to_the_submitter() -> Result<()> {
        let cluster = Cluster::start().await?;
        let code = "const from = performance.now(); const took = performance.now() - from; \
                return took < 1 ? 1 / 0 : took";
        let note = async || -> Result<String> {
            let job = cluster.api().run_js(&single(code))?;
            let run = cluster.api().result(&job, JOB_LIMIT).await?;
            let note = run["notes"][0].as_str();
            Ok(note.with_context(|| run.to_string())?.to_owned())
        };
        let hides = [r#""privacy.resistFingerprinting", true"#];
        let firefox = Browser::launch_with(BrowserKind::Firefox, &hides, &[]).await?;
        let _hidden = WorkerTab::join(&firefox, &cluster.api().invite_url()?).await?;
        let message = note().await?;
        let lost = "Changed in the result: Infinity to null";
        let clock = "; the clock of this device has steps of ";
        assert!(message.starts_with(&format!("{lost}{clock}")), "{message}");
        firefox.close().await?;
        let _usual = cluster.join().await?;
        assert_eq!(note().await?, lost);
        cluster.close().await
    }
}
