//! `cluster bench` with a real server, a real tab, and the browser that it finds by itself.

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::cluster::Cluster;
use crate::command_line::cluster;

/// Runs `cluster bench` with the preset sizes multiplied by `scale`, and returns its per-benchmark reports.
async fn measured(net: &Cluster, scale: &str, flags: &[&str]) -> Result<Vec<Value>> {
    let size = ["bench", "--json", "--calibrate", "0", "--scale", scale];
    let ran = cluster(&net.server, &[&size, flags].concat()).await?;
    ensure!(ran.code == Some(0), "{} {}", ran.stdout, ran.stderr);
    assert_eq!(ran.stderr, "");
    let report: Value = serde_json::from_str(&ran.stdout)?;
    let local = report["sides"]["local"].as_str().unwrap();
    assert!(local.starts_with("Chromium "), "{report}");
    let benchmarks = report["benchmarks"].as_array();
    Ok(benchmarks.context("benchmarks")?.clone())
}

#[tokio::test(flavor = "multi_thread")]
async fn local_and_cluster_results_match_for_any_sharding() -> Result<()> {
    let net = Cluster::start().await?;
    let tab = net.join().await?;

    let families = measured(&net, "0.005", &[]).await?;
    assert_eq!(families.len(), 10);
    for family in &families {
        assert_eq!(family["numbers"], "same", "{family}");
        let samples = &family["cluster"]["sums"]["samples"];
        assert_eq!(*samples, family["totalUnits"], "{family}");
    }

    // The suite runs all families in one job, and must give the same sums as running them separately.
    let suite = measured(&net, "0.005", &["--benchmarks", "suite"]).await?;
    assert_eq!(suite[0]["numbers"], "same");
    let sums = &suite[0]["cluster"]["sums"];
    assert_eq!(sums["suite_cases"], 10 * 100);
    for family in &families {
        let name = family["name"].as_str().unwrap();
        for (field, sum) in family["cluster"]["sums"].as_object().unwrap() {
            assert_eq!(sums[format!("{name}_{field}")], *sum, "{name} {field}");
        }
    }

    for execution in ["sharded", "single"] {
        let recorded = ["--benchmarks", "mandelbrot,sha256_pow,primes"];
        let flags = [&recorded[..], &["--cluster-execution", execution]].concat();
        for family in measured(&net, "0.05", &flags).await? {
            assert_eq!(
                family["numbers"], "same, as recorded",
                "{execution} {family}"
            );
        }
    }
    tab.check_console(&[])?;
    net.close().await
}
