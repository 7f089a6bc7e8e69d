//! The head of a job's page, which states its answer.

use anyhow::{Context, Result};
use serde_json::json;
use testkit::{Page, artifacts};

use crate::accessibility::check;
use crate::client_page::texts;
use crate::cluster::{Cluster, text};
use crate::command_line::cluster as command;
use crate::dashboard::{open_at, shows};
use crate::views::show_on;

/// A script that says whether the first value is large and in view, and has no buttons, bar or timeline above it.
const LEADS: &str = "(value => {
    const {top, bottom, right} = value.getBoundingClientRect();
    const isAbove = it => it.checkVisibility() && it.getBoundingClientRect().top < top && it.getBoundingClientRect().left < right;
    return parseFloat(getComputedStyle(value).fontSize) >= 28 && bottom + scrollY < innerHeight
        && ![...document.querySelectorAll('#job-actions, #timeline, #map')].some(isAbove)
        && !document.querySelector('#job-progress').checkVisibility();
})(document.querySelector('#result .large'))";

async fn leads_with(page: &Page, expected: &[&str]) -> Result<()> {
    shows(page, "#result", expected[0]).await?;
    assert_eq!(
        texts(page, "#result :is(dt, .large)").await?[..expected.len()],
        *expected
    );
    page.wait_until("document.querySelector('#rows .device')")
        .await?;
    for screen in [(320, 640), (1280, 900)] {
        show_on(page, screen).await?;
        assert_eq!(
            page.evaluate(LEADS).await?,
            true,
            "{expected:?} on {screen:?}"
        );
    }
    check(page, expected[0]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn hit_aggregate_and_single_value_lead_their_pages() -> Result<()> {
    let cluster = Cluster::start().await?;
    let _tab = cluster.join().await?;
    let page = open_at(&cluster, "home").await?;
    let search =
        "return __BRAIN__.offset > 3 && {root: __BRAIN__.offset, square: __BRAIN__.offset ** 2}";
    for (job, expected) in [
        (
            json!({"code": search, "units": 1_000_000, "unitsPerShard": 1, "reducer": {"type": "first"}}),
            &["root", "4", "square", "16"][..],
        ),
        (
            json!({"code": "return {hits: 2}", "units": 3, "unitsPerShard": 1, "reducer": {"type": "sum", "fields": ["hits"]}}),
            &["hits", "6"],
        ),
        (json!({"code": "return 6 * 7"}), &["42"]),
    ] {
        let made = cluster.api().post("/api/jobs/run", &job)?;
        let id = text(&made.body, "jobId")?;
        page.evaluate(&format!("location.hash = 'jobs/{id}'; 0"))
            .await?;
        shows(&page, "#job-id", id).await?;
        leads_with(&page, expected).await?;
    }
    page.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn first_sweeps_of_the_manual_and_the_gallery_have_full_charts() -> Result<()> {
    let cluster = Cluster::start().await?;
    let _tab = cluster.join().await?;
    let directory = tempfile::tempdir()?;
    let output = directory.path().join("drives.csv");
    for file in ["docs/REDUCERS.md", "examples/golf.js"] {
        let source = std::fs::read_to_string(artifacts::root().join(file))?;
        let line = source.lines().find_map(|it| it.split_once("cluster map "));
        let arguments = line.context("a command")?.1.split(' ').map(|it| match it {
            "drives.csv" => output.to_str().unwrap(),
            other => other,
        });
        let ran = command(
            &cluster.server,
            &Vec::from_iter(["map"].into_iter().chain(arguments)),
        )
        .await?;
        assert_eq!(ran.code, Some(0), "{}", ran.stderr);
        let page = open_at(&cluster, "jobs").await?;
        page.click("#jobs a").await?;
        leads_with(&page, &["metres"]).await?;
        shows(&page, "#sweep-told", "Least at").await?;
        assert_eq!(texts(&page, "#sweep-note").await?, [""; 0], "{file}");
        page.check_console(&[])?;
    }
    assert_eq!(std::fs::read_to_string(output)?.lines().count(), 1 + 176);
    cluster.close().await
}
