//! The contract tests that both databases must pass. Each instantiates [`contract_tests`].

pub(super) mod admin_actions;
pub(super) mod blob_index;
pub(super) mod calls;
pub(super) mod invites;
pub(super) mod job_list;
pub(super) mod jobs;
pub(super) mod keys;
pub(super) mod long_shards;
pub(super) mod members;
pub(super) mod reputation;
pub(super) mod reuse;
pub(super) mod samples;
pub(super) mod scripts;
pub(super) mod timelines;
pub(super) mod usage;
pub(super) mod workers;

pub(super) use samples::StoreLocation;

/// Passes the list of all contract tests to the macro `$use`.
macro_rules! with_contract {
    ($use:ident, $location:expr) => {
        $crate::contract::$use! {
            $location;
            jobs:
                jobs_round_trip,
                deltas_accumulate_and_survive_reopening,
                repeated_delta_is_applied_once,
                errors_accumulate_until_their_shards_are_retried,
                misses_outlast_a_retry_and_a_reuse_but_a_verdict_does_not,
                result_rows_are_paged_by_shard_without_duplicates,
                result_rows_are_paged_in_arrival_order,
                cancelled_job_is_reopened_with_its_successful_rows,
                out_of_order_delta_is_rejected,
                delta_for_unknown_or_ended_job_is_rejected,
                every_outcome_round_trips_and_ends_the_job,
                ended_jobs_are_counted_and_the_newest_are_listed,
                queued_deltas_are_all_stored_in_order,
                nothing_is_stored_after_closing;
            calls:
                program_is_stored_once_and_deleted_with_its_last_job,
                acknowledged_results_are_deleted_with_their_files,
                a_job_outlives_its_acknowledged_results,
                failed_job_keeps_files_until_its_last_result_is_acknowledged,
                only_results_that_await_acknowledgement_expire,
                a_deleted_job_frees_its_quota_at_once;
            reuse:
                reused_results_are_completed_shards_that_outlive_their_source,
                unfinished_job_cannot_be_reused;
            workers:
                a_worker_id_belongs_to_its_first_secret,
                device_record_sums_its_workers_until_it_expires,
                invite_admits_up_to_max_uses_distinct_workers,
                rejected_admission_stores_no_worker_id;
            members:
                device_is_listed_with_its_last_visit_until_its_membership_ends,
                pause_covers_the_device_and_survives_reopening,
                refusals_are_merged_and_bounded;
            invites:
                newest_invite_survives_reopening,
                device_stays_in_one_group_until_its_invite_is_revoked,
                private_job_is_visible_to_its_owner_and_admins,
                codes_and_phrases_resolve_to_their_invite,
                invite_codes_and_phrases_are_unique,
                invite_limit_evicts_expired_then_oldest,
                invite_list_includes_uses_and_revocation;
            admin_actions:
                revocation_lasts_at_least_until_invite_expiry,
                drain_does_not_override_session_end,
                token_generation_never_goes_back,
                ban_covers_all_workers_with_the_same_secret;
            reputation:
                reputation_entries_are_updated_and_deleted_individually,
                unban_clears_strikes;
            keys:
                key_names_are_unique_and_keys_can_be_removed,
                idempotency_record_is_stored_atomically_with_its_job;
            long_shards:
                latest_checkpoint_is_kept_while_job_runs,
                job_log_keeps_newest_lines_with_sequence_numbers;
            timelines:
                timeline_is_replaced_and_deleted_with_its_job;
            scripts:
                sessions_are_paged_hidden_cancelled_and_expired,
                only_the_latest_clients_of_a_script_are_kept,
                script_knows_whether_it_has_an_unfinished_job;
            job_list:
                headers_are_paged_and_limited_to_their_scope;
            usage:
                cancelled_job_keeps_its_results_and_is_charged_for_them,
                jobs_and_their_reused_results_are_charged_until_deleted,
                reports_timelines_and_idempotency_records_are_charged;
            blob_index:
                blobs_of_unfinished_jobs_cannot_be_removed,
                finished_job_keeps_its_dataset_and_program_but_no_large_input,
                unused_blobs_are_evicted_least_recently_used_first,
                shared_file_is_deleted_with_its_last_owner;
        }
    };
}
pub(super) use with_contract;

/// Defines one `#[test]` function for each contract test.
macro_rules! contract_tests {
    ($location:expr) => {
        $crate::contract::with_contract!(contract_tests, $location);
    };
    ($location:expr; $($subject:ident: $($claim:ident),+;)+) => {
        $($(#[tokio::test]
        async fn $claim() {
            $crate::contract::$subject::$claim(&$location).await;
        })+)+
    };
}
pub(super) use contract_tests;

/// Runs all contract tests in sequence, each on a fresh store.
macro_rules! run_contract {
    ($location:expr) => {
        $crate::contract::with_contract!(run_contract, $location);
    };
    ($location:expr; $($subject:ident: $($claim:ident),+;)+) => {
        $($(
            println!(stringify!($claim));
            $crate::contract::$subject::$claim(&$location).await;
        )+)+
    };
}
pub(super) use run_contract;
