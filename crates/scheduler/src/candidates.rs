//! Workers eligible for a job, and whether a shard should go to a different worker.

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::WorkerId;
use shared::limits::MAX_SHARD_ATTEMPTS;

use crate::event::{Network, VoterId};

/// Number of devices among which one will respond, whatever happens to the others.
pub(crate) const PLENTY: usize = 5;

/// The workers that may be given work.
#[derive(Debug, Default)]
pub(crate) struct Active {
    workers: BTreeMap<WorkerId, VoterId>,
    /// How many there are in each network.
    networks: BTreeMap<Network, usize>,
}

impl Active {
    pub(crate) fn insert(&mut self, worker: WorkerId, voter: VoterId) {
        if let Some(old) = self.workers.insert(worker, voter) {
            self.leave(old.network);
        }
        *self.networks.entry(voter.network).or_default() += 1;
    }

    pub(crate) fn remove(&mut self, worker: &WorkerId) {
        if let Some(voter) = self.workers.remove(worker) {
            self.leave(voter.network);
        }
    }

    fn leave(&mut self, network: Network) {
        if let Some(count) = self.networks.get_mut(&network) {
            *count -= 1;
            if *count == 0 {
                self.networks.remove(&network);
            }
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.workers.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.workers.is_empty()
    }

    fn contains(&self, worker: &WorkerId) -> bool {
        self.workers.contains_key(worker)
    }
}

impl VoterId {
    /// Whether `others` are other devices.
    pub(crate) fn is_new_to(self, others: &[Self]) -> bool {
        others.iter().all(|other| other.profile != self.profile)
    }

    /// Whether `others` are in other networks.
    pub(crate) fn is_apart_from(self, others: &[Self]) -> bool {
        others.iter().all(|other| other.network != self.network)
    }
}

/// The workers that may be given a job: the active ones that do not refuse it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Candidates<'a> {
    pub(crate) active: &'a Active,
    pub(crate) refusers: &'a BTreeSet<WorkerId>,
}

impl<'a> Candidates<'a> {
    /// Whether there is one that is not among `tried`, however busy.
    pub(crate) fn has_other(self, tried: &[WorkerId]) -> bool {
        let Self { active, refusers } = self;
        if active.len() > refusers.len() + tried.len() {
            return true;
        }
        let refuse = refusers.iter().filter(|it| active.contains(it)).count();
        let tried = tried.iter().filter(|it| !refusers.contains(*it));
        active.len() > refuse + tried.filter(|it| active.contains(it)).count()
    }

    /// Whether `worker` may run a shard that the workers in `tried` failed: it is not one of them, or there
    /// is no other.
    pub(crate) fn may_run(self, worker: &WorkerId, tried: &[WorkerId]) -> bool {
        !tried.contains(worker) || !self.has_other(tried)
    }

    /// Whether a worker may run a shard that `tried` failed and `others` voted on. It must be a different
    /// device from the voters, and on a different network if possible, since one network may be one person.
    pub(crate) fn may_get(
        self,
        (worker, voter): (&WorkerId, VoterId),
        tried: &[WorkerId],
        others: &[VoterId],
    ) -> bool {
        if others.is_empty() {
            return self.may_run(worker, tried);
        }
        voter.is_new_to(others)
            && !(tried.contains(worker) && self.has_untried(tried, others))
            && !self.is_too_near(voter, (tried, others), |_| true)
    }

    /// Whether an eligible device that `is_wanted` shares its network with fewer of `others` than `voter`
    /// does.
    pub(crate) fn is_too_near(
        self,
        voter: VoterId,
        (tried, others): (&[WorkerId], &[VoterId]),
        is_wanted: impl Fn(VoterId) -> bool,
    ) -> bool {
        let near = |of: VoterId| others.iter().filter(|it| it.network == of.network).count();
        let own = near(voter);
        let is_better = |it: VoterId| near(it) < own && it.is_new_to(others) && is_wanted(it);
        self.active.networks.len() > 1 && own > 0 && self.untried(tried).any(is_better)
    }

    /// Whether to accept a failure reported by `witnesses`: they cannot all be one Sybil attacker, or no
    /// other device can be asked. `voters` have already voted.
    pub(crate) fn believe(self, witnesses: &[VoterId], voters: &[VoterId]) -> bool {
        let networks: BTreeSet<_> = witnesses.iter().map(|it| it.network).collect();
        let devices: BTreeSet<_> = witnesses.iter().map(|it| it.profile).collect();
        let is_worth_asking = |(_, it): (_, VoterId)| {
            it.is_new_to(witnesses)
                && it.is_new_to(voters)
                && (devices.len() < MAX_SHARD_ATTEMPTS || it.is_apart_from(witnesses))
        };
        networks.len() >= MAX_SHARD_ATTEMPTS || !self.willing().any(is_worth_asking)
    }

    /// Whether there is one that has neither `tried` a shard nor is among its `voters`.
    pub(crate) fn has_untried(self, tried: &[WorkerId], voters: &[VoterId]) -> bool {
        match voters.is_empty() {
            true => self.has_other(tried),
            false => self.untried(tried).any(|it| it.is_new_to(voters)),
        }
    }

    pub(crate) fn untried(self, tried: &[WorkerId]) -> impl Iterator<Item = VoterId> {
        let untried = self.willing().filter(|(it, _)| !tried.contains(it));
        untried.map(|(_, voter)| voter)
    }

    /// Whether any candidate may vote on a shard that `others` voted on.
    pub(crate) fn has_voter(self, others: &[VoterId]) -> bool {
        self.willing().any(|(_, voter)| voter.is_new_to(others))
    }

    /// How many devices they are.
    pub(crate) fn devices(self) -> usize {
        let profiles = self.willing().map(|(_, voter)| voter.profile);
        profiles.collect::<BTreeSet<_>>().len()
    }

    /// Whether enough candidates may vote that another vote will come soon.
    pub(crate) fn has_plenty(self, others: &[VoterId]) -> bool {
        let new = self.willing().filter(|(_, voter)| voter.is_new_to(others));
        new.take(PLENTY).count() == PLENTY
    }

    fn willing(self) -> impl Iterator<Item = (&'a WorkerId, VoterId)> {
        let workers = self.active.workers.iter();
        let willing = workers.filter(move |(worker, _)| !self.refusers.contains(*worker));
        willing.map(|(worker, voter)| (worker, *voter))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::Profile;

    fn workers(names: &str) -> BTreeSet<WorkerId> {
        names.split(' ').map(|name| name.parse().unwrap()).collect()
    }

    fn voter(profile: u128, network: u128) -> VoterId {
        VoterId {
            profile: Profile(profile),
            network: Network(network),
            class: 0,
        }
    }

    fn active(names: &str) -> Active {
        let mut active = Active::default();
        for (name, number) in workers(names).into_iter().zip(1..) {
            active.insert(name, voter(number, number));
        }
        active
    }

    #[test]
    fn a_worker_tries_again_only_where_no_other_accepts_the_job() {
        let (active, refusers) = (active("a b c"), workers("c d"));
        let candidates = Candidates {
            active: &active,
            refusers: &refusers,
        };
        let tried: Vec<WorkerId> = workers("a c").into_iter().collect();
        assert!(!candidates.may_run(&tried[0], &tried), "b is there");
        let tried: Vec<WorkerId> = workers("a b e").into_iter().collect();
        assert!(
            candidates.may_run(&tried[0], &tried),
            "c refuses, e is gone"
        );
    }

    #[test]
    fn answers_are_confirmed_by_other_devices_and_from_elsewhere_where_there_is_an_elsewhere() {
        let (mut active, refusers) = (active("a b"), BTreeSet::new());
        let may_vote = |active: &Active, it: VoterId| {
            let candidates = Candidates {
                active,
                refusers: &refusers,
            };
            candidates.may_get((&"c".parse().unwrap(), it), &[], &[voter(1, 1)])
        };
        assert!(!may_vote(&active, voter(1, 7)), "the same device");
        assert!(may_vote(&active, voter(2, 2)));
        assert!(!may_vote(&active, voter(3, 1)), "b is there");
        active.remove(&"b".parse().unwrap());
        assert!(may_vote(&active, voter(3, 1)));
    }
}
