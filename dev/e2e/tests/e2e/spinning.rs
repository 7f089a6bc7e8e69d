//! Infinite loops are terminated, not just abandoned: the CPU core becomes free again.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use shared::plan::{Plan, Sharding};
use shared::wire::{ResultStatus, ToServer};
use tempfile::TempDir;
use testkit::{Browser, BrowserKind, WorkerTab};

use crate::cluster;
use crate::hostile_server::{HostileServer, Script, Tab};

/// Scripts that keep a CPU core busy, each in a different part of the engine.
const SPINNERS: [(&str, &str); 4] = [
    ("a loop", "for (;;) {}"),
    (
        "a loop of WebAssembly",
        "const bytes = new Uint8Array([0,97,115,109,1,0,0,0,1,4,1,96,0,0,3,2,1,0,7,5,1,1,102,0,0,\
         10,9,1,7,0,3,64,12,0,11,11]); (await WebAssembly.instantiate(bytes)).instance.exports.f()",
    ),
    (
        "an expression that backtracks",
        "return /^(a+)+$/.test('a'.repeat(60) + 'b')",
    ),
    (
        "more keys than can be made, each as slow as may be",
        "const {subtle} = crypto; \
         const base = await subtle.importKey('raw', new Uint8Array(8), 'PBKDF2', false, ['deriveBits']); \
         const derived = {name: 'PBKDF2', hash: 'SHA-512', salt: new Uint8Array(8), iterations: 1e6}; \
         const found = {name: 'RSA-OAEP', hash: 'SHA-256', modulusLength: 4096, \
                        publicExponent: new Uint8Array([1, 0, 1])}; \
         for (let i = 0; i < 100; i++) { \
             subtle.deriveBits(derived, base, 256); \
             subtle.generateKey(found, true, ['encrypt', 'decrypt']); \
         } \
         await new Promise(() => {})",
    ),
];

const RUN_LIMIT_MS: u64 = 700;
/// The time that the browser gets to stop terminated code. Chromium lets a terminated loop run for 2 s, and key
/// generation runs to completion.
const IDLE_TIMEOUT: Duration = Duration::from_secs(40);
const WINDOW: Duration = Duration::from_millis(1500);
/// The fraction of one core that the page's own timers may use.
const IDLE_SHARE: f64 = 0.2;

#[tokio::test(flavor = "multi_thread")]
async fn terminated_code_stops_using_cpu_in_chromium() -> Result<()> {
    terminated_code_frees_the_cpu(BrowserKind::Chromium).await
}

/// WebKit stops JavaScript loops with their worker, but never WebAssembly loops, even if the frame or page is removed.
#[cfg(feature = "webkit")]
#[tokio::test(flavor = "multi_thread")]
async fn unstoppable_wasm_is_reported_and_occupies_slots_in_webkit() -> Result<()> {
    let data = TempDir::new()?;
    let pages = cluster::setup(&data)?.start()?;
    let mut server = HostileServer::start(pages.base()).await?;
    let browser = Browser::launch(BrowserKind::WebKit).await?;
    let worker = WorkerTab::open(&browser, &server.invite_url()).await?;
    let page = worker.page();
    page.click("#start").await?;
    let mut tab = server.accept().await?;
    let [(_, endless), (_, endless_wasm), ..] = SPINNERS;
    run_until_timeout(&mut tab, endless).await?;
    wait_for_idle_cpu(&browser).await?;
    let is_hidden = page.evaluate("document.querySelector('#haunted').hidden");
    assert_eq!(is_hidden.await?, serde_json::json!(true));
    run_until_timeout(&mut tab, endless_wasm).await?;
    page.wait_until("!document.querySelector('#haunted').hidden")
        .await?;
    page.wait_until("document.querySelector('#slots').textContent === '1'")
        .await?;
    ensure!(
        wait_for_idle_cpu(&browser).await.is_err(),
        "WebKit ends WebAssembly now: nothing of this is needed any more"
    );
    browser.close().await
}

async fn terminated_code_frees_the_cpu(kind: BrowserKind) -> Result<()> {
    let data = TempDir::new()?;
    let pages = cluster::setup(&data)?.start()?;
    let mut server = HostileServer::start(pages.base()).await?;
    let browser = Browser::launch(kind).await?;
    let worker = WorkerTab::open(&browser, &server.invite_url()).await?;
    worker.page().click("#start").await?;
    let mut tab = server.accept().await?;
    let mut busy = Vec::new();
    for (name, code) in SPINNERS {
        run_until_timeout(&mut tab, code).await?;
        if let Err(error) = wait_for_idle_cpu(&browser).await {
            busy.push(format!("{name}: {error}"));
        }
    }
    assert!(busy.is_empty(), "{busy:#?}");
    browser.close().await
}

/// Runs the code in both slots until it times out.
async fn run_until_timeout(tab: &mut Tab<'_>, code: &str) -> Result<()> {
    for shard in [0, 1] {
        let script = Script {
            code,
            args: "null",
            plan: Plan::Sharded(Sharding::new(2, 1)?),
            shards: &[shard],
            timeout_ms: RUN_LIMIT_MS,
        };
        tab.run(&script).await?;
    }
    let mut timed_out = 0;
    while timed_out < 2 {
        let ToServer::Results(batches) = tab.next().await? else {
            continue;
        };
        for batch in batches {
            tab.dispose(&batch).await?;
            for row in batch.rows {
                assert_eq!(row.result.status, ResultStatus::TimedOut, "{code}");
                timed_out += 1;
            }
        }
    }
    Ok(())
}

/// Fails if the browser uses more than `limit` of CPU time after `ask`, plus an allowance for the page itself. A busy
/// machine only lowers CPU time, so it cannot make this fail.
pub(crate) async fn frees_the_cpu(
    browser: &Browser,
    limit: Duration,
    ask: impl Future<Output = Result<()>>,
) -> Result<()> {
    let window = 2 * limit + Duration::from_secs(2);
    let (used, asked) = tokio::join!(browser.cpu_time(window), ask);
    asked?;
    let (used, most) = (used?, limit + window.mul_f64(IDLE_SHARE));
    ensure!(used < most, "{used:?} of CPU time, limit {most:?}");
    Ok(())
}

/// Waits until the browser's CPU usage is below [`IDLE_SHARE`].
pub(crate) async fn wait_for_idle_cpu(browser: &Browser) -> Result<()> {
    let deadline = Instant::now() + IDLE_TIMEOUT;
    loop {
        let share = browser.cpu_share(WINDOW).await?;
        if share < IDLE_SHARE {
            return Ok(());
        }
        ensure!(
            Instant::now() < deadline,
            "still uses {share:.2} cores after {IDLE_TIMEOUT:?}"
        );
    }
}

mod firefox {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn terminated_code_stops_using_cpu() -> Result<()> {
        terminated_code_frees_the_cpu(BrowserKind::Firefox).await
    }
}
