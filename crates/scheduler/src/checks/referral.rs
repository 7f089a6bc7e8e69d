//! Referral of a shard and its votes to other nodes when no local device can confirm them.

use shared::ids::WorkerId;
use shared::wire;

use super::{Checks, Vote};
use crate::event::{DeviceIdentity, Network, Profile};
use crate::pending_shards::Holder;

/// The stored form of a vote: worker, profile, network, class, digest, excerpt and run time. Nodes of
/// different releases read it.
type Stored = (WorkerId, u128, u128, u64, [u8; 16], String, u64);

/// The votes of a shard that is referred to other nodes.
#[derive(Debug)]
pub(crate) struct Referred {
    pub(crate) vote_set: Vec<u8>,
    /// Whether one of the votes was cast on this node.
    pub(crate) has_own: bool,
    /// Holders that await a disposition.
    pub(crate) waiting: Vec<Holder>,
}

impl Checks {
    /// Removes the votes of a shard for referral.
    pub(crate) fn refer(&mut self, shard: u64) -> Referred {
        let votes = self.shard_votes.get(&shard).map_or(&[][..], Vec::as_slice);
        let stored = votes.iter().map(|it| -> Stored {
            let DeviceIdentity {
                profile,
                network,
                class,
                ..
            } = it.device;
            let (worker, excerpt) = (it.worker.clone(), it.excerpt.clone());
            (
                worker, profile.0, network.0, class, it.digest, excerpt, it.run_us,
            )
        });
        Referred {
            vote_set: wire::encode(&stored.collect::<Vec<_>>()),
            has_own: votes.iter().any(|it| !it.is_foreign),
            waiting: self.forget(shard),
        }
    }

    /// Adopts votes that [`Checks::refer`] produced on another node. Returns the voters, or none if the votes
    /// are unusable.
    pub(crate) fn take_over(&mut self, shard: u64, vote_set: &[u8]) -> Vec<DeviceIdentity> {
        let stored: Vec<Stored> = wire::decode(vote_set, usize::MAX).unwrap_or_default();
        if stored.is_empty() || self.shown.is_unrepeatable {
            return Vec::new();
        }
        let vote = |(worker, profile, network, class, digest, excerpt, run_us)| Vote {
            worker,
            device: DeviceIdentity {
                profile: Profile(profile),
                network: Network(network),
                class,
                group: None,
                browser: None,
            },
            keeper: None,
            digest,
            excerpt,
            position: 0,
            run_us,
            is_sample: false,
            is_foreign: true,
        };
        let votes: Vec<Vote> = stored.into_iter().map(vote).collect();
        let devices = votes.iter().map(|it| it.device).collect();
        self.keep_undecided(shard, votes);
        devices
    }
}
