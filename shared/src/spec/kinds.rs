//! The stored fields of each kind of job.

use serde::{Deserialize, Serialize};

use super::access::Access;
use super::policy::Policy;
use super::text::SharedText;
use crate::caption::JobPurpose;
use crate::plan::{Plan, RandomMode, Sharding};
use crate::reduce::Reducer;

/// The operands of `add`, and the body of `POST /api/jobs`. Each is at most
/// [`MAX_ADD_OPERAND`](crate::limits::MAX_ADD_OPERAND) in magnitude.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Operands {
    /// First operand.
    pub a: i64,
    /// Second operand.
    pub b: i64,
}

/// A script and everything that its run depends on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunJs {
    /// The body of an async function of `args` and `console`.
    pub code: SharedText,
    /// The args as compact JSON text.
    pub args: SharedText,
    /// Time limit of one run in milliseconds; 0 for none.
    pub timeout_ms: u64,
    pub plan: Plan,
    /// How the shards' results are folded; `None` for a single run.
    pub reducer: Option<Reducer>,
    /// Seed of `Math.random`.
    pub seed: u64,
    /// Whether the seed is used.
    pub random: RandomMode,
    /// Whether a sharded job may become a single run if there are too few slots. In a single run, `false` means that it
    /// was downgraded.
    pub allow_downgrade: bool,
    pub policy: Policy,
    pub access: Access,
    pub purpose: Option<JobPurpose>,
}

impl RunJs {
    pub const fn sharding(&self) -> Option<Sharding> {
        self.plan.sharding()
    }

    /// Returns whether the job was submitted as sharded, but became a single run for lack of slots.
    pub const fn is_downgraded(&self) -> bool {
        matches!(self.plan, Plan::Single) && !self.allow_downgrade
    }

    /// Returns whether every result is kept, as a row of the store.
    pub fn keeps_rows(&self) -> bool {
        self.reducer.as_ref().is_some_and(Reducer::keeps_rows)
    }
}
