//! A receiver of plain text by POST, such as a topic of ntfy.

use std::fmt;
use std::time::Duration;

use ureq::http::StatusCode;

use crate::endpoint::{Endpoint, HttpOptions};
use crate::host::Host;

/// Timeout for one delivery as a whole.
const TIMEOUT: Duration = Duration::from_secs(15);

/// The receiver's address. Its login, path and query may all be secrets, so none of them is ever displayed.
#[derive(Clone)]
pub struct Webhook {
    /// The origin and the login.
    host: Host,
    path_and_query: String,
}

#[derive(Debug, thiserror::Error)]
pub enum WebhookError {
    #[error("the receiver responded with HTTP status {0}")]
    Status(StatusCode),
    #[error("no response from the receiver ({0})")]
    Unreachable(ureq::Error),
}

impl WebhookError {
    /// Whether another attempt may succeed.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Status(it) => it.is_server_error() || matches!(it.as_u16(), 408 | 429),
            Self::Unreachable(_) => true,
        }
    }
}

impl Webhook {
    /// Returns `None` unless `url` is a complete http or https URL.
    pub fn parse(url: &str) -> Option<Self> {
        let uri: ureq::http::Uri = url.parse().ok()?;
        let scheme = uri
            .scheme_str()
            .filter(|it| ["http", "https"].contains(it))?;
        let query = uri.query().map_or_default(|it| format!("?{it}"));
        Some(Self {
            host: format!("{scheme}://{}", uri.authority()?).parse().ok()?,
            path_and_query: format!("{}{query}", uri.path()),
        })
    }

    /// Makes one attempt, through the environment's proxy. Redirects are not followed.
    pub fn post(&self, text: &str) -> Result<(), WebhookError> {
        let endpoint = Endpoint::new(self.host.clone(), &HttpOptions::default());
        let url = format!("{}{}", self.host, self.path_and_query);
        let mut request = endpoint.agent.post(url);
        if let Some(login) = &endpoint.login {
            request = request.header("authorization", login);
        }
        let request = request.config().timeout_global(Some(TIMEOUT)).build();
        let response = request.content_type("text/plain; charset=utf-8").send(text);
        match response.map_err(WebhookError::Unreachable)?.status() {
            status if status.is_success() => Ok(()),
            status => Err(WebhookError::Status(status)),
        }
    }
}

impl fmt::Debug for Webhook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Webhook([redacted])")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn webhook_needs_a_complete_url_and_hides_it() {
        let webhook = Webhook::parse("https://name:secret@ntfy.example/topic?priority=4").unwrap();
        assert_eq!(webhook.host.login().as_deref(), Some("name:secret"));
        assert_eq!(webhook.path_and_query, "/topic?priority=4");
        assert_eq!(format!("{webhook:?}"), "Webhook([redacted])");
        for wrong in [
            "ntfy.example/topic",
            "/topic",
            "ftp://ntfy.example/topic",
            "https://ntfy.example/my topic",
            "https://ntfy.example:80800/topic",
        ] {
            assert!(Webhook::parse(wrong).is_none(), "{wrong}");
        }
    }
}
