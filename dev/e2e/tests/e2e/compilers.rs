//! The C++ compiler command of `docs/LANGUAGES.md`, run as it is printed there.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::cluster::Cluster;
use crate::command_line::cluster;

const MANUAL: &str = include_str!("../../../../docs/LANGUAGES.md");

const PROGRAM: &str = "#include <iostream>
#include <numeric>
#include <vector>
int main() {
    std::vector<int> numbers{1000, 200, 30, 4};
    std::cout << std::accumulate(numbers.begin(), numbers.end(), 0) << std::endl;
}";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs `pip install ziglang`, which takes minutes to build libc++"]
async fn documented_cpp_command_builds_a_working_program() -> Result<()> {
    let row = MANUAL.lines().find(|line| line.starts_with("| C++ |"));
    let command = row.and_then(|row| row.split('`').nth(1));
    let command = command.context("the manual has no command for C++")?;
    let directory = tempfile::tempdir()?;
    fs::write(directory.path().join("main.cpp"), PROGRAM)?;
    let mut compiler = Command::new("sh");
    let compiled = compiler
        .args(["-c", command])
        .current_dir(&directory)
        .output()?;
    ensure!(compiled.status.success(), "{compiled:?}");

    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let program = directory.path().join("main.wasm");
    let ran = cluster(&net.server, &["run", program.to_str().context("UTF-8")?]).await?;
    assert_eq!(ran.code, Some(0), "{}", ran.stderr);
    assert!(ran.stdout.contains("1234"), "{}", ran.stdout);
    net.close().await
}
