//! Handicaps: circumstances that keep a device far below its power, and that a person can change.

use serde::{Deserialize, Serialize};

use crate::browser::{Browser, Engine};

/// The kind of a handicap. Later releases may add kinds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Handicap {
    /// The browser only interprets, because the page came over plain HTTP.
    NoJitOverHttp,
    /// The browser only interprets for another reason, such as a security mode.
    NoJit,
    /// The job fills the memory that the device has guessed, because plain HTTP hides the real amount.
    MemoryHidden,
}

impl Handicap {
    /// Returns the handicap of a device that has no JIT compiler. Only WebKit turns that off for plain HTTP, and an unknown
    /// browser is usually one on iOS.
    pub fn without_jit(is_secure_context: bool, browser: Option<Browser>) -> Self {
        match !is_secure_context && browser.is_none_or(|it| it.engine == Engine::Safari) {
            true => Self::NoJitOverHttp,
            false => Self::NoJit,
        }
    }

    /// A few words for a list.
    pub const fn label(self) -> &'static str {
        match self {
            Self::NoJitOverHttp | Self::NoJit => "no JIT compiler",
            Self::MemoryHidden => "memory hidden by plain HTTP",
        }
    }

    /// The cause and its effect, as a sentence that lacks its subject, the device.
    pub const fn problem(self) -> &'static str {
        match self {
            Self::NoJitOverHttp => {
                "has no JIT compiler over plain HTTP, which makes it up to 50 times slower"
            }
            Self::NoJit => "has no JIT compiler, which makes it up to 50 times slower",
            Self::MemoryHidden => {
                "leaves cores unused, because plain HTTP hides how much memory it has"
            }
        }
    }

    /// The remedy, for operators.
    pub const fn remedy(self) -> &'static str {
        match self {
            Self::NoJitOverHttp | Self::MemoryHidden => {
                "invite it over HTTPS, with `cluster up --https`, `cluster up --tunnel` or a server that has a certificate"
            }
            Self::NoJit => {
                "ask its volunteer to exempt this site from the browser's security mode, and to open the invite in a new tab"
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_http_is_blamed_only_where_https_would_help() {
        for (is_secure_context, browser, expected) in [
            (false, "Safari 27", Handicap::NoJitOverHttp),
            (false, "unknown", Handicap::NoJitOverHttp),
            (true, "Safari 27", Handicap::NoJit),
            (false, "Chromium 156", Handicap::NoJit),
        ] {
            let found = Handicap::without_jit(is_secure_context, browser.parse().ok());
            assert_eq!(found, expected, "{browser}");
        }
    }
}
