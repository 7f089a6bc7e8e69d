//! The votes on one shard, and their agreement or disagreement.

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::WorkerId;
use shared::wire::ShardResult;

use crate::candidates::PLENTY;
use crate::event::{DeviceIdentity, Network};
use crate::pending_shards::Holder;

/// Characters of a result that are kept to show how two differ.
const EXCERPT_CHARS: usize = 80;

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

/// Whether enough devices of one numeric class have voted, all differently.
pub(super) fn is_contradictory(vote_set: &[Vote]) -> bool {
    if vote_set.len() < WIDESPREAD - 1 {
        return false;
    }
    let digests: BTreeSet<_> = vote_set.iter().map(|vote| vote.digest).collect();
    let classes: BTreeSet<_> = vote_set.iter().map(|it| it.device.class).collect();
    digests.len() == vote_set.len() && classes.len() == 1
}

/// Number of devices that would be outvoted if `digest` won: dissenters in the same numeric class as one of
/// its voters.
pub(super) fn blamed(vote_set: &[Vote], digest: [u8; 16], class: u64) -> usize {
    let (right, wrong): (Vec<_>, Vec<_>) = vote_set.iter().partition(|it| it.digest == digest);
    let classes: BTreeSet<u64> = right.iter().map(|it| it.device.class).collect();
    let is_alike = |vote: &&&Vote| {
        let own = vote.device.class;
        own == class || classes.contains(&own)
    };
    wrong.iter().filter(is_alike).count()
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

/// Two differing results from devices of the same numeric class, if any.
pub(super) fn difference(vote_set: &[Vote]) -> Option<String> {
    if is_unanimous(vote_set) {
        return None;
    }
    let mut classes: BTreeMap<u64, &Vote> = BTreeMap::new();
    vote_set.iter().find_map(|vote| {
        let first = *classes.entry(vote.device.class).or_insert(vote);
        (first.digest != vote.digest).then(|| format!("{} and {}", first.excerpt, vote.excerpt))
    })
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
