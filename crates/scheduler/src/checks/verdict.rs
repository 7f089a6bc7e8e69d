//! Consequences of a decided vote: trust gains, outvoted devices, and whether the program is at fault.

use std::collections::BTreeSet;

use http_api::Checked;
use shared::ids::WorkerId;
use shared::job::CheckRule;
use shared::wire::{ResultStatus, ShardResult};

use super::excused::Excused;
use super::vote_set::{Vote, differs_within_class};
use super::{Checks, Confirmed, Decision, FIRST_CHECKS, MAX_DIFFERING, Outvoted};
use crate::event::Profile;
use crate::trust::{Trust, TrustEvidence, TrustScope};

impl Checks {
    /// Decides a shard from all its votes, `result` being the last. The `agreed` result counts, if there is
    /// one. If the majority `is_clear`, the other devices are outvoted.
    pub(super) fn decide(
        &mut self,
        mut vote_set: Vec<Vote>,
        (agreed, is_clear): (Option<[u8; 16]>, bool),
        result: ShardResult,
        trust: &mut Trust,
    ) -> Decision {
        let mut follows = Confirmed::default();
        let is_right = |vote: &Vote| Some(vote.digest) == agreed;
        let right = || vote_set.iter().filter(|vote| is_right(vote));
        let run_us = right().map(|it| it.run_us).min();
        let shard_us = self.shard_us.or(run_us).unwrap_or_default();
        self.shown.checked += 1;
        if differs_within_class(&vote_set) {
            self.shown.differing += 1;
            self.dissent.note(&vote_set, is_right);
        }
        let networks = || vote_set.iter().map(|it| it.device.network);
        let has_neighbour = |(position, own)| networks().take(position).any(|it| it == own);
        let is_in_one_network =
            self.verifiers.is_none() && networks().enumerate().any(has_neighbour);
        self.shown.in_one_network += u64::from(is_in_one_network);
        for vote in &vote_set {
            let profile = vote.device.profile;
            let trust_scope = self.trust_scope(vote.device);
            if is_right(vote) {
                if !vote.is_foreign {
                    trust.confirm(trust_scope, shard_us);
                }
                if self.verifiers.is_some() && !self.is_verifier(vote.device) {
                    self.verified.insert(profile);
                }
                self.stats.confirmed(profile, vote.is_sample);
                if vote.is_sample {
                    self.vouch(profile, vote.position, &mut follows.accepted);
                }
            } else if is_clear {
                let is_blamed = right().any(|it| it.device.is_like(vote.device));
                self.outvote(vote, is_blamed, &mut follows, trust);
            } else if agreed.is_some() {
                // The majority is too narrow to exclude the device, which only loses its trust in this scope.
                self.note_lost(trust.doubt(trust_scope));
                self.discard(profile, &mut follows.dropped);
            } else {
                self.leave_open(vote, true);
            }
        }
        let accepted = follows.accepted.iter().map(|it| it.count);
        self.stats.accepted(accepted.sum());
        let vote_count = vote_set.len();
        // The caller sends the disposition for the last vote.
        vote_set.pop();
        let to_settle = vote_set.iter().filter_map(|vote| self.release(vote));
        follows.to_settle = to_settle.collect();
        // Only early disagreement stops the checks. Otherwise a few devices could stop them for a job that has proved
        // deterministic.
        let is_early = self.shown.checked <= FIRST_CHECKS && self.verifiers.is_none();
        let is_odd = agreed.is_none()
            || (self.shown.differing > MAX_DIFFERING && self.dissent.is_widespread);
        match (agreed, self.wanted.rule) {
            (None, CheckRule::Quorum(_) | CheckRule::None) => {
                let such = match (
                    self.differences.within_class(),
                    self.differences.across_classes(),
                ) {
                    (Some(example), _) => format!(", such as {example}"),
                    (None, Some(example)) => format!(", such as {example}; {}", Checked::REMEDY),
                    (None, None) => String::new(),
                };
                let why = format!("no quorum after {vote_count} results{such}");
                let failed = ShardResult::failed(ResultStatus::Threw, result.duration_us, why);
                return Decision::Hung(failed, Box::new(follows));
            }
            (_, CheckRule::Adaptive(_)) if is_early && is_odd => self.stop(&mut follows, trust),
            (Some(_), _) | (None, CheckRule::Adaptive(_)) => {}
        }
        Decision::Counts(result, Box::new(follows))
    }

    /// Takes from an outvoted device its trust, its waiting results and its place in the job.
    fn outvote(
        &mut self,
        vote: &Vote,
        is_blamed: bool,
        follows: &mut Confirmed,
        trust: &mut Trust,
    ) {
        let profile = vote.device.profile;
        self.stats.outvoted(profile, vote.is_sample);
        if is_blamed || !self.outvoted_workers.iter().any(|it| it.profile == profile) {
            self.outvoted_workers.push(Outvoted {
                profile,
                worker: vote.worker.clone(),
                is_foreign: vote.is_foreign,
                is_blamed,
            });
        }
        if self.verifiers.is_none() {
            self.note_lost(trust.reset_trust(profile));
        }
        if is_blamed || self.excused.add(profile, &vote.worker) {
            self.expel(profile, vote.worker.clone(), follows);
        }
        let undone = self.discard(profile, &mut follows.dropped);
        if is_blamed {
            self.excused.remove(profile);
            self.shown.refuted += 1;
            self.shown.undone += undone;
        }
    }

    fn note_lost(&mut self, lost: impl IntoIterator<Item = (TrustScope, TrustEvidence)>) {
        for (trust_scope, evidence) in lost {
            self.lost.entry(trust_scope).or_insert(evidence);
        }
    }

    /// Whether a non-deterministic program explains the differences better than faulty devices do.
    fn is_program_suspect(&self) -> bool {
        let is_frequent = self.shown.differing * FIRST_CHECKS > self.shown.checked * MAX_DIFFERING;
        if self.verifiers.is_none() {
            return is_frequent && self.dissent.is_widespread;
        }
        // A device is excluded at its first difference, so few differences can cover all devices.
        is_frequent || self.verified.difference(&self.outvoted).count() < self.outvoted.len()
    }

    /// Gives outvoted devices one strike per job once the program is clearly not at fault, and otherwise leaves them
    /// their trust. Returns the workers with their strike counts.
    pub(crate) fn strike(&mut self, is_over: bool, trust: &mut Trust) -> Vec<(WorkerId, u32)> {
        let is_clear = is_over || (self.verifiers.is_none() && self.shown.checked > FIRST_CHECKS);
        if !is_clear {
            return Vec::new();
        }
        let judged = std::mem::replace(&mut self.judged, self.outvoted_workers.len());
        let lost = std::mem::take(&mut self.lost);
        if self.is_program_suspect() {
            trust.restore(lost);
            return Vec::new();
        }
        let outvoted = self.outvoted_workers.iter().skip(judged);
        if self.verifiers.is_some() {
            for device in outvoted.clone() {
                trust.reset_trust(device.profile);
            }
        }
        let struck =
            outvoted.filter(|it| it.is_blamed && !it.is_foreign && self.struck.insert(it.profile));
        let strikes = struck.map(|it| {
            let strikes = trust.strike(it.profile, &it.worker);
            (it.worker.clone(), strikes)
        });
        strikes.collect()
    }

    /// Excludes a device from the job, and retracts its votes on all undecided shards.
    pub(super) fn expel(&mut self, profile: Profile, worker: WorkerId, follows: &mut Confirmed) {
        self.expelled.insert(profile);
        follows.outvoted_workers.push(worker);
        let mut retracted = Vec::new();
        for (shard, vote_set) in &mut self.shard_votes {
            let own = vote_set.extract_if(.., |vote| vote.device.profile == profile);
            retracted.extend(own.map(|vote| (*shard, vote)));
        }
        self.shard_votes.retain(|_, vote_set| !vote_set.is_empty());
        for (shard, vote) in retracted {
            follows.retracted.push((shard, vote.device));
            follows.to_dismiss.extend(self.release(&vote));
        }
    }

    /// Stops checking a non-deterministic job, and clears every device of blame.
    fn stop(&mut self, follows: &mut Confirmed, trust: &mut Trust) {
        self.shown.is_unrepeatable = true;
        self.shown.refuted = 0;
        self.judged = 0;
        trust.restore(std::mem::take(&mut self.lost));
        for Outvoted { worker, .. } in std::mem::take(&mut self.outvoted_workers) {
            follows.cleared.push(worker);
        }
        follows.cleared.extend(std::mem::take(&mut self.aliases));
        self.expelled.clear();
        self.excused = Excused::default();
        self.samples.clear();
        for profile in std::mem::take(&mut self.struck) {
            trust.take_back_strike(profile);
        }
        follows.outvoted_workers.clear();
        // Votes hold only digests, not results, so the next result of each undecided shard counts, from any device.
        self.disputed.clear();
        for (shard, vote_set) in std::mem::take(&mut self.shard_votes) {
            for vote in vote_set {
                follows.retracted.push((shard, vote.device));
                follows.to_dismiss.extend(self.release(&vote));
            }
        }
        let profiles: BTreeSet<Profile> = self.queues.keys().map(|(profile, _)| *profile).collect();
        for profile in profiles {
            self.accept(profile, u64::MAX, &mut follows.accepted);
        }
    }
}
