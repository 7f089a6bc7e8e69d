//! Scheduling and job event settings.

use shared::limits::MAX_SAFE_INTEGER;

use crate::settings::{MIB, int, int_as, settings};

settings! {
    /// Scheduling timeouts.
    #[derive(Debug, Clone, Copy)]
    pub struct DispatchSettings: "Scheduling";

    /// Longest time between signing an assignment and starting it, in seconds.
    SIGNED_JOB_TTL_SEC = "120", int_as(10, 900, as_millis) => signed_job_ttl_ms: u64;
    /// Grace period after a server start, in seconds, in which workers can reclaim their running shards before these
    /// are reassigned.
    RECLAIM_SEC = "15", int_as(0, 300, as_millis) => reclaim_ms: u64;
    /// How long an API key waits below its fair share of the slots, in seconds, before shards of keys above theirs are
    /// stopped for it. 0 turns this off.
    PREEMPT_AFTER_SEC = "30", int_as(0, 86_400, as_millis) => preempt_after_ms: u64;
}

fn as_millis(sec: u64) -> Option<u64> {
    Some(sec * 1000)
}

settings! {
    /// Limits of the job event log.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub struct EventSettings: "Job events";

    /// Maximum number of events kept per job.
    JOB_EVENT_BUFFER_SIZE = "4000", int(100, MAX_SAFE_INTEGER) => max_count: usize;
    /// Maximum size of the events kept per job, in bytes.
    JOB_EVENT_BUFFER_MAX_BYTES = "33554432", int(MIB, MAX_SAFE_INTEGER) => max_bytes: usize;
}
