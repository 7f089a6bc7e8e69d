//! Compilation of the test binaries, and the list of their tests.

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::tools;

#[derive(Debug)]
pub(super) struct Test {
    /// The crate's name, then the test's path in that crate.
    pub(super) path: String,
    pub(super) is_ignored: bool,
}

impl Test {
    /// The name that test runners know it by.
    pub(super) fn name(&self) -> &str {
        self.path.split_once("::").map_or(&self.path, |it| it.1)
    }
}

/// Builds the cargo targets that `arguments` select, and lists their tests.
pub(super) fn build(arguments: &[String]) -> Result<Vec<Test>> {
    let mut cargo = tools::cargo(["test", "--locked", "--no-run"])?;
    cargo
        .arg("--message-format=json-render-diagnostics")
        .args(arguments);
    let output = cargo.stderr(Stdio::inherit()).output()?;
    ensure!(output.status.success(), "the tests do not compile");
    let mut tests = Vec::new();
    for line in String::from_utf8(output.stdout)?.lines() {
        let message: Value = serde_json::from_str(line).unwrap_or_default();
        let (binary, name) = (&message["executable"], &message["target"]["name"]);
        if let (Some(binary), Some(name)) = (binary.as_str(), name.as_str())
            && message["profile"]["test"] == true
        {
            tests.extend(tests_of(binary.as_ref(), &name.replace('-', "_"))?);
        }
    }
    Ok(tests)
}

fn tests_of(binary: &Path, crate_name: &str) -> Result<Vec<Test>> {
    let list = |flags: &[&str]| -> Result<Vec<String>> {
        let mut command = Command::new(binary);
        let output = command.args(flags).arg("--format=terse").output()?;
        ensure!(output.status.success(), "{command:?} failed");
        let text = String::from_utf8(output.stdout)?;
        let names = text.lines().filter_map(|line| line.strip_suffix(": test"));
        Ok(names.map(str::to_owned).collect())
    };
    let ignored = list(&["--list", "--ignored"])?;
    let test = |name: String| Test {
        path: format!("{crate_name}::{name}"),
        is_ignored: ignored.contains(&name),
    };
    Ok(list(&["--list"])?.into_iter().map(test).collect())
}
