//! The address at which devices reach a server, behind any tunnel or proxy.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use ureq::http::Uri;

use crate::host::Host;

/// An http or https origin with an optional base path. Unlike a [`Host`], it is passed on to other people, so nothing
/// about it is guessed, and it has no login.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct PublicUrl(Host);

/// An invalid [`PublicUrl`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidPublicUrl {
    #[error("write it like https://cluster.example.org, without a login, a page or a query")]
    Malformed,
    #[error(
        "a server can listen on 0.0.0.0 or [::], but no device can open that address; give this machine's name or \
         network address, or that of its tunnel or proxy"
    )]
    Unspecified,
}

impl PublicUrl {
    pub const fn host(&self) -> &Host {
        &self.0
    }
}

impl FromStr for PublicUrl {
    type Err = InvalidPublicUrl;

    fn from_str(text: &str) -> Result<Self, InvalidPublicUrl> {
        let text = text.trim().trim_end_matches('/');
        let is_plain = |it: char| it.is_ascii_alphanumeric() || "-._~:/[]".contains(it);
        // `Host::typed` repairs what it can, so any difference shows a mistake, such as the link of a page.
        let is_exact = |host: &Host| {
            host.as_str().eq_ignore_ascii_case(text)
                && host.port() != 0
                && !host.name().split('.').any(str::is_empty)
                && !host.base_path().contains([':', '[', ']'])
                && !host.base_path().contains("//")
        };
        // This comes first, because `Host` rejects the name `0` as malformed.
        let uri = text.parse::<Uri>();
        if uri.is_ok_and(|it| it.host().is_some_and(is_unspecified)) {
            return Err(InvalidPublicUrl::Unspecified);
        }
        let host = Host::typed(text).map_err(|_| InvalidPublicUrl::Malformed)?;
        match is_exact(&host) && text.chars().all(is_plain) {
            true => Ok(Self(host)),
            false => Err(InvalidPublicUrl::Malformed),
        }
    }
}

/// Whether a host name means "all interfaces". Browsers read short forms such as `0` as 0.0.0.0 too.
fn is_unspecified(name: &str) -> bool {
    let address = name.trim_matches(['[', ']']).parse::<IpAddr>();
    address.is_ok_and(|it| it.to_canonical().is_unspecified())
        || name.split('.').all(|it| it == "0")
}

/// Writes the address without a default port or a trailing slash.
impl fmt::Display for PublicUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.0.origin(), self.0.base_path())
    }
}

impl TryFrom<String> for PublicUrl {
    type Error = InvalidPublicUrl;

    fn try_from(text: String) -> Result<Self, InvalidPublicUrl> {
        text.parse()
    }
}

impl From<PublicUrl> for String {
    fn from(url: PublicUrl) -> Self {
        url.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn public_url_is_normalised_but_never_guessed() {
        for (typed, meant) in [
            (" HTTPS://Grid.Example:443/ ", "https://grid.example"),
            ("http://192.0.2.1:8080/Grid/", "http://192.0.2.1:8080/Grid"),
            ("https://[2001:db8::1]:8443", "https://[2001:db8::1]:8443"),
        ] {
            assert_eq!(typed.parse::<PublicUrl>().unwrap().to_string(), meant);
        }
        for wrong in [
            "",
            "8080",
            "grid.example",
            "https://",
            "https:/grid.example",
            "https://https://grid.example",
            "ftp://grid.example",
            "wss://grid.example",
            "https://grid example",
            "https://grid..example",
            "https://*.grid.example",
            "https://grid.example:0",
            "https://grid.example:80800",
            "https://a:b@grid.example",
            "https://grid.example?a=b",
            "https://grid.example/#top",
            "https://grid.example/client",
            "https://grid.example/j/k7m2xqa",
            "https://grid.example//grid",
        ] {
            assert!(wrong.parse::<PublicUrl>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn address_of_all_interfaces_is_rejected() {
        for name in [
            "0.0.0.0",
            "0.0.0.0:8080/grid",
            "0:8080",
            "[::]:8080",
            "[::ffff:0:0]",
        ] {
            let parsed = format!("http://{name}").parse::<PublicUrl>();
            assert_eq!(parsed.err(), Some(InvalidPublicUrl::Unspecified), "{name}");
        }
        assert!("http://10.0.0.0:8080".parse::<PublicUrl>().is_ok());
    }
}
