//! Administration from the dashboard: keys and their roles, groups, invites, and the names, pauses and bans of devices.

use anyhow::Result;
use serde_json::json;
use testkit::{ApiClient, Page};

use crate::accessibility::check;
use crate::client_file::choose_file;
use crate::client_page::{choose, create_invite, go, shown_job, texts};
use crate::cluster::{Cluster, JOB_LIMIT, sharded, text};
use crate::dashboard::{open_as, open_at, shows};
use crate::volunteers::set;

async fn visit(page: &Page, view: &str) -> Result<()> {
    page.evaluate(&format!("location.hash = '{view}'; 0"))
        .await
        .map(|_| ())
}

#[tokio::test(flavor = "multi_thread")]
async fn new_key_runs_jobs_on_a_new_group_and_sees_only_its_role() -> Result<()> {
    let cluster = Cluster::start().await?;
    let api = cluster.api();
    let admin = open_at(&cluster, "invites").await?;
    admin.fill("#invite-group", "lab").await?;
    choose(&admin, "#invite-ttl", "2592000").await?;
    create_invite(&admin).await?;
    shows(&admin, "#invites", "30 days left").await?;
    go(&admin, "keys").await?;
    admin.fill("#key-name", "ada").await?;
    admin.click("#make-key").await?;
    shows(&admin, "#keys tr:nth-child(2)", "0 bytes of ").await?;
    check(&admin, "keys").await?;

    let key = admin.text("#new-key").await?;
    let ada = open_as(&cluster.browser, api.base(), &key, "groups").await?;
    shows(&ada, "#role", "ada · submit key").await?;
    assert_eq!(
        texts(&ada, "#views a:not([hidden])").await?,
        ["Home", "New job", "Jobs", "Devices", "Groups"]
    );
    ada.click("#groups a.button").await?;
    shows(&ada, "#run .audience", "Only devices of the group lab").await?;
    // An example must not widen the audience.
    ada.wait_until("document.querySelector('#gallery button')")
        .await?;
    choose(&ada, "#language", "python").await?;
    ada.wait_until("document.querySelector('#name').value.includes('Python')")
        .await?;
    ada.click("#tab-items").await?;
    choose_file(&ada, "patients.csv", "age\n40\n").await?;
    ada.wait_until("document.querySelector('#panel-items #verify-on [value=lab]') && document.querySelector('.cm-content#item-code')").await?;
    choose(&ada, "#verify-on", "lab").await?;
    ada.fill("#purpose", "A <b>study</b>").await?;
    ada.click("#run-items").await?;
    shows(&ada, "#job-audience", "Only devices of the group lab").await?;
    assert_eq!(texts(&ada, "#stop:not([hidden])").await?, ["Cancel"]);
    let private = shown_job(&ada).await?;
    let task = &api.job(&private)?["task"];
    let options = ["group", "private", "verifyOn", "purpose"].map(|name| &task[name]);
    assert_eq!(
        json!(options),
        json!(["lab", true, "lab", "A <b>study</b>"])
    );
    let storage = &api.get("/api/keys")?.body["storage"][1];
    let [used, quota] = ["usedBytes", "quotaBytes"].map(|name| storage[name].as_u64());
    assert!(Some(0) < used && used < quota, "{storage}");

    ada.check_console(&[])?;
    let public = api.run_js(&sharded("return 1", 2, 1))?;
    visit(&ada, &format!("jobs/{public}")).await?;
    shows(&ada, "#job-status", "belongs to another key").await?;
    go(&ada, "jobs").await?;

    admin.click("#keys button").await?;
    admin.click("dialog [value=yes]").await?;
    let reader = api.post("/api/keys", &json!({"name": "wall", "role": "read"}))?;
    ada.fill("#key", text(&reader.body, "key")?).await?;
    ada.click("#sign-in").await?;
    shows(&ada, "#role", "wall · read key").await?;
    visit(&ada, "new").await?;
    shows(&ada, "#unavailable", "needs a key with the role submit").await?;
    visit(&ada, &format!("jobs/{private}")).await?;
    shows(&ada, "#job-status", "belongs to another key").await?;
    visit(&ada, &format!("jobs/{public}")).await?;
    shows(&ada, "#job-status", "none is connected").await?;

    visit(&admin, "invites?group=lab").await?;
    admin.click("#invites button").await?;
    admin.click("dialog [value=yes]").await?;
    shows(&admin, "#invite-closed", "This invite was revoked.").await?;
    assert_eq!(texts(&admin, "#invite-qr, #invite-left").await?, [""; 0]);
    admin.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_names_bans_and_unbans_a_device() -> Result<()> {
    let cluster = Cluster::start().await?;
    let _tab = cluster.join().await?;
    let page = open_at(&cluster, "devices").await?;
    page.click("#workers .expand").await?;
    shows(&page, "#workers", "MB for a job").await?;
    page.click("#workers .menu summary").await?;
    page.click("#workers .menu button:nth-of-type(4)").await?;
    page.fill("#device-name", "Old <PC>").await?;
    page.click("dialog [value=yes]").await?;
    shows(&page, "#workers .device-name", "Old <PC>").await?;

    page.click("#workers .menu summary").await?;
    page.click("#workers .menu button:nth-of-type(3)").await?;
    page.click("dialog [value=yes]").await?;
    page.wait_until("document.querySelector('#no-workers').checkVisibility()")
        .await?;
    shows(&page, "#banned .device-name", "Old <PC>").await?;
    page.click("#banned button").await?;
    page.wait_until("!document.querySelector('#banned tbody tr')")
        .await?;
    assert!(cluster.api().workers()?["banned"].is_null());
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_pauses_a_device_and_sees_absent_and_refused_ones() -> Result<()> {
    let cluster = Cluster::start().await?;
    let (api, tab) = (cluster.api(), cluster.join().await?);
    set(tab.page(), "device-name", "Moto").await?;
    let key = api.post("/api/keys", &json!({"name": "ada", "role": "admin"}))?;
    let page = open_as(
        &cluster.browser,
        api.base(),
        text(&key.body, "key")?,
        "devices",
    )
    .await?;
    shows(&page, "#workers", "Chromium ").await?;
    page.click("#workers .expand").await?;
    shows(&page, "#workers", "JavaScript, ").await?;
    page.click("#workers .menu summary").await?;
    page.click("#workers .menu button:nth-of-type(5)").await?;
    shows(&page, "#workers [data-label=State]:has(.paused)", "by ada").await?;
    go(&page, "home").await?;
    shows(&page, "#connected + .hint", "1 paused").await?;
    shows(&page, "#slots + .hint", " paused, ").await?;
    go(&page, "devices").await?;
    shows(tab.page(), "#explanation", "“ada” has paused").await?;

    let job = api.run_js(&sharded("return {hits: 1, samples: 1}", 20, 1))?;
    tab.page().reload().await?;
    tab.wait_for_start().await?;
    tab.page().click("#start").await?;
    shows(tab.page(), "#explanation", "“ada” has paused").await?;
    assert!(text(&api.job(&job)?, "waiting")?.contains("paused"));
    page.click("#resume-devices").await?;
    // An open menu must outlast the updates of its row.
    shows(&page, "#workers [data-label=Shards]", "20").await?;
    page.click("#workers .menu summary").await?;
    api.run_js(&sharded("return {hits: 1, samples: 1}", 7, 1))?;
    shows(&page, "#workers:has(.menu[open]) [data-label=Shards]", "27").await?;
    assert_eq!(api.result(&job, JOB_LIMIT).await?["aggregate"]["hits"], 20);
    tab.check_console(&[])?;
    tab.close().await?;

    shows(&page, "#away [data-label=Browser]", "Chromium ").await?;
    shows(&page, "#away .device-name", "Moto").await?;
    page.click("#pause-devices").await?;
    page.click("dialog [value=yes]").await?;
    shows(&page, "#away", "paused by ada").await?;
    let invited = ApiClient::new(api.base(), text(&api.invite()?, "shortCode")?);
    invited.post(
        "/api/refusals",
        &json!({"reason": "sandbox", "detail": "<b>fetch</b>"}),
    )?;
    shows(&page, "#refusals", "<b>fetch</b>").await?;
    check(&page, "absent devices").await?;
    page.check_console(&[])?;
    cluster.close().await
}
