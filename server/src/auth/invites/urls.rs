//! A newly issued invite and its URLs.

use setup::qr;
use shared::time::UnixMillis;
use store::InviteToken;

/// Path and query of the worker page below the base URL; the token is appended.
pub(crate) const WORKER_PAGE: &str = "/worker?invite=";

/// A newly issued invite.
#[derive(Debug, Clone)]
pub(crate) struct Issued {
    pub token: InviteToken,
    /// The short code; `None` if all candidates were taken.
    pub code: Option<String>,
    /// The phrase, words joined by `-`; `None` if all candidates were taken.
    pub phrase: Option<String>,
    pub expires_at: UnixMillis,
}

/// The URLs of one invite.
#[derive(Clone)]
pub(crate) struct InviteUrls {
    /// The worker page with the token, which needs no percent-encoding.
    pub full: String,
    pub short: Option<String>,
    pub phrase: Option<String>,
}

impl Issued {
    /// Builds the invite's URLs. `base` is the base URL as the recipient sees it.
    pub(crate) fn urls(&self, base: &str) -> InviteUrls {
        let url = |path: &str, text: &str| format!("{base}{path}{text}");
        InviteUrls {
            full: url(WORKER_PAGE, &self.token.0),
            short: self.code.as_deref().map(|code| url("/j/", code)),
            phrase: self.phrase.as_deref().map(|phrase| url("/p/", phrase)),
        }
    }
}

impl InviteUrls {
    /// Returns the shortest URL, which gives the QR code with the largest modules.
    pub(crate) fn shortest(&self) -> &str {
        let shortest = self.short.as_ref().or(self.phrase.as_ref());
        shortest.unwrap_or(&self.full)
    }

    /// Returns a QR code of the URL that is easiest to check by eye, or `None` if it does not fit.
    pub(crate) fn qr_data_url(&self) -> Option<String> {
        let pictured = self.phrase.as_ref().or(self.short.as_ref());
        qr::data_url(pictured.unwrap_or(&self.full)).ok()
    }
}
