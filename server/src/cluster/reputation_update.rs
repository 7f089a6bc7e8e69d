//! Wire format of the reputation changes that nodes send each other.

use scheduler::{Profile, Reputation, Strikes, TrustEvidence, TrustScope};
use serde::{Deserialize, Serialize};
use shared::ids::WorkerId;
use shared::language::Language;

/// Reputation changes as sent to other nodes. Devices are identified by their 16 bytes.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ReputationUpdate {
    /// Device, numeric class, language, number of results, and their work in microseconds.
    proofs: Vec<([u8; 16], u64, Language, u32, u64)>,
    /// Device; strikes, results confirmed since, and the worker id under which it was outvoted.
    strikes: Vec<([u8; 16], u32, u32, Option<WorkerId>)>,
}

impl From<Reputation> for ReputationUpdate {
    fn from(known: Reputation) -> Self {
        let proofs = known.proofs.into_iter().map(|(skill, proof)| {
            let device = skill.profile.0.to_le_bytes();
            (
                device,
                skill.class,
                skill.language,
                proof.results,
                proof.work_us,
            )
        });
        let strikes = known.strikes.into_iter();
        let strikes =
            strikes.map(|(device, it)| (device.0.to_le_bytes(), it.count, it.confirmed, it.worker));
        Self {
            proofs: proofs.collect(),
            strikes: strikes.collect(),
        }
    }
}

impl From<ReputationUpdate> for Reputation {
    fn from(reputation: ReputationUpdate) -> Self {
        let profile = |device| Profile(u128::from_le_bytes(device));
        let proofs =
            reputation
                .proofs
                .into_iter()
                .map(|(device, class, language, results, work_us)| {
                    let profile = profile(device);
                    (
                        TrustScope {
                            profile,
                            class,
                            language,
                        },
                        TrustEvidence { results, work_us },
                    )
                });
        let strikes = reputation
            .strikes
            .into_iter()
            .map(|(device, count, confirmed, worker)| {
                (
                    profile(device),
                    Strikes {
                        count,
                        confirmed,
                        worker,
                    },
                )
            });
        Self {
            proofs: proofs.collect(),
            strikes: strikes.collect(),
        }
    }
}
