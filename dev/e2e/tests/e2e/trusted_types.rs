//! Trusted Types: even a bug cannot turn a string into markup or script in the dashboard or worker page.

use anyhow::Result;
use serde_json::json;
use testkit::BrowserKind;

use crate::client_page::open_signed_in;
use crate::cluster::{Cluster, JOB_LIMIT, single};

/// A script that lists the injection sinks that accept a plain string; `null` in a browser without Trusted Types.
const OPEN: &str = "globalThis.trustedTypes ? Object.entries({
    markup: () => { document.createElement('p').innerHTML = '<b>x</b>' },
    template: () => { document.createElement('template').innerHTML = '<b>x</b>' },
    frame: () => { document.createElement('iframe').srcdoc = 'x' },
    script: () => { document.createElement('script').src = 'health' },
    listener: () => document.createElement('p').setAttribute('onclick', 'x'),
    worker: () => new Worker('health'),
    fallback: () => trustedTypes.createPolicy('default', {}),
    another: () => trustedTypes.createPolicy('another', {}),
    again: () => trustedTypes.createPolicy('worker', {}),
}).filter(([, way]) => { try { way(); return true } catch { return false } }).map(([name]) => name) : null";

/// A script that makes the dashboard start its Web Worker, which unpacks the WebAssembly runtime.
const TRIED: &str = "late('runShard', {language: 'wasm'})";

async fn enforces_trusted_types(kind: BrowserKind) -> Result<()> {
    let cluster = Cluster::start_in(kind, |setup| setup).await?;
    let tab = cluster.join().await?;
    let job = cluster.api().run_js(&single("return 1"))?;
    cluster.api().result(&job, JOB_LIMIT).await?;
    let client = open_signed_in(&cluster).await?;
    client
        .wait_until("document.querySelector('.cm-content#code')")
        .await?;
    let tried = client.evaluate(TRIED).await?.to_string();
    assert!(
        tried.contains("exitCode") && !tried.contains("Worker") && !tried.contains("unpacked"),
        "{tried}"
    );
    tab.check_console(&[])?;
    client.check_console(&[])?;
    for page in [tab.page(), &client] {
        let open = page.evaluate(OPEN).await?;
        // Older Firefox versions lack Trusted Types.
        if kind != BrowserKind::Firefox || !open.is_null() {
            assert_eq!(open, json!([]));
        }
    }
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_enforce_trusted_types_in_chromium() -> Result<()> {
    enforces_trusted_types(BrowserKind::Chromium).await
}

mod firefox {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn pages_enforce_trusted_types() -> Result<()> {
        enforces_trusted_types(BrowserKind::Firefox).await
    }
}
