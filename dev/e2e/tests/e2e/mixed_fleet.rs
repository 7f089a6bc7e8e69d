//! Jobs on different browsers at once, and the notes on what a result lacks.

use anyhow::Result;
use serde_json::Value;

use crate::cluster::{Cluster, text};
use crate::command_line::{self, Ran};
use crate::dashboard::{open_at, shows};

const SUM_OF_20: &str = "--units 20 --units-per-shard 1 --reducer sum:*";

/// Runs a program with `cluster run --json`, which must exit with `status`. Returns the job's state, and standard error.
async fn run(cluster: &Cluster, code: &str, flags: &str, status: i32) -> Result<(Value, String)> {
    let program = cluster.data().join("program.js");
    std::fs::write(&program, code)?;
    let program = program.to_string_lossy();
    let mut words = vec!["run", &program, "--json"];
    words.extend(flags.split_whitespace());
    let Ran {
        code,
        stdout,
        stderr,
    } = command_line::cluster(&cluster.server, &words).await?;
    assert_eq!(code, Some(status), "{stderr}");
    Ok((serde_json::from_str(&stdout)?, stderr))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_aggregate_with_failed_shards_says_so() -> Result<()> {
    let cluster = Cluster::start().await?;
    let _tab = cluster.join().await?;
    let code = "if (__BRAIN__.shardId === 7) throw new RangeError('no seven'); return {n: 1}";
    let (state, stderr) = run(&cluster, code, SUM_OF_20, 4).await?;
    assert_eq!(state["result"]["aggregate"]["n"], 19);
    let note = "the aggregate is incomplete: 1 of 20 shards failed";
    assert!(state["notes"][0].to_string().contains(note), "{state}");
    assert!(
        stderr.contains(note) && stderr.contains("no seven"),
        "{stderr}"
    );
    let page = open_at(&cluster, &format!("jobs/{}", text(&state, "jobId")?)).await?;
    shows(&page, "#job-notes", note).await?;
    cluster.close().await
}

mod oldest_browsers {
    use serde_json::json;
    use testkit::{ApiClient, Browser, BrowserKind, WorkerTab};

    use super::*;
    use crate::cluster::JOB_LIMIT;
    use crate::nodes::until;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_program_that_needs_a_newer_browser_gives_whole_results() -> Result<()> {
        let cluster = Cluster::start_in(BrowserKind::OldestChromium, |setup| setup).await?;
        let _old = (cluster.join_two().await?, cluster.join().await?);
        let current = Browser::launch(BrowserKind::Chromium).await?;
        let _current = WorkerTab::join(&current, &cluster.api().invite_url()?).await?;
        for (one, error) in [
            ("[1].values().map((x) => x).next().value", "TypeError"),
            ("+/a/v.test('a')", "SyntaxError"),
        ] {
            // Long enough that the old devices fail a shard before the current one has done them all.
            let code = format!(
                "const n = {one}; await new Promise((end) => setTimeout(end, 200)); return {{n}}"
            );
            let (state, stderr) = run(&cluster, &code, SUM_OF_20, 0).await?;
            assert_eq!(state["result"]["aggregate"]["n"], 20);
            let note = format!("with Chromium 90 cannot run this program: {error}");
            assert!(stderr.contains(&note), "{stderr}");
            for _ in 0..4 {
                let (state, _) = run(&cluster, &code, "", 0).await?;
                assert_eq!(state["result"]["returnValue"]["n"], 1);
            }
        }
        current.close().await?;
        cluster.close().await
    }

    async fn lacks_python(api: &ApiClient) -> Result<()> {
        let is_listed =
            |list: &Value| list["workers"][0]["languages"] == json!(["javascript", "wasm"]);
        until(api, "/api/workers", is_listed).await.map(drop)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_device_remembers_that_python_does_not_start() -> Result<()> {
        let cluster = Cluster::start_in(BrowserKind::OldestChromium, |setup| setup).await?;
        let (api, old) = (cluster.api(), cluster.join().await?);
        let body = json!({"language": "python", "code": "6 * 7"});
        let created = api.post("/api/jobs/run", &body)?.body;
        let job = text(&created, "jobId")?;
        lacks_python(&api).await?;
        until(&api, &format!("/api/jobs/{job}"), |state| {
            state["waiting"].to_string().contains("1 cannot run Python")
                && state["notes"].to_string().contains("Python does not start")
        })
        .await?;

        let current = Browser::launch(BrowserKind::Chromium).await?;
        let _current = WorkerTab::join(&current, &api.invite_url()?).await?;
        assert_eq!(api.result(job, JOB_LIMIT).await?["returnValue"], 42);
        current.close().await?;

        // The only Python job has ended, so the new session can know this only from the browser's storage.
        old.page().reload().await?;
        until(&api, "/api/workers", |list| list["count"] == 0).await?;
        old.wait_for_start().await?;
        old.start().await?;
        lacks_python(&api).await?;
        cluster.close().await
    }
}
