//! Failed allocations in a real browser.

use anyhow::Result;
use serde_json::json;

use crate::cluster::{Cluster, JOB_LIMIT, text};

#[tokio::test(flavor = "multi_thread")]
async fn a_single_run_fails_for_lack_of_memory_only_at_its_second_attempt() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    for (failures, expected) in [(1, "fits at attempt 2"), (2, "could not allocate memory")] {
        // Each memory reserves gigabytes of address space, which soon runs out.
        let code = "export default (_, { attempt, args }) => {
            const kept = [];
            while (attempt <= args.failures) kept.push(new WebAssembly.Memory({ initial: 1 }));
            return `fits at attempt ${attempt}`;
        }";
        let request = json!({"code": code, "args": {"failures": failures}});
        let job = net.api().post("/api/jobs/run", &request)?.body;
        let result = net.api().result(text(&job, "jobId")?, JOB_LIMIT).await?;
        assert!(result.to_string().contains(expected), "{result}");
    }
    net.close().await
}
