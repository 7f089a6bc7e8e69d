//! Per-address rate limits: requests, wrong keys and guessed invite links.
//!
//! An attempt limit is checked before anything is compared, so a rejection reveals nothing about the guess. Loopback is
//! exempt: it is this machine, or a proxy that was not configured.

use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::failures::{Failed, PendingFailures, Secret};
use super::windows::{FixedWindows, RateLimit, RateLimitState, Reservation};
use crate::net::address::AddressBlock;

/// Wrong keys per address and minute. Typos stay far below this, and brute force would outlast the universe.
const WRONG_KEYS: RateLimit = RateLimit {
    max: 30,
    window: Duration::from_secs(60),
};
/// Invalid invite links per address and minute. In a class of forty, most mistype one once. The shortest configurable
/// codes have four characters, which gives 923,521 codes.
const DEAD_LINKS: RateLimit = RateLimit {
    max: 120,
    window: Duration::from_secs(60),
};
/// Multiplier for content and file requests: workers fetch more often than clients call, many share an address, and a
/// client uploads a directory file by file.
const CONTENT_FACTOR: u64 = 10;

/// Multiplier for `POST /api/calls`, which a loop sends for every call, and for the reports of scripts.
const CALLS_FACTOR: u64 = 50;

/// All per-address request limits.
#[derive(Debug)]
pub(crate) struct Limits {
    api_prefix: String,
    /// Path prefixes of content and file requests, which have their own limit.
    content_prefixes: [String; 2],
    calls_paths: [String; 2],
    api: FixedWindows,
    calls: FixedWindows,
    contents: FixedWindows,
    wrong_keys: FixedWindows,
    dead_links: FixedWindows,
    pending_failures: Mutex<PendingFailures>,
}

/// An exceeded rate limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Exceeded {
    /// Delay before a retry.
    pub retry_after: Duration,
}

/// An address's rate limit state after a request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Counted {
    pub limit: RateLimit,
    pub state: RateLimitState,
    /// The request exceeded the limit.
    pub is_over: bool,
}

impl Limits {
    /// Creates the limits. `base_path` must be in lower case.
    pub(crate) fn new(base_path: &str, api: RateLimit) -> Self {
        let contents = RateLimit {
            max: api.max.saturating_mul(CONTENT_FACTOR),
            ..api
        };
        Self {
            api_prefix: format!("{base_path}/api/"),
            content_prefixes: ["content", "files"].map(|it| format!("{base_path}/api/{it}/")),
            calls_paths: ["calls", "sessions"].map(|it| format!("{base_path}/api/{it}")),
            calls: FixedWindows::new(RateLimit {
                max: api.max.saturating_mul(CALLS_FACTOR),
                ..api
            }),
            api: FixedWindows::new(api),
            contents: FixedWindows::new(contents),
            wrong_keys: FixedWindows::new(WRONG_KEYS),
            dead_links: FixedWindows::new(DEAD_LINKS),
            pending_failures: Mutex::default(),
        }
    }

    /// Counts a request for a path; `None` for one that has no limit.
    pub(crate) fn count(&self, address: IpAddr, path: &str) -> Option<Counted> {
        let windows = self.of_path(path)?;
        let (state, is_over) = match counted(address) {
            Some(block) => windows.count(block, Instant::now()),
            None => (windows.fresh(), false),
        };
        Some(Counted {
            limit: windows.limit(),
            state,
            is_over,
        })
    }

    fn of_path(&self, path: &str) -> Option<&FixedWindows> {
        let is_content = |prefix: &String| path.starts_with(prefix);
        if self.content_prefixes.iter().any(is_content) {
            Some(&self.contents)
        } else if self.calls_paths.iter().any(|it| it == path) {
            Some(&self.calls)
        } else if path.starts_with(&self.api_prefix) {
            Some(&self.api)
        } else {
            None
        }
    }

    /// Begins a key attempt; call it before checking the key. Fails after too many wrong keys.
    pub(crate) fn attempt_key(&self, address: IpAddr) -> Result<Attempt<'_>, Exceeded> {
        Attempt::begin(self, Secret::Key, address)
    }

    /// Begins an invite link attempt; call it before the lookup. Fails after too many invalid links.
    pub(crate) fn attempt_link(&self, address: IpAddr) -> Result<Attempt<'_>, Exceeded> {
        Attempt::begin(self, Secret::Link, address)
    }

    /// Takes the failed attempts since the last call.
    pub(crate) fn take_failed(&self) -> Vec<Failed> {
        self.pending_failures().take()
    }

    /// Counts attempts that have failed at another node.
    pub(crate) fn count_failed(&self, failed: &[Failed]) {
        for (secret, address, count) in failed {
            let block = AddressBlock::of(*address);
            self.failures(*secret).add(block, *count, Instant::now());
        }
    }

    const fn failures(&self, secret: Secret) -> &FixedWindows {
        match secret {
            Secret::Key => &self.wrong_keys,
            Secret::Link => &self.dead_links,
        }
    }

    fn pending_failures(&self) -> MutexGuard<'_, PendingFailures> {
        self.pending_failures
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

/// An attempt to use a secret. It counts as failed until forgiven, so concurrent attempts cannot exceed the failure
/// limit.
#[derive(Debug)]
pub(crate) struct Attempt<'l> {
    limits: &'l Limits,
    secret: Secret,
    /// `None` for an address that is exempt.
    reservation: Option<Reservation>,
}

impl<'l> Attempt<'l> {
    fn begin(limits: &'l Limits, secret: Secret, address: IpAddr) -> Result<Self, Exceeded> {
        let reserve = |block| limits.failures(secret).reserve(block, Instant::now());
        let reserved = counted(address).map(reserve).transpose();
        let reservation = reserved.map_err(|retry_after| Exceeded { retry_after })?;
        Ok(Self {
            limits,
            secret,
            reservation,
        })
    }

    /// Marks the attempt as successful.
    pub(crate) fn forgive(mut self) {
        if let Some(reservation) = self.reservation.take() {
            self.limits.failures(self.secret).give_back(reservation);
        }
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        if let Some(reservation) = self.reservation {
            let address = reservation.block.first();
            self.limits.pending_failures().add(self.secret, address);
        }
    }
}

/// Returns the block that an address's requests count against, or `None` if it is exempt.
fn counted(address: IpAddr) -> Option<AddressBlock> {
    (!address.is_loopback()).then(|| AddressBlock::of(address))
}
