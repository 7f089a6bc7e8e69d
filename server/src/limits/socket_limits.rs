//! Worker connection limits per address: few before a valid hello, many after it.
//!
//! Memory for connections before their hello is bounded: [`MAX_GREETING`] times [`OWN_BYTES`] and a 4 KiB buffer, plus
//! [`SHARED_BYTES`], is 64 MiB.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use quota::{KeyedSemaphore, Permit};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep};

use crate::limits::read_budget::{ReadBudget, SharedReadBudget};
use crate::net::address::{AddressBlock, Neighbourhood};

/// Maximum joined workers per address: enough for a school, or for customers behind carrier-grade NAT.
const MAX_JOINED_PER_ADDRESS: usize = 1_000;
/// Total connections that have not sent a valid hello. Each times out within seconds.
const MAX_GREETING: usize = 4_096;
/// Maximum connections without a valid hello per subnet, unless the per-address limit is higher.
const MAX_GREETING_NEARBY: usize = MAX_GREETING / 8;
/// Bytes that a connection may send before it joins: enough for any hello without many attempt ranges.
const OWN_BYTES: u32 = 8 * 1024;
/// Additional bytes shared by all such connections, for workers that reconnect with many attempts.
const SHARED_BYTES: usize = 16 * 1024 * 1024;

/// Time that a connection waits for a permit before it is rejected. A class that opens its pages together has joined by
/// then, as a hello takes a few tenths of a second.
const LONGEST_WAIT: Duration = Duration::from_secs(3);
/// Polling interval while waiting for a permit.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Permits for worker connections.
#[derive(Debug)]
pub(crate) struct SocketLimits {
    greeting: KeyedSemaphore<AddressBlock>,
    greeting_nearby: KeyedSemaphore<Neighbourhood>,
    all_greeting: Arc<Semaphore>,
    shared_budget: SharedReadBudget,
    joined: KeyedSemaphore<AddressBlock>,
}

/// The permit of a connection that has not sent a valid hello.
#[derive(Debug)]
pub(crate) struct Greeting {
    address: IpAddr,
    read_budget: ReadBudget,
    _address_permit: Permit<AddressBlock>,
    _nearby_permit: Permit<Neighbourhood>,
    _permit: OwnedSemaphorePermit,
}

/// The permit of a joined worker's connection. Loopback is unlimited, because it may be an unconfigured proxy.
#[derive(Debug)]
pub(crate) struct Joined {
    _permit: Option<Permit<AddressBlock>>,
}

impl SocketLimits {
    pub(crate) fn new(max_greeting_per_address: usize) -> Self {
        Self {
            greeting: KeyedSemaphore::new(max_greeting_per_address),
            greeting_nearby: KeyedSemaphore::new(max_greeting_per_address.max(MAX_GREETING_NEARBY)),
            all_greeting: Arc::new(Semaphore::new(MAX_GREETING)),
            shared_budget: SharedReadBudget::new(SHARED_BYTES),
            joined: KeyedSemaphore::new(MAX_JOINED_PER_ADDRESS),
        }
    }

    /// Takes a permit for a new connection; `None` at the limit. Its reads are metered until it joins.
    pub(crate) fn enter(&self, address: IpAddr, read_budget: ReadBudget) -> Option<Greeting> {
        let permit = Arc::clone(&self.all_greeting).try_acquire_owned().ok()?;
        let block = AddressBlock::of(address);
        let address_permit = self.greeting.try_acquire(block)?;
        let nearby_permit = self.greeting_nearby.try_acquire(block.neighbourhood())?;
        read_budget.meter(OWN_BYTES, &self.shared_budget);
        Some(Greeting {
            address,
            read_budget,
            _address_permit: address_permit,
            _nearby_permit: nearby_permit,
            _permit: permit,
        })
    }

    /// Like [`SocketLimits::enter`], but waits for a permit; `None` on timeout.
    pub(crate) async fn enter_soon(
        &self,
        address: IpAddr,
        read_budget: ReadBudget,
    ) -> Option<Greeting> {
        let deadline = Instant::now() + LONGEST_WAIT;
        loop {
            let socket_permit = self.enter(address, read_budget.clone());
            if socket_permit.is_some() || Instant::now() >= deadline {
                return socket_permit;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Whether [`SocketLimits::enter`] would succeed.
    pub(crate) fn has_capacity(&self, address: IpAddr) -> bool {
        let block = AddressBlock::of(address);
        self.all_greeting.available_permits() > 0
            && self.greeting.has_capacity(block)
            && self.greeting_nearby.has_capacity(block.neighbourhood())
    }

    /// Takes a joined permit for a connection that has sent a valid hello; `None` at the limit.
    pub(crate) fn join(&self, greeting: &Greeting) -> Option<Joined> {
        let address = greeting.address;
        let address_permit = if address.is_loopback() {
            None
        } else {
            Some(self.joined.try_acquire(AddressBlock::of(address))?)
        };
        greeting.read_budget.release();
        Some(Joined {
            _permit: address_permit,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn caller(address: &str) -> IpAddr {
        address.parse().unwrap()
    }

    fn enter(socket_limits: &SocketLimits, caller: IpAddr) -> Option<Greeting> {
        socket_limits.enter(caller, ReadBudget::default())
    }

    #[test]
    fn per_address_limits_differ_before_and_after_hello() {
        let socket_limits = SocketLimits::new(2);
        let one = caller("2001:db8::1");
        let waiting = [
            enter(&socket_limits, one).unwrap(),
            enter(&socket_limits, one).unwrap(),
        ];
        assert!(
            enter(&socket_limits, caller("2001:db8::2")).is_none(),
            "same /64"
        );
        assert!(enter(&socket_limits, caller("192.0.2.1")).is_some());
        let [first, second] = waiting;
        let mut joined = vec![socket_limits.join(&first).unwrap()];
        drop(first);
        let third = enter(&socket_limits, one).unwrap();
        joined.extend((1..MAX_JOINED_PER_ADDRESS).map(|_| socket_limits.join(&second).unwrap()));
        assert!(socket_limits.join(&third).is_none());
        joined.pop();
        assert!(socket_limits.join(&third).is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn connection_waits_briefly_for_a_free_permit() {
        let socket_limits = SocketLimits::new(1);
        let one = caller("192.0.2.1");
        let first = enter(&socket_limits, one).unwrap();
        let next = socket_limits.enter_soon(one, ReadBudget::default());
        let leaving = async {
            sleep(LONGEST_WAIT / 2).await;
            drop(first);
        };
        let (next, ()) = tokio::join!(next, leaving);
        assert!(next.is_some());
        assert!(
            socket_limits
                .enter_soon(one, ReadBudget::default())
                .await
                .is_none()
        );
    }

    #[test]
    fn loopback_is_limited_only_before_hello() {
        let socket_limits = SocketLimits::new(1);
        let local = enter(&socket_limits, caller("127.0.0.1")).unwrap();
        assert!(!socket_limits.has_capacity(caller("127.0.0.1")));
        assert!(enter(&socket_limits, caller("127.0.0.1")).is_none());
        let joined = (0..=MAX_JOINED_PER_ADDRESS).map(|_| socket_limits.join(&local));
        assert!(joined.collect::<Vec<_>>().iter().all(Option::is_some));
    }

    #[test]
    fn total_connections_before_hello_are_limited() {
        let socket_limits = SocketLimits::new(usize::MAX);
        let held: Vec<_> = (0..MAX_GREETING)
            .map(|_| enter(&socket_limits, caller("192.0.2.1")).unwrap())
            .collect();
        assert!(!socket_limits.has_capacity(caller("192.0.2.2")));
        assert!(enter(&socket_limits, caller("192.0.2.2")).is_none());
        drop(held);
        assert!(socket_limits.has_capacity(caller("192.0.2.2")));
        assert!(enter(&socket_limits, caller("192.0.2.2")).is_some());
    }

    #[test]
    fn one_subnet_cannot_take_all_permits() {
        let socket_limits = SocketLimits::new(1);
        let near = |number: usize| caller(&format!("2001:db8:1:{number:x}::1"));
        let held: Vec<_> = (0..MAX_GREETING_NEARBY)
            .map(|number| enter(&socket_limits, near(number)).unwrap())
            .collect();
        assert!(!socket_limits.has_capacity(near(held.len())));
        assert!(enter(&socket_limits, near(held.len())).is_none());
        assert!(enter(&socket_limits, caller("2001:db8:2::1")).is_some());
        drop(held);
        assert!(enter(&socket_limits, near(0)).is_some());
    }
}
