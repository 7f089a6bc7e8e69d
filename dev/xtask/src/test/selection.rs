//! Finds the cargo targets that can hold the tests of a name or a tier, without building any.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::tiers::{self, Tier};
use crate::source::{self, File};
use crate::tools;

/// A cargo target with tests.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) package: String,
    /// The cargo flag that selects the target: `--lib`, `--bin=NAME` or `--test=NAME`.
    flag: String,
    crate_name: String,
    /// The root source file.
    main: String,
}

impl Target {
    /// Whether its tests start the binaries of other packages, which cargo does not build for them.
    pub(super) fn drives_binaries(&self) -> bool {
        self.is_integration_test() && ["e2e", "benchmarks"].contains(&&*self.package)
    }

    pub(super) fn is_integration_test(&self) -> bool {
        self.flag.starts_with("--test=")
    }
}

/// The targets whose sources can define a test with `filter` in its path.
pub(super) fn containing(filter: &str) -> Result<Vec<Target>> {
    let files = source::read_all(&tools::root())?;
    let mut targets = all()?;
    targets.retain(|it| may_define(&files, &it.main, filter));
    Ok(targets)
}

/// The targets without those whose tests are all in later tiers.
pub(super) fn up_to(tier: Tier) -> Result<Vec<Target>> {
    let mut targets = all()?;
    targets.retain(|it| tiers::lowest_tier_in(&it.crate_name) <= tier);
    Ok(targets)
}

fn all() -> Result<Vec<Target>> {
    let root = tools::root();
    let output = tools::cargo(["metadata", "--no-deps", "--format-version=1"])?.output()?;
    ensure!(output.status.success(), "`cargo metadata` failed");
    let metadata: Value = serde_json::from_slice(&output.stdout)?;
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut targets = Vec::new();
    for package in metadata["packages"].as_array().context("no packages")? {
        for target in package["targets"].as_array().context("no targets")? {
            let name = text(&target["name"]);
            let flag = match target["kind"][0].as_str() {
                _ if target["test"] == false || target.get("required-features").is_some() => {
                    continue;
                }
                Some("test") => format!("--test={name}"),
                Some("bin") => format!("--bin={name}"),
                _ => "--lib".to_owned(),
            };
            let main = source::relative(Path::new(&text(&target["src_path"])), &root);
            targets.push(Target {
                package: text(&package["name"]),
                flag,
                crate_name: name.replace('-', "_"),
                main,
            });
        }
    }
    Ok(targets)
}

/// Whether each segment of `filter` is part of a function or module name in the target whose root file is `main`.
fn may_define(files: &[File], main: &str, filter: &str) -> bool {
    let prefix = main.strip_suffix("main.rs").or(main.strip_suffix("lib.rs"));
    let own = files
        .iter()
        .filter(|it| it.path.starts_with(prefix.unwrap_or(main)));
    let lines = own.flat_map(|file| file.text.lines());
    let names: Vec<&str> = lines.filter_map(declared_name).collect();
    let is_declared = |segment| names.iter().any(|name| name.contains(segment));
    filter.split("::").all(is_declared)
}

fn declared_name(line: &str) -> Option<&str> {
    let mut words = line.split([' ', '(', '<', ';']);
    words.find(|word| ["fn", "mod"].contains(word))?;
    words.next()
}

/// Cargo's arguments for building these targets.
pub(super) fn cargo_arguments(targets: &[Target]) -> Vec<String> {
    let mut arguments: BTreeSet<String> = targets.iter().map(|it| it.flag.clone()).collect();
    // With the whole workspace selected, dependencies have the features of a full build and are not compiled again.
    // That does not work for `--lib`, which would build the unit tests of every library.
    if arguments.contains("--lib") && !targets.iter().any(Target::drives_binaries) {
        arguments.extend(targets.iter().map(|it| format!("--package={}", it.package)));
    } else {
        arguments.insert("--workspace".into());
    }
    arguments.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arguments(filter: &str) -> Vec<String> {
        cargo_arguments(&containing(filter).unwrap())
    }

    #[test]
    fn a_tier_builds_no_target_of_a_later_one() {
        let builds =
            |tier, flag: &str| cargo_arguments(&up_to(tier).unwrap()).contains(&flag.into());
        for flag in ["--workspace", "--lib", "--bin=cluster", "--test=e2e"] {
            assert!(builds(Tier::Default, flag), "{flag}");
        }
        assert!(!builds(Tier::Default, "--bin=xtask") && builds(Tier::Extended, "--bin=xtask"));
        assert!(!builds(Tier::Extended, "--test=liars") && builds(Tier::Full, "--test=liars"));
    }

    #[test]
    fn a_name_selects_only_the_target_that_defines_it() {
        assert_eq!(
            arguments("model::random_schedules"),
            ["--lib", "--package=scheduler"]
        );
        assert_eq!(
            arguments("battery::no_attack"),
            ["--test=e2e", "--workspace"]
        );
        assert_eq!(containing("no_such_name_anywhere").unwrap(), []);
    }
}
