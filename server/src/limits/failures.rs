//! Failed key and invite guesses, queued for other nodes so that an address's limit holds across the cluster.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// Maximum addresses per broadcast. Further ones count only at the node that saw them.
const MAX_BROADCAST: usize = 4_096;

/// The kind of secret that was guessed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Secret {
    Key,
    Link,
}

/// The number of failed guesses of one kind of secret from one address.
pub(crate) type Failed = (Secret, IpAddr, u64);

/// Failures not yet broadcast to other nodes.
#[derive(Debug, Default)]
pub(super) struct PendingFailures(BTreeMap<(Secret, IpAddr), u64>);

impl PendingFailures {
    pub(super) fn add(&mut self, secret: Secret, address: IpAddr) {
        if self.0.len() < MAX_BROADCAST || self.0.contains_key(&(secret, address)) {
            *self.0.entry((secret, address)).or_default() += 1;
        }
    }

    pub(super) fn take(&mut self) -> Vec<Failed> {
        let all = std::mem::take(&mut self.0).into_iter();
        all.map(|((secret, address), count)| (secret, address, count))
            .collect()
    }
}
