//! Page settings.

use std::path::PathBuf;

use crate::settings::{optional, settings, text};

/// Maximum length of the server's name: a line or two on a phone.
const MAX_NAME_CHARS: usize = 60;

settings! {
    /// Page settings.
    #[derive(Debug, Clone)]
    pub struct PageSettings: "Pages";

    /// Name shown to volunteers next to the server's address.
    SERVER_NAME = "", text("a line of at most 60 characters", server_name) => server_name: String;
    /// Serves the pages from this directory instead of the embedded ones.
    ASSETS_DIR = "", text("a path", optional) => assets_dir: Option<PathBuf>;
}

fn server_name(text: &str) -> Option<String> {
    let is_line = text.chars().count() <= MAX_NAME_CHARS && !text.contains(char::is_control);
    is_line.then(|| text.into())
}
