//! The kind of a failure. Programs decide by it, and the message beside it is for people.

use serde::{Deserialize, Serialize};

/// The kind of a shard's failure. Later releases may add kinds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum FailureKind {
    /// The program does not compile, or does not fit its arguments.
    Invalid,
    /// The program would behave differently on any device than on its submitter's machine.
    Differs,
    /// The program's top level imports a package that the job lacks.
    MissingPackage,
    /// Another import has found no module, which other shards may not need.
    MissingModule,
    /// The program left a file that is not in its result.
    OutputLost,
    /// The run exceeded the job's time limit.
    Timeout,
    /// The device gave up loading the job.
    LoadTimeout,
    /// An allocation failed.
    OutOfMemory,
    /// An object is too large for a 32-bit index.
    IndexOverflow,
    /// The stack overflowed.
    Recursion,
    /// The result lacks a number that the reducer needs.
    NotNumeric,
    /// Any other error of the program or of its executor.
    #[default]
    #[serde(other)]
    Other,
}

impl FailureKind {
    /// Whether another device would fail in the same way, so that a retry is pointless.
    pub const fn fails_everywhere(self) -> bool {
        matches!(self, Self::Invalid | Self::Differs | Self::MissingPackage)
    }

    /// Whether this is the kind that JSON omits.
    pub fn is_other(&self) -> bool {
        *self == Self::Other
    }
}
