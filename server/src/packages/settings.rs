//! Settings for Python packages.

use std::path::PathBuf;

use ureq::http::Uri;

use crate::settings::{optional, settings, text};

settings! {
    /// The source of Python packages.
    #[derive(Debug, Clone)]
    pub struct PackageSettings: "Python packages";

    /// Base URL from which the wheels of the lock file are downloaded on first use; off offers only DATA_DIR/wheels.
    PYTHON_PACKAGES_URL = "https://cdn.jsdelivr.net/pyodide/v314.0.8/full/", text("an http or https URL without a login or query, or off", base_url) => url: Option<String>;
    /// A pyodide-lock.json to use instead of the built-in one.
    PYTHON_PACKAGES_LOCK = "", text("a path", optional) => lock: Option<PathBuf>;
}

/// Parses the base URL and adds a trailing slash. The inner `None` means `off`.
fn base_url(text: &str) -> Option<Option<String>> {
    if text.eq_ignore_ascii_case("off") {
        return Some(None);
    }
    let uri: Uri = text.parse().ok()?;
    let is_web = matches!(uri.scheme_str(), Some("http" | "https"));
    let has_login = uri.authority()?.as_str().contains('@');
    let is_base = is_web && !has_login && !text.contains(['?', '#']);
    is_base.then(|| Some(format!("{}/", text.trim_end_matches('/'))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::{Given, Reader};

    #[test]
    fn the_url_is_a_base_address_or_off() {
        assert_eq!(base_url("OFF"), Some(None));
        let base = Some(Some("http://mirror.test:81/full/".into()));
        assert_eq!(base_url("http://mirror.test:81/full"), base);
        for text in [
            "mirror.test",
            "/srv/wheels",
            "ftp://mirror.test/",
            "https://a:b@mirror.test/",
            "https://mirror.test/?a",
        ] {
            assert_eq!(base_url(text), None, "{text}");
        }
    }

    #[test]
    fn default_url_matches_the_pyodide_version() {
        let package = include_str!("../../../worker-wasm/languages/python/package.json");
        let package: serde_json::Value = serde_json::from_str(package).unwrap();
        let version = package["dependencies"]["pyodide"].as_str().unwrap();
        let url = Reader::new(&Given::default()).read(&PYTHON_PACKAGES_URL);
        assert!(url.unwrap().ends_with(&format!("/v{version}/full/")));
    }
}
