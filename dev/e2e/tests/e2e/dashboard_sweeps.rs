//! Sweeps and searches in the dashboard: their forms, their answers, and their failures in the lists.

use anyhow::Result;
use serde_json::json;
use testkit::Page;

use crate::accessibility::check;
use crate::client_page::{choose, go, open_signed_in, texts};
use crate::cluster::Cluster;
use crate::dashboard::shows;

pub(crate) async fn enter_grid(page: &Page, grid: &str, code: &str) -> Result<()> {
    page.click("#tab-items").await?;
    page.fill("#grid", grid).await?;
    page.click("#make-grid").await?;
    page.wait_until("document.querySelector('.cm-content#item-code')")
        .await?;
    page.fill("#item-code", code).await
}

#[tokio::test(flavor = "multi_thread")]
async fn grid_is_ranked_and_charted_and_its_copy_can_be_changed() -> Result<()> {
    let cluster = Cluster::start().await?;
    let _tab = cluster.join().await?;
    let page = open_signed_in(&cluster).await?;
    let code = "return {other: 1, lift: item.shape.length * item.angle}";
    enter_grid(&page, "shape=flat,<b>round</b>\nangle=0..1..0.5", code).await?;
    choose(&page, "#item-reducer", "top").await?;
    page.fill("#extreme-field", "lift").await?;
    page.fill("#count", "2").await?;
    page.fill("#item-name", "<i>wing</i>").await?;
    page.click("#run-items").await?;
    shows(&page, "#result h3", "Greatest lift").await?;
    assert_eq!(
        texts(&page, "#result :is(dt, dd)").await?,
        [
            "lift",
            "12",
            "shape",
            "<b>round</b>",
            "angle",
            "1",
            "other",
            "1"
        ]
    );
    assert_eq!(
        texts(&page, "#best tr").await?,
        [
            "Item\tshape\tangle\tother\tlift",
            "5\t<b>round</b>\t1\t1\t12",
            "4\t<b>round</b>\t0.5\t1\t6"
        ]
    );
    shows(
        &page,
        "#sweep-told",
        "Greatest at shape = <b>round</b>, angle = 1: lift = 12.",
    )
    .await?;
    shows(&page, "#sweep-note", "kept only these").await?;
    assert!(!page.text("#sweep-told").await?.contains("Least"));
    choose(&page, "#sweep-field", "0").await?;
    shows(&page, "#sweep-told", "has 2 of the grid's 6 values").await?;
    check(&page, "a heat map").await?;

    page.click("#clone").await?;
    page.wait_until(r#"document.querySelector('#grid')?.value === 'shape=["flat","<b>round</b>"]\nangle=[0,0.5,1]'"#).await?;
    page.fill("#grid", "x=1..3..0").await?;
    page.click("#make-grid").await?;
    shows(&page, "#file-error", "step").await?;
    assert!(
        texts(&page, "#run-items").await?.is_empty(),
        "the earlier grid must not run"
    );
    enter_grid(&page, "x=1..25", "return (item.x - 3) ** 2").await?;
    choose(&page, "#item-reducer", "collect").await?;
    page.click("#run-items").await?;
    shows(
        &page,
        "#sweep-told",
        "Greatest at x = 25: result = 484. Least at x = 3: result = 0.",
    )
    .await?;
    page.click("#sweep-chart").await?;
    shows(&page, "#sweep-told", "x = 13: result = 100").await?;
    page.click("#item-results > .actions button:last-child")
        .await?;
    shows(&page, "#result", "24\t25\t484").await?;
    go(&page, "jobs").await?;
    shows(&page, "#jobs", "top by lift").await?;
    assert_eq!(texts(&page, "#jobs a").await?, ["<i>wing</i>"; 2]);
    page.check_console(&["400"])?;
    cluster.close().await
}

mod side_paths {
    use std::process::Command;

    use anyhow::Context;
    use testkit::artifacts;

    use super::*;
    use crate::client_file::choose_file;
    use crate::cluster::KEY;

    #[tokio::test(flavor = "multi_thread")]
    async fn endless_job_shows_its_best_rows_and_a_search_ends_it() -> Result<()> {
        let cluster = Cluster::start().await?;
        let _tab = cluster.join().await?;
        let page = open_signed_in(&cluster).await?;
        page.call(
            "Emulation.setDeviceMetricsOverride",
            json!({"width": 1280, "height": 850, "deviceScaleFactor": 1, "mobile": false}),
        )
        .await?;
        let covered = "['total-units', 'units-per-shard', 'reducer', 'sum-fields', 'submit'].filter(id => { \
            const {x, bottom} = document.getElementById(id).getBoundingClientRect(); \
            return document.elementFromPoint(x + 20, bottom - 2)?.id !== id })";
        assert_eq!(page.evaluate(covered).await?, json!([]));
        page.wait_until("document.querySelector('.cm-content#code')")
            .await?;
        page.fill(
            "#code",
            "await new Promise(done => setTimeout(done, 20)); return {value: __BRAIN__.offset + 7}",
        )
        .await?;
        page.fill("#units-per-shard", "1").await?;
        choose(&page, "#reducer", "bottom").await?;
        page.click("#submit").await?;
        shows(&page, "#partial h3", "Least value so far").await?;
        shows(&page, "#best", "0\t7\n1\t8").await?;
        cluster.api().cancel(&page.text("#job-id").await?)?;
        shows(&page, "#partial h3", "before it ended").await?;

        for (units, answer) in [("1000000000", "Result\n16\n\nShard 4"), ("3", "No hit")] {
            page.click("#clone").await?;
            page.wait_until("document.querySelector('.cm-content#code')")
                .await?;
            page.fill(
                "#code",
                "return __BRAIN__.offset > 3 && __BRAIN__.offset ** 2",
            )
            .await?;
            page.fill("#total-units", units).await?;
            choose(&page, "#reducer", "first").await?;
            page.click("#submit").await?;
            shows(&page, "#result", answer).await?;
        }
        page.check_console(&[])?;
        cluster.close().await
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn failures_and_missing_results_are_pointed_out() -> Result<()> {
        let cluster = Cluster::start().await?;
        let _tab = cluster.join().await?;
        let page = open_signed_in(&cluster).await?;
        enter_grid(&page, "x=1..3", "item.x * 2").await?;
        page.click("#run-items").await?;
        shows(&page, "#result-notes", "returned nothing").await?;

        go(&page, "new").await?;
        enter_grid(&page, "x=1..10000", "throw new Error('no luck')").await?;
        page.click("#item-more summary").await?;
        page.fill("#item-max-failures", "2").await?;
        page.click("#run-items").await?;
        shows(&page, "#job-status", "Failed.").await?;
        shows(&page, "#result", "no luck").await?;
        shows(&page, "#job-errors button", "Run item").await?;
        shows(&page, "#map", "Items").await?;
        assert!(page.text("#job-error").await?.starts_with("Error: no luck"));
        let shown = page.text("#job").await?;
        assert!(!shown.to_lowercase().contains("shard"), "{shown}");

        cluster.api().post(
            "/api/jobs/run",
            &json!({"code": "throw 1", "name": "alone"}),
        )?;
        for (view, list) in [("home", "#recent"), ("jobs", "#jobs")] {
            go(&page, view).await?;
            shows(&page, list, "1 run failed").await?;
            assert_eq!(
                texts(&page, &format!("{list} :is(a, .state)")).await?,
                ["alone", "failed", "x grid", "failed", "x grid", "done"]
            );
        }
        page.check_console(&[])?;
        cluster.close().await
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn reading_options_and_grids_reach_the_equivalent_command() -> Result<()> {
        let cluster = Cluster::start().await?;
        let _tab = cluster.join().await?;
        let page = open_signed_in(&cluster).await?;
        let (table, list) = (
            "zip,n,note\n12,1,a\n34,2,b\n56,3\n",
            r#"{"rows": [{"zip": 77}]}"#,
        );
        let directory = tempfile::tempdir()?;
        std::fs::write(directory.path().join("a.csv"), table)?;
        std::fs::write(directory.path().join("a.json"), list)?;
        let program = artifacts::program("cluster")?;
        let path = format!(
            "{}:{}",
            program.parent().context("a directory")?.display(),
            std::env::var("PATH")?
        );
        let prints = async |expected: &str| -> Result<()> {
            page.click("#item-commands summary").await?;
            shows(&page, "#map-command", "--reducer first").await?;
            let command = page.text("#map-command").await?;
            let run = Command::new("bash")
                .args(["-euc", &command])
                .env("CLIENT_API_KEY", KEY)
                .env("PATH", &path)
                .current_dir(&directory)
                .output()?;
            assert!(
                run.status.success() && String::from_utf8_lossy(&run.stdout).contains(expected),
                "{command}\n{run:?}"
            );
            Ok(())
        };

        enter_grid(&page, "zip=$(it's),b", "return item.zip + item.zip").await?;
        choose(&page, "#item-reducer", "first").await?;
        prints("$(it's)$(it's)").await?;

        choose_file(&page, "a.csv", table).await?;
        shows(&page, "#file-error", "ragged").await?;
        choose(&page, "#ragged", "fill").await?;
        shows(&page, "#sample", "zip number").await?;
        page.fill("#types", "zip:text").await?;
        page.click("#file-state").await?;
        shows(&page, "#sample", "zip text").await?;
        prints("1212").await?;

        choose_file(&page, "a.json", list).await?;
        shows(&page, "#panel-items", "list=rows").await?;
        page.fill("#list", "rows").await?;
        page.click("#new-job").await?;
        page.wait_until(r#"document.querySelector('#sample td')?.innerText.startsWith('{"zip"')"#)
            .await?;
        prints("154").await?;
        page.check_console(&["400"])?;
        cluster.close().await
    }
}
