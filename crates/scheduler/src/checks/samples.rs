//! Adaptive checks: sampling of a trusted device's results, and the unchecked results that each sample
//! covers.

use std::ops::RangeInclusive;

use shared::ids::{SessionId, WorkerId};
use shared::job::CheckRule;

use super::vote_set::{Vote, excerpt};
use super::{Checks, ResultSource};
use crate::checks::unchecked::{UncheckedQueue, UncheckedResults, Waited, Waiting};
use crate::event::{Profile, VoterId};
use crate::pending_shards::Holder;
use crate::trust::Trust;

/// Maximum waiting results of a device that no pending sample covers. Beyond it, the next result is sampled.
const MAX_UNCOVERED: usize = 1_000;

impl Checks {
    /// The sink for a session's results that wait unchecked until a later sample is confirmed; `None` if the
    /// next result must be checked. Results that it does not take go to [`Checks::record_vote`].
    pub(crate) fn spare(
        &mut self,
        from: ResultSource<'_>,
        trust: &mut Trust,
    ) -> Option<UncheckedResults<'_>> {
        let (CheckRule::Adaptive(share), Some(shard_us), false) =
            (self.wanted.rule, self.shard_us, self.shown.is_unrepeatable)
        else {
            return None;
        };
        if self.outvoted.contains(&from.voter.profile) {
            return None;
        }
        let trust_scope = self.trust_scope(from.voter);
        let spared = trust.spared(trust_scope, shard_us, share)?;
        let line = self.lines.entry((from.voter.profile, from.session));
        let line = line.or_insert_with(|| UncheckedQueue::new(from.worker.clone(), from.voter));
        line.voter = from.voter;
        let most = MAX_UNCOVERED.saturating_sub(line.uncovered());
        Some(UncheckedResults {
            line,
            known: &self.known,
            places: &mut self.places,
            bytes: &mut self.bytes,
            kept: self.kept.entry(from.session).or_default(),
            may_wait: from.may_wait,
            left: spared.min(most as u64),
        })
    }

    /// Records that the device's result at `position` was sampled.
    pub(super) fn expect(&mut self, profile: Profile, place: u64) {
        self.samples.insert((profile, place), false);
        self.cover(profile, place);
    }

    /// Records that a sample was confirmed. An earlier unconfirmed sample holds back everything after it.
    pub(super) fn vouch(&mut self, profile: Profile, place: u64, taken: &mut Vec<Waited>) {
        if let Some(is_confirmed) = self.samples.get_mut(&(profile, place)) {
            *is_confirmed = true;
        }
        let mut vouched = None;
        while let Some((&first, true)) = self.samples.range(places_of(profile)).next() {
            self.samples.remove(&first);
            vouched = Some(first.1);
        }
        if let Some(place) = vouched.filter(|_| !self.outvoted.contains(&profile)) {
            self.accept(profile, place, taken);
        }
    }

    /// Handles a vote that will never be decided. Results that waited for it wait for another sample, or are
    /// all checked if it `is_disputed`.
    pub(super) fn leave_open(&mut self, vote: &Vote, is_disputed: bool) {
        let profile = vote.voter.profile;
        if self.samples.remove(&(profile, vote.place)).is_some() {
            let confirmed = self
                .samples
                .extract_if(places_of(profile), |_, is_confirmed| *is_confirmed);
            confirmed.for_each(drop);
            self.cover(profile, 0);
            self.outvoted.extend(is_disputed.then_some(profile));
        }
    }

    /// Drops all waiting results of a device so that they run again, and checks all its future ones. Returns
    /// the number dropped.
    pub(super) fn discard(&mut self, profile: Profile, dropped: &mut Vec<Waited>) -> u64 {
        self.outvoted.insert(profile);
        self.samples.retain(|(it, _), _| *it != profile);
        let before = dropped.len();
        self.accept(profile, u64::MAX, dropped);
        dropped.iter().skip(before).map(|it| it.count as u64).sum()
    }

    /// Marks a device's waiting results before `position` as covered by a pending sample; 0 uncovers them.
    fn cover(&mut self, profile: Profile, place: u64) {
        for (_, line) in self.lines.range_mut(sessions_of(profile)) {
            line.covered_to = place;
        }
    }

    /// Releases a device's waiting results before `position`.
    pub(super) fn accept(&mut self, profile: Profile, place: u64, taken: &mut Vec<Waited>) {
        for (key, line) in self.lines.range_mut(sessions_of(profile)) {
            let count = line.rule(place);
            if count > 0 {
                taken.push(Waited { line: *key, count });
            }
        }
    }

    /// Passes each released result, with its worker, to `each`. All must be taken, in the order of
    /// [`Confirmed`].
    pub(crate) fn take(
        &mut self,
        waited: &Waited,
        mut each: impl FnMut(&WorkerId, SessionId, Waiting),
    ) {
        let Some(line) = self.lines.get_mut(&waited.line) else {
            return;
        };
        let (session, bytes, mut kept) = (waited.line.1, line.bytes, 0);
        line.take(waited.count, |worker, answer| {
            kept += u32::from(answer.kept.is_some());
            each(worker, session, answer);
        });
        self.bytes -= bytes - line.bytes;
        self.forget_kept(session, kept);
    }

    /// With no new shards left, samples each device's last waiting result, which covers the earlier ones.
    /// Returns the shards with their voters.
    pub(crate) fn close(&mut self) -> Vec<(u64, VoterId)> {
        let outvoted = self.outvoted.clone();
        self.ask_after_all(|line| match outvoted.contains(&line.voter.profile) {
            true => line.answers.len(),
            false => line.uncovered().min(1),
        })
    }

    /// Samples every waiting result of devices that are alone on this node, because no check would come back
    /// to cover them.
    pub(crate) fn close_for(&mut self, is_alone: impl Fn(VoterId) -> bool) -> Vec<(u64, VoterId)> {
        self.ask_after_all(|line| {
            if is_alone(line.voter) {
                line.answers.len()
            } else {
                0
            }
        })
    }

    /// Samples the newest `count` results of each queue.
    fn ask_after_all(&mut self, count: impl Fn(&UncheckedQueue) -> usize) -> Vec<(u64, VoterId)> {
        let mut taken = Vec::new();
        for ((_, session), line) in &mut self.lines {
            for _ in 0..count(line) {
                let Some((place, last)) = line.pop() else {
                    break;
                };
                self.bytes -= last.result.row_bytes();
                line.covered_to = place;
                self.samples.insert((line.voter.profile, place), false);
                taken.push((place, last, *session, line.worker.clone(), line.voter));
            }
        }
        let asked = taken
            .into_iter()
            .map(|(place, last, session, worker, voter)| {
                let vote = Vote {
                    worker,
                    voter,
                    keeper: last.kept.map(|attempt| Holder { session, attempt }),
                    digest: self.digest(&last.result),
                    excerpt: excerpt(&last.result),
                    place,
                    run_us: last.result.duration_us,
                    is_sample: true,
                    is_foreign: false,
                };
                self.shard_votes.entry(last.shard).or_default().push(vote);
                (last.shard, voter)
            });
        let asked = asked.collect();
        self.lines.retain(|_, line| !line.answers.is_empty());
        asked
    }
}

/// Returns the key range of a device's samples.
const fn places_of(profile: Profile) -> RangeInclusive<(Profile, u64)> {
    (profile, 0)..=(profile, u64::MAX)
}

/// The key range of a device's queues.
fn sessions_of(profile: Profile) -> RangeInclusive<(Profile, SessionId)> {
    let [first, last] = [0, u8::MAX].map(|byte| SessionId::from_bytes([byte; 16]));
    (profile, first)..=(profile, last)
}
