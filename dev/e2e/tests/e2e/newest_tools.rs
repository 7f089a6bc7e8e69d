//! The pages and the Python bundle as the newest Rust and Node.js build them.

use std::fs;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use testkit::{PackageMirror, artifacts};

use crate::cluster::Cluster;
use crate::command_line::cluster;

/// The sum shows that the crate `numpy-loops` runs, and the error that it is linked to Python's symbols. That loop is
/// for the 32-bit integers of libraries, which `vars` gives.
const PROGRAM: &str = "import numpy as np

def run():
    try:
        vars(np)['arange'](3) ** -1
    except ValueError as error:
        return [int(np.arange(100_000).sum()), str(error)]
";

#[tokio::test(flavor = "multi_thread")]
async fn numpy_runs_on_pages_of_the_newest_rust_and_node() -> Result<()> {
    let (mirror, pages) = (PackageMirror::scientific()?, artifacts::newest_pages()?);
    let net = Cluster::start_with(|setup| mirror.used_by(setup).env("ASSETS_DIR", pages)).await?;
    let tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let main = directory.path().join("main.py");
    fs::write(&main, PROGRAM)?;

    let ran = cluster(&net.server, &["run", main.to_str().context("UTF-8")?]).await?;
    let result: Value = serde_json::from_str(&ran.stdout).context(ran.stderr)?;
    let error = "Integers to negative integer powers are not allowed.";
    assert_eq!(result, json!([4_999_950_000_u64, error]));
    tab.check_console(&[])?;
    net.close().await
}
