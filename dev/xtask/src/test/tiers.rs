//! Test tiers: the table that gives each test its tier and its prerequisites, by module path.
//!
//! A path starts with the name of the test's crate, such as `e2e::nodes::moving::…`. A test has the highest tier and
//! all prerequisites of the rows that match it. A row that matches nothing is an error, so renames cannot go unnoticed.

use super::prerequisites::Need;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub(super) enum Tier {
    /// Every main path once. Needs only Rust, Node, Python and Chromium.
    Default,
    /// PostgreSQL, Firefox, the scientific wheels, HTTPS, old clients, and more browser tests.
    Extended,
    /// Other systems, Valgrind, full-size models, installer machines, endurance, benchmarks and the remaining browser
    /// tests, with optimised pages.
    Full,
}

/// Module paths, their lowest tier, and their prerequisites. `*::name` is a module of that name anywhere.
type Row = (&'static [&'static str], Tier, &'static [Need]);

#[rustfmt::skip]
const ROWS: &[Row] = {
    use Need::*;
    use Tier::*;
    &[
        (&["e2e"], Default, &[Pages, Chromium, Axe]),
        (&["server", "contract", "deploy", "proxy"], Default, &[Pages]),
        (&["e2e::clients"], Default, &[ClientTools]),
        (&["e2e::readme"], Default, &[Wheels]),

        (&["*::slow", "affinity"], Extended, &[]),
        // The unit tests of development tools, whose dependencies nothing else needs.
        (&["page_builder", "xtask"], Extended, &[]),
        (&["*::postgres", "store::migration::tests", "e2e::nodes"], Extended, &[Postgres]),
        (&["*::firefox", "e2e::browser"], Extended, &[Firefox]),
        (&["*::scientific", "e2e::python_packages"], Extended, &[Wheels]),
        (&["*::javascriptcore"], Extended, &[JavaScriptCore]),
        (&["*::root", "e2e::low_disk"], Extended, &[Root]),
        (&["server::https::acme", "e2e::https"], Extended, &[Pebble]),
        (&["server::https::acme", "server::clocks", "server::released", "server::stalls"], Extended, &[Faketime]),
        (&["e2e::compatibility"], Extended, &[OldClients]),
        (&["installer::service::tests::systemd"], Extended, &[Systemd]),

        (&["e2e::layers", "e2e::endurance", "liars", "package", "bench"], Full, &[]),
        (&["wasm_vectors"], Full, &[WasmCheck]),
        (&["e2e::compatibility::cli"], Full, &[OldCli]),
        (&["xtask::package::tests", "xtask::package::sbom"], Full, &[PackageTools]),
        (LONG_SIDE_PATHS, Full, &[]),
        (&["e2e::windows"], Full, &[Wine]),
        (&["*::valgrind"], Full, &[Valgrind]),
        (&["*::interpreters"], Full, &[Interpreters]),
        (&["deploy", "proxy", "e2e::doctor::fronts", "e2e::nodes::upgrade"], Full, &[Root, Machines, Systemd]),
        (&["smoke"], Full, &[Pages, Chromium, Postgres, WasmCheck]),
    ]
};

/// The browser tests of the default tier. All other modules of `e2e` start at the extended tier.
const MAIN_PATHS: [&str; 12] = [
    "e2e::battery",
    "e2e::clients",
    "e2e::command_line",
    "e2e::executor_protocol",
    "e2e::languages",
    "e2e::pi",
    "e2e::programs",
    "e2e::readme",
    "e2e::rejections",
    "e2e::restart",
    "e2e::tutorial",
    "e2e::wasi_commands",
];

/// Browser tests that do not fit into the 45 minutes of `.ci/run`.
const LONG_SIDE_PATHS: &[&str] = &[
    "e2e::abuse",
    "e2e::accessibility",
    "e2e::asleep",
    "e2e::bad_frames",
    "e2e::bench",
    "e2e::browser",
    "e2e::client_file",
    "e2e::client_page",
    "e2e::clients::scientific::side_paths",
    "e2e::clients::slow",
    "e2e::contract_client",
    "e2e::controls",
    "e2e::crash",
    "e2e::doctor",
    "e2e::editor",
    "e2e::error_pages",
    "e2e::examples",
    "e2e::first_use",
    "e2e::gallery",
    "e2e::gpu",
    "e2e::liars::firefox",
    "e2e::low_disk",
    "e2e::nodes::commands",
    "e2e::nodes::dashboard",
    "e2e::nodes::groups",
    "e2e::nodes::limits",
    "e2e::nodes::outages",
    "e2e::nodes::rotation",
    "e2e::odd_devices",
    "e2e::plain_pages",
    "e2e::politeness",
    "e2e::programs::firefox",
    "e2e::projects::models",
    "e2e::python_packages::builders",
    "e2e::python_packages::firefox",
    "e2e::restart::firefox",
    "e2e::restart::slow",
    "e2e::reuse::postgres",
    "e2e::scripts::firefox",
    "e2e::spinning",
    "e2e::translated",
    "e2e::views",
    "e2e::volunteers::postgres",
];

/// The browser tests of `cargo xtask check`.
const SMOKE: [&str; 3] = ["e2e::pi", "e2e::programs", "e2e::tutorial"];

/// Server tests that `cargo xtask check` leaves out for their duration.
const NOT_QUICK: [&str; 3] = ["server::bad_input", "server::migrations", "server::shares"];

/// Randomised tests. They run briefly in the default tier, and again at full size in the full tier.
const MODELS: [&str; 2] = ["scheduler::model", "joined"];

pub(super) fn tier_of(test: &str) -> Tier {
    let is_side_path = is_in(test, &["e2e"]) && !is_in(test, &MAIN_PATHS);
    let lowest = if is_side_path {
        Tier::Extended
    } else {
        Tier::Default
    };
    rows_of(test).map(|row| row.1).fold(lowest, Tier::max)
}

pub(super) fn lowest_tier_in(crate_name: &str) -> Tier {
    let rows = ROWS.iter().filter(|row| row.0.contains(&crate_name));
    rows.map(|row| row.1).fold(Tier::Default, Tier::max)
}

pub(super) fn runs_in(test: &str, tier: Tier) -> bool {
    tier_of(test) == tier || (tier == Tier::Full && is_in(test, &MODELS))
}

/// Whether `cargo xtask check` runs the test.
pub(super) fn is_quick(test: &str) -> bool {
    let is_slow = is_in(test, &NOT_QUICK) || (is_in(test, &["e2e"]) && !is_in(test, &SMOKE));
    tier_of(test) == Tier::Default && !is_slow
}

pub(super) fn needs_of(test: &str) -> impl Iterator<Item = Need> {
    rows_of(test).flat_map(|row| row.2).copied()
}

/// Returns the module paths of this file that contain none of `tests`, which are those of the crates that `tier` builds.
pub(super) fn stale_modules(tests: &[&str], tier: Tier) -> Vec<&'static str> {
    let lists = [&MAIN_PATHS[..], &SMOKE, &NOT_QUICK, &MODELS];
    let modules = ROWS.iter().map(|row| row.0).chain(lists).flatten().copied();
    let is_stale = |module: &&str| !tests.iter().any(|test| is_in(test, &[module]));
    let is_built = |module: &&str| {
        module
            .split("::")
            .take(1)
            .all(|it| lowest_tier_in(it) <= tier)
    };
    modules.filter(is_built).filter(is_stale).collect()
}

fn rows_of(test: &str) -> impl Iterator<Item = &'static Row> {
    ROWS.iter().filter(move |row| is_in(test, row.0))
}

fn is_in(test: &str, modules: &[&str]) -> bool {
    modules.iter().any(|module| match module.strip_prefix('*') {
        Some(anywhere) => test.contains(&format!("{anywhere}::")),
        None => test.starts_with(&format!("{module}::")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modules_decide_the_tier_and_test_names_do_not() {
        for (test, tier) in [
            ("shared::rng::tests::firefox", Tier::Default),
            ("store::postgres_url::tests::parses", Tier::Default),
            ("e2e::pi::runs_in_firefox", Tier::Default),
            ("e2e::pi::firefox::runs", Tier::Extended),
            ("e2e::pictures::runs", Tier::Extended),
            ("e2e::layers::firefox::runs", Tier::Full),
        ] {
            assert_eq!(tier_of(test), tier, "{test}");
        }
    }

    #[test]
    fn test_has_the_prerequisites_of_all_its_modules() {
        let needs: Vec<Need> = needs_of("e2e::python_packages::firefox::runs").collect();
        assert_eq!(
            needs,
            [
                Need::Pages,
                Need::Chromium,
                Need::Axe,
                Need::Firefox,
                Need::Wheels
            ]
        );
    }

    #[test]
    fn module_without_tests_is_stale() {
        let stale = stale_modules(&["e2e::pi::runs"], Tier::Extended);
        assert!(stale.contains(&"affinity") && !stale.contains(&"liars"));
        assert!(stale.contains(&"e2e::tutorial") && !stale.contains(&"e2e::pi"));
    }
}
