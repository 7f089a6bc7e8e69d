//! This node's share of a multi-node job: the shards that it owns, claims and releases.
//!
//! Only the store decides which node owns a shard. A node claims shards with a delta and learns from the
//! response which ones it got. At most one such delta is in flight, so the response can safely be repeated.

use http_api::Checked;
use range_set_blaze::RangeSetBlaze;
use shared::job::{KnownResult, Redundancy};
use shared::language::Language;
use shared::reduce::{Reducer, ReducerState};
use shared::time::Millis;

use super::Job;
use crate::candidates::{Active, Candidates};
use crate::checks::Checks;
use crate::event::{
    Claim, DeviceIdentity, Granted, JobOutline, NodeShards, RemoteState, ShardVotes,
};
use crate::ledger::{Uncommitted, Verdict};
use crate::migrated::MigratedAttempt;
use crate::pending_shards::PendingShards;

/// Amount of work that a node claims at a time, in milliseconds: small enough to leave some for nodes that
/// join later, and much longer than a store round trip.
const CLAIM_MS: u64 = 2_000;
/// Shards claimed per slot while their run time is unknown.
const FIRST_PER_SLOT: u64 = 2;
/// Other nodes have this long to notice a job and claim their shares, in milliseconds.
const ADOPTION_MS: u64 = 400;
/// Maximum shards referred to other nodes in one delta.
const MAX_REFERRED: usize = 4_096;

/// State of a multi-node job.
#[derive(Debug)]
pub(super) struct MultiNode {
    elsewhere: RemoteState,
    /// The first and the latest time at which `elsewhere` was polled.
    seen: Option<(Millis, Millis)>,
    /// The delta that claimed or released shards, until the store responds.
    asked: Option<u64>,
    /// Released shards that are not in a delta yet.
    giving: RangeSetBlaze<u64>,
    /// This node has just released shards for another's idle slots, and must not claim them back.
    is_lending: bool,
    /// No shard was free at some poll, so any that is free now was released.
    was_exhausted: bool,
    shard_votes: ShardVotes,
    /// The job's completed count, across all nodes, when this node last passed on other nodes' votes without adding
    /// one. While that count stays the same, the job lacks devices.
    passed_on_at: Option<u64>,
    /// The check statistics in the last delta, and whether newer ones are due.
    pub(super) published: Option<Box<Checked>>,
    pub(super) has_unpublished_stats: bool,
    /// A search's hit and the other nodes' completed count, when the store was last asked whether the search is over.
    search_seen: Option<(u64, u64)>,
    /// The last uncommitted delta with an owner's command received by this node, and the time of the last
    /// such commit.
    pending_command: Option<u64>,
    switched_at: Millis,
    /// Settings for restarting the checks.
    redundancy: Redundancy,
    known: Vec<KnownResult>,
    language: Language,
    /// Statistics of checks that have ended.
    checked: Checked,
}

impl MultiNode {
    pub(super) fn new(outline: &JobOutline, share: &NodeShards) -> Self {
        Self {
            elsewhere: share.elsewhere.clone(),
            seen: None,
            asked: None,
            giving: RangeSetBlaze::new(),
            is_lending: false,
            was_exhausted: share.elsewhere.free == 0,
            shard_votes: ShardVotes::new(),
            passed_on_at: None,
            published: None,
            has_unpublished_stats: false,
            search_seen: None,
            pending_command: None,
            switched_at: Millis::default(),
            redundancy: outline.redundancy,
            known: outline.known.clone(),
            language: outline.language,
            checked: Checked::default(),
        }
    }

    pub(super) const fn elsewhere(&self) -> &RemoteState {
        &self.elsewhere
    }

    /// The reducer state of all nodes together, given this node's `own`.
    pub(super) fn whole_state(
        &self,
        reducer: Option<&Reducer>,
        own: &ReducerState,
    ) -> ReducerState {
        let mut whole = own.clone();
        let others = &self.elsewhere.reducer_state;
        if let Some(reducer) = reducer
            && reducer.merge(&mut whole, others).is_err()
        {
            // The merged state exceeds a limit, which will fail the job.
            whole.clone_from(own);
        }
        whole
    }

    pub(super) fn whole_checked(&self, own: Checked) -> Checked {
        let mut whole = self.checked.clone();
        whole.merge(own);
        whole
    }
}

/// This node's initial pending shards.
pub(super) fn pending_shards(outline: &JobOutline, share: &NodeShards) -> PendingShards {
    let free = share.elsewhere.free;
    if outline.reclaim {
        return PendingShards::resumed(free, outline.high_water, share.open.clone());
    }
    let mut pending_shards = PendingShards::new(free);
    for range in share.open.ranges() {
        pending_shards.grant(*range.start()..range.end() + 1);
    }
    pending_shards.set_ungranted(free);
    pending_shards
}

impl Job {
    pub(crate) const fn is_multi_node(&self) -> bool {
        self.shared.is_some()
    }

    /// Whether this node should claim more shards for workers with `slots` in total.
    pub(crate) fn wants_shards(&self, slots: u64) -> bool {
        let Some(shared) = &self.shared else {
            return false;
        };
        self.is_open()
            && shared.asked.is_none()
            && !shared.is_lending
            && shared.elsewhere.free > 0
            && self.claimable(slots.max(1)) > 0
            && self.pending_shards.fresh() <= self.claim(slots.max(1)) / 2
    }

    pub(crate) fn completed_elsewhere(&self) -> u64 {
        self.shared.as_ref().map_or(0, |it| it.elsewhere.completed)
    }

    /// Returns how many more shards this node may take: up to its share of the unfinished ones, by slots. Shards that
    /// other nodes have had time to take may also keep its slots busy.
    fn claimable(&self, slots: u64) -> u64 {
        let Some(shared) = self.shared.as_ref().filter(|it| it.elsewhere.slots > 0) else {
            return u64::MAX;
        };
        let (others, own) = (
            &shared.elsewhere,
            self.pending_shards.fresh() + self.pending_shards.in_flight(),
        );
        let share = (own + others.free + others.open)
            .saturating_mul(slots)
            .div_ceil(slots + others.slots);
        let is_adopted = shared.was_exhausted
            || shared
                .seen
                .is_some_and(|(first, last)| last.since(first) >= ADOPTION_MS);
        share
            .max(u64::from(is_adopted) * FIRST_PER_SLOT * slots)
            .saturating_sub(own)
    }

    /// Whether all shards have an owner, and may move between nodes by speed.
    pub(crate) fn may_lend(&self) -> bool {
        let is_settled =
            |it: &MultiNode| it.elsewhere.free == 0 && it.asked.is_none() && it.giving.is_empty();
        self.shared.as_deref().is_some_and(is_settled) && self.is_open() && !self.is_checked()
    }

    /// Whether this node has nothing left to assign, while others have unfinished shards.
    pub(crate) fn waits_for_other_nodes(&self) -> bool {
        let has_open = |it: &MultiNode| it.elsewhere.open > 0;
        self.may_lend()
            && self.pending_shards.remaining() == 0
            && self.shared.as_deref().is_some_and(has_open)
    }

    pub(crate) fn set_lending(&mut self, is_lending: bool) {
        if let Some(shared) = &mut self.shared {
            shared.is_lending = is_lending;
        }
    }

    /// Returns the unassigned shards, without those that are left to other nodes.
    pub(crate) fn backlog(&self, slots: u64) -> u64 {
        let free = self.shared.as_ref().map_or(0, |it| it.elsewhere.free);
        let left_to_others = free.saturating_sub(self.claimable(slots));
        self.pending_shards
            .remaining()
            .saturating_sub(left_to_others)
            .max(1)
    }

    /// Returns the number of shards to claim at a time for `slots`.
    fn claim(&self, slots: u64) -> u64 {
        let shard_us = self.speed.shard_us();
        let in_time = shard_us.map_or(0, |us| slots.saturating_mul(CLAIM_MS * 1_000) / us);
        in_time.max(FIRST_PER_SLOT * slots)
    }

    /// The claim for the next delta, `seq`.
    pub(super) fn ask(&mut self, slots: u64, most: u64, seq: u64) -> Claim {
        let is_wanted = slots > 0 && self.wants_shards(slots);
        let wanted = if is_wanted {
            self.claim(slots).min(most).min(self.claimable(slots))
        } else {
            0
        };
        let mut claim = Claim {
            wanted,
            leaves: std::mem::take(&mut self.is_leaving),
            is_switched: self.batch.is_switched,
            hit: self.hit(),
            ..Claim::default()
        };
        let Some(shared) = &mut self.shared else {
            return claim;
        };
        let is_due = claim.asks() || self.migrated.is_due() || !shared.giving.is_empty();
        if is_due && shared.asked.is_none() && !self.is_ending {
            claim.held = self.migrated.ask();
            claim.gives = std::mem::take(&mut shared.giving);
            claim.shard_votes = std::mem::take(&mut shared.shard_votes);
        }
        if claim.asks() {
            shared.asked = Some(seq);
        }
        if claim.is_switched {
            shared.pending_command = Some(seq);
        }
        claim
    }

    /// Whether a delta is due because another node may have finished a search without knowing of its hit.
    pub(super) fn has_search_news(&mut self) -> bool {
        let hit = self.hit().filter(|_| !self.is_ending);
        hit.zip(self.shared.as_mut()).is_some_and(|(hit, shared)| {
            let seen = (hit, shared.elsewhere.completed);
            shared.search_seen.replace(seen) != Some(seen)
        })
    }

    /// Applies the store's response to delta `seq`. Returns the migrated attempts that can stop waiting.
    pub(crate) fn take_granted(&mut self, seq: u64, granted: &Granted) -> Vec<MigratedAttempt> {
        let Granted {
            shards,
            free,
            pending,
            shard_votes,
        } = granted;
        let Some(shared) = self.shared.as_mut().filter(|it| it.asked == Some(seq)) else {
            return Vec::new();
        };
        // The store grants the lowest shards, so the free ones come after a search's hit unless these were all needed.
        let last = shards.last().unwrap_or(u64::MAX);
        let free = if self.pending_shards.needs(last) {
            *free
        } else {
            0
        };
        shared.asked = None;
        shared.elsewhere.free = free;
        shared.was_exhausted |= free == 0;
        for range in shards.ranges() {
            self.pending_shards.grant(*range.start()..range.end() + 1);
        }
        if let Some(checks) = &mut self.checks {
            for (shard, vote_set) in shard_votes {
                self.pending_shards
                    .take_over(*shard, &checks.take_over(*shard, vote_set));
            }
        }
        self.granted += u64::try_from(shards.len()).unwrap_or(u64::MAX);
        self.pending_shards.set_ungranted(free);
        self.migrated.apply_response(shards, pending)
    }

    /// Whether a shard that is unavailable here may belong to another node.
    pub(crate) fn may_be_elsewhere(&self, shard: u64) -> bool {
        self.is_multi_node()
            && !self.is_ending
            && !self.is_completed(shard)
            && self.pending_shards.needs(shard)
    }

    /// Releases those of the shards that no local worker holds.
    pub(crate) fn give_away(&mut self, shards: &RangeSetBlaze<u64>) {
        let Some(shared) = self.shared.as_mut().filter(|_| !self.is_ending) else {
            return;
        };
        for shard in shards
            .iter()
            .filter(|shard| self.pending_shards.give_away(*shard))
        {
            shared.giving.insert(shard);
            self.granted -= 1;
        }
    }

    /// Refers shards to other nodes if only their devices can confirm them. Returns the dispositions for
    /// waiting workers.
    pub(crate) fn refer(&mut self, active: &Active) -> Vec<Verdict> {
        let (Some(shared), Some(checks)) = (&mut self.shared, &mut self.checks) else {
            return Vec::new();
        };
        let workers = usize::try_from(shared.elsewhere.workers).unwrap_or(usize::MAX);
        if workers == 0 || self.is_ending || self.exclusions.verifiers.is_some() {
            return Vec::new();
        }
        let exclusions = &self.exclusions;
        let candidates = Candidates::new(active, exclusions);
        let goes = |devices: &[DeviceIdentity]| {
            !candidates.has_other_device(devices)
                && devices.len() < workers.saturating_add(candidates.devices())
        };
        for (shard, device) in checks.close_for(|device| goes(&[device])) {
            self.pending_shards.ask_after_all(shard, device);
        }
        let mut verdicts = Vec::new();
        for shard in self
            .pending_shards
            .refer(MAX_REFERRED - shared.shard_votes.len(), goes)
        {
            let referred = checks.refer(shard);
            verdicts.extend(referred.waiting.iter().map(Verdict::stale));
            if !referred.has_own {
                shared.passed_on_at = Some(self.completed_count + shared.elsewhere.completed);
            }
            shared.giving.insert(shard);
            shared.shard_votes.push((shard, referred.vote_set));
            self.granted -= 1;
        }
        verdicts
    }

    /// Returns how many more devices, across all nodes, are needed to confirm the remaining shards. `is_stuck` means
    /// that no local device may vote on them.
    pub(super) fn missing_devices(
        &self,
        candidates: Candidates<'_>,
        is_stuck: bool,
    ) -> Option<usize> {
        let needed = self.checks.as_ref()?.needed();
        let shared = self.shared.as_ref().filter(|it| it.elsewhere.workers > 0);
        let Some(shared) = shared else {
            return is_stuck.then(|| needed.saturating_sub(candidates.devices()).max(1));
        };
        let workers = usize::try_from(shared.elsewhere.workers).unwrap_or(usize::MAX);
        if workers < needed && workers + candidates.devices() < needed {
            return Some(needed - workers - candidates.devices());
        }
        let completed = self.completed_count + shared.elsewhere.completed;
        (shared.passed_on_at == Some(completed) || (is_stuck && self.has_dispute())).then_some(1)
    }

    /// Records the job's state on the other nodes at `seen`. Returns whether that pauses or resumes it.
    pub(crate) fn note_elsewhere(&mut self, elsewhere: RemoteState, seen: Millis) -> bool {
        let checked = self.checked();
        let Some(shared) = &mut self.shared else {
            return false;
        };
        // Waiting results create no delta, so one is forced to publish changed check statistics.
        let is_published = shared.published.as_deref() == checked.as_ref();
        shared.has_unpublished_stats = elsewhere.has_servers && !is_published && !self.is_ending;
        if shared.asked.is_none() {
            self.pending_shards.set_ungranted(elsewhere.free);
        }
        shared.seen.get_or_insert((seen, seen)).1 = seen;
        shared.was_exhausted |= elsewhere.free == 0;
        let is_paused = elsewhere.is_paused;
        shared.elsewhere = RemoteState {
            free: match shared.asked {
                None => elsewhere.free,
                Some(_) => shared.elsewhere.free,
            },
            ..elsewhere
        };
        let is_later = shared.pending_command.is_none() && seen > shared.switched_at;
        let is_new = is_paused != self.is_paused && is_later;
        if is_new && !self.is_ending {
            self.is_paused = is_paused;
            self.shown.is_paused = is_paused;
        }
        if self.hit().is_none() {
            self.check_failure_limit(None);
        }
        is_new
    }

    /// Records that the owner's command in delta `seq` is committed.
    pub(super) fn note_switched(&mut self, seq: u64, now: Millis) {
        if let Some(shared) = &mut self.shared {
            shared.switched_at = now;
            shared
                .pending_command
                .take_if(|pending_command| *pending_command <= seq);
        }
    }

    /// Releases this node's share, because no local worker can run it, and drops its failure history. Returns
    /// the dispositions of results that no longer count.
    pub(crate) fn leave(&mut self) -> Vec<Verdict> {
        let has_open = self.granted > self.completed_count;
        let is_idle = self.pending_shards.in_flight() == 0 && self.batch.completed.is_empty();
        let Some(shared) = &mut self.shared else {
            return Vec::new();
        };
        if !has_open || !is_idle || self.is_ending || shared.asked.is_some() {
            return Vec::new();
        }
        let mut waiting = Vec::new();
        if let Some(checks) = &mut self.checks {
            waiting = checks.let_go(None);
            shared.checked.merge(checks.view());
            self.checks = Checks::new(
                shared.redundancy,
                &shared.known,
                shared.language,
                self.exclusions.verifiers,
            );
        }
        self.pending_shards =
            PendingShards::resumed(0, self.pending_shards.cursor(), RangeSetBlaze::new());
        self.granted = self.completed_count;
        self.is_leaving = true;
        waiting.iter().map(Verdict::stale).collect()
    }

    /// Handles the store ending the job, discarding this node's uncommitted work. Returns the verdicts that
    /// were waiting for it.
    pub(crate) fn end_by_store(
        &mut self,
        (completed, failed): (u64, u64),
        uncommitted: &mut Uncommitted,
    ) -> Vec<Verdict> {
        let mut verdicts = self.abandon(uncommitted).1;
        if let Some(checks) = &mut self.checks {
            let waiting = checks.let_go(None);
            verdicts.extend(waiting.iter().map(Verdict::stale));
        }
        self.shown.completed = completed;
        self.shown.failed = failed;
        if let Some(shared) = &mut self.shared {
            shared.elsewhere = RemoteState::default();
        }
        self.is_ending = true;
        verdicts
    }
}
