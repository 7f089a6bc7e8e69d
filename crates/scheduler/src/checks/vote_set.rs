//! The votes on one shard, and their agreement or disagreement.

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::WorkerId;
use shared::wire::ShardResult;

use crate::candidates::PLENTY;
use crate::event::{DeviceIdentity, Network};
use crate::pending_shards::Holder;

/// Characters of a result that are kept to show how two differ.
pub(super) const EXCERPT_CHARS: usize = 80;

#[derive(Debug)]
pub(super) struct Vote {
    pub(super) worker: WorkerId,
    pub(super) device: DeviceIdentity,
    /// The holder that keeps the result until its disposition.
    pub(super) keeper: Option<Holder>,
    pub(super) digest: [u8; 16],
    pub(super) excerpt: String,
    /// Position among all results of the job.
    pub(super) position: u64,
    pub(super) run_us: u64,
    /// The device was trusted and could not know that this result would be checked, so confirming it also accepts the
    /// device's earlier waiting results.
    pub(super) is_sample: bool,
    /// Cast on another node, which alone knows the device's reputation.
    pub(super) is_foreign: bool,
}

/// Whether enough devices of one numeric class have voted, all differently. If other classes counted, a single liar
/// beside two honest engines could make the program look non-deterministic.
pub(super) fn is_contradictory(vote_set: &[Vote]) -> bool {
    if vote_set.len() < WIDESPREAD - 1 {
        return false;
    }
    let digests: BTreeSet<_> = vote_set.iter().map(|vote| vote.digest).collect();
    let is_alike = |pair: &[Vote]| pair[0].device.is_like(pair[1].device);
    digests.len() == vote_set.len() && vote_set.windows(2).all(is_alike)
}

/// Whether voting ends with this vote: too many results differ, or no voter may be left.
pub(super) fn is_exhausted(
    vote_set: &[Vote],
    last: &Vote,
    needed: usize,
    has_others: impl FnOnce() -> bool,
) -> bool {
    let vote_count = vote_set.len() + 1;
    if vote_count <= 2 * needed {
        return false;
    }
    let mut equal: BTreeMap<[u8; 16], (usize, BTreeSet<Network>)> = BTreeMap::new();
    for vote in vote_set.iter().chain([last]) {
        let (votes, networks) = equal.entry(vote.digest).or_default();
        *votes += 1;
        networks.insert(vote.device.network);
    }
    // If voting ends now, the last result counts. So the limit is doubled if another result has at least as many votes
    // from more networks, and more devices can be asked.
    let (own, from) = &equal[&last.digest];
    let mut all = equal.values();
    let is_outweighed =
        all.any(|(votes, networks)| *votes >= needed.max(*own) && networks.len() > from.len());
    let most = (needed + PLENTY) << usize::from(is_outweighed && has_others());
    vote_count > most || equal.values().all(|(votes, _)| *votes < needed)
}

/// Whether all votes match.
pub(super) fn is_unanimous(vote_set: &[Vote]) -> bool {
    vote_set
        .windows(2)
        .all(|pair| pair[0].digest == pair[1].digest)
}

/// Whether two devices of the same numeric class have voted differently.
pub(super) fn differs_within_class(vote_set: &[Vote]) -> bool {
    let contradicts = |a: &Vote, b: &Vote| a.digest != b.digest && a.device.is_like(b.device);
    let mut votes = vote_set.iter();
    votes.any(|vote| vote_set.iter().any(|it| contradicts(it, vote)))
}

pub(super) fn excerpt(result: &ShardResult) -> String {
    let value = result.value.as_deref().unwrap_or("undefined");
    match value.char_indices().nth(EXCERPT_CHARS) {
        Some((end, _)) => format!("{}…", &value[..end]),
        None => value.to_owned(),
    }
}

/// Number of devices that must disagree, on as many networks or on all those of the last comparison.
pub(super) const WIDESPREAD: usize = 3;
