//! The proxy check: whether `TRUST_PROXY` matches the reverse proxies in front of the server.
//!
//! The server reports how it received two requests. The first has no forwarding headers, so a proxy added any that
//! arrive. The second claims a documentation address; a server that accepts it lets any client spoof its address.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};

use http_api::{Connection, ProxiesTrusted};
use sdk::Host;

use super::finding::Finding;
use super::key::Accepted;
use super::public_url;
use super::server::ServerInfo;
use crate::commands::doctor::probe::Probe;
use crate::commands::doctor::unexpected;
use crate::commands::doctor::unreachable::REQUEST_TIMEOUT;

const FORWARDED_FOR: &str = "x-forwarded-for";
/// An address reserved for documentation (RFC 5737), which no real client has.
const SPOOFED_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 77));
const FORWARD_CLIENT: &str = "make the proxy forward the client address (nginx: proxy_set_header \
     X-Forwarded-For $proxy_add_x_forwarded_for;)";

/// The observations from which the proxy setup is diagnosed.
#[derive(Debug)]
struct Seen {
    /// The local address of a TCP connection to the server.
    own: Option<IpAddr>,
    is_https: bool,
    /// The server's view of a request without forwarding headers.
    plain: Connection,
    /// The server's view of a request that claims to be forwarded for [`SPOOFED_ADDRESS`].
    spoofed: Connection,
}

/// Returns two findings: on `TRUST_PROXY`, and on the base URL of invites.
pub(super) fn check(
    probe: &Probe,
    host: &Host,
    key: &Accepted<'_>,
    info: &ServerInfo,
) -> [Finding; 2] {
    match inspect(probe, host, key) {
        Ok(seen) if seen.plain.is_public_url && !is_same(&seen.plain.url, host) => {
            let url = &seen.plain.url;
            [
                Finding::skipped(format!(
                    "devices come through {url}; to check its headers, add --host {url}, which sends it the key"
                )),
                match url.parse() {
                    Ok(public) => public_url::check(&public, info),
                    Err(_) => check_address(host, url),
                },
            ]
        }
        Ok(seen) => [
            match probe.via() {
                None => check_status(&seen),
                Some(proxy) => Finding::skipped(format!(
                    "the headers of {proxy}, which {} names, cannot be distinguished from those of a reverse proxy",
                    proxy.variable
                )),
            },
            check_address(host, &seen.plain.url),
        ],
        Err(finding) => [
            finding,
            Finding::skipped("needs what the server says of this connection"),
        ],
    }
}

fn inspect(probe: &Probe, host: &Host, key: &Accepted<'_>) -> Result<Seen, Finding> {
    let path = "/api/connection";
    let plain = probe.get(path, &[key.header()])?;
    let spoofed_address = SPOOFED_ADDRESS.to_string();
    let spoofing = [key.header(), (FORWARDED_FOR, &spoofed_address)];
    let mut spoofed = probe.get(path, &spoofing)?;
    let (own, server) = probe
        .via()
        .map_or_else(|| endpoints(host), |_| None)
        .unzip();
    // A server with a certificate speaks plain HTTP only to its own machine, and this request claims to be from another.
    if plain.status == 200
        && spoofed.redirect().is_some()
        && let Some(server) = server.filter(|it| host.is_plain() && it.ip().is_loopback())
        && let Some(probe) = Probe::over_tls(host, server)
    {
        spoofed = probe.get(path, &spoofing)?;
    }
    Ok(Seen {
        own,
        is_https: !host.is_plain(),
        plain: unexpected::read(&plain, host)?,
        spoofed: unexpected::read(&spoofed, host)?,
    })
}

/// Connects to the host, and returns the connection's local and remote address.
fn endpoints(host: &Host) -> Option<(IpAddr, SocketAddr)> {
    use std::net::ToSocketAddrs;
    let mut addresses = (host.name(), host.port()).to_socket_addrs().ok()?;
    let connected =
        |address: SocketAddr| TcpStream::connect_timeout(&address, REQUEST_TIMEOUT).ok();
    let stream = addresses.find_map(connected)?;
    let own = stream.local_addr().ok()?.ip().to_canonical();
    Some((own, stream.peer_addr().ok()?))
}

fn check_status(seen: &Seen) -> Finding {
    if seen.spoofed.client == SPOOFED_ADDRESS {
        return check_trusted(seen);
    }
    let hops = hops(&seen.plain);
    if hops.is_empty() {
        return check_unforwarded(seen);
    }
    let plain = &seen.plain;
    let [peer, client] = [plain.peer, plain.client];
    let last_hop = hops.last().and_then(|hop| address(hop));
    let is_from_server = client.is_unspecified() && last_hop.is_some_and(|it| it.is_loopback());
    match plain.trust_proxy {
        ProxiesTrusted::Nobody => Finding::fail(
            format!(
                "a proxy at {peer} says that it serves {}, but is not trusted: all its clients \
                 count as {peer}{}",
                hops[0],
                if peer.is_loopback() {
                    ", which is exempt from rate limits"
                } else {
                    ""
                }
            ),
            set_trust(peer, &hops),
        ),
        ProxiesTrusted::OneHop if hops.len() > 1 => Finding::fail(
            format!(
                "{} proxies are chained, but only one is trusted: all clients count as {client}, \
                 which is the outer one",
                hops.len()
            ),
            set_trust(peer, &hops),
        ),
        ProxiesTrusted::Networks if !plain.is_peer_trusted => Finding::fail(
            format!("the proxy at {peer} is in none of the networks of TRUST_PROXY"),
            format!("add {peer} to TRUST_PROXY"),
        ),
        ProxiesTrusted::OneHop | ProxiesTrusted::Networks if is_from_server => Finding::ok(
            "a proxy is in front of the server, which counts nobody who comes through it as its own machine",
        ),
        ProxiesTrusted::OneHop | ProxiesTrusted::Networks if client.is_unspecified() => {
            Finding::fail(
                format!(
                    "the proxy at {peer} says {:?}, which is not an IP address",
                    hops.join(", ")
                ),
                FORWARD_CLIENT,
            )
        }
        ProxiesTrusted::Networks if address(&hops[0]) != Some(client) => Finding::warn(
            format!(
                "{client} counts as the client, but says that it is itself a proxy, of {}",
                hops[0]
            ),
            format!("if {client} is a proxy of yours, add it to TRUST_PROXY"),
        ),
        ProxiesTrusted::OneHop | ProxiesTrusted::Networks => Finding::ok(format!(
            "{} in front of the server, which counts this machine as {client} and ignores forged X-Forwarded-For headers",
            if hops.len() == 1 {
                "one proxy is".into()
            } else {
                format!("{} proxies are", hops.len())
            }
        )),
    }
}

/// Diagnoses a server that accepted the spoofed address.
fn check_trusted(seen: &Seen) -> Finding {
    let plain = &seen.plain;
    let is_local = plain.peer.is_loopback() && seen.own.is_none_or(|own| own.is_loopback());
    let hops = hops(plain);
    if plain.trust_proxy == ProxiesTrusted::Networks && (!hops.is_empty() || !is_proxied(seen)) {
        return Finding::warn(
            format!(
                "this machine ({}) is itself in the networks of TRUST_PROXY: its X-Forwarded-For header is trusted",
                plain.client
            ),
            "let TRUST_PROXY name the proxies alone, or run the doctor from elsewhere",
        );
    }
    if is_proxied(seen) {
        return Finding::fail(
            format!(
                "the proxy at {} passes X-Forwarded-For on unchanged, and the server trusts it: \
                 any client can spoof its address",
                plain.peer
            ),
            FORWARD_CLIENT,
        );
    }
    if is_local {
        return Finding::warn(
            "asked on the server's own machine, past its proxy: whether TRUST_PROXY is right cannot \
             be seen from here",
            "set --host to the address that clients use",
        );
    }
    Finding::fail(
        format!(
            "there is no proxy in front of the server, but TRUST_PROXY=1: it trusts every client's X-Forwarded-For (it took this machine for {SPOOFED_ADDRESS})"
        ),
        "set TRUST_PROXY=0, or HOST=127.0.0.1 so that nobody reaches the server but through the proxy",
    )
}

/// Diagnoses a plain request that arrived without `X-Forwarded-For`.
fn check_unforwarded(seen: &Seen) -> Finding {
    let peer = seen.plain.peer;
    if is_proxied(seen) {
        return Finding::fail(
            format!(
                "a proxy at {peer} does not forward the client address: all its clients count as {peer}"
            ),
            format!("{FORWARD_CLIENT}, and set TRUST_PROXY={peer}"),
        );
    }
    let seen_as = match seen.own {
        Some(own) if own == peer => format!("the server sees this machine as {peer}"),
        Some(own) => format!(
            "the server sees {peer}; this machine calls itself {own}, so there is NAT in between"
        ),
        None => format!("the server sees {peer}"),
    };
    match seen.plain.trust_proxy {
        ProxiesTrusted::Nobody | ProxiesTrusted::Networks => Finding::ok(format!(
            "none in between; {seen_as}, and ignores forged X-Forwarded-For headers"
        )),
        ProxiesTrusted::OneHop => Finding::warn(
            format!("TRUST_PROXY=1, but no proxy is seen; {seen_as}"),
            "set TRUST_PROXY=0 unless clients come through a proxy that this request did not",
        ),
    }
}

/// Returns whether a proxy is certain: something terminates TLS, adds forwarding headers, alters ours, or connects from
/// the server's loopback while this machine is remote.
fn is_proxied(seen: &Seen) -> bool {
    let arrived = seen.spoofed.forwarded.get(FORWARDED_FOR);
    let is_near = seen.own.is_some_and(|own| !own.is_loopback()) && seen.plain.peer.is_loopback();
    let is_tls_terminated = seen.is_https && !seen.plain.url.starts_with("https:");
    is_tls_terminated
        || !seen.plain.forwarded.is_empty()
        || arrived.is_none_or(|line| *line != SPOOFED_ADDRESS.to_string())
        || is_near
}

/// Returns the `X-Forwarded-For` entries, original client first.
fn hops(plain: &Connection) -> Vec<String> {
    let line = plain
        .forwarded
        .get(FORWARDED_FOR)
        .map_or("", String::as_str);
    line.split(',')
        .map(|hop| hop.trim().to_owned())
        .filter(|hop| !hop.is_empty())
        .collect()
}

/// Parses an `X-Forwarded-For` entry, which some proxies write with a port.
fn address(hop: &str) -> Option<IpAddr> {
    let bare = hop.trim_start_matches('[').trim_end_matches(']');
    let with_port = || hop.parse().ok().map(|address: SocketAddr| address.ip());
    let address: Option<IpAddr> = bare.parse().ok().or_else(with_port);
    address.map(|address| address.to_canonical())
}

/// Returns the advice for a `TRUST_PROXY` value that trusts exactly these proxies.
fn set_trust(peer: IpAddr, hops: &[String]) -> String {
    let others = hops.iter().skip(1).filter_map(|hop| address(hop));
    let proxies: Vec<String> = std::iter::once(peer)
        .chain(others)
        .map(|address| address.to_string())
        .collect();
    let line = format!("set TRUST_PROXY={}", proxies.join(","));
    if proxies.len() > 1 {
        return line;
    }
    format!("{line}, or to 1 if nobody reaches the server but through that proxy")
}

/// Checks that the base `url` of invites is the address by which the doctor reached the server.
fn check_address(host: &Host, url: &str) -> Finding {
    let ours = format!("{}{}", host.origin(), host.base_path());
    if url.eq_ignore_ascii_case(&ours) || is_same(url, host) {
        let reach = match host.is_here() {
            true => {
                ", which opens only on this machine; other devices need its network address, `cluster up --tunnel` or PUBLIC_URL"
            }
            false => "",
        };
        return Finding::ok(format!("invites begin with {url}{reach}"));
    }
    let seen = format!("invites begin with {url}, which is not how clients reach it, {ours}");
    if url.eq_ignore_ascii_case(&host.origin()) {
        return Finding::fail(
            seen,
            format!(
                "set BASE_PATH={} on the server, and let the proxy pass the path on as it is (nginx: `proxy_pass \
                 http://ADDRESS;` without a slash behind the address; Caddy: `handle` instead of `handle_path`)",
                host.base_path()
            ),
        );
    }
    Finding::fail(
        seen,
        "have the proxy forward host and scheme (nginx: proxy_set_header Host $http_host; proxy_set_header \
         X-Forwarded-Proto $scheme;), and name it in TRUST_PROXY; or set PUBLIC_URL",
    )
}

/// Compares two base URLs, ignoring letter case and an explicit default port.
fn is_same(url: &str, host: &Host) -> bool {
    let other = url.parse::<Host>();
    other.is_ok_and(|other| {
        other.origin() == host.origin() && other.base_path().eq_ignore_ascii_case(host.base_path())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: &str = "10.0.0.2";

    /// A proxy setup, as the server would report it.
    struct Case {
        own: &'static str,
        peer: &'static str,
        is_https: bool,
        /// The base URL that the server reports.
        url: &'static str,
        trust: ProxiesTrusted,
        is_peer_trusted: bool,
        /// X-Forwarded-For of the plain request and of the spoofed one.
        lines: [&'static str; 2],
        /// The client address that the server derives for each of the two requests.
        clients: [&'static str; 2],
    }

    impl Case {
        fn check_status(&self) -> Finding {
            let connection = |index: usize| Connection {
                peer: self.peer.parse().unwrap(),
                client: self.clients[index].parse().unwrap(),
                trust_proxy: self.trust,
                is_peer_trusted: self.is_peer_trusted,
                url: self.url.into(),
                is_public_url: false,
                network_url: None,
                pinned_url: None,
                forwarded: Some(self.lines[index])
                    .filter(|line| !line.is_empty())
                    .map(|line| (FORWARDED_FOR.into(), line.into()))
                    .into_iter()
                    .collect(),
            };
            check_status(&Seen {
                own: self.own.parse().ok(),
                is_https: self.is_https,
                plain: connection(0),
                spoofed: connection(1),
            })
        }
    }

    fn base() -> Case {
        Case {
            own: "198.51.100.4",
            peer: PEER,
            is_https: false,
            url: "http://h",
            trust: ProxiesTrusted::Nobody,
            is_peer_trusted: false,
            lines: ["198.51.100.4", "203.0.113.77, 198.51.100.4"],
            clients: [PEER, PEER],
        }
    }

    fn direct() -> Case {
        Case {
            peer: "198.51.100.4",
            lines: ["", "203.0.113.77"],
            clients: ["198.51.100.4", "198.51.100.4"],
            ..base()
        }
    }

    #[track_caller]
    fn assert_found(case: &Case, verdict: &str, words: &str) {
        let finding = case.check_status();
        let (name, seen, fix) = match &finding {
            Finding::Ok(seen) => ("ok", seen.as_str(), ""),
            Finding::Warn { seen, fix } => ("warn", seen.as_str(), fix.as_str()),
            Finding::Fail { seen, fix } => ("fail", seen.as_str(), fix.as_str()),
            Finding::Skipped(why) => ("skip", why.as_str(), ""),
        };
        assert_eq!(name, verdict, "{finding:?}");
        assert!(
            format!("{seen} {fix}").contains(words),
            "{words}: {finding:?}"
        );
    }

    #[test]
    fn built_in_tls_is_not_mistaken_for_a_proxy() {
        let own_tls = Case {
            is_https: true,
            url: "https://h",
            ..direct()
        };
        assert_found(&own_tls, "ok", "none in between");
    }

    #[test]
    fn trust_proxy_without_a_proxy_is_reported() {
        assert_found(
            &direct(),
            "ok",
            "none in between; the server sees this machine",
        );
        let translated = Case {
            own: "192.168.1.5",
            ..direct()
        };
        assert_found(&translated, "ok", "there is NAT in between");
        let believed = ["198.51.100.4", "203.0.113.77"];
        let trusts_any_peer = Case {
            trust: ProxiesTrusted::OneHop,
            is_peer_trusted: true,
            clients: believed,
            ..direct()
        };
        assert_found(&trusts_any_peer, "fail", "set TRUST_PROXY=0");
        let in_network = Case {
            trust: ProxiesTrusted::Networks,
            ..trusts_any_peer
        };
        assert_found(&in_network, "warn", "name the proxies alone");
        let on_the_machine = Case {
            own: "127.0.0.1",
            peer: "127.0.0.1",
            trust: ProxiesTrusted::OneHop,
            is_peer_trusted: true,
            clients: ["127.0.0.1", "203.0.113.77"],
            ..direct()
        };
        assert_found(&on_the_machine, "warn", "cannot be seen from here");
    }

    #[test]
    fn untrusted_proxy_fails_with_the_trust_proxy_value_to_set() {
        assert_found(&base(), "fail", "set TRUST_PROXY=10.0.0.2, or to 1");
        let local = Case {
            peer: "127.0.0.1",
            clients: ["127.0.0.1"; 2],
            ..base()
        };
        assert_found(&local, "fail", "which is exempt from rate limits");
        let outside_networks = Case {
            trust: ProxiesTrusted::Networks,
            ..base()
        };
        assert_found(&outside_networks, "fail", "add 10.0.0.2 to TRUST_PROXY");
    }

    #[test]
    fn trusted_proxy_passes_only_if_it_forwards_the_client_address() {
        let one = Case {
            trust: ProxiesTrusted::OneHop,
            is_peer_trusted: true,
            clients: ["198.51.100.4"; 2],
            ..base()
        };
        assert_found(&one, "ok", "one proxy is in front");
        let with_port = Case {
            trust: ProxiesTrusted::Networks,
            lines: ["198.51.100.4:5000", "203.0.113.77, 198.51.100.4:5000"],
            ..one
        };
        assert_found(&with_port, "ok", "one proxy is in front");
        let parrot = Case {
            trust: ProxiesTrusted::OneHop,
            is_https: true,
            lines: ["", "203.0.113.77"],
            clients: [PEER, "203.0.113.77"],
            ..with_port
        };
        assert_found(&parrot, "fail", "passes X-Forwarded-For on unchanged");
        let nameless = Case {
            lines: ["unknown", "203.0.113.77, unknown"],
            clients: ["0.0.0.0"; 2],
            ..parrot
        };
        assert_found(&nameless, "fail", "which is not an IP address");
    }

    #[test]
    fn chained_proxies_must_all_be_trusted() {
        let row = [
            "198.51.100.4, 192.0.2.9",
            "203.0.113.77, 198.51.100.4, 192.0.2.9",
        ];
        let one_of_two = Case {
            trust: ProxiesTrusted::OneHop,
            is_peer_trusted: true,
            lines: row,
            clients: ["192.0.2.9"; 2],
            ..base()
        };
        assert_found(&one_of_two, "fail", "set TRUST_PROXY=10.0.0.2,192.0.2.9");
        let half = Case {
            trust: ProxiesTrusted::Networks,
            ..one_of_two
        };
        assert_found(&half, "warn", "if 192.0.2.9 is a proxy of yours");
        let both = Case {
            clients: ["198.51.100.4"; 2],
            ..half
        };
        assert_found(&both, "ok", "2 proxies are in front");
    }

    #[test]
    fn proxy_without_forwarding_headers_is_detected() {
        let silent = Case {
            peer: PEER,
            clients: [PEER; 2],
            ..direct()
        };
        let over_tls = Case {
            is_https: true,
            ..silent
        };
        assert_found(&over_tls, "fail", "does not forward the client address");
        let strips = Case {
            lines: ["", ""],
            is_https: false,
            ..over_tls
        };
        assert_found(&strips, "fail", "does not forward the client address");
        let on_the_machine = Case {
            peer: "127.0.0.1",
            clients: ["127.0.0.1"; 2],
            lines: ["", "203.0.113.77"],
            ..strips
        };
        assert_found(
            &on_the_machine,
            "fail",
            "does not forward the client address",
        );
    }

    #[test]
    fn invite_url_comparison_ignores_case_and_default_port() {
        let check_outcome = |host: &str, url: &str| {
            let host = host.parse().unwrap();
            matches!(check_address(&host, url), Finding::Ok(_))
        };
        assert!(check_outcome(
            "https://Grid.example:443/Base",
            "https://grid.example/base"
        ));
        assert!(check_outcome("http://h:8080", "http://h:8080"));
        assert!(!check_outcome(
            "https://grid.example",
            "http://grid.example"
        ));
        assert!(!check_outcome(
            "https://grid.example",
            "https://127.0.0.1:8080"
        ));
    }
}
