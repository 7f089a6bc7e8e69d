//! Address blocks and subnets, as the limits count them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use scheduler::Network;

/// Subnet prefix lengths for IPv4 and IPv6.
const NEIGHBOURS_V4: u32 = 24;
const NEIGHBOURS_V6: u32 = 48;

/// The unit of rate limiting: an IPv4 address, or an IPv6 /64, which is one subscriber.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct AddressBlock(IpAddr);

/// The subnet that one customer may control: an IPv4 /24 or an IPv6 /48.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Neighbourhood(IpAddr);

impl AddressBlock {
    /// Returns the block's first address.
    pub(crate) const fn first(self) -> IpAddr {
        self.0
    }

    /// Returns the block of an address. An IPv4-mapped IPv6 address counts as IPv4.
    pub(crate) fn of(address: IpAddr) -> Self {
        Self(match address.to_canonical() {
            IpAddr::V4(address) => address.into(),
            IpAddr::V6(address) => {
                let network = address.to_bits() & !u128::from(u64::MAX);
                Ipv6Addr::from_bits(network).into()
            }
        })
    }

    /// Returns the network whose workers may all belong to one person: an IPv4 address, or one customer's IPv6 range.
    pub(crate) fn network(self) -> Network {
        let address = match self.0 {
            IpAddr::V4(address) => address.to_ipv6_mapped(),
            IpAddr::V6(address) => around(address),
        };
        Network(address.to_bits())
    }

    /// Returns the subnet that contains the block.
    pub(crate) fn neighbourhood(self) -> Neighbourhood {
        Neighbourhood(match self.0 {
            IpAddr::V4(address) => {
                let network = address.to_bits() & (u32::MAX << (32 - NEIGHBOURS_V4));
                Ipv4Addr::from_bits(network).into()
            }
            IpAddr::V6(address) => around(address).into(),
        })
    }
}

/// Returns whether a network is on the public internet.
pub(crate) fn is_public(network: Network) -> bool {
    setup::network::is_public(Ipv6Addr::from_bits(network.0).into())
}

/// Returns the /48 that contains an address.
fn around(address: Ipv6Addr) -> Ipv6Addr {
    Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << (128 - NEIGHBOURS_V6)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_is_an_ipv4_address_or_an_ipv6_network_of_64_bits() {
        let block = |text: &str| AddressBlock::of(text.parse().unwrap());
        assert_eq!(block("192.0.2.1"), block("::ffff:192.0.2.1"));
        assert_ne!(block("192.0.2.1"), block("192.0.2.2"));
        assert_eq!(block("2001:db8:1:2::1"), block("2001:db8:1:2:ffff::9"));
        assert_ne!(block("2001:db8:1:2::1"), block("2001:db8:1:3::1"));
    }

    #[test]
    fn private_and_local_addresses_are_not_public() {
        let is_public = |text: &str| is_public(AddressBlock::of(text.parse().unwrap()).network());
        for near in [
            "127.0.0.1",
            "::1",
            "192.168.1.7",
            "100.64.0.1",
            "fe80::1",
            "fd00::1",
        ] {
            assert!(!is_public(near), "{near}");
        }
        assert!(is_public("198.51.100.7") && is_public("2001:db8::1"));
    }

    #[test]
    fn network_is_an_ipv4_address_or_ipv6_slash_48() {
        let network = |text: &str| AddressBlock::of(text.parse().unwrap()).network();
        assert_eq!(network("192.0.2.1"), network("::ffff:192.0.2.1"));
        assert_ne!(network("192.0.2.1"), network("192.0.2.2"));
        assert_eq!(network("2001:db8:1:2::1"), network("2001:db8:1:ffff::9"));
        assert_ne!(network("2001:db8:1:2::1"), network("2001:db8:2:2::1"));
    }

    #[test]
    fn subnet_is_ipv4_slash_24_or_ipv6_slash_48() {
        let around = |text: &str| AddressBlock::of(text.parse().unwrap()).neighbourhood();
        assert_eq!(around("192.0.2.1"), around("192.0.2.255"));
        assert_ne!(around("192.0.2.1"), around("192.0.3.1"));
        assert_eq!(around("2001:db8:1:2::1"), around("2001:db8:1:ffff::9"));
        assert_ne!(around("2001:db8:1:2::1"), around("2001:db8:2:2::1"));
    }
}
