//! Whether so many devices differ from the others that the program is to blame, and not one person.

use std::collections::BTreeSet;

use crate::event::{Network, Profile, Voter};

/// Devices that have to differ, in as many networks where answers came from so many.
pub(super) const WIDESPREAD: usize = 3;

/// Each set has [`WIDESPREAD`] members at most.
#[derive(Debug, Default)]
pub(super) struct Dissent {
    /// Whose answers were not what others agreed on, and where they are.
    devices: BTreeSet<Profile>,
    networks: BTreeSet<Network>,
    /// Of all whose answers were compared.
    heard: BTreeSet<Network>,
}

impl Dissent {
    /// An answer was compared with others.
    pub(super) fn note(&mut self, voter: Voter, differs: bool) {
        note(&mut self.heard, voter.network);
        if differs {
            note(&mut self.devices, voter.profile);
            note(&mut self.networks, voter.network);
        }
    }

    pub(super) fn is_widespread(&self) -> bool {
        self.devices.len() == WIDESPREAD && self.networks.len() == self.heard.len()
    }
}

fn note<T: Ord>(few: &mut BTreeSet<T>, member: T) {
    if few.len() < WIDESPREAD {
        few.insert(member);
    }
}
