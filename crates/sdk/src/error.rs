//! Errors of API calls, with messages that say what to do.

use std::error::Error;
use std::fmt;
use std::time::Duration;

use http_api::ProblemKind;
use ureq::http::StatusCode;

use crate::host::Host;
use crate::proxy::Proxy;
use crate::rejected_certificate::RejectedCertificate;

/// The error of an unknown route. The original API fixes this text, and has no problem types.
const NO_ROUTE: &str = "Not found.";

/// A request that got no complete response.
#[derive(Debug)]
pub struct Unreachable {
    /// The server address.
    pub host: String,
    pub cause: ureq::Error,
    /// The forward proxy that was used, if any.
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
    pub(crate) fn is_permanent(&self) -> bool {
        let tls = tls_error(&self.cause);
        self.is_unreadable_body()
            || matches!(tls, Some(rustls::Error::InvalidCertificate(_)))
            || matches!(
                self.cause,
                ureq::Error::BadUri(_) | ureq::Error::Http(_) | ureq::Error::BodyExceedsLimit(_)
            )
    }
}

/// A wrapper that marks an I/O error as coming from the local request body, not from the connection.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(crate) struct UnreadableBody(pub(crate) std::io::Error);

/// Returns the TLS error inside `error`, however it was wrapped.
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
        if let Some(rustls::Error::InvalidCertificate(cause)) = tls_error(cause) {
            let parsed = host.parse::<Host>();
            let name = parsed.as_ref().map_or(host.as_str(), Host::name);
            let RejectedCertificate { problem, remedy } = RejectedCertificate::explain(name, cause);
            return write!(f, "Cannot reach {host}: {problem}. Fix: {remedy}.");
        }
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

/// A failed API call.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The server responded with a JSON error.
    #[error("{text}{}", hint.as_ref().map_or_default(|it| format!(" {it}")))]
    Rejected {
        status: StatusCode,
        /// The server's error message.
        text: String,
        /// The server's advice. That about a rejected key is left out, because the caller knows where its key came from.
        hint: Option<String>,
        /// The problem's type, if it is one on which clients act.
        kind: Option<ProblemKind>,
        /// The delay in `Retry-After`.
        retry_after: Option<Duration>,
    },
    /// The response is not from a Cluster server, or does not have the expected shape.
    #[error("{}", invalid_response(host, *status, redirect_target.as_deref()))]
    InvalidResponse {
        /// The server address.
        host: String,
        status: StatusCode,
        /// The server address in a redirect that was not followed.
        redirect_target: Option<String>,
        /// The delay in `Retry-After`.
        retry_after: Option<Duration>,
    },
    #[error(transparent)]
    Unreachable(#[from] Unreachable),
}

fn invalid_response(host: &str, status: StatusCode, redirect_target: Option<&str>) -> String {
    match redirect_target {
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

/// Returns advice for a status that a reverse proxy or another program sent.
fn remedy(host: &str, status: StatusCode) -> String {
    match status.as_u16() {
        401 => format!(
            "Does a proxy want a login? Give it one: --host {}",
            host.replacen("://", "://NAME:PASSWORD@", 1)
        ),
        502..=504 | 520..=524 | 530 => {
            "A proxy is there, but does not reach it. Is the server running?".to_owned()
        }
        _ => "Does --host include the base path?".to_owned(),
    }
}

impl CallError {
    /// Returns whether a retry may succeed, as after a server restart or overload.
    pub fn is_transient(&self) -> bool {
        match self {
            // 520 to 524 and 530 are Cloudflare's statuses for an unavailable origin or tunnel.
            Self::Rejected { status, .. } | Self::InvalidResponse { status, .. } => {
                matches!(status.as_u16(), 429 | 502..=504 | 520..=524 | 530)
            }
            Self::Unreachable(error) => !error.is_permanent(),
        }
    }

    /// Returns the `Retry-After` delay of a 429 response.
    pub fn pause(&self) -> Option<Duration> {
        match self {
            Self::Rejected {
                status,
                retry_after,
                ..
            }
            | Self::InvalidResponse {
                status,
                retry_after,
                ..
            } => retry_after.filter(|_| *status == StatusCode::TOO_MANY_REQUESTS),
            Self::Unreachable(_) => None,
        }
    }

    /// Returns whether the error suggests a wrong base path.
    pub fn is_wrong_base_path(&self) -> bool {
        match self {
            Self::Rejected { status, text, .. } => {
                *status == StatusCode::NOT_FOUND && text == NO_ROUTE
            }
            Self::InvalidResponse {
                redirect_target, ..
            } => !self.is_transient() && redirect_target.is_none(),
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
            CallError::from(Unreachable { host, cause, via }).is_transient()
        };
        let expired = rustls::Error::InvalidCertificate(rustls::CertificateError::Expired);
        assert!(!is_retried(std::io::Error::other(expired)));
        assert!(is_retried(std::io::ErrorKind::ConnectionReset.into()));
    }

    #[test]
    fn proxy_error_status_comes_with_advice() {
        for (status, words) in [
            (200, "Does --host include the base path?"),
            (
                401,
                "Give it one: --host https://NAME:PASSWORD@grid.example",
            ),
            (502, "Is the server running?"),
        ] {
            let status = StatusCode::from_u16(status).unwrap();
            let message = invalid_response("https://grid.example", status, None);
            assert!(
                message.contains("but not as a cluster server does. "),
                "{message}"
            );
            assert!(message.ends_with(words), "{message}");
        }
    }
}
