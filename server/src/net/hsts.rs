//! `Strict-Transport-Security` (RFC 6797) policy.

use axum::http::HeaderValue;

/// The `Strict-Transport-Security` policy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Hsts {
    /// Send the header over HTTPS only.
    Auto,
    Off,
    /// Always send the header, with this value.
    Value(String),
}

impl Hsts {
    /// Reads `auto`, `off`, or the value of the header.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text {
            "auto" => Some(Self::Auto),
            "off" => Some(Self::Off),
            value => HeaderValue::from_str(value)
                .ok()
                .map(|_| Self::Value(value.into())),
        }
    }
}

/// Returns the header's value, if any. `auto` includes subdomains only without a base path, when the whole host is
/// ours.
pub(crate) fn strict_transport(
    hsts: &Hsts,
    is_https: bool,
    base_path: &str,
) -> Option<HeaderValue> {
    match hsts {
        Hsts::Off => None,
        Hsts::Value(value) => HeaderValue::from_str(value).ok(),
        Hsts::Auto if !is_https => None,
        Hsts::Auto if base_path.is_empty() => Some(HeaderValue::from_static(
            "max-age=31536000; includeSubDomains",
        )),
        Hsts::Auto => Some(HeaderValue::from_static("max-age=31536000")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transport_security_follows_scheme_base_path_and_setting() {
        let auto = |is_https, base| strict_transport(&Hsts::Auto, is_https, base);
        assert_eq!(auto(false, ""), None);
        assert_eq!(
            auto(true, "").unwrap(),
            "max-age=31536000; includeSubDomains"
        );
        assert_eq!(auto(true, "/cluster").unwrap(), "max-age=31536000");
        assert_eq!(strict_transport(&Hsts::Off, true, ""), None);
        let fixed = Hsts::Value("max-age=60".into());
        assert_eq!(strict_transport(&fixed, false, "").unwrap(), "max-age=60");
    }
}
