//! Device reputation, and random sampling of the results to check.
//!
//! As in BOINC, only confirmed results earn trust, and one outvoted result resets it (Anderson, "BOINC: A
//! Platform for Volunteer Computing", 2019, section 6.4). Trust applies to results of the same kind and to no
//! more work than was checked: a device trusted for millisecond shards is untrusted for shards of a minute.
//!
//! *Strikes* count the jobs in which a device was outvoted. They apply to the device whatever it runs, and
//! outlast its trust. After one strike it gets a single shard at a time until it has earned trust again; the
//! last strike bans it.
//!
//! The server persists all this; see [`Reputation`].

use std::collections::{BTreeMap, BTreeSet};

use sha2::{Digest, Sha256};
use shared::ids::WorkerId;
use shared::language::Language;

use crate::event::Profile;

/// Consecutive confirmed results after which a device is trusted.
pub(crate) const CONFIRMED_TO_TRUST: u32 = 10;
/// Checked work vouches for this multiple of itself, because shards of one job vary.
const WORK_FACTOR: u64 = 2;
/// Strikes at which a device is banned.
const LAST_STRIKE: u32 = 3;
/// This many confirmed results since the last strike remove one, because any hardware errs eventually.
const CONFIRMED_TO_CLEAR_STRIKE: u32 = 1_000;
/// Maximum devices remembered. Beyond it, all counts are halved and entries that reach zero are dropped.
const MAX_KNOWN: usize = 1 << 16;
/// The denominator of check rates.
pub(crate) const ALL: u32 = 10_000;

/// The scope of trust. Trust in one scope says nothing about another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TrustScope {
    pub profile: Profile,
    /// The device's numeric class ([`crate::DeviceIdentity::class`]).
    pub class: u64,
    /// The program's language.
    pub language: Language,
}

/// Evidence of trust in one scope: consecutive confirmed results.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TrustEvidence {
    pub results: u32,
    /// Sum of the typical run times of those shards, in microseconds.
    pub work_us: u64,
}

/// A device's strikes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Strikes {
    /// Jobs in which the device was outvoted.
    pub count: u32,
    /// Confirmed results since the last strike.
    pub confirmed: u32,
    /// The worker ID under which the device was last outvoted; `None` only if there is no strike.
    pub worker: Option<WorkerId>,
}

impl Strikes {
    /// The worker ID of the last strike, if the device has enough strikes to be banned.
    pub fn is_out(&self) -> Option<&WorkerId> {
        self.worker.as_ref().filter(|_| self.count >= LAST_STRIKE)
    }
}

/// Device reputation to be persisted. An entry with a count of 0 means deletion.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reputation {
    /// Trust earned, by scope.
    pub proofs: BTreeMap<TrustScope, TrustEvidence>,
    /// Strikes, by device.
    pub strikes: BTreeMap<Profile, Strikes>,
}

impl Reputation {
    pub fn is_empty(&self) -> bool {
        self.proofs.is_empty() && self.strikes.is_empty()
    }

    /// Merges later entries over these.
    pub fn update(&mut self, later: Self) {
        self.proofs.extend(later.proofs);
        self.strikes.extend(later.strikes);
    }

    /// Removes up to `most` entries, strikes first.
    pub fn split_off(&mut self, most: usize) -> Self {
        let strikes: BTreeMap<_, _> = std::iter::from_fn(|| self.strikes.pop_first())
            .take(most)
            .collect();
        let remaining = most - strikes.len();
        let proofs = std::iter::from_fn(|| self.proofs.pop_first()).take(remaining);
        Self {
            proofs: proofs.collect(),
            strikes,
        }
    }
}

/// Device reputation, and the random source for sampling.
#[derive(Debug)]
pub(crate) struct Trust {
    known: Reputation,
    /// Entries changed since the last `take_changes`.
    changed_proofs: BTreeSet<TrustScope>,
    changed_strikes: BTreeSet<Profile>,
    seed: [u8; 32],
    random_blocks: u64,
    random_words: Vec<u32>,
}

impl Trust {
    /// `seed` must be secret, or a device could lie only on results that are not sampled.
    pub(crate) fn new(seed: [u8; 32]) -> Self {
        Self {
            known: Reputation::default(),
            changed_proofs: BTreeSet::new(),
            changed_strikes: BTreeSet::new(),
            seed,
            random_blocks: 0,
            random_words: Vec::new(),
        }
    }

    /// Merges reputation from another process.
    pub(crate) fn remember(&mut self, known: Reputation) {
        self.known.update(known);
        self.known.proofs.retain(|_, proof| proof.results > 0);
        self.known.strikes.retain(|_, strikes| strikes.count > 0);
    }

    /// Takes the changes since the last call.
    pub(crate) fn take_changes(&mut self) -> Reputation {
        let proofs = std::mem::take(&mut self.changed_proofs).into_iter();
        let strikes = std::mem::take(&mut self.changed_strikes).into_iter();
        let known = &self.known;
        let proof =
            |trust_scope: &TrustScope| known.proofs.get(trust_scope).copied().unwrap_or_default();
        let against = |profile: &Profile| known.strikes.get(profile).cloned().unwrap_or_default();
        Reputation {
            proofs: proofs
                .map(|trust_scope| (trust_scope, proof(&trust_scope)))
                .collect(),
            strikes: strikes.map(|it| (it, against(&it))).collect(),
        }
    }

    /// Number of a device's results to leave unchecked before the next sample. `share` of [`ALL`] is the
    /// check rate for the most trusted devices, and `shard_us` the job's shard run time. `None` for an
    /// untrusted device, whose results are all checked.
    ///
    /// The distribution is memoryless, so a caller that has used only part of the number may draw again.
    pub(crate) fn spared(
        &mut self,
        trust_scope: TrustScope,
        shard_us: u64,
        share: u16,
    ) -> Option<u64> {
        let confirmed = self.confirmed_for(trust_scope, shard_us);
        if confirmed < CONFIRMED_TO_TRUST {
            return None;
        }
        let checked = f64::from((ALL / confirmed).max(share.into())) / f64::from(ALL);
        // A geometric distribution. A check rate of 0 gives `u64::MAX`.
        let uniform = (f64::from(self.draw()) + 0.5) / 2_f64.powi(32);
        Some((uniform.ln() / (-checked).ln_1p()) as u64)
    }

    /// Whether a device is trusted for shards of this run time.
    pub(crate) fn trusts(&self, trust_scope: TrustScope, shard_us: u64) -> bool {
        self.confirmed_for(trust_scope, shard_us) >= CONFIRMED_TO_TRUST
    }

    /// Confirmed results that count towards trust for shards of `shard_us`.
    fn confirmed_for(&self, trust_scope: TrustScope, shard_us: u64) -> u32 {
        let Some(proof) = self.known.proofs.get(&trust_scope) else {
            return 0;
        };
        let of_such_work = WORK_FACTOR.saturating_mul(proof.work_us) / shard_us.max(1);
        let of_such_work = u32::try_from(of_such_work).unwrap_or(u32::MAX);
        of_such_work.min(proof.results)
    }

    /// Records a confirmed result in a job whose shards take `shard_us`.
    pub(crate) fn confirm(&mut self, trust_scope: TrustScope, shard_us: u64) {
        let proof = self.known.proofs.entry(trust_scope).or_default();
        proof.results = proof.results.saturating_add(1);
        proof.work_us = proof.work_us.saturating_add(shard_us.max(1));
        self.changed_proofs.insert(trust_scope);
        if let Some(strikes) = self.known.strikes.get_mut(&trust_scope.profile) {
            strikes.confirmed += 1;
            self.changed_strikes.insert(trust_scope.profile);
            if strikes.confirmed.is_multiple_of(CONFIRMED_TO_CLEAR_STRIKE) {
                self.take_back_strike(trust_scope.profile);
            }
        }
        if self.known.proofs.len() > MAX_KNOWN {
            self.forget_proofs();
        }
    }

    /// Resets the trust of a device that was outvoted. Returns the lost evidence.
    pub(crate) fn reset_trust(&mut self, profile: Profile) -> Vec<(TrustScope, TrustEvidence)> {
        let lost: Vec<_> = self.proofs_of(profile).collect();
        for (trust_scope, _) in &lost {
            self.doubt(*trust_scope);
        }
        lost
    }

    /// Resets trust in one scope. Returns the lost evidence.
    pub(crate) fn doubt(&mut self, trust_scope: TrustScope) -> Option<(TrustScope, TrustEvidence)> {
        let lost = self.known.proofs.remove_entry(&trust_scope)?;
        self.changed_proofs.insert(trust_scope);
        Some(lost)
    }

    /// Restores trust that a device lost through no fault of its own.
    pub(crate) fn restore(&mut self, lost: BTreeMap<TrustScope, TrustEvidence>) {
        for (trust_scope, lost) in lost {
            let proof = self.known.proofs.entry(trust_scope).or_default();
            proof.results = proof.results.saturating_add(lost.results);
            proof.work_us = proof.work_us.saturating_add(lost.work_us);
            self.changed_proofs.insert(trust_scope);
        }
    }

    /// Gives a strike to a device that was outvoted, as `worker`, in a job that was not at fault. Returns its
    /// strike count.
    pub(crate) fn strike(&mut self, profile: Profile, worker: &WorkerId) -> u32 {
        let strikes = self.known.strikes.entry(profile).or_default();
        let count = strikes.count + 1;
        *strikes = Strikes {
            count,
            confirmed: 0,
            worker: Some(worker.clone()),
        };
        self.changed_strikes.insert(profile);
        if self.known.strikes.len() > MAX_KNOWN {
            self.forget_strikes();
        }
        count
    }

    /// Removes one strike.
    pub(crate) fn take_back_strike(&mut self, profile: Profile) {
        if let Some(strikes) = self.known.strikes.get_mut(&profile) {
            strikes.count -= 1;
            if strikes.count == 0 {
                self.known.strikes.remove(&profile);
            }
            self.changed_strikes.insert(profile);
        }
    }

    /// Clears a device's strikes. It must earn trust like any other.
    pub(crate) fn pardon(&mut self, profile: Profile) {
        if self.known.strikes.remove(&profile).is_some() {
            self.changed_strikes.insert(profile);
        }
    }

    /// Number of a device's strikes.
    pub(crate) fn strikes(&self, profile: Profile) -> u32 {
        let strikes = self.known.strikes.get(&profile);
        strikes.map_or(0, |strikes| strikes.count)
    }

    /// A device's confirmed results across all scopes.
    pub(crate) fn confirmed(&self, profile: Profile) -> u32 {
        let own = self.proofs_of(profile);
        own.fold(0, |sum, (_, proof)| sum.saturating_add(proof.results))
    }

    fn proofs_of(&self, profile: Profile) -> impl Iterator<Item = (TrustScope, TrustEvidence)> {
        let first = TrustScope {
            profile,
            class: 0,
            language: Language::Javascript,
        };
        let own = self.known.proofs.range(first..);
        own.take_while(move |(trust_scope, _)| trust_scope.profile == profile)
            .map(|(trust_scope, proof)| (*trust_scope, *proof))
    }

    /// Whether a device has a strike and has not earned trust again since.
    pub(crate) fn is_on_probation(&self, profile: Profile) -> bool {
        let strikes = self.known.strikes.get(&profile);
        strikes.is_some_and(|strikes| strikes.confirmed < CONFIRMED_TO_TRUST)
    }

    fn forget_proofs(&mut self) {
        self.changed_proofs.extend(self.known.proofs.keys());
        while self.known.proofs.len() > MAX_KNOWN {
            self.known.proofs.retain(|_, proof| {
                proof.results /= 2;
                proof.work_us /= 2;
                proof.results > 0
            });
        }
    }

    fn forget_strikes(&mut self) {
        self.changed_strikes.extend(self.known.strikes.keys());
        while self.known.strikes.len() > MAX_KNOWN {
            self.known.strikes.retain(|_, strikes| {
                strikes.count /= 2;
                strikes.count > 0
            });
        }
    }

    fn draw(&mut self) -> u32 {
        if self.random_words.is_empty() {
            let digest = Sha256::new()
                .chain_update(b"lots")
                .chain_update(self.seed)
                .chain_update(self.random_blocks.to_le_bytes())
                .finalize();
            self.random_blocks += 1;
            let chunks = digest.as_chunks().0.iter().copied();
            let random_words = chunks.map(u32::from_le_bytes);
            self.random_words.extend(random_words);
        }
        self.random_words.pop().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARD_US: u64 = 1_000_000;

    fn trust_scope(class: u64) -> TrustScope {
        TrustScope {
            profile: Profile(1),
            class,
            language: Language::Javascript,
        }
    }

    /// Counts the checks among ten thousand results, which arrive in messages of a hundred.
    fn rate(trust: &mut Trust, trust_scope: TrustScope, shard_us: u64) -> u64 {
        let mut checks = 0;
        for _ in 0..100 {
            let mut left = 100_u64;
            while let Some(after) =
                left.checked_sub(trust.spared(trust_scope, shard_us, 100).unwrap_or(0) + 1)
            {
                checks += 1;
                left = after;
            }
        }
        checks
    }

    fn confirm(trust: &mut Trust, results: u32) {
        for _ in 0..results {
            trust.confirm(trust_scope(1), SHARD_US);
        }
    }

    #[test]
    fn check_rate_falls_with_trust_until_outvoted() {
        let mut trust = Trust::new([1; 32]);
        for _ in 0..CONFIRMED_TO_TRUST {
            assert_eq!(rate(&mut trust, trust_scope(1), SHARD_US), 10_000);
            confirm(&mut trust, 1);
        }
        assert!((900..1_100).contains(&rate(&mut trust, trust_scope(1), SHARD_US)));
        confirm(&mut trust, 1_000);
        let lowest = rate(&mut trust, trust_scope(1), SHARD_US);
        assert!((70..130).contains(&lowest), "1 %");
        assert_eq!(trust.reset_trust(Profile(1))[0].1.results, 1_010);
        assert_eq!(rate(&mut trust, trust_scope(1), SHARD_US), 10_000);
    }

    #[test]
    fn trust_is_limited_to_scope_and_shard_length() {
        let mut trust = Trust::new([1; 32]);
        confirm(&mut trust, 20);
        assert!(rate(&mut trust, trust_scope(1), SHARD_US) < 1_000);
        assert_eq!(rate(&mut trust, trust_scope(2), SHARD_US), 10_000);
        assert_eq!(rate(&mut trust, trust_scope(1), 10 * SHARD_US), 10_000);
        confirm(&mut trust, 180);
        assert!(rate(&mut trust, trust_scope(1), 10 * SHARD_US) < 1_000);
    }

    #[test]
    fn confirmed_results_or_a_pardon_clear_strikes() {
        let (mut trust, profile) = (Trust::new([1; 32]), Profile(1));
        let worker: WorkerId = "worker-a".parse().unwrap();
        assert_eq!(trust.strike(profile, &worker), 1);
        assert!(trust.is_on_probation(profile));
        confirm(&mut trust, CONFIRMED_TO_TRUST);
        assert!(!trust.is_on_probation(profile));
        assert_eq!(trust.strikes(profile), 1);
        confirm(&mut trust, CONFIRMED_TO_CLEAR_STRIKE - CONFIRMED_TO_TRUST);
        assert_eq!(trust.strikes(profile), 0);

        let counts = [(); 3].map(|()| trust.strike(profile, &worker));
        assert_eq!(counts, [1, 2, 3]);
        assert_eq!(
            trust.take_changes().strikes[&profile].is_out(),
            Some(&worker)
        );
        trust.pardon(profile);
        let changes = trust.take_changes();
        assert_eq!(changes.strikes[&profile], Strikes::default());
        assert_eq!(trust.strike(profile, &worker), 1);
    }

    #[test]
    fn persisted_reputation_loads_in_another_process() {
        let mut trust = Trust::new([1; 32]);
        confirm(&mut trust, 20);
        trust.strike(Profile(2), &"worker-b".parse().unwrap());
        let mut stored = trust.take_changes();
        assert!(trust.take_changes().is_empty());
        trust.reset_trust(Profile(1));
        stored.update(trust.take_changes());
        assert_eq!(stored.proofs[&trust_scope(1)], TrustEvidence::default());

        let mut parts = Vec::new();
        while !stored.is_empty() {
            parts.push(stored.split_off(1));
        }
        assert_eq!(parts.len(), 2);
        let mut next = Trust::new([2; 32]);
        parts.into_iter().for_each(|part| next.remember(part));
        assert_eq!(next.strikes(Profile(2)), 1);
        assert!(next.take_changes().is_empty());
    }

    #[test]
    fn reputation_overflow_evicts_least_known_devices() {
        let mut trust = Trust::new([1; 32]);
        confirm(&mut trust, 8);
        let worker: WorkerId = "worker-a".parse().unwrap();
        for _ in 0..2 {
            trust.strike(Profile(1), &worker);
        }
        for number in 2..=MAX_KNOWN as u128 + 1 {
            let other = TrustScope {
                profile: Profile(number),
                ..trust_scope(1)
            };
            trust.confirm(other, SHARD_US);
            trust.strike(other.profile, &worker);
        }
        let Reputation { proofs, strikes } = &trust.known;
        assert_eq!((proofs.len(), strikes.len()), (1, 1));
        assert_eq!(
            (proofs[&trust_scope(1)].results, strikes[&Profile(1)].count),
            (4, 1)
        );
        let changes = trust.take_changes();
        assert_eq!(
            changes.proofs.len(),
            MAX_KNOWN + 1,
            "the others are to be forgotten"
        );
    }
}
