//! Fair quotas per API key for limited resources: streams, job memory and disk space.
//!
//! A key may use seven eighths of what the other keys leave. So no key is held to a fixed share while there is plenty,
//! no key can take the last of a resource, and nothing needs configuring. A sole key may use everything.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// If there are other keys, a key must leave 1/`PARTS` of the amount available to it free.
const PARTS: u64 = 8;

/// A key's claim on a shared resource. The default is `CLIENT_API_KEY` as the only key.
#[derive(Debug, Clone, Default)]
pub struct Claim {
    /// Identifies the key; empty for `CLIENT_API_KEY`.
    pub key: String,
    /// Whether other keys may compete for the resource.
    pub is_contended: bool,
}

impl Claim {
    /// Returns this key's quota, given the amount `left` that other keys do not use.
    pub const fn most_of(&self, left: u64) -> u64 {
        match self.is_contended {
            true => left - left.div_ceil(PARTS),
            false => left,
        }
    }
}

/// An exceeded quota.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QuotaError {
    /// The resource as a whole is exhausted.
    All,
    /// The key has used its fair share; the rest is reserved for other keys.
    Share,
}

/// A counted resource that all keys share fairly.
#[derive(Debug)]
pub struct FairQuota {
    max: usize,
    /// One semaphore per key that holds units. Each starts at `max`, so its missing permits are the key's usage.
    keys: Mutex<HashMap<String, Arc<Semaphore>>>,
}

impl FairQuota {
    pub fn new(max: usize) -> Self {
        Self {
            max,
            keys: Mutex::default(),
        }
    }

    /// Reserves `count` units until the result is dropped.
    pub fn take(&self, claim: &Claim, count: u32) -> Result<OwnedSemaphorePermit, QuotaError> {
        let mut keys = self.keys.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut own, mut left) = (0, self.max as u64);
        keys.retain(|key, permits| {
            let held = (self.max - permits.available_permits()) as u64;
            match *key == claim.key {
                true => own = held,
                false => left -= held,
            }
            held > 0
        });
        let wanted = own + u64::from(count);
        if wanted > left {
            return Err(QuotaError::All);
        }
        if wanted > claim.most_of(left) {
            return Err(QuotaError::Share);
        }
        let permits = keys.entry(claim.key.clone());
        let permits = permits.or_insert_with(|| Arc::new(Semaphore::new(self.max)));
        let taken = Arc::clone(permits).try_acquire_many_owned(count);
        taken.map_err(|_| QuotaError::All)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rival(key: &str) -> Claim {
        Claim {
            key: key.into(),
            is_contended: true,
        }
    }

    #[test]
    fn each_key_leaves_an_eighth_of_what_the_others_leave() {
        let shares = FairQuota::new(1024);
        let all_of = |key| {
            let taken = std::iter::from_fn(|| shares.take(&rival(key), 1).ok());
            taken.collect::<Vec<_>>()
        };
        let [ada, ben, eve] = ["ada", "ben", "eve"].map(all_of);
        assert_eq!([ada.len(), ben.len(), eve.len()], [896, 112, 14]);
        assert_eq!(
            shares.take(&rival("ada"), 1).unwrap_err(),
            QuotaError::Share
        );
        assert_eq!(shares.take(&rival("new"), 3).unwrap_err(), QuotaError::All);
        drop((ada, eve));
        assert_eq!(all_of("ben").len(), 896 - 112);
        assert_eq!(
            shares.keys.lock().unwrap().len(),
            1,
            "keys without units are removed"
        );
    }

    #[test]
    fn sole_key_may_use_whole_quota() {
        let shares = FairQuota::new(1024);
        let _all = shares.take(&Claim::default(), 1024).unwrap();
        assert_eq!(
            shares.take(&Claim::default(), 1).unwrap_err(),
            QuotaError::All
        );
    }
}
