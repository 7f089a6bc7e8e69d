//! The reasons why a worker may not run a job.

/// The reason why a worker may not run a job. If several apply, the first in this order is given.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Refusal {
    /// The job is for another group.
    Group,
    /// The worker has declined the job, by its volunteer's choice or after too many executor crashes.
    Declined,
    Language,
    NoGpu,
    /// The worker lacks a WebAssembly feature.
    Features,
    Memory,
    DataLimit,
    /// The job has failed on the worker's browser, or the worker has not answered. This ends after a while.
    SetAside,
    /// Another attempt uses the worker's GPU.
    GpuBusy,
}
