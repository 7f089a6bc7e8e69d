//! The table that assigns each test to a tier (how thorough a test run must be to include it), and lists the tools that
//! it needs.
//!
//! Rows match tests by path. A path starts with the name of the test's crate, such as `e2e::nodes::moving::…`. A test
//! gets the highest tier and all prerequisites of the rows that match it. A row that matches nothing is an error, so
//! renames cannot go unnoticed.

use std::collections::BTreeSet;

use super::prerequisites::Need;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub(super) enum Tier {
    /// Every main path once. Needs only Rust, Node, Python and Chromium.
    Default,
    /// PostgreSQL, Firefox, the scientific wheels, HTTPS, and more browser tests.
    Extended,
    /// The most thorough test run, with the web pages built with optimisation. It adds other operating systems,
    /// Valgrind, full-size randomised tests, large simulations, installer and endurance tests, benchmarks and the
    /// remaining browser tests.
    Full,
}

/// A row of the test table: paths of modules or tests, the lowest tier (level of test run) that includes them, and the
/// tools that they need. The path `*::name` matches a module of that name anywhere.
type Row = (&'static [&'static str], Tier, &'static [Need]);

#[rustfmt::skip]
const ROWS: &[Row] = {
    use Need::*;
    use Tier::*;
    &[
        (&["e2e"], Default, &[Pages, Chromium, Axe]),
        (&["server", "contract", "deploy", "proxy"], Default, &[Pages]),
        (&["e2e::clients", "e2e::readme"], Default, &[ClientTools]),

        (&["*::slow"], Extended, &[]),
        (LONG_VARIATIONS, Extended, &[]),
        // The unit tests of development tools, whose dependencies nothing else needs.
        (&["page_builder", "xtask"], Extended, &[]),
        (&["page_builder::interpreter", "page_builder::sources", "page_builder::trampoline"], Extended, &[Pages]),
        (&["*::postgres", "store::migration::tests", "e2e::nodes"], Extended, &[Postgres]),
        (&["*::firefox", "e2e::browser"], Extended, &[Firefox]),
        (&["*::oldest_browsers"], Extended, &[Firefox, OldestBrowsers]),
        (&["*::old_webkit"], Extended, &[Firefox, OldWebKit]),
        (&["*::chromium_32"], Extended, &[Chromium32]),
        (&["*::scientific"], Extended, &[Wheels]),
        (&["e2e::python_packages"], Extended, &[Wheels, ServedWheels]),
        (&["*::javascriptcore"], Extended, &[JavaScriptCore]),
        (&["*::gnu_parallel"], Extended, &[Parallel]),
        (&["*::root", "e2e::low_disk"], Extended, &[Root]),
        (&["server::https::acme", "e2e::https"], Extended, &[Pebble]),
        (&["server::https::acme", "server::clocks", "server::released", "server::stalls"], Extended, &[Faketime]),
        (&["e2e::clients::oldest_python"], Extended, &[OldestPython]),
        (&["*::windows_python"], Extended, &[Wheels, WindowsPython]),
        (&["e2e::up::awake"], Extended, &[DBus, Systemd]),
        (&["installer::service::tests::systemd"], Extended, &[Systemd]),

        (&["e2e::layers", "e2e::endurance", "affinity", "liars", "package", "bench"], Full, &[]),
        (&["e2e::unattended::endurance"], Full, &[OldestBrowsers]),
        (&["e2e::unattended::screen"], Full, &[Firefox, OldestBrowsers, DBus, Display]),
        (&["wasm_vectors"], Full, &[WasmCheck]),
        (&["xtask::package::tests", "xtask::package::sbom"], Full, &[PackageTools]),
        (LONG_SIDE_PATHS, Full, &[]),
        (RARE_VARIATIONS, Full, &[]),
        (&["e2e::windows", "e2e::clients::windows_python::side_paths"], Full, &[Wine]),
        (&["e2e::arm"], Full, &[Arm]),
        (&["e2e::trunk"], Full, &[Trunk]),
        (&["*::valgrind"], Full, &[Valgrind]),
        (&["page_builder::interpreter::tests::cpythons_own_tests_have_the_same_outcomes"], Full, &[CpythonTests]),
        (&["*::interpreters"], Full, &[Interpreters]),
        (&["e2e::clients::newest_python"], Full, &[NewestPython]),
        (&["deploy", "proxy", "e2e::doctor::fronts", "e2e::nodes::upgrade"], Full, &[Root, Machines, Systemd]),
        (&["smoke"], Full, &[Pages, Chromium, Postgres, WasmCheck, OldestBrowsers, Parallel]),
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

/// Slow tests that a default test run leaves out, because it includes a faster test of the same feature.
const LONG_VARIATIONS: &[&str] = &[
    "e2e::command_line::try_runs_first_shard_locally_and_counts_towards_quorum",
    "e2e::languages::deterministic_mode_gives_wasm_virtual_clocks",
    "e2e::languages::python_syntax_or_import_error_fails_the_job",
    "e2e::languages::wasm_programs_read_files_at_any_offset",
    "e2e::pi::shards_of_a_leaving_tab_are_reassigned",
    "e2e::restart::acknowledged_jobs_and_results_survive_a_kill",
    "e2e::restart::sigterm_exits_cleanly_and_loses_nothing",
    "files::workbook_that_expands_to_huge_table_is_rejected",
    "server::migrations",
    "server::shares::one_key_cannot_take_all_job_capacity_across_restarts",
    "shared::reduce::tests::encoded_state_stays_within_size_limit",
    "untrusted_input::memory_grows_linearly_with_input",
];

/// Long tests that `.ci/run` leaves out, because it has other tests of the same subject.
const RARE_VARIATIONS: &[&str] = &[
    "client::lines::buffered_results_stream_falls_back_to_polling",
    "e2e::abuse::stalled_readers_are_disconnected",
    "e2e::battery::firefox::no_other_attack_escapes_the_sandbox",
    "e2e::battery::old_webkit::no_other_attack_escapes_the_sandbox",
    "e2e::battery::oldest_browsers::other_attacks",
    "e2e::dashboard::device_table_shows_job_reputation_and_round_trip",
    "e2e::dashboard::links_history_and_reload_work_under_a_base_path",
    "e2e::invites::invite_opened_in_a_webview_works_in_another_browser",
    "e2e::long_shards::wasi_checkpoint_survives_tab_and_server_loss",
    "e2e::nodes::moving::long_shard_is_visible_and_resumes_on_another_node",
    "e2e::nodes::moving::reputation_follows_a_device_to_another_node",
    "e2e::nodes::oldest_browsers",
    "e2e::outputs::the_dashboard_runs_a_command_over_a_directory_and_saves_its_outputs",
    "e2e::reuse::library_file_of_a_later_item_is_added_and_own_file_is_not",
    "e2e::scripts::slow_shards_that_were_batched_as_fast_ones_are_assigned_again",
    "e2e::sessions::leaking_python_executor_is_replaced",
    "e2e::timeline::large_fleet_renders_only_nearby_devices_and_the_blamed_one_first",
    "e2e::up::https::headless_machine_joins_only_with_the_fingerprint_or_if_it_accepts_any_certificate",
    "e2e::up::https::root::room_view_explains_the_warning",
    "e2e::up::https::scientific",
    "e2e::up::tunnel::a_tunnel_that_reconnects_keeps_its_address",
    "files::damaged_parquet_gives_valid_json_or_an_error",
    "joined::invariants_hold_with_rsa_signatures",
    "page_builder::interpreter::tests::compiler::each_omitted_guard_is_noticed",
    "page_builder::interpreter::tests::compiler::many_compiled_programs_observe_no_difference_and_reach_all_of_the_runtime",
    "page_builder::interpreter::tests::planted_faults_are_noticed",
    "server::bad_input::every_route_rejects_bad_input_under_a_base_path",
];

/// Modules of browser tests that do not fit into the time limit of `.ci/run`.
const LONG_SIDE_PATHS: &[&str] = &[
    "e2e::ageing::postgres",
    "e2e::asleep",
    "e2e::bench",
    "e2e::browser",
    "e2e::client_file",
    "e2e::client_page",
    "e2e::clients::oldest_python::side_paths",
    "e2e::clients::scientific::side_paths",
    "e2e::clients::slow",
    "e2e::contract_client",
    "e2e::dashboard_sweeps::side_paths",
    "e2e::doctor",
    "e2e::error_pages",
    "e2e::examples",
    "e2e::first_use",
    "e2e::gallery",
    "e2e::gpu",
    "e2e::instances::firefox",
    "e2e::liars::firefox",
    "e2e::low_disk",
    "e2e::nodes::commands",
    "e2e::nodes::dashboard",
    "e2e::nodes::groups",
    "e2e::nodes::limits",
    "e2e::nodes::outages",
    "e2e::nodes::rotation",
    "e2e::nodes::uneven",
    "e2e::odd_devices",
    "e2e::optimised",
    "e2e::plain_pages",
    "e2e::politeness",
    "e2e::programs::firefox",
    "e2e::projects::models",
    "e2e::projects::recipes",
    "e2e::python_packages::builders",
    "e2e::python_packages::firefox",
    "e2e::python_packages::numpys_own_tests",
    "e2e::python_packages::sweep",
    "e2e::restart::firefox",
    "e2e::restart::slow",
    "e2e::reuse::postgres",
    "e2e::scripts::firefox",
    "e2e::spinning",
    "e2e::translated",
    "e2e::trusted_types::firefox",
    "e2e::views",
    "e2e::volunteers::postgres",
];

/// The browser tests of `cargo xtask check`.
const SMOKE: [&str; 3] = ["e2e::pi", "e2e::programs", "e2e::tutorial"];

/// Server tests that `cargo xtask check` leaves out for their duration.
const NOT_QUICK: [&str; 2] = ["server::bad_input", "server::shares"];

/// Randomised tests. An ordinary test run does few iterations of them, and the most thorough one (`Tier::Full`) also
/// runs them at full size.
const MODELS: [&str; 4] = [
    "scheduler::model",
    "scheduler::scheduler::tests::hostile",
    "joined",
    "e2e::crash",
];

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

/// Returns the prerequisites of `tier` and of the tiers below it, which are known before any test is built.
pub(super) fn needs_up_to(tier: Tier) -> BTreeSet<Need> {
    let can_run = |needs: &&[Need]| needs.iter().all(|need| need.unavailable().is_none());
    let rows = ROWS.iter().filter(|row| row.1 <= tier);
    let needs = rows.map(|row| row.2).filter(can_run);
    needs.flatten().copied().collect()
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
        None => test == *module || test.starts_with(&format!("{module}::")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_decide_the_tier_and_similar_names_do_not() {
        for (test, tier) in [
            ("shared::rng::tests::firefox", Tier::Default),
            ("store::postgres_url::tests::parses", Tier::Default),
            ("e2e::pi::runs_in_firefox", Tier::Default),
            ("e2e::pi::firefox::runs", Tier::Extended),
            (LONG_VARIATIONS[0], Tier::Extended),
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
                Need::Wheels,
                Need::ServedWheels
            ]
        );
    }

    #[test]
    fn module_without_tests_is_stale() {
        let stale = stale_modules(&["e2e::pi::runs"], Tier::Extended);
        assert!(stale.contains(&"page_builder") && !stale.contains(&"liars"));
        assert!(stale.contains(&"e2e::tutorial") && !stale.contains(&"e2e::pi"));
    }
}
