//! Checked jobs on whose results the connected devices cannot agree.

use super::Job;
use crate::candidates::Active;

impl Job {
    /// Whether devices disagree on an undecided shard.
    pub(crate) fn has_dispute(&self) -> bool {
        self.checks.as_ref().is_some_and(|it| it.has_dispute())
    }

    pub(super) fn has_excused(&self) -> bool {
        self.checks.as_ref().is_some_and(|it| it.has_excused())
    }

    /// Whether a shard's votes differ, and no device on any node is left to decide between them.
    pub(super) fn is_deadlocked(&self, active: &Active) -> bool {
        self.checks.as_ref().is_some_and(|it| !it.may_recall()) && self.lacks_tiebreaker(active)
    }

    fn lacks_tiebreaker(&self, active: &Active) -> bool {
        let Some(checks) = self.checks.as_ref() else {
            return false;
        };
        let candidates = self.candidates(active);
        let remote = self.remote_workers();
        self.exclusions.verifiers.is_none()
            && checks.disputes().any(|shard| {
                let voters = self.pending_shards.devices(shard);
                !candidates.has_other_device(voters)
                    && (remote == 0 || voters.len() >= remote.saturating_add(candidates.devices()))
            })
    }

    fn remote_workers(&self) -> usize {
        let workers = self.shared.as_ref().map_or(0, |it| it.elsewhere().workers);
        usize::try_from(workers).unwrap_or(usize::MAX)
    }

    /// Recalls the excused devices if the job cannot finish without them, and excludes them again once it can. Returns
    /// whether it has done either.
    pub(crate) fn review_excused(&mut self, active: &Active) -> bool {
        let Some(checks) = self.checks.as_ref().filter(|it| it.has_excused()) else {
            return false;
        };
        let candidates = self.candidates(active);
        let available = candidates.profiles();
        let is_stuck = self.pending_shards.lacks_devices(candidates);
        let lacks_devices = available.len().saturating_add(self.remote_workers()) < checks.needed()
            || self.missing_devices(candidates, is_stuck).is_some()
            || self.lacks_tiebreaker(active);
        let checks = self.checks.as_mut().filter(|_| !self.is_ending);
        let follows = checks.and_then(|it| it.review_excused(lacks_devices, &available));
        follows.map(|it| self.follow(it)).is_some()
    }
}
