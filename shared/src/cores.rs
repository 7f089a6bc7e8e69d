//! The reasons why a device leaves CPU cores unused.

use serde::{Deserialize, Serialize};

/// The tightest limit on a worker's cores.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum CoreLimit {
    /// `WORKER_MAX_CONCURRENT_JOBS`.
    Server,
    /// The volunteer's number of threads.
    Volunteer,
    /// The executors of the current job fill the memory for jobs.
    Memory,
    /// The same, after a crash has lowered that memory.
    OutOfMemory,
    /// A phone, or a device with little memory.
    SmallDevice,
    /// A slow connection, or the browser's data saver.
    Network,
    /// A low battery.
    Battery,
    /// Other programs use the CPU.
    Busy,
}

impl CoreLimit {
    /// The cause and its remedy, for operators.
    pub const fn advice(self) -> &'static str {
        match self {
            Self::Server => "the server's limit; raise WORKER_MAX_CONCURRENT_JOBS",
            Self::Volunteer => {
                "the volunteer's choice; raise the threads in the page's settings, or --threads"
            }
            Self::Memory => {
                "the job fills the memory; allow more in the page's settings, or lower the job's --memory-mb"
            }
            Self::OutOfMemory => {
                "it ran out of memory and uses less for a week; set the memory in the page's settings"
            }
            Self::SmallDevice => "a phone or small device keeps a reserve",
            Self::Network => {
                "slow connection or data saver; use another network, or turn the saver off"
            }
            Self::Battery => "low battery; plug it in",
            Self::Busy => "other programs use the CPU; close them",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CoreUse {
    pub used: u16,
    pub total: u16,
    pub limit: CoreLimit,
}
