//! Keys that share one slot of a real tab, although their programs never yield.

use anyhow::Result;
use serde_json::{Value, json};
use testkit::ApiClient;

use crate::cluster::{Cluster, JOB_LIMIT, sharded, single, text};
use crate::long_shards::{self, STEP_MS, STEPS, printed_steps, until, value_of};

async fn one_slot(preempt_after_sec: &str) -> Result<Cluster> {
    Cluster::start_with(|setup| {
        setup
            .env("WORKER_MAX_CONCURRENT_JOBS", "1")
            .env("PREEMPT_AFTER_SEC", preempt_after_sec)
    })
    .await
}

fn student(admin: &ApiClient, name: &str) -> Result<ApiClient> {
    let created = admin.post("/api/keys", &json!({"name": name}))?;
    Ok(ApiClient::new(admin.base(), text(&created.body, "key")?))
}

fn timeline(api: &ApiClient, job: &str) -> Result<Value> {
    Ok(api.get(&format!("/api/jobs/{job}/timeline"))?.body)
}

fn was_preempted(api: &ApiClient, job: &str) -> Result<bool> {
    let timeline = timeline(api, job)?;
    let spans = timeline["devices"][0]["slots"][0].as_array();
    Ok(spans.is_some_and(|spans| spans.iter().any(|span| span["preempted"] == true)))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_gets_its_result_beside_endless_loops_in_javascript_and_python() -> Result<()> {
    let cluster = one_slot("5").await?;
    let admin = cluster.api();
    let tab = cluster.join().await?;
    let in_javascript = student(&admin, "first")?.run_js(&sharded("for (;;);", 50, 1))?;
    let is_running = |job: &Value| job["status"] == "running";
    admin
        .wait_for_job(&in_javascript, JOB_LIMIT, is_running)
        .await?;

    let code = "def run():\n    print('looping')\n    while True:\n        pass";
    let request = json!({"language": "python", "code": code});
    let created = student(&admin, "second")?.post("/api/jobs/run", &request)?;
    let in_python = text(&created.body, "jobId")?;
    until(|| {
        let verdict = &timeline(&admin, in_python)?["verdict"];
        let reason =
            "waits for a slot: jobs of other API keys hold them, and this key gets one in about";
        Ok(
            text(verdict, "text")?.contains(reason)
                && verdict["losses"][0]["cause"] == "other-jobs",
        )
    })
    .await?;
    until(|| {
        Ok(admin
            .text(&format!("/api/jobs/{in_python}/logs"))?
            .contains("looping"))
    })
    .await?;
    assert!(was_preempted(&admin, &in_javascript)?);

    // The first key's loop would take the next turn, but a removed key has none.
    assert_eq!(admin.delete("/api/keys/first")?.status, 204);
    let condition = &admin.job(&in_javascript)?["condition"];
    assert!(
        condition["keyRemoved"] == true && condition["preempted"].as_u64() >= Some(1),
        "{condition}"
    );
    let quick = student(&admin, "third")?.run_js(&single("return 42"))?;
    assert_eq!(value_of(&admin, &quick).await?, 42);
    assert!(was_preempted(&admin, in_python)?);
    for job in [&in_javascript, in_python] {
        let state = admin.job(job)?;
        assert_eq!(
            (&state["error"], &state["result"]),
            (&Value::Null, &Value::Null)
        );
    }
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_preempted_shard_resumes_from_its_checkpoint() -> Result<()> {
    let cluster = one_slot("1").await?;
    let admin = cluster.api();
    let tab = cluster.join().await?;
    let undisturbed = value_of(&admin, &long_shards::submit(&admin, "javascript", 0)?).await?;
    let job = long_shards::submit(&admin, "javascript", STEP_MS)?;
    let database = rusqlite::Connection::open(cluster.data().join("cluster.db"))?;
    let sql = "SELECT count(*) > 0 FROM checkpoints";
    until(|| Ok(database.query_row(sql, (), |row| row.get(0))?)).await?;

    let quick = student(&admin, "other")?.run_js(&single("return 42"))?;
    assert_eq!(value_of(&admin, &quick).await?, 42);
    assert_eq!(value_of(&admin, &job).await?, undisturbed);
    assert!(was_preempted(&admin, &job)?);
    let steps = printed_steps(&admin, &job)?;
    assert!(
        !steps[1..].contains(&1) && steps.last() == Some(&STEPS),
        "{steps:?}"
    );
    tab.check_console(&[])?;
    cluster.close().await
}
