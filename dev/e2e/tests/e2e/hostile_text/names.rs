//! Hostile strings as worker names, which allow only letters, digits and `._-`, and as device descriptions.

use anyhow::{Result, ensure};
use serde_json::json;
use testkit::WorkerTab;

use super::{
    CONTROL_CHARS, TEXTS, checked_response, checked_terminal_output, is_not_logged, is_unharmed,
};
use crate::bad_frames::{POLICY, RawSocket};
use crate::client_page::{create_invite, go, open_signed_in};
use crate::cluster::{Cluster, JOB_LIMIT, KEY, sharded, text};

/// Joins a tab with this stored worker id and this `navigator.platform`.
async fn volunteer(cluster: &Cluster, name: &str, platform: &str) -> Result<WorkerTab> {
    let page = cluster.browser.open_isolated("about:blank").await?;
    let (name, platform) = (json!(name), json!(platform));
    page.run_before_load(&format!(
        "if (top === self) {{ localStorage.cluster_worker_id = {name}; \
         Object.defineProperty(navigator, 'platform', {{value: {platform}}}) }}"
    ))
    .await?;
    let tab = WorkerTab::follow(page, &cluster.api().invite_url()?).await?;
    tab.start().await?;
    Ok(tab)
}

#[tokio::test(flavor = "multi_thread")]
async fn hostile_worker_names_are_rejected_or_inert() -> Result<()> {
    let cluster = Cluster::start().await?;
    let api = cluster.api();
    let address = cluster.server.base().trim_start_matches("http://");
    let (long, others) = TEXTS.split_last().expect("there are some");
    for name in others {
        let invite = api.invite()?;
        let socket = RawSocket::open(address.parse()?).await?;
        let code = socket.refused_as(name, text(&invite, "inviteToken")?);
        assert_eq!(code.await?, Some(POLICY), "{name:?}");

        let escaped: String = name.bytes().map(|it| format!("%{it:02X}")).collect();
        let path = format!("/api/workers/{escaped}/ban");
        let response = checked_response(&cluster, "POST", &path)?;
        ensure!(response.status.is_client_error(), "{name:?}");
        let output = checked_terminal_output(&cluster, &["ban", &name.replace('\0', "")]).await?;
        ensure!(output.contains("is not the name of a worker"), "{output}");
    }

    let longest = &long.repeat(2)[..128];
    let tabs = [
        volunteer(&cluster, longest, long).await?,
        volunteer(&cluster, TEXTS[0], &[TEXTS[5], TEXTS[6], TEXTS[9]].concat()).await?,
    ];
    api.joined(2, JOB_LIMIT).await?;
    let workers = api.get("/api/metrics/cluster")?.body.to_string();
    ensure!(
        workers.contains(longest) && workers.contains("owned"),
        "{workers}"
    );
    ensure!(!workers.contains(TEXTS[0]), "{workers}");
    let code = "await new Promise(wake => setTimeout(wake, 50)); return {hits: 1, samples: 1}";
    let job = api.run_js(&sharded(code, 40, 1))?;
    api.result(&job, JOB_LIMIT).await?;

    let page = open_signed_in(&cluster).await?;
    go(&page, "invites").await?;
    create_invite(&page).await?;
    page.click("#show-room").await?;
    let has_name = format!("document.body.textContent.includes('{longest}')");
    let of_job = format!("jobs/{job}");
    for (view, part) in [
        (&*of_job, "shards"),
        ("room", "room"),
        ("devices", "devices"),
    ] {
        page.evaluate(&format!("location.hash = '{view}'; 0"))
            .await?;
        page.wait_until(&format!(
            "document.querySelector('#part-{part}') && {has_name}"
        ))
        .await?;
        is_unharmed(&page, view).await?;
    }
    page.evaluate("document.querySelectorAll('.expand').forEach(it => it.click())")
        .await?;
    page.wait_until("!document.querySelector('[data-brief]')")
        .await?;
    is_unharmed(&page, "expanded devices").await?;
    let facts = page.text("#workers").await?;
    ensure!(
        facts.contains("owned") && !facts.contains(CONTROL_CHARS),
        "{facts:?}"
    );
    let action = format!("[aria-label$={longest}] + div button");
    page.evaluate(&format!("document.querySelector('{action}').click()"))
        .await?;
    is_unharmed(&page, "a question").await?;
    let fits = "(it => it.scrollWidth <= it.clientWidth)(document.querySelector('dialog'))";
    assert_eq!(page.evaluate(fits).await?, true);
    page.check_console(&[])?;

    let address = format!("{}/metrics", cluster.server.base());
    let page = cluster.browser.open_isolated(&address).await?;
    page.fill("#key", KEY).await?;
    page.click("#sign-in button").await?;
    page.wait_until(&has_name).await?;
    is_unharmed(&page, "metrics").await?;

    for arguments in [&["workers"][..], &["workers", "--json"]] {
        let output = checked_terminal_output(&cluster, arguments).await?;
        ensure!(output.contains(longest), "{output}");
    }
    let metrics = checked_response(&cluster, "GET", "/metrics/prometheus")?;
    let metrics = String::from_utf8(metrics.body)?;
    ensure!(
        metrics.contains("# TYPE") && !metrics.contains("owned"),
        "{metrics}"
    );
    for tab in &tabs {
        is_unharmed(tab.page(), "the volunteer's page").await?;
        tab.check_console(&[])?;
    }
    is_not_logged(&cluster)?;
    cluster.close().await
}
