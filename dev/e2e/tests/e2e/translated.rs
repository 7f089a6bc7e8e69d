//! Both pages under browser translation, which replaces every new or changed text node with its own elements.

use anyhow::Result;
use serde_json::json;
use testkit::Page;
use testkit::page::LIMIT;

use crate::client_page::{create_invite, go, open_signed_in};
use crate::cluster::{Cluster, sharded};

/// A script that makes the same DOM changes as Chrome's translator, without changing the text.
const TRANSLATOR: &str = "{
    const wrap = text => {
        if (!text.data.trim() || text.parentElement?.closest('font, script, style, textarea, [translate=no]')) return;
        const outer = document.createElement('font');
        outer.append(document.createElement('font'));
        outer.firstChild.textContent = text.data;
        text.replaceWith(outer);
    };
    const translate = () => {
        const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT), all = [];
        while (texts.nextNode()) all.push(texts.currentNode);
        all.forEach(wrap);
    };
    translate();
    new MutationObserver(translate)
        .observe(document.body, {childList: true, characterData: true, subtree: true});
}";

async fn run(page: &Page, code: &str, expected: &str) -> Result<()> {
    go(page, "new").await?;
    page.fill("#code", code).await?;
    for id in ["#total-units", "#units-per-shard"] {
        page.fill(id, "").await?;
    }
    page.click("#submit").await?;
    let shown = format!(
        "document.querySelector('#job-panel')?.dataset.status === 'done' \
         && document.querySelector('#result')?.innerText.includes({})",
        json!(expected)
    );
    page.wait_until(&shown).await
}

#[tokio::test(flavor = "multi_thread")]
async fn translated_dashboard_shows_no_stale_text() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open_signed_in(&cluster).await?;
    page.evaluate(TRANSLATOR).await?;
    go(&page, "invites").await?;
    create_invite(&page).await?;
    page.wait_until("document.querySelector('#invite-link')")
        .await?;
    let tab = cluster.join().await?;
    go(&page, "devices").await?;
    page.wait_until("document.querySelector('#summary')?.innerText.startsWith('1 device')")
        .await?;
    run(&page, "return 'the first'", "the first").await?;
    run(&page, "return 'the second'", "the second").await?;
    let status = page.text("#job-status").await?;
    page.click("#sign-out").await?;
    page.wait_until("document.querySelector('#key')").await?;
    let left = page.text("body").await?;
    assert!(!left.contains(&status), "{left}");
    tab.close().await?;
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn translated_worker_page_updates_and_accepts_clicks() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let page = tab.page();
    page.evaluate(TRANSLATOR).await?;
    let slow = "const end = performance.now() + 300; while (performance.now() < end); \
                return {hits: 1, samples: 1}";
    cluster.api().run_js(&sharded(slow, 1_000, 1))?;
    tab.wait_for_state(&["running"], LIMIT).await?;
    page.wait_until("document.querySelector('#headline').innerText === 'Computing'")
        .await?;
    page.wait_until("Number(document.querySelector('#done-count').innerText) > 2")
        .await?;
    page.click("#jobs [name=show] font").await?;
    page.wait_until("document.querySelector('#source-code').innerText.includes('samples')")
        .await?;
    page.click("#jobs [name=refuse] font").await?;
    tab.wait_for_state(&["idle"], LIMIT).await?;
    tab.check_console(&[])?;
    cluster.close().await
}
