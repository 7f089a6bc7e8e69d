//! Page settings.

use std::path::PathBuf;

use axum::http::Uri;
use shared::caption::Caption;

use crate::settings::{optional, settings, text};

/// Maximum length of the server's name: a line or two on a phone.
const MAX_NAME_CHARS: usize = 60;

settings! {
    /// Page settings.
    #[derive(Debug, Clone)]
    pub struct PageSettings: "Pages";

    /// Name shown to volunteers next to the server's address.
    SERVER_NAME = "", text("a line of at most 60 characters", server_name) => server_name: String;
    /// Description of the project, which volunteers read before they consent.
    SERVER_DESCRIPTION = "", text("a text of at most 500 characters", |it| it.parse().ok()) => description: Caption<500>;
    /// Address of a page about the project, shown with its description.
    SERVER_LINK = "", text("an http or https URL without a login", link) => link: String;
    /// Serves the pages from this directory instead of the embedded ones.
    ASSETS_DIR = "", text("a path", optional) => assets_dir: Option<PathBuf>;
}

fn server_name(text: &str) -> Option<String> {
    let is_line = text.chars().count() <= MAX_NAME_CHARS && !text.contains(char::is_control);
    is_line.then(|| text.into())
}

fn link(text: &str) -> Option<String> {
    let is_web = |uri: Uri| {
        let has_plain_host = uri.authority().is_some_and(|it| !it.as_str().contains('@'));
        matches!(uri.scheme_str(), Some("http" | "https")) && has_plain_host
    };
    let is_line = text
        .parse::<Caption<2000>>()
        .is_ok_and(|it| it.as_str() == text);
    (text.is_empty() || (is_line && text.parse().is_ok_and(is_web))).then(|| text.into())
}
