//! Tells the public internet from this machine and from private networks.

use core::net::IpAddr;

/// Whether an address is on the public internet. Those behind a carrier's NAT, which Tailscale also uses, are not.
pub fn is_public(address: IpAddr) -> bool {
    let address = address.to_canonical();
    let is_private = match address {
        IpAddr::V4(address) => {
            let is_behind_carrier = matches!(address.octets(), [100, 64..=127, ..]);
            address.is_private() || address.is_link_local() || is_behind_carrier
        }
        IpAddr::V6(address) => address.is_unique_local() || address.is_unicast_link_local(),
    };
    !is_private && !address.is_loopback() && !address.is_unspecified()
}
