//! Every benchmark can be run. How fast anything is does not matter here.

use std::process::Command;

use serde_json::Value;

#[test]
fn every_benchmark_runs_and_gives_figures() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("report.json");
    let mut bench = Command::new(env!("CARGO_BIN_EXE_bench"));
    let output = bench
        .args(["--smoke", "--json"])
        .arg(&file)
        .output()
        .unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}");
    let report: Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
    let sections = report["sections"].as_array().unwrap();
    assert!(!sections.is_empty());
    for section in sections {
        let figures = section["figures"].as_array().unwrap();
        assert!(!figures.is_empty(), "{section}");
        for figure in figures {
            let samples = figure["samples"].as_array().unwrap();
            // NaN and infinity become null in JSON.
            assert!(
                !samples.is_empty() && samples.iter().all(Value::is_number),
                "{figure}"
            );
        }
    }
}
