//! Errors of API calls, with messages that say what to do.

use std::error::Error;
use std::fmt;
use std::time::Duration;

use ureq::http::StatusCode;

use crate::proxy::Proxy;

/// What a server says of a path that it does not have.
const NO_ROUTE: &str = "Not found.";

/// There is no server, or no way to it. Another try may help.
#[derive(Debug)]
pub struct Unreachable {
    /// Where it was looked for.
    pub host: String,
    /// What went wrong on the way.
    pub cause: ureq::Error,
    /// The proxy through which it was asked.
    pub via: Option<Proxy>,
}

impl Unreachable {
    /// Whether the request failed because its own body could not be read.
    pub fn is_unreadable_body(&self) -> bool {
        let ureq::Error::Io(error) = &self.cause else {
            return false;
        };
        error.get_ref().is_some_and(|it| it.is::<UnreadableBody>())
    }

    /// Whether every retry would fail in the same way.
    fn is_permanent(&self) -> bool {
        let tls = tls_error(&self.cause);
        self.is_unreadable_body()
            || matches!(tls, Some(rustls::Error::InvalidCertificate(_)))
            || matches!(
                self.cause,
                ureq::Error::BadUri(_) | ureq::Error::Http(_) | ureq::Error::BodyExceedsLimit(_)
            )
    }
}

/// Marks an I/O error as local, where it would be taken for one of the connection.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(crate) struct UnreadableBody(pub(crate) std::io::Error);

/// The TLS error inside `error`, wherever it was wrapped.
pub fn tls_error<'e>(error: &'e (dyn Error + 'static)) -> Option<&'e rustls::Error> {
    if let Some(ureq::Error::Rustls(error)) = error.downcast_ref() {
        return Some(error);
    }
    let wrapped = match error.downcast_ref() {
        Some(ureq::Error::Io(error)) => Some(error),
        Some(_) | None => error.downcast_ref::<std::io::Error>(),
    };
    wrapped?.get_ref()?.downcast_ref()
}

impl fmt::Display for Unreachable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, cause, via } = self;
        match via {
            None => write!(
                f,
                "Cannot reach {host}: {cause}. Is the server running? Set --host to its address."
            ),
            Some(proxy) => write!(
                f,
                "Cannot reach {host} through the proxy {proxy}, which {} names: {cause}. Where it is reached without \
                 one, add its name to NO_PROXY.",
                proxy.variable
            ),
        }
    }
}

impl Error for Unreachable {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(&self.cause)
    }
}

/// Why a call gave nothing.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The server refused.
    #[error("{text}")]
    Refused {
        /// HTTP status.
        status: StatusCode,
        /// Its own words.
        text: String,
        /// When the same may be asked again, if it says so.
        again: Option<Duration>,
    },
    /// Something answered that is no cluster server, or none that this program understands.
    #[error("{}", foreign(host, *status, leads_to.as_deref()))]
    NotUnderstood {
        /// Who was asked.
        host: String,
        /// HTTP status.
        status: StatusCode,
        /// Where it sends who asks.
        leads_to: Option<String>,
        /// When the same may be asked again, if it says so.
        again: Option<Duration>,
    },
    /// Nothing answered.
    #[error(transparent)]
    Unreachable(#[from] Unreachable),
}

fn foreign(host: &str, status: StatusCode, leads_to: Option<&str>) -> String {
    match leads_to {
        None => format!(
            "{host} answered with status {status}, but not as a cluster server does. {}",
            remedy(host, status)
        ),
        Some(endpoint) if endpoint == host => format!(
            "{host} leads back to itself. Perhaps a proxy takes the base path off; `cluster doctor --host {host}` tells."
        ),
        Some(endpoint) => format!(
            "{host} leads to {endpoint}, where your key was not sent. If that is the server, set --host to it."
        ),
    }
}

/// What helps where a program in front of the server has answered for it.
fn remedy(host: &str, status: StatusCode) -> String {
    match status.as_u16() {
        401 => format!(
            "Does a proxy want a login? Give it one: --host {}",
            host.replacen("://", "://NAME:PASSWORD@", 1)
        ),
        502..=504 | 520..=524 => {
            "A proxy is there, but does not reach it. Is the server running?".to_owned()
        }
        _ => "Does --host include the base path?".to_owned(),
    }
}

impl CallError {
    /// Whether the same question may be answered in a while: the server starts again, or has too much to do.
    pub fn is_passing(&self) -> bool {
        match self {
            // From 520 on are those of a proxy that many have in front (Cloudflare).
            Self::Refused { status, .. } | Self::NotUnderstood { status, .. } => {
                matches!(status.as_u16(), 429 | 502..=504 | 520..=524)
            }
            Self::Unreachable(error) => !error.is_permanent(),
        }
    }

    /// How long to wait before asking again, for who has asked too often.
    pub fn pause(&self) -> Option<Duration> {
        match self {
            Self::Refused { status, again, .. } | Self::NotUnderstood { status, again, .. } => {
                again.filter(|_| *status == StatusCode::TOO_MANY_REQUESTS)
            }
            Self::Unreachable(_) => None,
        }
    }

    /// Whether the server may be at another path of the same machine.
    pub(crate) fn is_misplaced(&self) -> bool {
        match self {
            Self::Refused { status, text, .. } => {
                *status == StatusCode::NOT_FOUND && text == NO_ROUTE
            }
            Self::NotUnderstood { leads_to, .. } => !self.is_passing() && leads_to.is_none(),
            Self::Unreachable(_) => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_certificate_is_not_retried() {
        let is_retried = |cause: std::io::Error| {
            let (host, cause, via) = (String::new(), cause.into(), None);
            CallError::from(Unreachable { host, cause, via }).is_passing()
        };
        let expired = rustls::Error::InvalidCertificate(rustls::CertificateError::Expired);
        assert!(!is_retried(std::io::Error::other(expired)));
        assert!(is_retried(std::io::ErrorKind::ConnectionReset.into()));
    }

    #[test]
    fn what_a_proxy_answers_comes_with_what_helps() {
        for (status, words) in [
            (200, "Does --host include the base path?"),
            (
                401,
                "Give it one: --host https://NAME:PASSWORD@grid.example",
            ),
            (502, "Is the server running?"),
        ] {
            let status = StatusCode::from_u16(status).unwrap();
            let told = foreign("https://grid.example", status, None);
            assert!(
                told.contains("but not as a cluster server does. "),
                "{told}"
            );
            assert!(told.ends_with(words), "{told}");
        }
    }
}
