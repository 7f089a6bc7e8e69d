//! Adaptive checks: sampling of a trusted device's results, and the unchecked results that each sample
//! covers.

use std::ops::RangeInclusive;

use shared::ids::{WorkerId, WorkerSessionId};
use shared::job::CheckRule;

use super::vote_set::{Vote, excerpt};
use super::{Checks, ResultSource};
use crate::checks::unchecked::{UncheckedQueue, UncheckedResults, Waited, Waiting};
use crate::event::{DeviceIdentity, Profile};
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
        if self.outvoted.contains(&from.device.profile) || self.is_verifier(from.device) {
            return None;
        }
        let trust_scope = self.trust_scope(from.device);
        let spared = trust.spared(trust_scope, shard_us, share)?;
        let queue = self.queues.entry((from.device.profile, from.session));
        let queue = queue.or_insert_with(|| UncheckedQueue::new(from.worker.clone(), from.device));
        queue.device = from.device;
        let most = MAX_UNCOVERED.saturating_sub(queue.uncovered());
        Some(UncheckedResults {
            queue,
            known: &self.known,
            last_position: &mut self.last_position,
            bytes: &mut self.bytes,
            kept: self.kept.entry(from.session).or_default(),
            may_wait: from.may_wait,
            left: spared.min(most as u64),
        })
    }

    /// Records that the device's result at `position` was sampled.
    pub(super) fn expect(&mut self, profile: Profile, position: u64) {
        self.samples.insert((profile, position), false);
        self.cover(profile, position);
    }

    /// Records that a sample was confirmed. An earlier unconfirmed sample holds back everything after it.
    pub(super) fn vouch(&mut self, profile: Profile, position: u64, taken: &mut Vec<Waited>) {
        if let Some(is_confirmed) = self.samples.get_mut(&(profile, position)) {
            *is_confirmed = true;
        }
        let mut vouched = None;
        while let Some((&first, true)) = self.samples.range(samples_of(profile)).next() {
            self.samples.remove(&first);
            vouched = Some(first.1);
        }
        if let Some(position) = vouched.filter(|_| !self.outvoted.contains(&profile)) {
            self.accept(profile, position, taken);
        }
    }

    /// Handles a vote that will never be decided. Results that waited for it wait for another sample, or are
    /// all checked if it `is_disputed`.
    pub(super) fn leave_open(&mut self, vote: &Vote, is_disputed: bool) {
        let profile = vote.device.profile;
        if self.samples.remove(&(profile, vote.position)).is_some() {
            let confirmed = self
                .samples
                .extract_if(samples_of(profile), |_, is_confirmed| *is_confirmed);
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
    fn cover(&mut self, profile: Profile, position: u64) {
        for (_, queue) in self.queues.range_mut(sessions_of(profile)) {
            queue.covered_to = position;
        }
    }

    /// Releases a device's waiting results before `position`.
    pub(super) fn accept(&mut self, profile: Profile, position: u64, taken: &mut Vec<Waited>) {
        for (key, queue) in self.queues.range_mut(sessions_of(profile)) {
            let count = queue.rule(position);
            if count > 0 {
                taken.push(Waited { queue: *key, count });
            }
        }
    }

    /// Passes each released result, with its worker, to `each`. All must be taken, in the order of
    /// [`Confirmed`].
    pub(crate) fn take(
        &mut self,
        waited: &Waited,
        mut each: impl FnMut(&WorkerId, WorkerSessionId, Waiting),
    ) {
        let Some(queue) = self.queues.get_mut(&waited.queue) else {
            return;
        };
        let (session, bytes, mut kept) = (waited.queue.1, queue.bytes, 0);
        queue.take(waited.count, |worker, waiting_result| {
            kept += u32::from(waiting_result.kept.is_some());
            each(worker, session, waiting_result);
        });
        self.bytes -= bytes - queue.bytes;
        self.forget_kept(session, kept);
    }

    /// With no new shards left, samples each device's last waiting result, which covers the earlier ones.
    /// Returns the shards with their voters.
    pub(crate) fn close(&mut self) -> Vec<(u64, DeviceIdentity)> {
        let outvoted = self.outvoted.clone();
        self.ask_after_all(|queue| match outvoted.contains(&queue.device.profile) {
            true => queue.results.len(),
            false => queue.uncovered().min(1),
        })
    }

    /// Samples every waiting result of devices that are alone on this node, because no check would come back
    /// to cover them.
    pub(crate) fn close_for(
        &mut self,
        is_alone: impl Fn(DeviceIdentity) -> bool,
    ) -> Vec<(u64, DeviceIdentity)> {
        self.ask_after_all(|queue| {
            if is_alone(queue.device) {
                queue.results.len()
            } else {
                0
            }
        })
    }

    /// Samples the newest `count` results of each queue.
    fn ask_after_all(
        &mut self,
        count: impl Fn(&UncheckedQueue) -> usize,
    ) -> Vec<(u64, DeviceIdentity)> {
        let mut taken = Vec::new();
        for ((_, session), queue) in &mut self.queues {
            for _ in 0..count(queue) {
                let Some((position, last)) = queue.pop() else {
                    break;
                };
                self.bytes -= last.result.row_bytes();
                queue.covered_to = position;
                self.samples.insert((queue.device.profile, position), false);
                taken.push((position, last, *session, queue.worker.clone(), queue.device));
            }
        }
        let asked = taken
            .into_iter()
            .map(|(position, last, session, worker, device)| {
                let vote = Vote {
                    worker,
                    device,
                    keeper: last.kept.map(|attempt| Holder { session, attempt }),
                    digest: self.digest(&last.result),
                    excerpt: excerpt(&last.result),
                    position,
                    run_us: last.result.duration_us,
                    is_sample: true,
                    is_foreign: false,
                };
                let value = last.result.value.as_deref().unwrap_or_default();
                self.differences
                    .note_value(last.shard, &vote, value, self.wanted);
                self.shard_votes.entry(last.shard).or_default().push(vote);
                (last.shard, device)
            });
        let asked = asked.collect();
        self.queues.retain(|_, queue| !queue.results.is_empty());
        asked
    }
}

/// Returns the key range of a device's samples.
const fn samples_of(profile: Profile) -> RangeInclusive<(Profile, u64)> {
    (profile, 0)..=(profile, u64::MAX)
}

/// The key range of a device's queues.
fn sessions_of(profile: Profile) -> RangeInclusive<(Profile, WorkerSessionId)> {
    let [first, last] = [0, u8::MAX].map(|byte| WorkerSessionId::from_bytes([byte; 16]));
    (profile, first)..=(profile, last)
}
