//! A server that has aged by a day, a month and a year. For every kind of job, every route and command gives its earlier
//! answer, or names what has expired and the setting that governs it.

mod answers;
mod jobs;

use std::collections::BTreeSet;
use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testkit::postgres::Postgres;

use crate::client_page::open_signed_in;
use crate::cluster::{Cluster, JOB_LIMIT, text};
use answers::Answers;
use jobs::Jobs;

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
const FILE_RETENTION: &str = "FILE_RETENTION_HOURS";
const JOB_RETENTION: &str = "RESULT_RETENTION_DAYS";

#[tokio::test(flavor = "multi_thread")]
async fn kept_jobs_stay_whole() -> Result<()> {
    age(None).await
}

mod postgres {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn kept_jobs_stay_whole() -> Result<()> {
        let postgres = Postgres::start();
        age(Some((&postgres, postgres.create_database()?))).await
    }
}

/// A cluster whose clock for retention can be advanced.
struct Aged<'p> {
    net: Cluster,
    /// The server and the URL of the database, unless that is SQLite.
    postgres: Option<(&'p Postgres, String)>,
}

impl Aged<'_> {
    /// Restarts the server as if it had run for `ms` longer, and waits until it has deleted what has expired.
    async fn advance(&mut self, ms: u64) -> Result<()> {
        self.net
            .api()
            .upload(format!("unused for {ms} ms").into_bytes())?;
        self.net.server.stop()?;
        let sql = format!("UPDATE own_times SET running_ms = running_ms + {ms}");
        match &self.postgres {
            Some((postgres, url)) => {
                drop(postgres.sql(url, &format!("SET search_path = cluster; {sql}"))?)
            }
            None => rusqlite::Connection::open(self.net.data().join("cluster.db"))?
                .execute_batch(&sql)?,
        }
        self.net.server.restart()?;
        self.logs("deleted unused files and datasets after their retention")
            .await
    }

    /// Waits until the server has logged `line` since its last start.
    async fn logs(&self, line: &str) -> Result<()> {
        until(line, || {
            let log = self.net.server.log();
            Ok(log
                .rsplit("starting")
                .next()
                .is_some_and(|it| it.contains(line)))
        })
        .await
    }
}

async fn until(what: &str, is_reached: impl Fn() -> Result<bool>) -> Result<()> {
    let began = Instant::now();
    while !is_reached()? {
        ensure!(began.elapsed() < JOB_LIMIT, "waited in vain for: {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}

async fn age(postgres: Option<(&Postgres, String)>) -> Result<()> {
    let url = postgres.as_ref().map_or("", |(_, url)| url);
    let net = Cluster::start_with(|setup| {
        let setup = setup.env("DATABASE_URL", url).env("LOG_LEVEL", "info");
        setup.env("PYTHON_PACKAGES_URL", "off")
    });
    let mut aged = Aged {
        net: net.await?,
        postgres,
    };
    let jobs = Jobs::run(&aged.net).await?;
    // Events and statistics end with the process, whatever its age.
    aged.net.server.stop()?;
    aged.net.server.restart()?;
    let young = Answers::read(&aged.net, &jobs).await?;
    assert!(
        young
            .of("table", "results --output out.csv")
            .contains("Noah,4,8")
    );
    assert!(
        young
            .of("folder", "results --output out/")
            .contains("noah.txt.out: SNOW")
    );

    for ms in [DAY_MS + HOUR_MS, 30 * DAY_MS, 365 * DAY_MS] {
        aged.advance(ms).await?;
        let old = Answers::read(&aged.net, &jobs).await?;
        let (mut changed, mut unexplained) = (BTreeSet::new(), Vec::new());
        for (job, question, answer) in old.changes_since(&young) {
            if !answer.contains(FILE_RETENTION) {
                let earlier = young.of(job, question);
                unexplained.push(format!("{job}: {question}\nis:  {answer}\nwas: {earlier}"));
            }
            // Nobody has fetched the results of these calls, so all of them have expired.
            changed.insert((job, if job == "calls" { "" } else { question }));
        }
        assert!(unexplained.is_empty(), "{}", unexplained.join("\n"));
        let (check, file) = ("/api/jobs/{job}/request?check=1", "/api/files/{input}");
        let expected = [
            ("calls", ""),
            ("folder", check),
            ("folder", file),
            ("model", check),
            ("model", file),
        ];
        assert_eq!(changed, expected.into());
    }

    assert_missing_files_are_named(&aged.net, &jobs).await?;
    assert_input_goes_with_its_job(&aged.net, &jobs)?;
    assert_formats_survive_a_deleted_dataset(&aged.net, &jobs).await?;
    assert_retention_removes_jobs(&mut aged, &jobs).await?;
    aged.net.close().await
}

/// Checks "Retry" and "Change and run", which need the large files and those of the items.
async fn assert_missing_files_are_named(net: &Cluster, jobs: &Jobs) -> Result<()> {
    let api = net.api();
    let path = |job, route| format!("/api/jobs/{}/{route}", jobs.id(job));
    let resubmit = |job| api.post("/api/jobs/run", &api.get(&path(job, "request"))?.body);
    let page = open_signed_in(net).await?;
    for (job, names) in [
        ("folder", "'bad.txt', 'mia.txt', 'noah.txt' are"),
        ("model", "'model.bin' is"),
    ] {
        let retried = jobs.command(net, &format!("retry {job}")).await?;
        page.evaluate(&format!("location.hash = '#new/{}'", jobs.id(job)))
            .await?;
        let note = format!(
            "document.querySelector('#input-note')?.innerText.includes({})",
            json!(names)
        );
        page.wait_until(&note).await?;
        for message in [retried.stderr, resubmit(job)?.error(409)] {
            assert!(
                message.contains(names) && message.contains(FILE_RETENTION),
                "{message}"
            );
        }
    }
    for job in ["table", "python", "compiled", "sweep", "sum", "single"] {
        let again = resubmit(job)?;
        assert_eq!(again.status, 201, "{job}: {}", again.text);
        let again = text(&again.body, "jobId")?;
        api.cancel(again)?;
        assert_eq!(api.delete(&format!("/api/jobs/{again}"))?.status, 204);
    }

    for file in fs::read_dir(jobs.directory().join("essays"))? {
        api.upload(fs::read(file?.path())?)?;
    }
    let tab = net.join().await?;
    for job in ["folder", "table"] {
        let retried = api.post(&path(job, "retry"), &json!({}))?;
        assert_eq!(retried.status, 200, "{job}: {}", retried.text);
        api.ended(jobs.id(job), JOB_LIMIT).await?;
        // The program has run, with the item and its file.
        let results = api.text(&path(job, "results"))?;
        assert!(results.contains("cannot grade this"), "{results}");
    }
    tab.close().await
}

fn assert_input_goes_with_its_job(net: &Cluster, jobs: &Jobs) -> Result<()> {
    let api = net.api();
    let job = format!("/api/jobs/{}", jobs.id("cancelled"));
    let dataset = format!(
        "/api/datasets/{}",
        text(&api.get(&job)?.body["task"], "items")?
    );
    assert_eq!(api.get(&dataset)?.body["expiresAt"], Value::Null);
    let used = || anyhow::Ok(api.get("/api/keys")?.body["storage"][0]["usedBytes"].as_u64());
    let before = used()?;
    assert_eq!(api.delete(&job)?.status, 204);
    assert_eq!(api.get(&dataset)?.status, 404);
    assert!(used()? < before);
    Ok(())
}

/// Earlier releases have let the datasets of kept jobs expire, which leaves the same state.
async fn assert_formats_survive_a_deleted_dataset(net: &Cluster, jobs: &Jobs) -> Result<()> {
    let api = net.api();
    for job in ["table", "folder"] {
        let state = api.job(jobs.id(job))?;
        let dataset = format!("/api/datasets/{}", text(&state["task"], "items")?);
        assert_eq!(api.delete(&dataset)?.status, 204);
    }
    let answers = Answers::read(net, jobs).await?;
    for format in ["csv", "xlsx", "zip"] {
        let answer = answers.of(
            "table",
            &format!("/api/jobs/{{job}}/results?format={format}"),
        );
        assert!(
            answer.starts_with("200") && answer.contains(FILE_RETENTION),
            "{answer}"
        );
    }
    for (job, output, content) in [
        ("table", "out.csv", "index,missing input,twice,error"),
        ("table", "out.csv", "\",8,"),
        ("table", "out.xlsx", "missing input"),
        ("table", "out.parquet", "missing input"),
        ("folder", "out.zip", "2.out: SNOW"),
        ("folder", "out/", "2.out: SNOW"),
    ] {
        let answer = answers.of(job, &format!("results --output {output}"));
        for part in [content, "Note: the job's input is gone", FILE_RETENTION] {
            assert!(answer.contains(part), "{job}, {output}: {answer}");
        }
    }
    let retried = jobs.command(net, "retry table").await?;
    assert!(
        retried.stderr.contains("input was deleted"),
        "{}",
        retried.stderr
    );

    let page = open_signed_in(net).await?;
    page.evaluate(&format!("location.hash = '#jobs/{}'", jobs.id("table")))
        .await?;
    let note =
        format!("document.querySelector('#input-note')?.innerText.includes('{FILE_RETENTION}')");
    page.wait_until(&note).await
}

async fn assert_retention_removes_jobs(aged: &mut Aged<'_>, jobs: &Jobs) -> Result<()> {
    aged.net
        .server
        .set_up(|setup| setup.env(JOB_RETENTION, "30"));
    aged.advance(31 * DAY_MS).await?;
    aged.logs("deleted finished jobs after their retention")
        .await?;
    let api = aged.net.api();
    until("only the paused job is counted", || {
        Ok(api.get("/api/metrics/cluster")?.body["runtime"]["counters"]["visibleJobs"] == 1)
    })
    .await?;
    until("only the paused job has a dataset", || {
        Ok(api.get("/api/datasets")?.body["datasets"]
            .as_array()
            .map(Vec::len)
            == Some(1))
    })
    .await?;
    for (question, answer) in Answers::read(&aged.net, jobs).await?.about("sum") {
        assert!(answer.contains(JOB_RETENTION), "{question}: {answer}");
    }
    Ok(())
}
