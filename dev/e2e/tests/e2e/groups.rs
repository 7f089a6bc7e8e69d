//! Device groups with real tabs: the dashboard's invite, the volunteer's page, and jobs that stay in their group.

use std::time::Duration;

use anyhow::Result;
use serde_json::{Value, json};
use testkit::{ApiClient, WorkerTab};

use crate::client_page::{create_invite, go};
use crate::cluster::{Cluster, JOB_LIMIT, KEY, text};
use crate::dashboard::{open_at, shows};

pub(crate) const SHARDS: u64 = 12;
const LIMIT: Duration = Duration::from_secs(60);

pub(crate) fn invite_to(api: &ApiClient, group: &str) -> Result<Value> {
    Ok(api
        .post("/api/invites/worker", &json!({"group": group}))?
        .body)
}

/// Submits a job with these further fields. Each of its shards reads a file and takes `shard_ms`.
pub(crate) fn submit(api: &ApiClient, mut fields: Value, shard_ms: u64) -> Result<String> {
    fields["code"] = format!("export default async () => {{ await new Promise((it) => setTimeout(it, {shard_ms})); return {{hits: Number(files.factor.text())}}; }}").into();
    fields["files"] = json!({"factor": api.upload(b"3".to_vec())?});
    (fields["units"], fields["unitsPerShard"]) = (SHARDS.into(), 1.into());
    fields["reducer"] = json!({"type": "sum", "fields": ["hits"]});
    Ok(text(&api.post("/api/jobs/run", &fields)?.body, "jobId")?.to_owned())
}

pub(crate) async fn assert_right(api: &ApiClient, job: &str) -> Result<()> {
    assert_eq!(
        api.result(job, JOB_LIMIT).await?["aggregate"]["hits"],
        3 * SHARDS
    );
    Ok(())
}

pub(crate) async fn shows_group(tab: &WorkerTab, group: &str) -> Result<()> {
    let shown = format!(
        "!document.querySelector('#group').hidden && document.querySelector('#group-name').textContent === '{group}'"
    );
    tab.page().wait_until(&shown).await
}

#[tokio::test(flavor = "multi_thread")]
async fn job_for_a_group_reaches_only_its_tabs() -> Result<()> {
    let cluster = Cluster::start().await?;
    let (api, browser) = (cluster.api(), &cluster.browser);
    let public = api.invite_url()?;
    let outsider = WorkerTab::join(browser, &public).await?;

    let dashboard = browser
        .open_isolated(&format!("{}/client#key={KEY}", api.base()))
        .await?;
    dashboard
        .wait_until("!location.hash.includes('key=')")
        .await?;
    dashboard
        .goto(&format!("{}/client#invites", api.base()))
        .await?;
    dashboard
        .wait_until("document.querySelector('#invite-group')")
        .await?;
    dashboard.fill("#invite-group", "lab").await?;
    create_invite(&dashboard).await?;
    dashboard
        .wait_until("document.querySelector('#invites')?.textContent.includes('group lab')")
        .await?;
    let code = api.get("/api/invites")?.body["invites"][0].clone();
    let lab = format!("{}/j/{}", api.base(), text(&code, "shortCode")?);

    let job = submit(&api, json!({"requires": {"group": "lab"}}), 0)?;
    assert!(text(&api.job(&job)?, "waiting")?.contains("group 'lab'"));
    // A device that has volunteered before joins the group by opening its invite.
    let member = WorkerTab::join(browser, &public).await?;
    member.page().goto("about:blank").await?;
    member.page().goto(&lab).await?;
    member.wait_for_start().await?;
    shows_group(&member, "lab").await?;
    member.start().await?;
    assert_right(&api, &job).await?;
    assert_eq!(outsider.done_count().await?, 0);
    assert_eq!(
        outsider
            .page()
            .evaluate("document.querySelector('#group').hidden")
            .await?,
        true
    );

    // The public link does not take it out again, and another group's link is rejected.
    let again = WorkerTab::open_beside(browser, &member, &public).await?;
    shows_group(&again, "lab").await?;
    let office = invite_to(&api, "office")?;
    let other = browser
        .open_beside(member.page(), text(&office, "inviteUrl")?)
        .await?;
    other
        .wait_until("document.body?.dataset.state === 'blocked'")
        .await?;
    assert!(other.text("#explanation").await?.contains("another group"));

    let verified = submit(&api, json!({"verifyOn": "lab"}), 200)?;
    assert_right(&api, &verified).await?;
    let checks = &api.job(&verified)?["checks"];
    assert!(checks["checked"] != 0 && checks["refuted"] == 0, "{checks}");

    api.delete(&format!("/api/invites/{}", text(&code, "jti")?))?;
    member.wait_for_state(&["dismissed"], LIMIT).await?;
    assert_eq!(
        member
            .page()
            .evaluate("document.querySelector('#group').hidden")
            .await?,
        true
    );
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn invite_of_a_group_is_shown_only_where_it_was_asked_for() -> Result<()> {
    let cluster = Cluster::start().await?;
    let general = cluster.api().invite()?;
    invite_to(&cluster.api(), "lab")?;
    let shows_general = format!(
        "document.querySelector('#invite-words')?.value === {} && !document.querySelector('#invite-grants')",
        general["phraseCode"]
    );
    let page = open_at(&cluster, "home").await?;
    for view in ["home", "invites"] {
        go(&page, "groups").await?;
        page.click("#groups [href*='#invites']").await?;
        page.click("#show-room").await?;
        shows(&page, "#part-room #invite-grants", "lab").await?;
        page.click("#leave-room").await?;
        shows(&page, "#invite #invite-grants", "lab").await?;
        go(&page, view).await?;
        page.wait_until(&shows_general).await?;
    }
    page.check_console(&[])?;
    cluster.close().await
}
