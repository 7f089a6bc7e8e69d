//! `cargo xtask test` and `cargo xtask check`: builds the tests, selects some, prepares what they need and runs them.

mod environment;
mod listing;
mod prerequisites;
mod runner;
mod selection;
mod tiers;

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use anyhow::{Result, ensure};
use build_pages::Mode;
use devenv::artifacts::program;

use crate::{build, lint, phases, tools, wasm};
use listing::Test;
use prerequisites::Need;
use tiers::Tier;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Run only the tests whose names contain this text, from any tier.
    #[arg(conflicts_with_all = ["tier", "ci", "all"])]
    filter: Option<String>,
    /// Run this tier only.
    #[arg(long, value_enum, default_value = "default", conflicts_with_all = ["ci", "all"])]
    tier: Tier,
    /// Run the extended tier too, and the lints beside the tests.
    #[arg(long, conflicts_with = "all")]
    ci: bool,
    /// Run the lints and every tier.
    #[arg(long)]
    all: bool,
    /// Give the tests a variable. Of the shell's, they inherit only those that tools need.
    #[arg(long, value_name = "NAME=VALUE", value_parser = environment::assignment)]
    env: Vec<(String, String)>,
}

impl Args {
    fn highest_tier(&self) -> Tier {
        match (self.all, self.ci) {
            (true, _) => Tier::Full,
            (_, true) => Tier::Extended,
            _ => self.tier,
        }
    }

    fn includes(&self, test: &str) -> bool {
        match self.all || self.ci {
            true => tiers::tier_of(test) <= self.highest_tier(),
            false => tiers::runs_in(test, self.tier),
        }
    }
}

/// With the whole workspace selected, dependencies have the same features in every build and compile once.
const QUICK_TARGETS: [&str; 6] = [
    "--workspace",
    "--lib",
    "--bins",
    "--test=server",
    "--test=joined",
    "--test=e2e",
];

/// Short runs of the randomised tests. The joined model needs this many to see every kind of failure.
const SHORT_MODELS: [(&str, &str); 3] = [
    ("MODEL_SCHEDULES", "100"),
    ("JOINED_SCHEDULES", "200"),
    ("CRASH_KILLS", "8"),
];

/// The instruction limits of the Valgrind test hold for optimised parsers, which take too long to build for every tier.
const OPTIMISED_PARSERS: &str = "--config=profile.dev.package.datasets.opt-level=2";

/// The Cargo flag that compiles the scheduler with optimisation, without which the long simulation tests take many
/// minutes. It is not used for the short tests, where the longer compilation would cost more than it saves.
const OPTIMISED_SCHEDULER: &str = "--config=profile.dev.package.scheduler.opt-level=1";

/// The choice of tests for one run.
struct Plan<'a> {
    /// Cargo's arguments for the targets to build.
    targets: Vec<String>,
    includes: &'a dyn Fn(&Test) -> bool,
    pages: Mode,
    has_short_models: bool,
    /// The user's variables for the tests.
    variables: &'a [(String, String)],
    /// Prerequisites that are prepared beside the build, instead of before the tests.
    early_needs: BTreeSet<Need>,
}

pub(crate) fn run(args: &Args) -> Result<()> {
    let outcome = match &args.filter {
        Some(filter) => matching(filter, &args.env),
        None => whole_tiers(args),
    };
    phases::print();
    outcome
}

fn whole_tiers(args: &Args) -> Result<()> {
    build::skip_unused_cache()?;
    tools::step("prerequisites", prerequisites::ensure_basics)?;
    if args.all {
        lint::run()?;
    }
    let highest = args.highest_tier();
    let is_full = highest == Tier::Full;
    let mut targets = selection::cargo_arguments(&selection::up_to(highest)?);
    if is_full {
        targets.extend([OPTIMISED_PARSERS.into(), OPTIMISED_SCHEDULER.into()]);
    }
    let mut early_needs = tiers::needs_up_to(highest);
    early_needs.retain(|need| need.is_download());
    let plan = Plan {
        targets,
        includes: &|test| args.includes(&test.path),
        pages: if is_full {
            Mode::WithinBudget
        } else {
            Mode::Quick
        },
        has_short_models: !is_full,
        variables: &args.env,
        early_needs,
    };
    let build = || wasm::build_beside(plan.pages, || plan.build());
    let (needs, pages) = (&plan.early_needs, plan.pages);
    let tests = tools::beside(|| prepare(needs, pages), || tools::step("build", build))?;
    let paths: Vec<&str> = tests.iter().map(|test| &*test.path).collect();
    let stale = tiers::stale_modules(&paths, highest);
    ensure!(
        stale.is_empty(),
        "there are no tests in {stale:?}: update dev/xtask/src/test/tiers.rs"
    );
    let outcome = match (is_full, args.ci) {
        (true, _) => tools::beside(|| run_when_idle("cross"), || plan.run(&tests)),
        (_, true) => tools::beside(|| run_when_idle("lint"), || plan.run(&tests)),
        _ => plan.run(&tests),
    };
    if !args.all {
        println!("Left out: the other tiers, which `cargo xtask test --all` runs.");
    }
    println!("Left out: ignored tests, whose commands are in docs/dev/TESTING.md.");
    outcome
}

fn prepare(needs: &BTreeSet<Need>, pages: Mode) -> Result<()> {
    for need in needs {
        tools::step(&format!("{need:?}"), || need.prepare(pages))?;
    }
    Ok(())
}

/// Runs another command of xtask at the lowest priority, so that it uses the CPU time in which downloads and tests wait.
fn run_when_idle(command: &str) -> Result<()> {
    let mut nice = Command::new("nice");
    nice.arg("-n19").arg(program("xtask")?).arg(command);
    tools::step(command, || tools::run(nice.env("CARGO_TERM_QUIET", "true")))
}

pub(crate) fn check() -> Result<()> {
    build::note_edit_loop()?;
    tools::step("prerequisites", prerequisites::ensure_basics)?;
    lint::quick()?;
    let plan = Plan {
        targets: QUICK_TARGETS.map(String::from).into(),
        includes: &|test| tiers::is_quick(&test.path),
        pages: Mode::Quick,
        has_short_models: true,
        variables: &[],
        early_needs: BTreeSet::new(),
    };
    let outcome = plan.run(&plan.build()?);
    phases::print();
    outcome
}

fn matching(filter: &str, variables: &[(String, String)]) -> Result<()> {
    build::note_edit_loop()?;
    let targets = selection::containing(filter)?;
    ensure!(!targets.is_empty(), "no test has {filter:?} in its name");
    let mut arguments = selection::cargo_arguments(&targets);
    if targets.iter().all(|target| target.package == "fuzz") {
        arguments.push(OPTIMISED_PARSERS.into());
    }
    if targets
        .iter()
        .all(|target| target.package == "scheduler" && target.is_integration_test())
    {
        arguments.push(OPTIMISED_SCHEDULER.into());
    }
    let plan = Plan {
        targets: arguments,
        includes: &|test| test.name().contains(filter),
        pages: Mode::Quick,
        has_short_models: false,
        variables,
        early_needs: BTreeSet::new(),
    };
    if targets.iter().any(selection::Target::drives_binaries) {
        let mut build = tools::cargo(["build", "--locked", "--bins"])?;
        tools::run(build.args(&plan.targets))?;
    }
    plan.run(&plan.build()?)
}

impl Plan<'_> {
    fn build(&self) -> Result<Vec<Test>> {
        tools::step("test binaries", || listing::build(&self.targets))
    }

    fn run(&self, tests: &[Test]) -> Result<()> {
        let (mut chosen, mut unavailable) = (Vec::new(), BTreeMap::<_, usize>::new());
        for test in tests.iter().filter(|test| (self.includes)(test)) {
            match tiers::needs_of(&test.path).find_map(Need::unavailable) {
                Some(reason) if !test.is_ignored => *unavailable.entry(reason).or_default() += 1,
                _ => chosen.push(test),
            }
        }
        let outcome = self.prepare_and_run(&chosen);
        for (reason, count) in unavailable {
            println!("Skipped: {count} tests that {reason}.");
        }
        outcome
    }

    fn prepare_and_run(&self, tests: &[&Test]) -> Result<()> {
        // Without names, the runners would run every test.
        ensure!(!tests.is_empty(), "there is no test to run");
        let running = tests.iter().filter(|test| !test.is_ignored);
        let needs: BTreeSet<Need> = running.flat_map(|it| tiers::needs_of(&it.path)).collect();
        prepare(&(&needs - &self.early_needs), self.pages)?;
        let mut variables = Vec::new();
        if self.has_short_models {
            variables.extend(SHORT_MODELS);
        }
        variables.extend(
            self.variables
                .iter()
                .map(|(name, value)| (&**name, &**value)),
        );
        let names: Vec<&str> = tests.iter().map(|test| test.name()).collect();
        tools::step("tests", || runner::run(&self.targets, &names, &variables))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ci_runs_exactly_the_tests_of_the_default_and_extended_tiers() {
        let args = |tier, ci| Args {
            filter: None,
            tier,
            ci,
            all: false,
            env: Vec::new(),
        };
        for (test, expected) in [
            ("e2e::pi::runs", [true, false, true]),
            ("e2e::pi::firefox::runs", [false, true, true]),
            ("e2e::layers::runs", [false, false, false]),
        ] {
            let runs = [
                args(Tier::Default, false),
                args(Tier::Extended, false),
                args(Tier::Default, true),
            ];
            assert_eq!(runs.map(|it| it.includes(test)), expected, "{test}");
        }
    }
}
