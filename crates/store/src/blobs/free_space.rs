//! The free space of the blob store's disk, and whether waiting for more is worthwhile.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use http_api::DISK_RESERVE_BYTES;

/// Clients wait for space only if the disk had it this recently. Running jobs free space as their results are read, but
/// a disk that stays full needs a person.
const MAX_WAIT: Duration = Duration::from_secs(600);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);

/// A disk without the space for a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskShortage {
    pub free_bytes: u64,
    /// Whether the write would have fitted within the last ten minutes.
    pub may_pass: bool,
}

#[derive(Debug)]
pub(super) struct FreeSpace {
    directory: PathBuf,
    recent: Mutex<Peaks>,
}

impl FreeSpace {
    pub(super) fn of(directory: &Path) -> Self {
        Self {
            directory: directory.to_owned(),
            recent: Mutex::default(),
        }
    }

    /// Returns the bytes that are available to unprivileged users, or `u64::MAX` if that is unknown.
    pub(super) fn bytes(&self) -> u64 {
        self.measure().0
    }

    /// Checks that writing `bytes` leaves the reserve free.
    pub(super) fn check(&self, bytes: u64) -> Result<(), DiskShortage> {
        let needed = bytes.saturating_add(DISK_RESERVE_BYTES);
        let (free_bytes, peak) = self.measure();
        match free_bytes >= needed {
            true => Ok(()),
            false => Err(DiskShortage {
                free_bytes,
                may_pass: peak >= needed,
            }),
        }
    }

    /// Returns the free bytes, and their recent maximum.
    fn measure(&self) -> (u64, u64) {
        let free = fs4::available_space(&self.directory).unwrap_or(u64::MAX);
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        (free, recent.add(Instant::now(), free))
    }
}

/// The most free bytes in each [`SAMPLE_INTERVAL`] of the last [`MAX_WAIT`], oldest first.
#[derive(Debug, Default)]
struct Peaks(VecDeque<(Instant, u64)>);

impl Peaks {
    /// Records a measurement, and returns the maximum of all.
    fn add(&mut self, now: Instant, free: u64) -> u64 {
        self.0.retain(|(at, _)| now - *at < MAX_WAIT);
        match self.0.back_mut() {
            Some((at, peak)) if now - *at < SAMPLE_INTERVAL => *peak = free.max(*peak),
            _ => self.0.push_back((now, free)),
        }
        self.0.iter().map(|(_, peak)| *peak).fold(free, u64::max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn former_space_counts_for_ten_minutes() {
        let (start, mut peaks) = (Instant::now(), Peaks::default());
        let mut add = |seconds, free| peaks.add(start + Duration::from_secs(seconds), free);
        assert_eq!(add(0, 5), 5);
        assert_eq!(add(1, 9), 9);
        assert_eq!(add(300, 4), 9);
        assert_eq!(add(599, 1), 9);
        assert_eq!(add(600, 1), 4);
        assert_eq!(add(900, 1), 1);
    }
}
