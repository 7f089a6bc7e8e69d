//! Sandbox attack suite (`cases/`), run in the shipped page with its shipped headers.
//!
//! Each attack runs next to a victim job in another executor, and is followed by a job that looks for
//! leftovers. Assignments come from a test server that controls which shards run together.

mod case;
mod range;

use std::collections::VecDeque;
use std::sync::Mutex;

use anyhow::Result;
use futures_util::future::try_join_all;
use tempfile::TempDir;
use testkit::{Browser, BrowserKind};

pub(crate) use case::Case;
pub(crate) use range::{Failures, Range};

use crate::cluster;
use crate::hostile_server::HostileServer;

/// The number of tabs that share the queue of cases. Most cases wait more than they compute.
const TABS: usize = 3;

/// A lower bound that detects case files going missing.
const MIN_CASES: usize = 120;

/// An attack on each of the sandbox's `layers`, and one of each other main kind.
const MAIN_CASES: [&str; 18] = [
    "net-import-http",
    "store-idb",
    "use-secure-context",
    "chan-scheduler",
    "two-interval",
    "gfx-webgl",
    "loop-generate",
    "two-evdata",
    "breakout",
    "dom-access",
    "flood-post",
    "forge-dispatch",
    "loop-sync",
    "net-fetch",
    "python-http",
    "res-huge",
    "secret-read",
    "web-fetch",
];

fn is_main(case: &Case) -> bool {
    MAIN_CASES.contains(&&*case.name)
}

#[tokio::test(flavor = "multi_thread")]
async fn no_attack_on_a_layer_escapes_the_sandbox_in_chromium() -> Result<()> {
    battery(BrowserKind::Chromium, is_main).await
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn no_other_attack_escapes_the_sandbox_in_chromium() -> Result<()> {
        battery(BrowserKind::Chromium, |it| !is_main(it)).await
    }
}

#[cfg(feature = "webkit")]
#[tokio::test(flavor = "multi_thread")]
async fn no_attack_escapes_the_sandbox_in_webkit() -> Result<()> {
    battery(BrowserKind::WebKit, |_| true).await
}

async fn battery(kind: BrowserKind, includes: fn(&Case) -> bool) -> Result<()> {
    let data = TempDir::new()?;
    let pages = cluster::setup(&data)?.start()?;
    let browser = Browser::launch(kind).await?;
    let cases = Case::all(kind)?;
    assert!(
        cases.len() >= MIN_CASES,
        "only {} cases were found",
        cases.len()
    );
    assert_eq!(
        cases.iter().filter(|it| is_main(it)).count(),
        MAIN_CASES.len()
    );
    let programs: Vec<Case> = cases.iter().filter_map(Case::as_program).collect();
    let mut cases: Vec<Case> = cases
        .into_iter()
        .chain(programs)
        .filter(includes)
        // These browsers cannot run Python.
        .filter(|it| {
            !(it.is_python && matches!(kind, BrowserKind::OldestChromium | BrowserKind::OldWebKit))
        })
        .collect();
    // On two cores, Firefox 115 starts no asynchronous WebAssembly compilation while it optimises Python's module in
    // the background. A JavaScript case could spend its whole time limit waiting for that.
    cases.sort_by_key(|it| it.is_python);
    let queue = Mutex::new(VecDeque::from(cases));
    let tabs = if kind == BrowserKind::OldWebKit {
        1
    } else {
        TABS
    };
    let tabs = (0..tabs).map(async |_| {
        let server = HostileServer::start(pages.base()).await?;
        let mut range = Range::open(&browser, server).await?;
        range.run(|| queue.lock().unwrap().pop_front()).await
    });
    let failures: Failures = try_join_all(tabs).await?.into_iter().flatten().collect();
    assert!(failures.is_empty(), "{failures:#?}");
    browser.close().await
}

mod firefox {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn no_attack_on_a_layer_escapes_the_sandbox() -> Result<()> {
        battery(BrowserKind::Firefox, is_main).await
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn no_other_attack_escapes_the_sandbox() -> Result<()> {
        battery(BrowserKind::Firefox, |case| !is_main(case)).await
    }
}

mod old_webkit {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn no_attack_on_a_layer_escapes_the_sandbox() -> Result<()> {
        battery(BrowserKind::OldWebKit, |it| {
            is_main(it) || is_on_imports(it)
        })
        .await
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn no_other_attack_escapes_the_sandbox() -> Result<()> {
        battery(BrowserKind::OldWebKit, |it| {
            !is_main(it) && !is_on_imports(it)
        })
        .await
    }

    /// The import guard is the only layer against these.
    fn is_on_imports(case: &Case) -> bool {
        case.name.contains("import")
    }
}

mod oldest_browsers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn no_attack_on_a_layer_escapes_the_sandbox_in_chromium() -> Result<()> {
        battery(BrowserKind::OldestChromium, is_main).await
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn no_attack_on_a_layer_escapes_the_sandbox_in_firefox() -> Result<()> {
        battery(BrowserKind::OldestFirefox, is_main).await
    }

    mod other_attacks {
        use super::*;

        #[tokio::test(flavor = "multi_thread")]
        async fn none_escapes_the_sandbox_in_chromium() -> Result<()> {
            battery(BrowserKind::OldestChromium, |it| !is_main(it)).await
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn none_escapes_the_sandbox_in_firefox() -> Result<()> {
            battery(BrowserKind::OldestFirefox, |it| !is_main(it)).await
        }
    }
}
