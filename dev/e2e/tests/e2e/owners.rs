//! A server with several keys: whose job is whose in the command's lists, and what the dashboard shows of other keys.

use anyhow::{Context, Result, ensure};
use serde_json::json;
use testkit::ApiClient;

use crate::client_page::texts;
use crate::cluster::{Cluster, JOB_LIMIT, KEY, text};
use crate::command_line::{Ran, cluster};
use crate::dashboard::{open_as, shows};

const NEVER_ENDS: &str = "await new Promise(() => {})";

fn add_key(net: &Cluster, name: &str, role: &str) -> Result<String> {
    let created = net
        .api()
        .post("/api/keys", &json!({"name": name, "role": role}))?;
    Ok(text(&created.body, "key")?.to_owned())
}

fn submit(net: &Cluster, key: &str, request: &serde_json::Value) -> Result<String> {
    let created = ApiClient::new(net.server.base(), key).post("/api/jobs/run", request)?;
    Ok(text(&created.body, "jobId")?.to_owned())
}

async fn run(net: &Cluster, key: &str, line: &str) -> Result<Ran> {
    let arguments = Vec::from_iter(line.split(' ').chain(["--client-token", key]));
    cluster(&net.server, &arguments).await
}

fn line_of<'a>(ran: &'a Ran, start: &str) -> Result<&'a str> {
    let line = ran.stdout.lines().find(|it| it.starts_with(start));
    line.with_context(|| format!("no {start} in {}{}", ran.stdout, ran.stderr))
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_name_the_key_and_a_name_means_ones_own_job_first() -> Result<()> {
    let mut net = Cluster::start().await?;
    let homework = json!({"code": NEVER_ENDS, "name": "homework"});
    let of_admin = submit(&net, KEY, &json!({"code": NEVER_ENDS}))?;
    for list in ["jobs", "top"] {
        ensure!(
            !run(&net, KEY, list).await?.stdout.contains("KEY"),
            "{list}"
        );
    }
    let (ada, ben) = (
        add_key(&net, "ada", "submit")?,
        add_key(&net, "ben", "submit")?,
    );
    let (of_ada, of_ben) = (
        submit(&net, &ada, &homework)?,
        submit(&net, &ben, &homework)?,
    );

    // The metrics are cached for a moment, and the restart ends that.
    net.server.restart()?;
    for list in ["jobs", "jobs --status unfinished", "top"] {
        let own = run(&net, &ben, list).await?.stdout;
        let is_alone = !own.contains(&of_admin) && !own.contains(&of_ada);
        ensure!(own.contains(&of_ben) && is_alone, "{own}");
        let listed = run(&net, KEY, list).await?;
        for (job, key) in [
            (&of_admin, " CLIENT_API_KEY"),
            (&of_ada, " ada"),
            (&of_ben, " ben"),
        ] {
            ensure!(line_of(&listed, job)?.contains(key), "{}", listed.stdout);
        }
    }

    let ambiguous = run(&net, KEY, "cancel homework").await?;
    assert_eq!(ambiguous.code, Some(1));
    let names_both = ambiguous.stderr.contains("by ada") && ambiguous.stderr.contains("by ben");
    ensure!(names_both, "{}", ambiguous.stderr);
    let cancelled = run(&net, &ada, "cancel homework").await?;
    assert_eq!(cancelled.stdout, format!("Job {of_ada}: cancelled\n"));
    net.server.restart()?;
    ensure!(line_of(&run(&net, KEY, "jobs").await?, &of_ada)?.ends_with("by ada"));

    let again = submit(&net, &ben, &homework)?;
    let ambiguous = run(&net, &ben, "cancel homework").await?.stderr;
    let lists_own = ambiguous.contains(&of_ben) && ambiguous.contains(&again);
    ensure!(lists_own && !ambiguous.contains(&of_ada), "{ambiguous}");
    let deleted = run(&net, &ada, "delete homework").await?;
    assert_eq!(deleted.stdout, format!("Job {of_ada}: deleted\n"));
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn dashboard_shows_the_items_and_the_slots_of_another_key() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let (ada, reader) = (
        add_key(&net, "ada", "submit")?,
        add_key(&net, "wall", "read")?,
    );
    let program = net.data().join("letters.js");
    std::fs::write(
        &program,
        "export default ({fruit}) => ({letters: fruit.length});",
    )?;
    let line = format!("map {} --grid fruit=quince,fig --detach", program.display());
    let sweep = run(&net, &ada, &line).await?.stdout.trim().to_owned();
    net.api().completed(&sweep, 2, JOB_LIMIT).await?;
    let page = open_as(
        &net.browser,
        net.server.base(),
        &reader,
        &format!("jobs/{sweep}"),
    )
    .await?;
    shows(&page, "#item-results", "quince").await?;
    shows(&page, "#sweep", "quince").await?;
    page.check_console(&[])?;

    let admin = open_as(&net.browser, net.server.base(), KEY, "keys").await?;
    let slots_of_ada = "#keys tr:nth-child(2) [data-label='Slots now']";
    shows(&admin, slots_of_ada, "0").await?;
    submit(&net, &ada, &json!({"code": NEVER_ENDS}))?;
    shows(&admin, slots_of_ada, "1").await?;
    assert_eq!(
        texts(&admin, "#keys [data-label='Slots now']").await?,
        ["0", "1", "0"]
    );
    ensure!(line_of(&run(&net, KEY, "keys").await?, "ada")?.ends_with("holds 1 slot"));

    // A new key of the same name does not inherit the slot.
    net.api().delete("/api/keys/ada")?;
    add_key(&net, "ada", "submit")?;
    shows(&admin, "#revoked-slots", "ada still holds 1 slot").await?;
    let keys = run(&net, KEY, "keys").await?;
    ensure!(!keys.stdout.contains("holds"), "{}", keys.stdout);
    ensure!(
        keys.stderr.contains("removed key ada still holds 1 slot"),
        "{}",
        keys.stderr
    );
    net.close().await
}
