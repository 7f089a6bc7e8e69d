//! Volunteer error pages: each blocking condition has one that gives the cause and the remedy. Each is
//! accessible and makes no third-party request.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::page::LIMIT;
use testkit::{Page, ServerSetup, WorkerTab, artifacts};
use tokio::task::JoinSet;

use crate::accessibility;
use crate::bad_frames::RawSocket;
use crate::cluster::{
    AWAY, Cluster, INVITE_SECRET, JOB_LIMIT, claims, invite_that_ends_in, setup_with_own_key,
    sharded, text,
};
use crate::filter::{FRAMES, Filter, SOCKET, behind_filter};
use crate::hostile_server::HostileServer;
use crate::layers::copy;

/// The expected content of an error page.
struct ErrorPage {
    headline: &'static str,
    explanation: &'static str,
    /// Whether the page has a field for another invite.
    asks_for_invite: bool,
    /// The label of the reload button; empty if there is none.
    again: &'static str,
}

const fn dead_invite(explanation: &'static str) -> ErrorPage {
    ErrorPage {
        headline: "This invite does not work",
        explanation,
        asks_for_invite: true,
        again: "",
    }
}

async fn check(page: &Page, state: &str, error_page: &ErrorPage) -> Result<()> {
    let is_there = format!("document.body?.dataset.state === '{state}'");
    page.wait_until_within(LIMIT, &is_there).await?;
    let text = async |id: &str| page.text(id).await;
    assert_eq!(text("#headline").await?, error_page.headline);
    let explanation = text("#explanation").await?;
    ensure!(
        explanation.contains(error_page.explanation),
        "{explanation}"
    );
    let shown = page
        .evaluate(
            "['#invite', '#again', '#start', '#leave'].map(id => \
             document.querySelector(id).getClientRects().length > 0 \
             && !document.querySelector(id).disabled)",
        )
        .await?;
    let can_leave = state == "connecting";
    let expected = json!([
        error_page.asks_for_invite,
        !error_page.again.is_empty(),
        false,
        can_leave
    ]);
    assert_eq!(
        shown, expected,
        "invite, again, start, leave: {explanation}"
    );
    assert_eq!(page.text("#again").await?, error_page.again);
    let third_party = "performance.getEntriesByType('resource').map(it => it.name)\
                     .filter(it => new URL(it).origin !== location.origin)";
    assert_eq!(page.evaluate(third_party).await?, json!([]));
    accessibility::check(page, error_page.headline).await
}

const fn old(lacks: &'static str) -> ErrorPage {
    ErrorPage {
        headline: "This browser is too old",
        explanation: lacks,
        asks_for_invite: false,
        again: "",
    }
}

async fn cluster() -> Result<Cluster> {
    Cluster::start_with(|setup| setup.env("WORKER_INVITE_SECRET", INVITE_SECRET)).await
}

fn invite(cluster: &Cluster, body: &Value) -> Result<Value> {
    Ok(cluster.api().post("/api/invites/worker", body)?.body)
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_invite_shows_its_reason_before_consent() -> Result<()> {
    let cluster = cluster().await?;
    let base = cluster.server.base().to_owned();
    let page_of = |token: &str| format!("{base}/worker?invite={token}");

    let single_use = invite(&cluster, &json!({"maxUses": 1}))?;
    let single_use = text(&single_use, "inviteUrl")?;
    let member = WorkerTab::join(&cluster.browser, single_use).await?;
    let used_up = dead_invite("has been used up");
    let other = cluster.browser.open_isolated(single_use).await?;
    check(&other, "blocked", &used_up).await?;
    other.check_console(&[])?;
    other.close().await?;
    member.close().await?;

    let withdrawn = invite(&cluster, &json!({}))?;
    let token = text(&withdrawn, "inviteToken")?;
    let jti = text(&claims(token)?, "jti")?.to_owned();
    let deleted = cluster.api().delete(&format!("/api/invites/{jti}"))?;
    ensure!(deleted.status == 200, "{deleted:?}");
    let forged = format!("{}x", &token[..token.len() - 1]);
    let replaced = invite(&cluster, &json!({}))?;
    let newest = invite(&cluster, &json!({}))?;
    for (url, why) in [
        (page_of(token), "was withdrawn"),
        (page_of(&invite_that_ends_in(token, -60)?), "has expired"),
        (page_of(&forged), "is not valid"),
        (
            text(&replaced, "inviteUrl")?.to_owned(),
            "replaced by a newer one",
        ),
    ] {
        let page = cluster.browser.open_isolated(&url).await?;
        check(&page, "blocked", &dead_invite(why)).await?;
        let address = page.evaluate("location.search + document.referrer").await?;
        assert_eq!(address, "", "the invite stays in no address");
        page.check_console(&[])?;
        page.close().await?;
    }

    let page = cluster
        .browser
        .open_isolated(&format!("{base}/worker"))
        .await?;
    let nothing = ErrorPage {
        headline: "An invite is needed",
        ..dead_invite("needs an invite")
    };
    check(&page, "blocked", &nothing).await?;
    page.fill("#invite-words", "no such words").await?;
    page.click("#invite button").await?;
    page.wait_until("location.pathname.endsWith('/j/no%20such%20words')")
        .await?;
    check(&page, "blocked", &dead_invite("No invite matches")).await?;
    page.check_console(&["404"])?;
    let kept = page
        .evaluate("document.querySelector('#invite-words').value")
        .await?;
    assert_eq!(kept, "no such words");
    page.fill("#invite-words", text(&newest, "phraseCode")?)
        .await?;
    page.click("#invite button").await?;
    page.wait_until("document.body?.dataset.state === 'ready'")
        .await?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn disconnected_or_banned_device_shows_cause_and_remedy() -> Result<()> {
    let cluster = cluster().await?;
    let action = async |what: &str| -> Result<()> {
        let workers = cluster.api().joined(1, LIMIT).await?;
        let id = text(&workers["workers"][0], "workerId")?;
        let path = format!("/api/workers/{id}/{what}");
        let response = cluster.api().post(&path, &json!({}))?;
        ensure!(response.status == 200, "{response:?}");
        Ok(())
    };
    let tab = cluster.join().await?;
    let dead_link = format!("{}/p/no-such-words", cluster.server.base());
    let returning = cluster.browser.open_beside(tab.page(), &dead_link).await?;
    returning
        .wait_until("document.body.dataset.state === 'ready'")
        .await?;
    assert!(
        returning
            .text("#explanation")
            .await?
            .starts_with("No invite matches")
    );
    action("disconnect").await?;
    let disconnected = ErrorPage {
        headline: "Disconnected",
        ..dead_invite("has disconnected this device")
    };
    check(tab.page(), "dismissed", &disconnected).await?;
    tab.check_console(&[])?;
    let worker = format!("{}/worker", cluster.server.base());
    returning.reload().await?;
    check(&returning, "blocked", &dead_invite("No invite matches")).await?;
    returning.goto(&worker).await?;
    let over = ErrorPage {
        headline: "A new invite is needed",
        ..dead_invite("has disconnected this device")
    };
    check(&returning, "blocked", &over).await?;
    returning.close().await?;
    tab.close().await?;

    let tab = cluster.join().await?;
    action("ban").await?;
    let banned = ErrorPage {
        headline: "This device is banned",
        explanation: "the operator can lift the ban",
        asks_for_invite: false,
        again: "Try again",
    };
    check(tab.page(), "dismissed", &banned).await?;
    tab.page().click("#again").await?;
    check(tab.page(), "blocked", &banned).await?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn changed_signing_key_blocks_the_tab() -> Result<()> {
    let mut cluster = cluster().await?;
    let invite = cluster.api().invite_url()?;
    let tab = WorkerTab::join(&cluster.browser, &invite).await?;
    let invited = WorkerTab::open(&cluster.browser, &invite).await?;
    cluster.server.kill()?;
    change_signing_key(&cluster)?;
    cluster.server.restart()?;
    cluster
        .api()
        .run_js(&sharded("return {hits: 1, samples: 1}", 10, 1))?;
    let changed = ErrorPage {
        headline: "Stopped: the key has changed",
        explanation: "signs with a different key",
        asks_for_invite: false,
        again: "Check the key again",
    };
    check(tab.page(), "blocked", &changed).await?;
    assert!(tab.done_count().await? == 0, "no shard was run");
    // After a reload, the page sees that the invite names a different key.
    let other = ErrorPage {
        headline: "Do not continue here",
        again: "",
        ..changed
    };
    invited.page().reload().await?;
    check(invited.page(), "blocked", &other).await?;
    tab.page().click("#again").await?;
    check(tab.page(), "blocked", &other).await?;
    // A returning device without an invite sees that the key differs from the stored one.
    let worker = format!("{}/worker", cluster.server.base());
    let returning = cluster.browser.open_beside(tab.page(), &worker).await?;
    check(&returning, "blocked", &changed).await?;
    let fresh = cluster.api().invite_url()?;
    WorkerTab::follow(returning, &fresh).await?.start().await?;
    let returning = cluster.browser.open_beside(tab.page(), &worker).await?;
    returning
        .wait_until("document.body.dataset.state === 'ready'")
        .await?;
    cluster.close().await
}

/// Replaces the server's stored secrets. The invite secret stays, because it is set in the environment.
pub(crate) fn change_signing_key(cluster: &Cluster) -> Result<()> {
    let other = TempDir::new()?;
    drop(setup_with_own_key(&other)?.start()?);
    let secrets = std::fs::read(other.path().join("secrets.env"))?;
    Ok(std::fs::write(cluster.data().join("secrets.env"), secrets)?)
}

#[tokio::test(flavor = "multi_thread")]
async fn unsupported_browser_is_told_why() -> Result<()> {
    let cluster = cluster().await?;
    let invite = cluster.api().invite_url()?;
    for (missing, lacks) in [
        (
            "delete HTMLScriptElement.prototype.noModule",
            "scripts in modules",
        ),
        (
            "WebAssembly.Module = function () { throw new EvalError('not by this policy') }",
            "a WebAssembly that is recent enough",
        ),
        ("delete globalThis.Worker", "module workers"),
    ] {
        let page = cluster.browser.open_isolated("about:blank").await?;
        page.run_before_load(missing).await?;
        page.goto(&invite).await?;
        check(&page, "blocked", &old(lacks)).await?;
        page.check_console(&[])?;
        page.close().await?;
    }
    for (off, error_page) in [
        (
            "delete globalThis.WebAssembly; delete globalThis.WeakRef",
            old("a WebAssembly that is recent enough"),
        ),
        (
            "delete globalThis.WebAssembly",
            ErrorPage {
                headline: "WebAssembly is switched off",
                ..old("Lockdown Mode")
            },
        ),
    ] {
        let page = cluster.browser.open_isolated("about:blank").await?;
        page.run_before_load(off).await?;
        page.goto(&invite).await?;
        check(&page, "blocked", &error_page).await?;
        page.close().await?;
    }
    let deadline = Instant::now() + LIMIT;
    for reason in ["too-old", "webassembly-off"] {
        while !cluster.api().text("/api/workers?all=1")?.contains(reason) {
            assert!(
                Instant::now() < deadline,
                "the operator is not told of {reason}"
            );
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
    let without_policy = HostileServer::start_with(cluster.server.base(), |_| None).await?;
    let invite = without_policy.invite_url();
    let page = cluster.browser.open_isolated(&invite).await?;
    let leaks = ErrorPage {
        headline: "This browser cannot take part",
        explanation: "could reach the network",
        asks_for_invite: false,
        again: "",
    };
    check(&page, "blocked", &leaks).await?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn incomplete_page_load_offers_a_reload() -> Result<()> {
    let cluster = cluster().await?;
    let page = cluster.browser.open_isolated("about:blank").await?;
    let block = async |urls: Value| {
        page.call("Network.setBlockedURLs", json!({"urls": urls}))
            .await
    };
    page.call("Network.enable", json!({})).await?;
    let broken = ErrorPage {
        headline: "Something broke",
        explanation: "did not load completely",
        asks_for_invite: false,
        again: "Reload",
    };
    for missing in ["*.wasm", "*/worker-page-*"] {
        block(json!([missing])).await?;
        page.goto(&cluster.api().invite_url()?).await?;
        check(&page, "blocked", &broken).await.context(missing)?;
    }
    block(json!([])).await?;
    page.click("#again").await?;
    page.wait_until("!document.querySelector('#start').disabled")
        .await?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_sandbox_load_is_retried() -> Result<()> {
    let assets = TempDir::new()?;
    copy(&artifacts::root().join("dist"), assets.path())?;
    let [there, away] = ["sandbox.html", "away.html"].map(|name| assets.path().join(name));
    std::fs::rename(&there, &away)?;
    let cluster = Cluster::start_with(|setup| setup.env("ASSETS_DIR", assets.path())).await?;
    let invite = cluster.api().invite_url()?;
    let page = cluster.browser.open_isolated(&invite).await?;
    page.wait_until("document.querySelector('iframe')").await?;
    page.printed("503").await?;
    std::fs::rename(&away, &there)?;
    page.wait_until("document.body.dataset.state === 'ready'")
        .await?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn device_falls_back_to_http_when_websockets_are_blocked() -> Result<()> {
    let cluster = cluster().await?;
    let tab = behind_filter(&cluster, Filter::Closes, &[SOCKET]).await?;
    tab.page().click("#start").await?;
    tab.wait_for_state(&["idle"], LIMIT).await?;
    // Enough traffic for several frames in each direction.
    let code = "return {text: 'x'.repeat(20000), hits: 0, samples: __BRAIN__.units}";
    let job = cluster.api().run_js(&sharded(code, 400, 1))?;
    let result = cluster.api().result(&job, JOB_LIMIT).await?;
    assert_eq!(result["aggregate"]["samples"], 400, "{result}");
    // An idle connection survives, because pings get through too.
    tokio::time::sleep(Duration::from_secs(3)).await;
    let job = cluster.api().run_js(&json!({"code": "return 42"}))?;
    let result = cluster.api().result(&job, JOB_LIMIT).await?;
    assert_eq!(result["returnValue"], 42, "{result}");
    tab.page().click("#leave").await?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn blocked_transports_are_distinguished_from_server_outage() -> Result<()> {
    let cluster = cluster().await?;
    let tab = behind_filter(&cluster, Filter::Closes, &[SOCKET, FRAMES]).await?;
    tab.page().click("#start").await?;
    let is_shown = "document.querySelector('#explanation').textContent.includes('(WebSocket)')";
    tab.page().wait_until(is_shown).await?;
    let filtered = ErrorPage {
        headline: "Connecting",
        explanation: "Try another network or browser",
        asks_for_invite: false,
        again: "",
    };
    check(tab.page(), "connecting", &filtered).await?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn full_cluster_is_shown_and_join_retries_automatically() -> Result<()> {
    let only_one = |setup: ServerSetup| setup.env("WS_MAX_CONNECTIONS_PER_IP", "1");
    let cluster = Cluster::start_with(only_one).await?;
    let tab = WorkerTab::open(&cluster.browser, &cluster.api().invite_url()?).await?;
    // Each silent socket holds this address's only connection permit until the hello timeout, and another is always
    // waiting.
    let address = cluster.server.address()?;
    let crowd = tokio::spawn(async move {
        let mut silent = JoinSet::new();
        loop {
            silent.spawn(async move {
                let socket = RawSocket::open(address).await;
                tokio::time::sleep(LIMIT).await;
                drop(socket);
            });
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    });
    tab.page().click("#start").await?;
    let page = tab.page();
    let is_shown = "document.querySelector('#headline').textContent === 'This cluster is full'";
    page.wait_until(is_shown).await?;
    let counts_down = "document.querySelector('#countdown').textContent.startsWith('Next try in')";
    page.wait_until(counts_down).await?;
    let full = ErrorPage {
        headline: "This cluster is full",
        explanation: "try again by itself",
        asks_for_invite: false,
        again: "",
    };
    check(page, "connecting", &full).await?;
    crowd.abort();
    tab.wait_for_state(&["idle"], LIMIT).await?;
    tab.check_console(AWAY)?;
    cluster.close().await
}
