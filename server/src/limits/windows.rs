//! Fixed-window rate limiter. An address's window starts with its first request.
//!
//! Memory is bounded: once the table is full, further addresses are counted by subnet. A peer with many addresses can
//! thus lock out its neighbours, but hardly anyone else.

// The windows are fixed, not sliding, because the `RateLimit` headers promise that.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::net::address::AddressBlock;

/// Addresses tracked individually; about 4 MiB.
const MAX_BLOCKS: usize = 65_536;
/// Windows for the subnets of all other addresses. Which subnets share one is unpredictable.
const SHARED_WINDOWS: usize = 4_096;

/// A maximum count per time window.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RateLimit {
    /// The maximum count, at least 1.
    pub max: u64,
    pub window: Duration,
}

/// An address's state in its current window.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RateLimitState {
    /// Remaining allowance in this window.
    pub remaining: u64,
    /// Time until the window ends.
    pub reset: Duration,
}

/// A rate limit that is applied to each address separately.
#[derive(Debug)]
pub(crate) struct FixedWindows {
    limit: RateLimit,
    table: Mutex<Table>,
}

/// One counted event, which can still be given back.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reservation {
    pub(super) block: AddressBlock,
    /// Start of the window in which the event was counted.
    began: Instant,
}

#[derive(Debug)]
struct Table {
    windows: HashMap<AddressBlock, Window>,
    /// Windows by subnet, for addresses that did not fit in the table.
    shared: Box<[Option<Window>]>,
    /// Randomly seeded, so that peers cannot predict which subnets share a window.
    hasher: RandomState,
    /// The next time to sweep expired windows.
    next_sweep: Option<Instant>,
}

#[derive(Debug, Clone, Copy)]
struct Window {
    began: Instant,
    count: u64,
}

impl FixedWindows {
    pub(crate) fn new(limit: RateLimit) -> Self {
        Self {
            limit,
            table: Mutex::new(Table::new()),
        }
    }

    pub(crate) const fn limit(&self) -> RateLimit {
        self.limit
    }

    /// Returns the state of an address without any requests.
    pub(crate) const fn fresh(&self) -> RateLimitState {
        RateLimitState {
            remaining: self.limit.max,
            reset: self.limit.window,
        }
    }

    /// Counts one event. Returns the address's state, and whether it exceeded the limit.
    pub(crate) fn count(&self, block: AddressBlock, now: Instant) -> (RateLimitState, bool) {
        let mut table = self.lock();
        let window = table.window(block, now, self.limit.window);
        window.count = window.count.saturating_add(1);
        (self.of(*window, now), window.count > self.limit.max)
    }

    /// Counts events from another node.
    pub(crate) fn add(&self, block: AddressBlock, count: u64, now: Instant) {
        let mut table = self.lock();
        let window = table.window(block, now, self.limit.window);
        window.count = window.count.saturating_add(count);
    }

    /// Counts an event that can be given back. At the limit, the error is the time until the address may retry.
    pub(crate) fn reserve(
        &self,
        block: AddressBlock,
        now: Instant,
    ) -> Result<Reservation, Duration> {
        let mut table = self.lock();
        let window = table.window(block, now, self.limit.window);
        if window.count >= self.limit.max {
            return Err(self.of(*window, now).reset);
        }
        window.count += 1;
        let began = window.began;
        Ok(Reservation { block, began })
    }

    /// Uncounts an event, unless its window has ended.
    pub(crate) fn give_back(&self, reservation: Reservation) {
        self.lock().give_back(reservation);
    }

    fn of(&self, window: Window, now: Instant) -> RateLimitState {
        let elapsed = now.saturating_duration_since(window.began);
        RateLimitState {
            remaining: self.limit.max.saturating_sub(window.count),
            reset: self.limit.window.saturating_sub(elapsed),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Window {
    fn is_live(&self, now: Instant, length: Duration) -> bool {
        now.saturating_duration_since(self.began) < length
    }
}

impl Table {
    fn new() -> Self {
        Self {
            windows: HashMap::new(),
            shared: vec![None; SHARED_WINDOWS].into(),
            hasher: RandomState::new(),
            next_sweep: None,
        }
    }

    fn is_full(&self) -> bool {
        self.windows.len() >= MAX_BLOCKS
    }

    /// Returns the current window of an address, starting one if necessary.
    fn window(&mut self, block: AddressBlock, now: Instant, length: Duration) -> &mut Window {
        let fresh = Window {
            began: now,
            count: 0,
        };
        if self.is_full() && !self.windows.contains_key(&block) {
            self.sweep(now, length);
        }
        let window = if self.is_full() && !self.windows.contains_key(&block) {
            self.shared_window(block).get_or_insert(fresh)
        } else {
            self.windows.entry(block).or_insert(fresh)
        };
        if !window.is_live(now, length) {
            *window = fresh;
        }
        window
    }

    /// Returns the overflow window of an address's subnet.
    fn shared_window(&mut self, block: AddressBlock) -> &mut Option<Window> {
        let hash = self.hasher.hash_one(block.neighbourhood());
        let index = (hash % SHARED_WINDOWS as u64) as usize;
        &mut self.shared[index]
    }

    fn give_back(&mut self, Reservation { block, began }: Reservation) {
        let window = match self.windows.get_mut(&block) {
            Some(window) => Some(window),
            None => self.shared_window(block).as_mut(),
        };
        let Some(window) = window.filter(|window| window.began == began) else {
            return;
        };
        window.count = window.count.saturating_sub(1);
        if window.count == 0 {
            self.windows.remove(&block);
        }
    }

    /// Removes expired windows, at most 16 times per window length, so that a full table is not scanned for every new
    /// address.
    fn sweep(&mut self, now: Instant, length: Duration) {
        if self.next_sweep.is_none_or(|due| now >= due) {
            self.windows.retain(|_, window| window.is_live(now, length));
            self.next_sweep = Some(now + length / 16);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

    use super::*;

    const WINDOW: Duration = Duration::from_secs(60);

    fn windows(max: u64) -> FixedWindows {
        FixedWindows::new(RateLimit {
            max,
            window: WINDOW,
        })
    }

    fn block(number: u32) -> AddressBlock {
        AddressBlock::of(IpAddr::V4(Ipv4Addr::from_bits(number)))
    }

    #[test]
    fn address_is_limited_until_its_window_ends() {
        let (windows, start) = (windows(2), Instant::now());
        let at = |sec| start + Duration::from_secs(sec);
        let state = |remaining, sec| RateLimitState {
            remaining,
            reset: Duration::from_secs(sec),
        };
        assert_eq!(windows.count(block(1), at(0)), (state(1, 60), false));
        assert_eq!(windows.count(block(1), at(10)), (state(0, 50), false));
        assert_eq!(windows.count(block(1), at(59)), (state(0, 1), true));
        assert_eq!(windows.count(block(2), at(59)), (state(1, 60), false));
        assert_eq!(windows.count(block(1), at(60)), (state(1, 60), false));
    }

    #[test]
    fn reservation_counts_until_given_back() {
        let (windows, start) = (windows(2), Instant::now());
        let reserve = |sec| windows.reserve(block(1), start + Duration::from_secs(sec));
        let (first, second) = (reserve(0).unwrap(), reserve(1).unwrap());
        assert_eq!(reserve(20).unwrap_err(), Duration::from_secs(40));
        windows.give_back(first);
        assert!(reserve(20).is_ok());
        assert!(reserve(20).is_err(), "no more than was given back");
        let next = reserve(60).unwrap();
        windows.give_back(second);
        assert!(reserve(60).is_ok());
        assert!(reserve(60).is_err(), "an expired reservation frees nothing");
        windows.give_back(next);
        assert!(reserve(60).is_ok());
    }

    #[test]
    fn window_is_removed_when_its_count_returns_to_zero() {
        let (windows, now) = (windows(1), Instant::now());
        windows.give_back(windows.reserve(block(1), now).unwrap());
        assert!(windows.lock().windows.is_empty());
    }

    /// Returns the /64 with this number inside one fixed /48.
    fn of_one_site(number: usize) -> AddressBlock {
        let site: u128 = 0x2001_0db8_0001 << 80;
        AddressBlock::of(Ipv6Addr::from_bits(site | (number as u128) << 64).into())
    }

    /// Creates a limiter whose table one /48 has filled to overflowing.
    fn filled(max: u64, now: Instant) -> FixedWindows {
        let windows = windows(max);
        windows.count(block(1), now);
        for number in 0..MAX_BLOCKS {
            windows.count(of_one_site(number), now);
        }
        windows
    }

    #[test]
    fn full_table_limits_new_addresses_by_subnet() {
        let now = Instant::now();
        let windows = filled(2, now);
        let last = of_one_site(MAX_BLOCKS - 1);
        assert!(!windows.count(last, now).1);
        assert!(windows.count(last, now).1);
        assert_eq!(windows.lock().windows.len(), MAX_BLOCKS);
        assert!(
            !windows.count(block(1), now).1,
            "tracked addresses keep their own window"
        );

        let later = now + WINDOW;
        assert!(!windows.count(last, later).1);
        assert_eq!(windows.lock().windows.len(), 1, "expired windows are swept");
    }

    #[test]
    fn full_table_rarely_limits_other_subnets() {
        let now = Instant::now();
        let windows = filled(2, now);
        let last = of_one_site(MAX_BLOCKS - 1);
        while !windows.count(last, now).1 {}
        // Each subnet has a 1 in 4,096 chance of sharing the exhausted overflow window.
        let newcomers = (0..64).map(|number| block(0xc000_0000 + (number << 8)));
        let refused = newcomers.filter(|newcomer| windows.count(*newcomer, now).1);
        assert!(refused.count() <= 4);
    }

    #[test]
    fn reservation_returns_to_its_subnet_window() {
        let now = Instant::now();
        let windows = filled(2, now);
        let last = of_one_site(MAX_BLOCKS - 1);
        let reserved = windows.reserve(last, now).unwrap();
        assert!(windows.reserve(last, now).is_err());
        windows.give_back(reserved);
        assert!(windows.reserve(last, now).is_ok());
    }
}
