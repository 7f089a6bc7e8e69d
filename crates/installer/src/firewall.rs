//! Firewall (ufw) rules that open the web ports and never lock out SSH.
//!
//! ufw is left alone unless it is already active or was requested, because enabling it blocks the machine's other
//! services. Existing rules are preserved.

use std::collections::BTreeSet;
use std::env;
use std::net::SocketAddr;

use anyhow::Result;

use crate::changes::Changes;
use crate::command::Run;
use crate::options::Options;
use crate::report::Report;
use crate::{packages, proxy};

const WEB_PORTS: [u16; 2] = [80, 443];
/// Process names of SSH servers.
const SSH_SERVERS: [&str; 2] = ["sshd", "dropbear"];
/// Marker file in the installation directory: ufw was off before the installation.
pub(crate) const SWITCHED_ON: &str = "switched-ufw-on";

/// Opens the ports, and enables ufw if requested.
pub(crate) fn install(options: &Options, changes: &mut Changes, report: &mut Report) -> Result<()> {
    if options.ufw == Some(false) || options.ufw.is_none() && !is_active() {
        return Ok(());
    }
    if is_active() {
        let rules = stdout_of(&["status", "verbose"]);
        open_web_ports(&rules, options, changes, report)?;
        report.done("firewall", "ufw has rules for the ports 80 and 443");
        return Ok(());
    }
    let ports = ssh_ports();
    if ports.is_empty() {
        report.note(
            "firewall",
            "ufw stays off: no SSH listener was found, so enabling it could lock you out. Allow your SSH port (`ufw \
             allow PORT/tcp`), then run `ufw enable`",
        );
        return Ok(());
    }
    packages::ensure("ufw", &["ufw"], changes)?;
    let rules = stdout_of(&["show", "added"]);
    let locks_out = |rule: &&str| {
        let mut ports = ports.iter();
        ports.any(|port| is_for_all(rule, &["deny", "reject"], *port))
    };
    if let Some(rule) = rules.lines().find(locks_out) {
        report.note(
            "firewall",
            format!("ufw stays off: its rule `{rule}` would lock you out. Delete the rule, then run this again"),
        );
        return Ok(());
    }
    for port in &ports {
        if !rules.lines().any(|rule| allows_all(rule, *port)) {
            let rule = format!("allow {port}/tcp");
            add(&rule, &comment(options, "ssh"), changes)?;
        }
    }
    open_web_ports(&rules, options, changes, report)?;
    switch_on(options, changes, report)?;
    report_blocked_ports(&rules, &ports, report);
    Ok(())
}

fn switch_on(options: &Options, changes: &mut Changes, report: &mut Report) -> Result<()> {
    let mark = options.app_dir.join(SWITCHED_ON);
    changes.write(&mark, b"--uninstall switches it off again.\n", 0o644)?;
    changes.on_undo("ufw stays on".into(), ufw(&["disable"]));
    changes.run("switched ufw on", &ufw(&["--force", "enable"]))?;
    report.done(
        "firewall",
        "ufw is on; SSH and ports 80 and 443 have rules, all other ports are closed",
    );
    Ok(())
}

/// Adds a note about listening ports, other than web and SSH, that have no rule and are now blocked.
fn report_blocked_ports(rules: &str, ssh: &BTreeSet<u16>, report: &mut Report) {
    let is_blocked = |(port, protocol): &(u16, String)| {
        let is_open = protocol == "tcp" && (WEB_PORTS.contains(port) || ssh.contains(port));
        !is_open && !rules.lines().any(|rule| covers_port(rule, *port, protocol))
    };
    let blocked: Vec<String> = public_ports()
        .into_iter()
        .filter(is_blocked)
        .map(|(port, protocol)| format!("{port}/{protocol}"))
        .collect();
    if !blocked.is_empty() {
        report.note(
            "firewall",
            format!(
                "other programs listen on {}, which ufw now blocks: open the ports you need with `ufw allow PORT`",
                blocked.join(", ")
            ),
        );
    }
}

/// Opens the web ports to everyone. A port that already has a rule is skipped: the rule may be meant to admit only a
/// CDN.
fn open_web_ports(
    rules: &str,
    options: &Options,
    changes: &mut Changes,
    report: &mut Report,
) -> Result<()> {
    let comment = comment(options, "web");
    for port in WEB_PORTS {
        match rules.lines().find(|rule| covers_port(rule, port, "tcp")) {
            None => add(&format!("allow {port}/tcp"), &comment, changes)?,
            Some(rule) if rule.contains(&comment) => {}
            Some(rule) => report.note(
                "firewall",
                format!(
                    "ufw has a rule for port {port}, which stays as it is: {}",
                    rule.trim()
                ),
            ),
        }
    }
    Ok(())
}

/// Whether a rule from `ufw show added` opens a TCP port to all sources.
fn allows_all(rule: &str, port: u16) -> bool {
    is_for_all(rule, &["allow", "limit"], port)
}

/// Whether a rule applies one of `verdicts` to a TCP port for all sources.
fn is_for_all(rule: &str, verdicts: &[&str], port: u16) -> bool {
    let rule = rule.split(" comment ").next().unwrap_or(rule);
    let mut words = rule.split(' ').skip(1);
    let (verdict, target, rest) = (words.next(), words.next(), words.next());
    verdict.is_some_and(|verdict| verdicts.contains(&verdict))
        && target.is_some_and(|target| {
            covers_port(target, port, "tcp") || (target, port) == ("OpenSSH", 22)
        })
        && rest.is_none()
}

/// Whether a rule from `ufw show added` or `ufw status verbose` covers a port. `protocol` is `tcp` or `udp`.
fn covers_port(rule: &str, port: u16, protocol: &str) -> bool {
    let other = if protocol == "tcp" { "udp" } else { "tcp" };
    let ending = format!("/{protocol}");
    let rule = rule.split(" comment ").next().unwrap_or(rule);
    let rule = rule.split('#').next().unwrap_or(rule);
    let has_port = |ports: &str| {
        let (first, last) = ports.split_once(':').unwrap_or((ports, ports));
        let range = first.parse::<u16>().ok().zip(last.parse::<u16>().ok());
        range.is_some_and(|(first, last)| (first..=last).contains(&port))
    };
    let mut words = rule.split_whitespace();
    !rule.contains(&format!("proto {other}"))
        && words.any(|word| word.trim_end_matches(&ending).split(',').any(has_port))
}

/// Removes the installer's rules, and disables ufw if the installer enabled it.
pub(crate) fn uninstall(options: &Options, changes: &mut Changes) -> Result<()> {
    if !packages::is_on_path("ufw") {
        return Ok(());
    }
    let rules = ufw(&["show", "added"]).output()?.stdout;
    if options.app_dir.join(SWITCHED_ON).exists() {
        changes.on_undo("ufw stays off".into(), ufw(&["--force", "enable"]));
        changes.run("switched ufw off", &ufw(&["disable"]))?;
    }
    let ours = format!(" comment '{}", comment(options, ""));
    for line in rules.lines() {
        let rule = line
            .strip_prefix("ufw ")
            .and_then(|line| line.split_once(&ours));
        let Some((rule, _)) = rule else { continue };
        let words: Vec<&str> = rule.split(' ').collect();
        changes.on_undo(format!("removed `{rule}` from ufw"), ufw(&words));
        changes.run(
            &format!("removed `{rule}` from ufw"),
            &ufw(&[&["delete"], &*words].concat()),
        )?;
    }
    Ok(())
}

/// Lets containers in these networks reach the server. Otherwise ufw blocks a web server that runs in one.
pub(crate) fn let_in(
    options: &Options,
    networks: &str,
    server: SocketAddr,
    changes: &mut Changes,
) -> Result<()> {
    if !is_active() {
        return Ok(());
    }
    let port = server.port().to_string();
    for network in networks.split(',').filter(|network| network.contains('/')) {
        let rule = format!("allow from {network} to any port {port} proto tcp");
        add(&rule, &comment(options, "web"), changes)?;
    }
    Ok(())
}

/// Adds a rule unless it exists.
fn add(rule: &str, comment: &str, changes: &mut Changes) -> Result<()> {
    let known = stdout_of(&["show", "added"]);
    let is_same = |line: &str| {
        let known = line.strip_prefix("ufw ").unwrap_or_default();
        known.split(" comment ").next() == Some(rule)
    };
    if known.lines().any(is_same) {
        return Ok(());
    }
    let words: Vec<&str> = rule.split(' ').collect();
    changes.on_undo(
        format!("`{rule}` stays in ufw"),
        ufw(&[&["delete"], &*words].concat()),
    );
    changes.run(
        &format!("added `{rule}` to ufw"),
        &ufw(&[&*words, &["comment", comment]].concat()),
    )
}

/// Returns the SSH ports, from the sshd configuration, socket activation, the current SSH session and listening
/// processes.
fn ssh_ports() -> BTreeSet<u16> {
    let stdout_of = |words: &[&str]| {
        let stdout = Run::from_words(words).output().map(|output| output.stdout);
        stdout.unwrap_or_default()
    };
    let configured = stdout_of(&["sshd", "-T"]);
    let configured = configured
        .lines()
        .filter_map(|line| line.strip_prefix("listenaddress "));
    let activated = match Run::new("systemctl")
        .args(["is-active", "ssh.socket"])
        .succeeds()
    {
        true => stdout_of(&[
            "systemctl",
            "show",
            "--property=Listen",
            "--value",
            "ssh.socket",
        ]),
        false => String::new(),
    };
    let session = env::var("SSH_CONNECTION").unwrap_or_default();
    let session = session.split(' ').nth(3).and_then(|port| port.parse().ok());
    let addresses = configured.chain(activated.lines());
    addresses
        .filter_map(port_of)
        .chain(session)
        .chain(proxy::ports_of(&SSH_SERVERS))
        .collect()
}

/// Returns the ports that listen on non-loopback addresses, each with `tcp` or `udp`.
fn public_ports() -> BTreeSet<(u16, String)> {
    let listed = Run::new("ss").args(["-Hlntu"]).output();
    let listed = listed.map_or_default(|output| output.stdout);
    let read = |line: &str| {
        let mut words = line.split_whitespace();
        let (protocol, address) = (words.next()?, words.nth(3)?);
        let is_own = address.starts_with("127.") || address.starts_with("[::1]");
        (!is_own).then_some((port_of(address)?, protocol.to_owned()))
    };
    listed.lines().filter_map(read).collect()
}

/// Parses the port of the address that starts a line, such as `[::]:22 (Stream)`.
fn port_of(line: &str) -> Option<u16> {
    let address = line.split_whitespace().next()?;
    address.rsplit_once(':')?.1.parse().ok()
}

fn is_active() -> bool {
    packages::is_on_path("ufw")
        && ufw(&["status"])
            .output()
            .is_ok_and(|output| output.stdout.starts_with("Status: active"))
}

fn comment(options: &Options, what: &str) -> String {
    format!("{} {what}", options.service)
}

/// Returns the output of a ufw command; empty if it fails, as in a dry run that has not installed ufw.
fn stdout_of(words: &[&str]) -> String {
    let stdout = ufw(words).output().map(|output| output.stdout);
    stdout.unwrap_or_default()
}

fn ufw(words: &[&str]) -> Run {
    Run::new("ufw").args(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ufw_rules_are_matched_by_port_and_protocol() {
        for rule in [
            "443/tcp                    ALLOW IN    173.245.48.0/20",
            "80,443/tcp (Nginx Full)    ALLOW IN    Anywhere",
            "192.0.2.1 443/tcp          DENY IN     Anywhere                   # 80",
            "400:500/tcp (v6)           LIMIT IN    Anywhere (v6)",
            "ufw allow from 173.245.48.0/20 to any port 443 proto tcp",
        ] {
            assert!(covers_port(rule, 443, "tcp"), "{rule}");
        }
        for rule in [
            "443/udp                    ALLOW IN    Anywhere",
            "8443/tcp                   ALLOW IN    2001:db8::443",
            "ufw allow to any port 443 proto udp",
            "ufw allow 22/tcp comment '443'",
            "22/tcp                     ALLOW IN    Anywhere                   # 443",
        ] {
            assert!(!covers_port(rule, 443, "tcp"), "{rule}");
        }
        assert!(covers_port("ufw allow 443/udp", 443, "udp"));
        assert!(!covers_port("ufw allow 443/tcp", 443, "udp"));
    }

    #[test]
    fn only_rules_for_all_sources_open_or_block_a_port() {
        for rule in [
            "ufw allow 22/tcp",
            "ufw limit 22/tcp comment 'by hand'",
            "ufw allow 22",
            "ufw limit OpenSSH",
            "ufw allow 20:25/tcp",
        ] {
            assert!(allows_all(rule, 22), "{rule}");
        }
        for rule in [
            "ufw allow 22/udp",
            "ufw deny 22/tcp",
            "ufw allow from 192.0.2.0/24 to any port 22 proto tcp",
            "ufw allow 2222/tcp comment '22'",
        ] {
            assert!(!allows_all(rule, 22), "{rule}");
        }
        assert!(is_for_all("ufw deny 22", &["deny"], 22));
        assert!(!is_for_all(
            "ufw deny from 192.0.2.1 to any port 22",
            &["deny"],
            22
        ));
    }

    #[test]
    fn port_is_parsed_from_listen_address() {
        let ports = ["0.0.0.0:2222", "[::]:22 (Stream)", "/run/ssh (Stream)"].map(port_of);
        assert_eq!(ports, [Some(2222), Some(22), None]);
    }
}
