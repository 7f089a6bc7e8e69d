//! Cache of the code and args that assignments need, and the list of those still to fetch.

use std::collections::BTreeMap;

use super::types::Action;
use crate::envelope::Contents;
use crate::ids::Digest32;
use crate::time::Millis;
use crate::wire::RejectionReason;

/// Cache size for contents that are not currently needed, in bytes.
pub(super) const KEEP_BYTES: usize = 4 * 1024 * 1024;
/// Cache size for files that are not currently needed, in bytes: every shard may read the same model.
pub(super) const KEEP_FILE_BYTES: u64 = 256 * 1024 * 1024;
/// Number of eviction candidates, of which the smallest file is evicted.
const EVICTION_CHOICES: usize = 8;
/// After a file that takes this much of the cache, only this many are fetched at a time. Files that share a link all
/// arrive at its end, so nothing would be computed or uploaded meanwhile.
const LARGE_FILE_BYTES: u64 = 1 << 20;
const MAX_LARGE_FETCHES: usize = 2;
/// Maximum fetch attempts per content.
const MAX_TRIES: u32 = 4;
/// Initial retry backoff, doubled each time, in milliseconds.
const RETRY_MS: u64 = 500;

#[derive(Debug, Clone, Copy)]
struct Wanted {
    is_file: bool,
    tries: u32,
    /// `None` while a fetch is under way.
    fetch_at: Option<Millis>,
}

#[derive(Debug, Default)]
pub(super) struct ContentCache {
    known: Contents,
    /// The size of each fetched file. The driver holds the bytes.
    files: BTreeMap<Digest32, u64>,
    wanted: BTreeMap<Digest32, Wanted>,
    is_last_file_large: bool,
}

impl ContentCache {
    pub(super) const fn known(&self) -> &Contents {
        &self.known
    }

    /// Stores the contents that were inlined in an assignment.
    pub(super) fn offer(&mut self, texts: &[String]) {
        for text in texts {
            let hash = self.known.insert(text);
            self.wanted.remove(&hash);
        }
    }

    pub(super) fn want(&mut self, hashes: impl Iterator<Item = Digest32>, now: Millis) {
        for hash in hashes {
            if self.known.get(hash).is_none() {
                self.want_one(hash, false, now);
            }
        }
    }

    /// Schedules downloads of the missing files, given in order of need. If the cache is full, only the first is
    /// scheduled.
    pub(super) fn want_files(&mut self, hashes: &[Digest32], now: Millis) {
        let most = match (self.has_capacity(), self.is_last_file_large) {
            (true, false) => hashes.len(),
            (true, true) => MAX_LARGE_FETCHES,
            (false, _) => 1,
        };
        let missing = hashes.iter().filter(|hash| !self.has_file(**hash));
        let missing: Vec<Digest32> = missing.take(most).copied().collect();
        for hash in missing {
            self.want_one(hash, true, now);
        }
    }

    fn has_capacity(&self) -> bool {
        self.files.values().sum::<u64>() <= KEEP_FILE_BYTES
    }

    fn want_one(&mut self, hash: Digest32, is_file: bool, now: Millis) {
        self.wanted.entry(hash).or_insert(Wanted {
            is_file,
            tries: 0,
            fetch_at: Some(now),
        });
    }

    pub(super) fn wants_files(&self) -> bool {
        self.wanted.values().any(|wanted| wanted.is_file)
    }

    pub(super) fn give_up(&mut self, hash: Digest32) {
        self.wanted.remove(&hash);
    }

    pub(super) fn has_file(&self, hash: Digest32) -> bool {
        self.files.contains_key(&hash)
    }

    /// Evicts and returns one unneeded file if the cache is over its size limit.
    pub(super) fn surplus_file(
        &mut self,
        is_needed: impl Fn(Digest32) -> bool,
    ) -> Option<Digest32> {
        if self.has_capacity() {
            return None;
        }
        // A runtime or a model is read again by the next job, and an item's small file is not.
        let unneeded = self.files.iter().filter(|(hash, _)| !is_needed(**hash));
        let surplus = *unneeded
            .take(EVICTION_CHOICES)
            .min_by_key(|(_, bytes)| **bytes)?
            .0;
        self.files.remove(&surplus);
        Some(surplus)
    }

    pub(super) fn due_fetches(&mut self, now: Millis, is_joined: bool) -> Vec<Action> {
        let due = |wanted: &Wanted| is_joined && wanted.fetch_at.is_some_and(|at| at <= now);
        let mut hashes = Vec::new();
        for (&hash, wanted) in self.wanted.iter_mut().filter(|(_, wanted)| due(wanted)) {
            wanted.fetch_at = None;
            wanted.tries += 1;
            hashes.push(if wanted.is_file {
                Action::FetchFile(hash)
            } else {
                Action::Fetch(hash)
            });
        }
        hashes
    }

    /// Records the outcome of a fetch. Returns a reason if the content is wrong or the retries are exhausted.
    pub(super) fn fetched(
        &mut self,
        hash: Digest32,
        text: Option<&str>,
        now: Millis,
    ) -> Option<RejectionReason> {
        self.wanted.get(&hash)?;
        match text {
            Some(text) if Digest32::of(text.as_bytes()) == hash => {
                self.known.insert(text);
                self.wanted.remove(&hash);
                None
            }
            Some(_) => {
                self.wanted.remove(&hash);
                Some(RejectionReason::WrongContent)
            }
            None => self.missed(hash, now),
        }
    }

    /// Works like [`ContentCache::fetched`], for a file whose hash the driver has verified.
    pub(super) fn fetched_file(
        &mut self,
        hash: Digest32,
        bytes: Option<u64>,
        now: Millis,
    ) -> Option<RejectionReason> {
        let Some(bytes) = bytes else {
            return self.missed(hash, now);
        };
        self.files.insert(hash, bytes);
        self.is_last_file_large = bytes >= LARGE_FILE_BYTES;
        self.wanted.remove(&hash);
        None
    }

    fn missed(&mut self, hash: Digest32, now: Millis) -> Option<RejectionReason> {
        let wanted = self.wanted.get_mut(&hash)?;
        if wanted.tries < MAX_TRIES {
            wanted.fetch_at = Some(now.plus(RETRY_MS << (wanted.tries - 1)));
            return None;
        }
        self.wanted.remove(&hash);
        Some(RejectionReason::ContentUnavailable)
    }

    pub(super) fn next_retry(&self) -> Option<Millis> {
        self.wanted
            .values()
            .filter_map(|wanted| wanted.fetch_at)
            .min()
    }

    pub(super) fn shrink(&mut self, is_needed: impl Fn(Digest32) -> bool) {
        if self.known.bytes() > KEEP_BYTES {
            self.known.retain(&is_needed);
        }
        self.wanted.retain(|hash, _| is_needed(*hash));
    }
}
