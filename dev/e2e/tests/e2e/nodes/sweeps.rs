//! Sweeps, searches and the failure limit on several nodes.

use shared::wire::{ResultStatus, ShardResult};

use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn nodes_agree_on_best_results_hits_and_the_failure_limit() -> Result<()> {
    let postgres = Postgres::start();
    let mut nodes = Nodes::without_workers(&postgres)?;
    let time = Duration::from_millis(5);
    let kernel: Kernel = Arc::new(move |_, run| {
        std::thread::sleep(time);
        match run.shard.0 {
            shard if shard % 400 == 9 => {
                ShardResult::failed(ResultStatus::Threw, 1, "Error: no".into())
            }
            ..700 => returned("null".into(), time),
            shard => returned((shard % 150).to_string(), time),
        }
    });
    let invite = nodes.servers[0].api().invite()?;
    for index in 0..SERVERS {
        let base = nodes.servers[index].base().to_owned();
        nodes.add_worker(&base, &invite, 2, Arc::clone(&kernel))?;
    }
    nodes.wait_for_heartbeats().await?;
    let api = nodes.servers[0].api();
    let submit = |shards, reducer, max_failures: Option<u64>| {
        let mut job = counting(shards);
        (job["reducer"], job["maxFailures"]) = (reducer, json!(max_failures));
        api.run_js(&job)
    };
    let search = submit(1 << 40, json!({"type": "first"}), None)?;
    let sweep = submit(1_000, json!({"type": "top", "count": 2}), None)?;
    let failing = submit(1_000, json!({"type": "collect"}), Some(3))?;
    api.completed(&search, 100, JOB_LIMIT).await?;
    nodes.servers[1].kill()?;
    nodes.servers[1].restart()?;

    let found = api.result(&search, JOB_LIMIT).await?;
    assert_eq!(found["aggregate"], json!({"index": 700, "value": 100}));
    assert_eq!(found["skippedShards"], json!([9, 409]));
    let best = json!([{"index": 749, "value": 149}, {"index": 899, "value": 149}]);
    assert_eq!(api.result(&sweep, JOB_LIMIT).await?["aggregate"], best);
    let failed = api.ended(&failing, JOB_LIMIT).await?;
    assert!(
        failed["error"].to_string().contains("failure limit of 3"),
        "{failed}"
    );
    let kept = api.text(&format!("/api/jobs/{failing}/results"))?;
    assert_eq!(failed["task"]["shards"]["completed"], kept.lines().count());
    nodes.end().await
}
