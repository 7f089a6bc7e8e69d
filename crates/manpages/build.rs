//! Finds the commit of a release build. A development build has none, or every commit would recompile both programs.

use std::process::Command;

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let mut build = "development build".to_owned();
    if std::env::var("PROFILE").is_ok_and(|it| it == "release") {
        if let Some(log) = git(&["rev-parse", "--git-path", "logs/HEAD"]) {
            println!("cargo::rerun-if-changed={log}");
        }
        build =
            git(&["rev-parse", "--short=8", "HEAD"]).unwrap_or_else(|| "unknown commit".to_owned());
    }
    println!("cargo::rustc-env=CLUSTER_BUILD={build}");
}
