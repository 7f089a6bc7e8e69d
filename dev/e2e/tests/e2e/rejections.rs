//! Assignments that a tab cannot verify as fresh and its own are shown and reported, and never run.

use std::time::Duration;

use anyhow::Result;
use shared::envelope::{AssignLeaf, Leaf};
use shared::ids::WorkerSessionId;
use shared::plan::{Plan, Sharding};
use shared::time::UnixMillis;
use shared::wire::{RejectionReason, ResultRow, SignedLeaf, ToServer};
use tempfile::TempDir;
use testkit::{Browser, BrowserKind, WorkerTab};

use crate::hostile_server::{HostileServer, Script, Tab};
use crate::{accessibility, cluster};

/// The code of every assignment in these tests.
const CODE: &str = "return 'it ran'";

#[tokio::test(flavor = "multi_thread")]
async fn invalid_assignments_are_rejected_shown_and_reported() -> Result<()> {
    let data = TempDir::new()?;
    let pages = cluster::setup(&data)?.start()?;
    let mut server = HostileServer::start(pages.base()).await?;
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let worker = WorkerTab::open(&browser, &server.invite_url()).await?;
    worker.page().click("#start").await?;
    let page = worker.page();
    page.wait_until("document.body.dataset.state === 'connecting'")
        .await?;
    accessibility::check(page, "connecting").await?;
    let mut tab = server.greet().await?;
    page.wait_until("document.body.dataset.state === 'checking'")
        .await?;
    accessibility::check(page, "verifying").await?;
    tab.send_time(tab.hello.challenge).await?;

    let honest = tab.honest_leaf(CODE);
    let replayed = tab.sealed(Leaf::Assign(honest));
    assert_eq!(run(&mut tab, &replayed).await?, "\"it ran\"");

    for (reason, words, signed) in lies(&mut tab, replayed) {
        tab.assign(&signed, &[CODE, "null"]).await?;
        // The rejection is the tab's next message about work, so nothing ran before it.
        let message = tab.next().await?;
        let ToServer::Rejected(refused) = &message else {
            panic!("{reason:?} was expected: {message:?}");
        };
        let reasons: Vec<RejectionReason> = refused.iter().map(|it| it.reason).collect();
        assert_eq!(reasons, [reason]);
        let words = serde_json::json!(words);
        let shown = format!("document.querySelector('#refusals').innerText.includes({words})");
        worker.page().wait_until(&shown).await?;
    }
    accessibility::check(worker.page(), "refusals").await?;

    let last = tab.honest_leaf(CODE);
    let last = tab.sealed(Leaf::Assign(last));
    assert_eq!(run(&mut tab, &last).await?, "\"it ran\"");
    worker
        .wait_for_state(&["idle"], Duration::from_secs(30))
        .await?;
    worker.check_console(&[])?;
    browser.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn tampered_python_runtime_is_rejected() -> Result<()> {
    let data = TempDir::new()?;
    let pages = cluster::setup(&data)?.start()?;
    let mut server = HostileServer::start(pages.base()).await?;
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let worker = WorkerTab::open(&browser, &server.invite_url()).await?;
    worker.page().click("#start").await?;
    let mut tab = server.accept().await?;
    let script = Script {
        code: "return 'it ran'",
        args: "null",
        plan: Plan::Sharded(Sharding::new(1, 1)?),
        shards: &[0],
        timeout_ms: 0,
    };
    let files = tab.other_python()?;
    tab.run_program(&script, "1", &files).await?;
    loop {
        let message = tab.next().await?;
        if let ToServer::Rejected(refused) = &message {
            assert_eq!(refused[0].reason, RejectionReason::ContentUnavailable);
            break;
        }
        assert!(
            !matches!(message, ToServer::Results(_)),
            "it ran: {message:?}"
        );
    }
    browser.close().await
}

type Lie = (RejectionReason, &'static str, SignedLeaf);

/// Returns assignments that must not run, each with the reason reported to the server and the text shown to the
/// volunteer.
fn lies(tab: &mut Tab<'_>, replayed: SignedLeaf) -> Vec<Lie> {
    let mut changed = |change: fn(&mut AssignLeaf)| {
        let mut leaf = tab.honest_leaf(CODE);
        change(&mut leaf);
        leaf
    };
    let honest = changed(|_| {});
    let expired = changed(|leaf| {
        leaf.issued_at = UnixMillis(leaf.issued_at.0 - 200_000);
        leaf.expires_at = UnixMillis(leaf.issued_at.0 + 120_000);
    });
    let future = changed(|leaf| {
        leaf.issued_at = UnixMillis(leaf.issued_at.0 + 3_600_000);
        leaf.expires_at = UnixMillis(leaf.issued_at.0 + 120_000);
    });
    let lasting = changed(|leaf| leaf.expires_at = UnixMillis(leaf.issued_at.0 + 901_000));
    let foreign = changed(|leaf| leaf.worker = "worker-other".parse().expect("a worker id"));
    let other_session = changed(|leaf| leaf.session = WorkerSessionId::from_bytes([1; 16]));

    // This code is not sent inline, so the tab fetches it and receives different content.
    let other_code = tab.honest_leaf("return 'code that was never sent'");

    let mut tampered = tab.sealed(Leaf::Assign(honest.clone()));
    let last = tampered.leaf.len() - 1;
    // The last byte is the attempt number, so the leaf still decodes but no longer matches the signature.
    tampered.leaf[last] ^= 2;
    let forged = tab.forged(Leaf::Assign(honest));
    let sealed = |leaf| tab.sealed(Leaf::Assign(leaf));
    use RejectionReason as Why;
    vec![
        (Why::NotInTree, "not covered by the signature", tampered),
        (Why::BadSignature, "bad signature", forged),
        (Why::Expired, "expired", sealed(expired)),
        (Why::FromTheFuture, "in the future", sealed(future)),
        (Why::LifetimeTooLong, "longer than allowed", sealed(lasting)),
        (Why::Replayed, "replayed", replayed),
        (Why::ForeignWorker, "another device", sealed(foreign)),
        (
            Why::ForeignSession,
            "another session",
            sealed(other_session),
        ),
        (
            Why::WrongContent,
            "differ from what was signed",
            sealed(other_code),
        ),
    ]
}

/// Sends a valid assignment and returns the value of its single run.
async fn run(tab: &mut Tab<'_>, signed: &SignedLeaf) -> Result<String> {
    tab.assign(signed, &[CODE, "null"]).await?;
    let message = tab.next().await?;
    let ToServer::Results(batches) = &message else {
        panic!("a result was expected: {message:?}");
    };
    let rows: Vec<&ResultRow> = batches.iter().flat_map(|batch| &batch.rows).collect();
    assert_eq!(rows.len(), 1, "{message:?}");
    Ok(rows[0].result.value.clone().expect("a value"))
}
