//! Detection of non-deterministic programs: too many devices disagree for one person to be the cause.

use std::collections::BTreeSet;

use super::vote_set::{Vote, WIDESPREAD};
use crate::event::{Network, Profile};

#[derive(Debug, Default)]
pub(super) struct Dissent {
    /// Devices that disagreed with the majority, and their networks; at most [`WIDESPREAD`] of each.
    devices: BTreeSet<Profile>,
    networks: BTreeSet<Network>,
    pub(super) is_widespread: bool,
}

impl Dissent {
    /// Records a shard whose votes differed.
    pub(super) fn note(&mut self, vote_set: &[Vote], is_right: impl Fn(&Vote) -> bool) {
        for vote in vote_set.iter().filter(|vote| !is_right(vote)) {
            note(&mut self.devices, vote.device.profile);
            note(&mut self.networks, vote.device.network);
        }
        let has_differed = |vote: &Vote| self.networks.contains(&vote.device.network);
        self.is_widespread |= self.devices.len() == WIDESPREAD
            && (self.networks.len() == WIDESPREAD || vote_set.iter().all(has_differed));
    }
}

fn note<T: Ord>(few: &mut BTreeSet<T>, member: T) {
    if few.len() < WIDESPREAD {
        few.insert(member);
    }
}
