//! Fuzzing of the server against its OpenAPI description.

use std::env;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;

use crate::cluster::{self, KEY};

const CHECKS: &str = "not_a_server_error,status_code_conformance,content_type_conformance,\
                      response_schema_conformance";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes, and a fuzzer that `cargo xtask fuzz-api` fetches"]
async fn fuzzed_responses_match_the_openapi_description() -> Result<()> {
    let setting =
        |name| env::var(name).with_context(|| format!("{name}: run `cargo xtask fuzz-api`"));
    let data = TempDir::new()?;
    let server = cluster::setup(&data)?.start()?;
    let mut fuzzer = Command::new(setting("SCHEMATHESIS")?);
    fuzzer.arg("run");
    fuzzer.arg(format!("{}/api/openapi.json", server.base()));
    fuzzer.arg(format!("--header=Authorization: Bearer {KEY}"));
    fuzzer.arg(format!("--max-examples={}", setting("FUZZ_EXAMPLES")?));
    fuzzer.args(["--checks", CHECKS, "--request-timeout=10"]);
    fuzzer.args(["--suppress-health-check=all", "--no-color"]);
    let status = tokio::task::spawn_blocking(move || fuzzer.status()).await??;
    ensure!(status.success(), "the fuzzer found failures: see above");
    Ok(())
}
