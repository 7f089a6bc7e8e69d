//! *Excused* devices: those that were outvoted only by devices of other numeric classes.
//!
//! Their browser may be the cause, so they get no strike. But a liar can claim any class, so they leave the job like
//! every outvoted device. They are *recalled* only while the job cannot finish without them.

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::WorkerId;

use super::{Checks, Confirmed};
use crate::event::Profile;

/// The number of reviews in a row at which a job must lack devices, so that a short disconnection recalls nobody.
const REVIEWS_TO_RECALL: u32 = 3;

#[derive(Debug, Default)]
pub(super) struct Excused {
    /// The worker under which each device was outvoted.
    devices: BTreeMap<Profile, WorkerId>,
    short_reviews: u32,
    /// During a recall, the least number of other devices that the job has had.
    fewest_others: Option<usize>,
}

impl Excused {
    /// Adds a device. Returns whether it must leave the job.
    pub(super) fn add(&mut self, profile: Profile, worker: &WorkerId) -> bool {
        self.devices.insert(profile, worker.clone());
        self.fewest_others.is_none()
    }

    pub(super) fn remove(&mut self, profile: Profile) {
        self.devices.remove(&profile);
    }
}

impl Checks {
    /// Whether the job has excused devices that it may need. Verifiers can finish a job by themselves.
    pub(crate) fn has_excused(&self) -> bool {
        self.verifiers.is_none() && !self.excused.devices.is_empty()
    }

    /// Whether a recall would bring more devices into the job.
    pub(crate) fn may_recall(&self) -> bool {
        self.has_excused() && self.excused.fewest_others.is_none()
    }

    /// Starts a recall if the job `lacks_devices`, and ends it when another device has come. `available` are the devices
    /// that may be given the job. Returns the consequences of a change.
    pub(crate) fn review_excused(
        &mut self,
        lacks_devices: bool,
        available: &BTreeSet<Profile>,
    ) -> Option<Confirmed> {
        let Excused {
            devices,
            short_reviews,
            fewest_others,
        } = &mut self.excused;
        let is_other = |it: &&Profile| !devices.contains_key(it);
        let others = available.iter().filter(is_other).count();
        let mut follows = Confirmed::default();
        if let Some(fewest) = fewest_others.take() {
            if others <= fewest {
                *fewest_others = Some(others);
                return None;
            }
            for (profile, worker) in devices.clone() {
                self.expel(profile, worker, &mut follows);
            }
            return Some(follows);
        }
        *short_reviews = if lacks_devices { *short_reviews + 1 } else { 0 };
        if *short_reviews < REVIEWS_TO_RECALL {
            return None;
        }
        (*short_reviews, *fewest_others) = (0, Some(others));
        self.expelled.retain(|it| !devices.contains_key(it));
        follows.cleared.extend(devices.values().cloned());
        // An alias of a device that stays expelled is refused again at its next result.
        follows.cleared.extend(std::mem::take(&mut self.aliases));
        Some(follows)
    }
}
