//! The addresses in the invite of `cluster up`, on a test machine with networks of its own.

use std::process::Command;

use super::{Home, succeeded};

/// Changes the test machine's networks.
pub(super) fn ip(words: &str) {
    succeeded(Command::new("ip").args(words.split(' ')).output().unwrap());
}

impl Home {
    /// Returns a command whose cluster listens on all interfaces, which only a test machine should do.
    pub(super) fn command_on_network(&self, words: &str) -> Command {
        let mut command = self.command(words);
        command.env_remove("CLUSTER_LOCAL_ONLY");
        command
    }
}

mod root {
    use testkit::machine::run_on_machine;

    use super::*;
    use crate::up::Up;

    fn add_adapter(name: &str, hardware_address: &str, address: &str) {
        let peer = format!("{name}-far");
        ip(&format!(
            "link add name {name} address {hardware_address} type veth peer name {peer}"
        ));
        ip(&format!("address add {address}/24 dev {name}"));
        ip(&format!("link set dev {name} up"));
        ip(&format!("link set dev {peer} up"));
    }

    /// Returns the hosts of the invite and its alternatives.
    fn invited_hosts(home: &Home) -> Vec<String> {
        let up = Up::start(home.command_on_network("up --no-worker")).unwrap();
        let links = up
            .printed
            .split_whitespace()
            .filter(|it| it.contains("/j/"));
        let hosts = links.map(|it| sdk::Host::typed(it).unwrap().name().to_owned());
        let hosts = hosts.filter(|it| it != "127.0.0.1").collect();
        up.stop().unwrap();
        hosts
    }

    #[test]
    fn invite_prefers_the_real_network_and_names_the_others() {
        run_on_machine(&[], || {
            let home = Home::new().unwrap();
            add_adapter("vEthernet", "00:15:5d:01:02:03", "192.168.7.5");
            ip("route add default dev vEthernet");
            assert_eq!(invited_hosts(&home), ["192.168.7.5"]);

            add_adapter("Ethernet2", "00:05:9a:3c:7a:00", "10.52.0.7");
            add_adapter("Wi-Fi", "02:00:00:00:00:01", "192.168.1.5");
            ip("route replace default dev Ethernet2");
            assert_eq!(invited_hosts(&home), ["192.168.1.5", "10.52.0.7"]);
        });
    }
}
