//! A newly issued invite and its URLs.

use shared::qr;
use shared::time::UnixMillis;
use store::InviteToken;

/// The worker page below the app's root, up to the token.
pub(crate) const WORKER_PAGE: &str = "/worker?invite=";

/// A newly issued invite.
#[derive(Debug, Clone)]
pub(crate) struct Issued {
    pub token: InviteToken,
    /// Its short code, if one was free.
    pub code: Option<String>,
    /// Its phrase, words joined by `-`, if one was free.
    pub phrase: Option<String>,
    /// Until when it holds.
    pub expires_at: UnixMillis,
}

/// The URLs of one invite.
#[derive(Clone)]
pub(crate) struct InviteUrls {
    /// The worker page with the token, of which no character needs to be encoded.
    pub full: String,
    /// With the short code.
    pub short: Option<String>,
    pub phrase: Option<String>,
}

impl Issued {
    /// Its URLs; `base` is the base URL as the recipient sees it.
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
    /// The shortest URL, which gives the QR code with the largest modules.
    pub(crate) fn shortest(&self) -> &str {
        let shortest = self.short.as_ref().or(self.phrase.as_ref());
        shortest.unwrap_or(&self.full)
    }

    /// A QR code of the URL that is easiest to check by eye; `None` if it does not fit.
    pub(crate) fn qr_data_url(&self) -> Option<String> {
        let pictured = self.phrase.as_ref().or(self.short.as_ref());
        qr::data_url(pictured.unwrap_or(&self.full)).ok()
    }
}
