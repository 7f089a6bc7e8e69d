//! Diagnosis of connection failures: DNS, TCP, TLS and HTTP proxies.

use std::io::ErrorKind;
use std::net::ToSocketAddrs;
use std::time::Duration;

use sdk::{Host, Proxy, RejectedCertificate, Reply, Unreachable};

use super::finding::Finding;

/// Timeout for each of the doctor's requests.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Diagnoses a request that got no response.
pub(super) fn check_status(host: &Host, error: &Unreachable) -> Finding {
    if let Some(cause) = sdk::tls_error(&error.cause) {
        return tls_failed(host, cause);
    }
    match &error.via {
        Some(proxy) => proxy_failure(host, proxy, &error.cause),
        None => check_direct(host, &error.cause),
    }
}

/// Diagnoses a connection failure through the environment's forward proxy.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "an enum of another crate, which grows"
)]
fn proxy_failure(host: &Host, proxy: &Proxy, error: &ureq::Error) -> Finding {
    let variable = proxy.variable;
    let seen = match error {
        ureq::Error::Io(error) if error.kind() == ErrorKind::ConnectionRefused => {
            format!("nothing listens at the proxy {proxy}, which {variable} names")
        }
        ureq::Error::ConnectProxyFailed(reason) => format!(
            "the proxy {proxy}, which {variable} names, does not let us through to {}: {reason}",
            host.authority()
        ),
        other => format!("the proxy {proxy}, which {variable} names, does not answer: {other}"),
    };
    Finding::fail(seen, bypass_advice(host, proxy))
}

/// Diagnoses an error response from the forward proxy itself; `None` for any other response.
pub(super) fn proxy_rejection(host: &Host, proxy: &Proxy, response: &Reply) -> Option<Finding> {
    let status = response.status.as_u16();
    let is_its_own = matches!(status, 403 | 407 | 502..=504) && response.error().is_none();
    let variable = proxy.variable;
    is_its_own.then(|| match status {
        407 => Finding::fail(
            format!("the proxy {proxy}, which {variable} names, wants a login"),
            format!("export {variable}=http://NAME:PASSWORD@{proxy}"),
        ),
        _ => Finding::fail(
            format!(
                "the proxy {proxy}, which {variable} names, does not let us through to {} (status {status})",
                host.authority()
            ),
            bypass_advice(host, proxy),
        ),
    })
}

/// Returns advice on bypassing the proxy.
pub(super) fn bypass_advice(host: &Host, proxy: &Proxy) -> String {
    format!(
        "export NO_PROXY={} where it is reached without a proxy, else correct {}",
        host.name(),
        proxy.variable
    )
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "an enum of another crate, which grows"
)]
fn check_direct(host: &Host, error: &ureq::Error) -> Finding {
    let authority = host.authority();
    match error {
        ureq::Error::HostNotFound => unknown_name(host),
        ureq::Error::Timeout(_) => Finding::fail(
            format!(
                "{authority} does not answer within {} s",
                REQUEST_TIMEOUT.as_secs()
            ),
            "open the port in the firewall, and see whether the server's machine is up",
        ),
        ureq::Error::Io(error) if error.kind() == ErrorKind::ConnectionRefused => Finding::fail(
            format!("nothing listens at {authority}"),
            "start the server there, or set --host to its address and port",
        ),
        ureq::Error::Io(error) if is_hung_up(error.kind()) => hung_up(host),
        ureq::Error::Protocol(_) if host.is_plain() => not_plain(host),
        ureq::Error::Io(_) if (host.name(), host.port()).to_socket_addrs().is_err() => {
            unknown_name(host)
        }
        other => Finding::fail(
            format!("{authority} cannot be reached: {other}"),
            "check --host, and the network in between",
        ),
    }
}

/// Returns the finding for plain HTTP sent to a TLS port.
pub(super) fn not_plain(host: &Host) -> Finding {
    Finding::fail(
        "that port expects https, not plain http",
        format!("--host {}", host.secure()),
    )
}

fn unknown_name(host: &Host) -> Finding {
    Finding::fail(
        format!("no address is known for the name {}", host.name()),
        "check the spelling of --host, or the name's DNS entry",
    )
}

const fn is_hung_up(kind: ErrorKind) -> bool {
    matches!(
        kind,
        ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe
    )
}

fn hung_up(host: &Host) -> Finding {
    let seen = format!(
        "{} closes the connection without a response",
        host.authority()
    );
    let fix = if host.is_plain() {
        format!(
            "see whether it speaks https (--host {}), and whether the proxy there reaches the server",
            host.secure()
        )
    } else {
        "see the log of the proxy that ends TLS there".into()
    };
    Finding::fail(seen, fix)
}

/// Diagnoses a failed TLS handshake.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "an enum of another crate, which grows"
)]
pub(super) fn tls_failed(host: &Host, error: &rustls::Error) -> Finding {
    match error {
        rustls::Error::InvalidMessage(_) => Finding::fail(
            "that port expects plain http, not https",
            format!("--host {}", host.plain()),
        ),
        rustls::Error::InvalidCertificate(cause) => {
            let rejected = RejectedCertificate::explain(host.name(), cause);
            Finding::fail(rejected.problem, rejected.remedy)
        }
        other => Finding::fail(
            format!("no TLS with {}: {other}", host.authority()),
            "see the log of the proxy that ends TLS there",
        ),
    }
}
