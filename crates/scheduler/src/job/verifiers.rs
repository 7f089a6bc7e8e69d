//! Jobs whose results one group checks: backpressure on the other devices, and the nodes that take part.
//!
//! A verifier computes every shard that it checks. If other devices could outrun the checks, the group would end up
//! computing the whole job.

use super::Job;
use crate::candidates::Active;
use crate::session::Session;
use crate::trust::{CONFIRMED_TO_TRUST, Trust};

/// Maximum results and failures of one device that wait for a verifier: enough to earn trust in one round.
const MAX_UNVERIFIED: u32 = CONFIRMED_TO_TRUST;

impl Job {
    /// Whether the job has verifiers, but none on this node accepts it.
    pub(crate) fn lacks_verifiers(&self, active: &Active) -> bool {
        self.exclusions.verifiers.is_some() && !self.candidates(active).for_checks().has_other(&[])
    }

    /// Whether this node leaves the job to the nodes that have its verifiers. They would have to repeat all its work,
    /// since a node keeps unchecked results to itself.
    pub(crate) fn is_verified_elsewhere(&self, active: &Active) -> bool {
        let has_remote = self
            .shared
            .as_ref()
            .is_some_and(|it| it.elsewhere().workers > 0);
        has_remote && self.lacks_verifiers(active)
    }

    /// Returns the number of further attempts that a worker may be given before verifiers have checked its earlier ones.
    pub(crate) fn allowance(&self, session: &Session, trust: &Trust) -> u32 {
        if !self.exclusions.needs_verifier(session.device) {
            return u32::MAX;
        }
        let queued = self.pending_shards.unverified(session.device);
        let left = MAX_UNVERIFIED.saturating_sub(u32::try_from(queued).unwrap_or(u32::MAX));
        let is_sampled = self
            .checks
            .as_ref()
            .is_some_and(|it| it.samples_only(session.device, trust));
        if is_sampled && left > 0 {
            return u32::MAX;
        }
        left.saturating_sub(session.held_of(self.id))
    }
}
