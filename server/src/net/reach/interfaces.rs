//! Network interfaces of this machine, and which of them other devices can reach.
//!
//! `reach` combines them with the listening address and the caller.

use std::net::{IpAddr, Ipv4Addr, UdpSocket};
use std::path::Path;

/// Name prefixes of tunnel, container and virtual machine interfaces.
const VIRTUAL: [&str; 33] = [
    "br-",
    "bridge1",
    "cali",
    "cilium",
    "cloudflarewarp",
    "cni",
    "docker",
    "flannel",
    "ham",
    "ipsec",
    "lxc",
    "lxd",
    "mpqemubr",
    "nebula",
    "nordlynx",
    "openvpn",
    "podman",
    "ppp",
    "proton",
    "tailscale",
    "tap",
    "tun",
    "utun",
    "vboxnet",
    "veth",
    "virbr",
    "virtualbox",
    "vmnet",
    "vmware",
    "vnet",
    "wg",
    "zerotier",
    "zt",
];
/// Name prefix of Hyper-V's adapters, whose switches may be internal or external.
const HYPER_V: &str = "vethernet";
/// Hardware address prefixes of VPN adapters that pose as Ethernet on Windows, with names such as "Ethernet 2": those of
/// Cisco, Palo Alto and Fortinet, and OpenVPN's TAP driver.
const VPN_HARDWARE: [&[u8]; 5] = [
    &[0x00, 0x05, 0x9a, 0x3c],
    &[0x02, 0x50, 0x41, 0x00, 0x00],
    &[0x00, 0x09, 0x0f, 0xaa, 0x00],
    &[0x00, 0x09, 0x0f, 0xfe, 0x00],
    &[0x00, 0xff],
];
/// Files that indicate a container.
const CONTAINER_MARKS: [&str; 2] = ["/.dockerenv", "/run/.containerenv"];

/// An address of this computer.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Interface {
    name: String,
    address: Ipv4Addr,
    /// A point-to-point link, as most tunnels are.
    has_peer: bool,
    has_default_route: bool,
    hardware_address: Option<[u8; 6]>,
}

impl Interface {
    /// Returns whether other devices on the network can reach this interface. `is_guest` means that this system is a
    /// container or WSL, whose inner network is hidden from them.
    fn is_reachable(&self, is_guest: bool) -> bool {
        let name = self.name.to_ascii_lowercase();
        let is_virtual = match name.starts_with(HYPER_V) {
            // An external switch takes over the real adapter's address, and with it the default route.
            true => !self.has_default_route,
            false => self.has_peer || VIRTUAL.iter().any(|start| name.starts_with(start)),
        };
        let is_hidden = is_guest && is_inner(self.address);
        !(is_virtual || is_hidden || self.address.is_link_local())
    }

    fn resembles_vpn(&self) -> bool {
        self.hardware_address
            .is_some_and(|it| VPN_HARDWARE.iter().any(|start| it.starts_with(start)))
    }
}

/// Returns whether an address is in a range that Docker, Podman or WSL use for their guests.
fn is_inner(address: Ipv4Addr) -> bool {
    match address.octets() {
        [172, second, ..] => (16..32).contains(&second),
        [10, 88, ..] => true,
        _ => false,
    }
}

/// Returns the addresses at which other devices on the network can probably reach this computer, the likeliest first.
pub(super) fn reachable() -> Vec<IpAddr> {
    match interfaces() {
        Some(interfaces) => ranked(interfaces, is_guest()),
        None => outward_address().map(IpAddr::V4).into_iter().collect(),
    }
}

/// Whether an address belongs to a local tunnel, container or virtual machine interface.
pub(super) fn is_virtual(address: IpAddr) -> bool {
    let interfaces = interfaces().unwrap_or_default();
    let own = interfaces
        .iter()
        .find(|it| IpAddr::V4(it.address) == address);
    own.is_some_and(|own| !own.is_reachable(false))
}

/// Whether an address is this computer's.
pub(crate) fn is_own(address: IpAddr) -> bool {
    let interfaces = interfaces().unwrap_or_default();
    address.is_loopback()
        || interfaces
            .iter()
            .any(|it| IpAddr::V4(it.address) == address)
}

fn ranked(mut interfaces: Vec<Interface>, is_guest: bool) -> Vec<IpAddr> {
    interfaces.retain(|it| it.is_reachable(is_guest));
    interfaces.sort_by_key(|it| (it.resembles_vpn(), !it.has_default_route));
    interfaces.dedup_by_key(|it| it.address);
    interfaces.iter().map(|it| it.address.into()).collect()
}

/// Lists the active, non-loopback IPv4 interfaces; `None` if the system call fails.
fn interfaces() -> Option<Vec<Interface>> {
    let outward = outward_address();
    let found = if_addrs::get_if_addrs().ok()?.into_iter().filter_map(|it| {
        let IpAddr::V4(address) = it.ip() else {
            return None;
        };
        let is_up = it.is_oper_up() && !address.is_loopback();
        is_up.then_some(Interface {
            has_peer: it.is_p2p,
            has_default_route: Some(address) == outward,
            hardware_address: it.mac_addr.map(|it| it.octets()),
            name: it.name,
            address,
        })
    });
    Some(found.collect())
}

fn is_guest() -> bool {
    let kernel = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let is_wsl = kernel.to_ascii_lowercase().contains("microsoft");
    is_wsl || CONTAINER_MARKS.iter().any(|mark| Path::new(mark).exists())
}

/// Returns the local address of the default route. Nothing is sent: "connecting" a UDP socket only chooses a route.
fn outward_address() -> Option<Ipv4Addr> {
    const DOCUMENTATION: (Ipv4Addr, u16) = (Ipv4Addr::new(192, 0, 2, 1), 9);
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect(DOCUMENTATION).ok()?;
    match socket.local_addr().ok()?.ip() {
        IpAddr::V4(address) => Some(address),
        IpAddr::V6(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(interfaces: &[(&str, &str)], outward: &str, is_guest: bool) -> Vec<String> {
        let interfaces: Vec<Interface> = interfaces
            .iter()
            .map(|(name, address)| Interface {
                name: (*name).to_owned(),
                address: address.parse().unwrap(),
                has_peer: *name == "work",
                has_default_route: *address == outward,
                hardware_address: Some(match *name {
                    "Ethernet 2" => [0x00, 0x05, 0x9a, 0x3c, 0x7a, 0x00],
                    "Ethernet 3" => [0x02, 0x50, 0x41, 0x00, 0x00, 0x01],
                    _ => [0x00, 0x15, 0x5d, 0x01, 0x02, 0x03],
                }),
            })
            .collect();
        let ranked = ranked(interfaces, is_guest);
        ranked.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn tunnel_and_virtual_interfaces_are_excluded() {
        for virtual_one in [
            ("tun0", "10.8.0.2"),
            ("wg0", "10.0.0.2"),
            ("utun4", "100.101.1.2"),
            ("tailscale0", "100.101.1.2"),
            ("work", "10.9.0.2"),
            ("docker0", "172.17.0.1"),
            ("br-3f2a9c1d77aa", "172.18.0.1"),
            ("virbr0", "192.168.122.1"),
            ("vEthernet", "169.254.3.4"),
            ("veth0", "10.200.0.1"),
            ("VMware Network Adapter VMnet8", "192.168.40.1"),
        ] {
            let all = [virtual_one, ("wlp3s0", "192.168.1.5")];
            assert_eq!(shown(&all, virtual_one.1, false), ["192.168.1.5"]);
        }
    }

    #[test]
    fn default_route_address_comes_first() {
        let all = [
            ("br0", "10.1.0.5"),
            ("enp2s0", "192.168.1.5"),
            ("wlan0", "192.168.7.5"),
        ];
        let expected = ["192.168.7.5", "10.1.0.5", "192.168.1.5"];
        assert_eq!(shown(&all, "192.168.7.5", false), expected);
    }

    #[test]
    fn hyper_v_adapter_is_kept_only_with_the_default_route() {
        let all = [
            ("vEthernet (WSL)", "172.27.80.1"),
            ("vEthernet (Default Switch)", "172.20.16.1"),
            ("vEthernet (External)", "192.168.1.5"),
        ];
        assert_eq!(shown(&all, "192.168.1.5", false), ["192.168.1.5"]);
    }

    #[test]
    fn vpn_that_poses_as_ethernet_comes_last_despite_the_default_route() {
        for vpn in ["Ethernet 2", "Ethernet 3"] {
            let all = [(vpn, "10.52.0.7"), ("Wi-Fi", "192.168.1.5")];
            let expected = ["192.168.1.5", "10.52.0.7"];
            assert_eq!(shown(&all, "10.52.0.7", false), expected);
        }
    }

    #[test]
    fn container_and_wsl_inner_networks_are_excluded() {
        let inner = [("eth0", "172.27.80.3")];
        assert!(shown(&inner, "172.27.80.3", true).is_empty());
        assert_eq!(shown(&inner, "172.27.80.3", false), ["172.27.80.3"]);
        let shared_with_host = [("eth0", "192.168.1.5"), ("eth1", "172.17.0.1")];
        assert_eq!(
            shown(&shared_with_host, "192.168.1.5", true),
            ["192.168.1.5"]
        );
    }

    #[test]
    fn this_computer_knows_its_own_addresses() {
        assert!(is_own(Ipv4Addr::LOCALHOST.into()));
        assert!(!is_own(Ipv4Addr::new(198, 51, 100, 77).into()));
        assert!(
            reachable()
                .into_iter()
                .all(|it| is_own(it) && !is_virtual(it))
        );
    }
}
