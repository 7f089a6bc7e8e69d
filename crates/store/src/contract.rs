//! The contract tests that both databases must pass. Each instantiates [`contract_tests`].

pub(super) mod admin_actions;
pub(super) mod blob_index;
pub(super) mod calls;
pub(super) mod invites;
pub(super) mod jobs;
pub(super) mod keys;
pub(super) mod long_shards;
pub(super) mod reputation;
pub(super) mod samples;
pub(super) mod workers;

pub(super) use samples::StoreLocation;

/// Passes the list of all contract tests to the macro `$use`.
macro_rules! with_contract {
    ($use:ident, $home:expr) => {
        $crate::contract::$use! {
            $home;
            jobs:
                jobs_are_read_back_as_they_were_stored,
                deltas_add_up_and_survive,
                a_delta_counts_once,
                rows_are_read_in_order_of_the_shards_and_counted_once,
                rows_are_read_in_order_of_their_arrival,
                a_delta_without_its_predecessor_is_refused,
                a_delta_of_no_open_job_is_refused,
                every_outcome_is_read_back_and_ends_the_job,
                ended_jobs_are_counted_and_the_newest_are_listed,
                deltas_that_are_sent_together_are_all_stored,
                nothing_is_stored_after_closing;
            calls:
                a_program_is_stored_once_and_goes_with_its_last_job,
                acknowledged_results_go_with_their_files,
                a_job_outlives_its_acknowledged_results,
                only_results_that_await_acknowledgement_expire,
                a_deleted_job_frees_its_quota_at_once;
            workers:
                a_worker_id_belongs_to_its_first_secret,
                an_invite_is_used_by_as_many_workers_as_it_may_and_by_each_once,
                who_is_refused_leaves_no_name;
            invites:
                the_newest_invite_is_known,
                links_lead_to_their_invite,
                codes_and_phrases_belong_to_one_invite,
                of_too_many_invites_the_expired_and_the_oldest_go,
                invites_are_listed_with_what_became_of_them;
            admin_actions:
                a_revoked_invite_is_remembered_as_long_as_it_could_hold,
                a_session_that_is_to_end_stays_so,
                a_ban_is_for_every_worker_of_a_secret;
            reputation:
                what_is_known_of_devices_is_changed_and_forgotten_entry_by_entry,
                who_is_let_in_again_has_no_strikes;
            keys:
                a_key_has_its_name_alone_until_it_is_removed,
                an_answer_is_stored_with_what_it_tells_of;
            long_shards:
                the_latest_checkpoint_of_a_shard_is_kept_while_its_job_runs,
                a_log_keeps_its_newest_lines_with_their_numbers;
            blob_index:
                what_an_unfinished_job_needs_stays_until_its_end,
                what_nobody_needs_goes_the_longest_unused_first,
                a_file_goes_with_the_last_of_its_owners;
        }
    };
}
pub(super) use with_contract;

/// Defines one `#[test]` function for each contract test.
macro_rules! contract_tests {
    ($home:expr) => {
        $crate::contract::with_contract!(contract_tests, $home);
    };
    ($home:expr; $($subject:ident: $($claim:ident),+;)+) => {
        $($(#[tokio::test]
        async fn $claim() {
            $crate::contract::$subject::$claim(&$home).await;
        })+)+
    };
}
pub(super) use contract_tests;

/// Runs all contract tests in sequence, each on a fresh store.
macro_rules! run_contract {
    ($home:expr) => {
        $crate::contract::with_contract!(run_contract, $home);
    };
    ($home:expr; $($subject:ident: $($claim:ident),+;)+) => {
        $($(
            println!(stringify!($claim));
            $crate::contract::$subject::$claim(&$home).await;
        )+)+
    };
}
pub(super) use run_contract;
