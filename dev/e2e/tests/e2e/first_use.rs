//! First use of the dashboard: a browser without WebAssembly, the home page of an empty cluster, long console lines.

use anyhow::{Context, Result};
use serde_json::json;
use testkit::{Page, WorkerTab};

use crate::accessibility;
use crate::client_page::go;
use crate::cluster::{Cluster, JOB_LIMIT, KEY, sharded, single};

/// A script that records calls to `window.open`. The test driver cannot attach to a tab that a page opens.
const RECORD_OPEN: &str = "window.opened = []; window.open = (url, ...rest) => \
                           { opened.push([new URL(url, document.baseURI).href, ...rest]) }";

async fn open_dashboard(cluster: &Cluster, before_load: &str) -> Result<Page> {
    let page = cluster.browser.open_isolated("about:blank").await?;
    page.run_before_load(before_load).await?;
    page.goto(&format!("{}/client", cluster.server.base()))
        .await?;
    Ok(page)
}

async fn open_home(cluster: &Cluster) -> Result<Page> {
    let page = open_dashboard(cluster, RECORD_OPEN).await?;
    page.fill("#key", KEY).await?;
    page.click("#sign-in").await?;
    page.wait_until("document.querySelector('#first-devices')")
        .await?;
    Ok(page)
}

/// Returns the URL of the page's `count`th new tab, which must not inherit the dashboard's storage.
async fn opened_url(page: &Page, count: usize) -> Result<String> {
    page.wait_until(&format!("opened.length === {count}"))
        .await?;
    let call = page.evaluate("opened.at(-1)").await?;
    assert_eq!([&call[1], &call[2]], ["_blank", "noopener"]);
    Ok(call[0].as_str().context("a URL")?.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn dashboard_startup_failure_shows_its_cause() -> Result<()> {
    let cluster = Cluster::start().await?;
    for (sabotage, heading) in [
        (
            "delete globalThis.WebAssembly",
            "WebAssembly is switched off",
        ),
        (
            "WebAssembly.instantiate = WebAssembly.instantiateStreaming = \
             async () => { throw new WebAssembly.CompileError('unknown opcode') }",
            "This browser cannot run the dashboard",
        ),
        (
            "window.fetch = async () => { throw new TypeError('offline') }",
            "The dashboard did not load",
        ),
    ] {
        let page = open_dashboard(&cluster, sabotage).await?;
        page.wait_until("document.querySelector('#startup-error')?.checkVisibility()")
            .await?;
        assert_eq!(page.text("#startup-error h2").await?, heading);
        accessibility::check(&page, heading).await?;
        page.close().await?;
    }
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_job_runs_when_this_computer_joins() -> Result<()> {
    let cluster = Cluster::start_with(|setup| setup.env("BASE_PATH", "/grid")).await?;
    cluster
        .api()
        .run_js(&sharded("return {hits: 1, samples: 1}", 3, 1))?;
    let page = open_home(&cluster).await?;
    page.wait_until("document.querySelector('#invite-full')")
        .await?;
    for (view, list) in [("jobs", "#jobs tbody"), ("home", "#recent")] {
        go(&page, view).await?;
        page.wait_until(&format!("document.querySelector('{list} .state')"))
            .await?;
        assert_eq!(page.text(&format!("{list} .state")).await?, "waiting");
        let row = page.text(list).await?;
        assert!(
            row.contains("Waiting for a device: none is connected"),
            "{row}"
        );
    }

    page.wait_until("document.querySelector('#invite-full')")
        .await?;
    let shown = page
        .evaluate("document.querySelector('#invite-full').value")
        .await?;
    page.click("#join-here").await?;
    let url = opened_url(&page, 1).await?;
    assert_eq!(shown, url, "the invite on the page is reused");
    let tab = WorkerTab::join(&cluster.browser, &url).await?;
    let is_done = "document.querySelector('#recent .state').innerText === 'done'";
    page.wait_until_within(JOB_LIMIT, is_done).await?;
    assert!(!page.text("#recent").await?.contains("Waiting"));
    tab.check_console(&[])?;
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn dashboard_shows_the_valid_invite_and_asks_before_replacing_it() -> Result<()> {
    let cluster = Cluster::start_with(|setup| setup.env("WORKER_INVITE_TTL_SEC", "5400")).await?;
    let sent = cluster.api().invite_url()?;
    let page = open_home(&cluster).await?;
    page.wait_until(
        "document.querySelector('#invite-ttl').selectedOptions[0].text === '90 minutes (default)'",
    )
    .await?;
    assert_eq!(page.text("main").await?.matches("Add devices").count(), 1);

    let shows = |link: &str| {
        format!(
            "document.querySelector('#invite-full')?.value === {}",
            json!(link)
        )
    };
    page.wait_until(&shows(&sent)).await?;
    page.click("#join-here").await?;
    assert_eq!(opened_url(&page, 1).await?, sent);

    // The invite that this tab shows is replaced from elsewhere.
    let sent = cluster.api().invite()?;
    let link = sent["inviteUrl"].as_str().unwrap();
    page.wait_until(&shows(link)).await?;
    go(&page, "invites").await?;
    page.click("#make-invite").await?;
    page.wait_until("document.querySelector('dialog')").await?;
    let question = page.text("dialog").await?;
    assert!(
        question.contains(&format!("/j/{} ", sent["shortCode"].as_str().unwrap())),
        "{question}"
    );
    page.click("dialog button[value=no]").await?;
    page.click("#show-room").await?;
    page.wait_until("document.querySelector('#room-words')")
        .await?;
    let words = page.evaluate("[...document.querySelectorAll('#room-words span')].map(it => it.textContent).join(' ')").await?;
    assert_eq!(words, sent["phraseCode"]);
    WorkerTab::join(&cluster.browser, link)
        .await?
        .close()
        .await?;
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn truncated_logs_and_errors_end_in_an_ellipsis() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    // With its prefix `[log] `, `full` is exactly as long as a line may be.
    let code = "const full = 'x'.repeat(274);
        console.log(full);
        console.log(full + 'y');
        console.log(full, 'next argument');
        console.log('%s!', full);
        console.log([full]);
        console.log('x'.repeat(272) + '\\u{1f600}'.repeat(2));
        throw new Error('x'.repeat(5000))";
    let job = cluster.api().run_js(&single(code))?;
    let result = cluster.api().result(&job, JOB_LIMIT).await?;
    let x = |count| "x".repeat(count);
    let cut = format!("[log] {}…", x(273));
    let expected = json!([
        format!("[log] {}", x(274)),
        cut,
        cut,
        cut,
        format!("[log] [\"{}…", x(271)),
        format!("[log] {}…", x(272)),
    ]);
    assert_eq!(result["logs"], expected);
    // The limit of 4,096 characters includes the prefix `Error: `, which the API leaves out.
    assert_eq!(result["error"]["message"], format!("{}…", x(4088)));
    tab.check_console(&[])?;
    cluster.close().await
}
