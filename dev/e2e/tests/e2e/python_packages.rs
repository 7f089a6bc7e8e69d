//! Python with the real scientific wheels, from a local mirror.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use testkit::{BrowserKind, PackageMirror, artifacts};

use crate::cluster::Cluster;
use crate::command_line::cluster;

const PROGRAM: [(&str, &str); 3] = [
    (
        "main.py",
        "# /// script\n# dependencies = ['numpy>=2']\n# ///\nfrom tables import summary\n\
         def run():\n    import numpy as np\n    return summary(np.arange(4.0))\n",
    ),
    ("tables/__init__.py", "from .frames import summary\n"),
    (
        "tables/frames.py",
        "import pandas as pd\ndef summary(values):\n    \
         sums = pd.DataFrame({'key': list('abab'), 'value': values}).groupby('key').value.sum()\n    \
         hour = pd.Timestamp('2024-07-01', tz='UTC').tz_convert('Europe/Berlin').hour\n    \
         return f'{sums.to_dict()} {hour}'\n",
    ),
];

#[tokio::test(flavor = "multi_thread")]
async fn numpy_and_pandas_run_in_chromium() -> Result<()> {
    numpy_and_pandas(BrowserKind::Chromium).await
}

/// Also says whether the interpreter was restored, which gives the linker's map methods of its own.
const DRAWS: &str = "import os, time
import numpy as np, numpy.random
top = [os.urandom(4).hex(), np.random.default_rng().random(), time.time()]
def run():
    import pyodide_js
    is_restored = pyodide_js._module.exportedFunctions.hasOwnProperty('get')
    return [is_restored, top, np.random.default_rng().random(), np.linalg.det(np.random.rand(99, 99))]
";

#[tokio::test(flavor = "multi_thread")]
async fn deterministic_job_has_the_same_result_from_a_snapshot() -> Result<()> {
    snapshot(BrowserKind::Chromium).await
}

async fn snapshot(kind: BrowserKind) -> Result<()> {
    let mirror = PackageMirror::scientific()?;
    let net = Cluster::start_in(kind, |setup| mirror.used_by(setup)).await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let main = directory.path().join("main.py");
    let path = main.to_str().context("UTF-8")?;
    let wheel = artifacts::python_wheels()?.join("six-1.17.0-py2.py3-none-any.whl");
    let upload = ["--package", wheel.to_str().context("UTF-8")?];
    let unrelated = artifacts::python_wheels()?.join("threadpoolctl-3.6.0-py3-none-any.whl");
    let two_uploads = [upload, ["--package", unrelated.to_str().context("UTF-8")?]].concat();
    let mut results = Vec::new();
    // Only an upload that is imported early is part of the snapshot's key.
    for (imports, packages, is_restored) in [
        ("", &upload[..], false),
        ("", &[][..], true),
        ("import six\n", &upload[..], false),
        ("import six\n", &upload[..], true),
        ("import six\n", &two_uploads[..], true),
    ] {
        fs::write(&main, [imports, DRAWS].concat())?;
        let run = ["run", path, "--deterministic", "--seed", "5"];
        let ran = cluster(&net.server, &[&run[..], packages].concat()).await?;
        let mut result: Vec<Value> = serde_json::from_str(&ran.stdout).context(ran.stderr)?;
        assert_eq!(result.remove(0), is_restored);
        results.push(result);
    }
    assert!(results.iter().all(|it| *it == results[0]), "{results:?}");
    net.close().await
}

/// The command names neither the packages nor the program's other files.
async fn numpy_and_pandas(kind: BrowserKind) -> Result<()> {
    let mirror = PackageMirror::scientific()?;
    let net = Cluster::start_in(kind, |setup| mirror.used_by(setup)).await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    fs::create_dir(directory.path().join("tables"))?;
    for (name, code) in PROGRAM {
        fs::write(directory.path().join(name), code)?;
    }
    let main = directory.path().join("main.py");
    let run = ["run", main.to_str().context("UTF-8")?];
    for (code, expected) in [
        (PROGRAM[0].1, "{'a': 2.0, 'b': 4.0} 2"),
        (include_str!("../../python/frames.py"), "no problems"),
        // Browsers, unlike the oldest supported Node, can switch stacks.
        (include_str!("../../python/recursion.py"), "no problems"),
    ] {
        fs::write(&main, code)?;
        let ran = cluster(&net.server, &run).await?;
        assert!(
            ran.stdout.contains(expected),
            "{}{}",
            ran.stdout,
            ran.stderr
        );
    }

    fs::write(&main, include_str!("../../python/labels.py"))?;
    let ran = cluster(&net.server, &run).await?;
    let pairs: Vec<(Value, Value)> = serde_json::from_str(&ran.stdout).context(ran.stderr)?;
    for (sent, expected) in pairs {
        assert_eq!(sent, expected);
    }

    // Both browsers must give the recorded digest, and so must Node without SIMD.
    fs::write(&main, include_str!("../../python/blas.py"))?;
    let ran = cluster(&net.server, &run).await?;
    let expected: Value = serde_json::from_str(include_str!("../../python/blas.json"))?;
    let result = serde_json::from_str::<Value>(&ran.stdout).ok();
    assert_eq!(result, Some(expected), "{}{}", ran.stdout, ran.stderr);

    fs::write(&main, PROGRAM[0].1.replace(">=2", "<2"))?;
    let ran = cluster(&net.server, &run).await?;
    assert!(
        ran.stderr
            .contains("requires numpy<2, but devices would get version 2."),
        "{}",
        ran.stderr
    );
    net.close().await
}

/// This test uses the package index that pip is configured for.
#[tokio::test(flavor = "multi_thread")]
async fn declared_package_missing_on_server_comes_from_pip() -> Result<()> {
    let mirror = PackageMirror::scientific()?;
    let net = Cluster::start_with(|setup| mirror.used_by(setup)).await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let main = directory.path().join("main.py");
    let code = "# /// script\n# dependencies = ['isodate==0.6.1', 'pywin32; os_name == \"nt\"']\n# ///\n\
                import isodate\nisodate.parse_duration('PT2M').seconds\n";
    fs::write(&main, code)?;
    let ran = cluster(&net.server, &["run", main.to_str().context("UTF-8")?]).await?;
    assert_eq!(ran.stdout.trim(), "120", "{}", ran.stderr);
    // The dependency `six` comes from the server's packages, not from pip.
    assert_eq!(mirror.requests(), ["six-1.17.0-py2.py3-none-any.whl"]);
    net.close().await
}

#[test]
fn the_runtime_passes_its_tests_in_node() -> Result<()> {
    test_in_node("dev/e2e/python/runtime.test.mjs")
}

#[test]
fn fresh_processes_pass_their_tests_in_node() -> Result<()> {
    test_in_node("dev/e2e/python/processes.test.mjs")
}

#[test]
fn the_compiler_passes_its_tests_in_node() -> Result<()> {
    test_in_node("dev/e2e/python/compiler.test.mjs")
}

#[test]
fn numpy_loops_pass_their_tests_in_node() -> Result<()> {
    test_in_node("dev/e2e/python/numpy.test.mjs")
}

#[test]
fn memory_passes_its_tests_in_node() -> Result<()> {
    test_in_node("dev/e2e/python/memory.test.mjs")
}

#[test]
fn snapshots_pass_their_tests_in_node() -> Result<()> {
    test_in_node("dev/e2e/python/snapshots.test.mjs")
}

#[test]
fn changes_to_libraries_pass_their_tests_in_node() -> Result<()> {
    test_in_node("dev/e2e/python/libraries.test.mjs")
}

mod builders {
    #[test]
    fn bundle_does_not_depend_on_the_nodejs_version_that_builds_it() -> anyhow::Result<()> {
        super::test_in_node("dev/e2e/python/builders.test.mjs")
    }
}

mod sweep {
    #[test]
    fn whole_libraries_take_integers_as_on_a_64_bit_machine() -> anyhow::Result<()> {
        super::test_in_node("dev/e2e/python/sweep.test.mjs")
    }
}

mod numpys_own_tests {
    #[test]
    fn have_the_same_outcomes_without_the_fronts_and_the_profile() -> anyhow::Result<()> {
        super::test_in_node("dev/e2e/python/own_tests.test.mjs")
    }
}

fn test_in_node(file: &str) -> Result<()> {
    let mut node = Command::new("node");
    node.args(["--test", file]);
    node.env("PYTHON_WHEELS", artifacts::python_wheels()?);
    let output = node.current_dir(artifacts::root()).output()?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stdout)
    );
    Ok(())
}

mod firefox {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn numpy_and_pandas_run() -> Result<()> {
        numpy_and_pandas(BrowserKind::Firefox).await
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn snapshots_are_restored() -> Result<()> {
        snapshot(BrowserKind::Firefox).await
    }
}
