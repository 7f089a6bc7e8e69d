//! The speed of the `Math` of checked jobs, against the engine's own.

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::json;

use super::Cluster;
use crate::report::Figure;
use crate::setting::Setting;

/// A loop of the four most common functions, and each of them alone.
const TERMS: [&str; 4] = [
    "Math.sin(x)",
    "Math.exp(-x)",
    "Math.log(x)",
    "Math.pow(x, 0.3)",
];

pub(super) async fn run(setting: &Setting, cluster: &Cluster) -> Result<Vec<Figure>> {
    cluster.show().await?;
    let together = ratios(setting, cluster, &TERMS.join(" + ")).await?;
    let name = "Math of checked jobs, against the engine's";
    let mut figures = vec![Figure::low(name, "times", together).goal(1.5)];
    for term in TERMS {
        let alone = ratios(setting, cluster, term).await?;
        figures.push(Figure::low(format!("{name}: {term}"), "times", alone));
    }
    Ok(figures)
}

async fn ratios(setting: &Setting, cluster: &Cluster, term: &str) -> Result<Vec<f64>> {
    let steps = setting.pick(10_000_000, 100_000);
    let code = format!(
        "let sum = 0; for (let i = 1; i <= {steps}; i += 1) {{ const x = i * 2e-6; sum += {term}; }} return sum;"
    );
    let api = cluster.server.api();
    let milliseconds = async |is_deterministic: bool| {
        let request = json!({"code": code, "deterministic": is_deterministic});
        let accepted = api.post("/api/jobs/run", &request)?.body;
        let job = accepted["jobId"].as_str().context("a job")?;
        let result = api.result(job, Duration::from_secs(120)).await?;
        result["durationMs"].as_f64().context("a duration")
    };
    let mut ratios = Vec::new();
    for _ in 0..setting.pick(5, 1) {
        ratios.push(milliseconds(true).await? / milliseconds(false).await?.max(1.0));
    }
    Ok(ratios)
}
