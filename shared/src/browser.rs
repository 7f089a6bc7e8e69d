//! A device's browser engine and its major version.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A browser engine, named after its best-known browser.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Engine {
    /// Also Chrome, Edge, Opera, Samsung Internet, Android's WebView and Qt WebEngine.
    Chromium,
    Firefox,
    /// WebKit, as in every browser on iOS.
    Safari,
}

impl Engine {
    const ALL: [Self; 3] = [Self::Chromium, Self::Firefox, Self::Safari];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Chromium => "Chromium",
            Self::Firefox => "Firefox",
            Self::Safari => "Safari",
        }
    }
}

/// The browser that a device claims to have: `Chromium`, `Firefox` or `Safari`, and the engine's major version, as in
/// `Firefox 115`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schema", schemars(with = "String"))]
#[serde(into = "String", try_from = "String")]
pub struct Browser {
    pub engine: Engine,
    pub major: u16,
}

impl Browser {
    /// Recognises a `User-Agent` string; `None` also if it does not tell the engine's version. Nothing of the untrusted text is
    /// kept but a number.
    pub fn from_user_agent(user_agent: &str) -> Option<Self> {
        let after = |mark: &str| {
            let (_, rest) = user_agent.split_once(mark)?;
            let digits = rest.split(|c: char| !c.is_ascii_digit()).next()?;
            digits.parse::<u16>().ok()
        };
        let (engine, major) = if let Some(major) = after("Chrome/") {
            (Engine::Chromium, major)
        } else if is_webkit(user_agent) {
            // Other browsers on iOS state only the system's version, which Safari has frozen at 18.
            let marks: &[&str] = if user_agent.contains("FxiOS/") {
                // Firefox claims iOS 18 on every system.
                &[]
            } else if user_agent.contains("CriOS/") {
                // Chrome claims `Version/11.1.1` when it asks for desktop pages, as it does on an iPad.
                &["iPhone OS ", "CPU OS "]
            } else {
                &["Version/", "iPhone OS ", "CPU OS "]
            };
            (
                Engine::Safari,
                marks.iter().copied().filter_map(after).max()?,
            )
        } else {
            (Engine::Firefox, after("Firefox/")?)
        };
        Some(Self { engine, major })
    }

    /// Returns roughly the Chromium version of the same age, by which browsers of different engines are ordered.
    pub fn generation(self) -> u32 {
        let major = u32::from(self.major);
        match self.engine {
            Engine::Chromium | Engine::Firefox => major,
            // Safari has one release a year. 15 came with Chromium 94, and 26 followed 18.
            Engine::Safari if major < 26 => (12 * major.min(18)).saturating_sub(86),
            Engine::Safari => 140 + 12 * (major - 26),
        }
    }
}

/// Whether a `User-Agent` string is that of WebKit, as in every iOS browser. Chromium has `AppleWebKit` in its own too.
pub fn is_webkit(user_agent: &str) -> bool {
    user_agent.contains("AppleWebKit/") && !user_agent.contains("Chrome/")
}

impl fmt::Display for Browser {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.engine.name(), self.major)
    }
}

/// A text that is not the name of a [`Browser`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected a browser and its major version, such as Firefox 115")]
pub struct InvalidBrowser;

impl FromStr for Browser {
    type Err = InvalidBrowser;

    fn from_str(text: &str) -> Result<Self, InvalidBrowser> {
        let (name, major) = text.split_once(' ').ok_or(InvalidBrowser)?;
        let engine = Engine::ALL.into_iter().find(|it| it.name() == name);
        Ok(Self {
            engine: engine.ok_or(InvalidBrowser)?,
            major: major.parse().map_err(|_| InvalidBrowser)?,
        })
    }
}

impl TryFrom<String> for Browser {
    type Error = InvalidBrowser;

    fn try_from(text: String) -> Result<Self, InvalidBrowser> {
        text.parse()
    }
}

impl From<Browser> for String {
    fn from(browser: Browser) -> Self {
        browser.to_string()
    }
}

/// The type of the error of a run or a load that has exceeded its time limit.
pub const TIMEOUT_KIND: &str = "Timeout";

/// Whether the one-line summary of an error is that of a timeout, which tells of a device's speed and not of its browser's
/// age.
pub fn is_timeout(summary: &str) -> bool {
    summary
        .split_once(": ")
        .is_some_and(|(kind, _)| kind == TIMEOUT_KIND)
}

/// A browser on which a job fails, although it runs elsewhere. This is stored with the job, as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Incompatibility {
    /// `None` stands for all unknown browsers.
    pub browser: Option<Browser>,
    /// The number of devices on which the job has failed.
    pub devices: usize,
    /// One of their errors. It is untrusted text.
    pub error: String,
    /// Some shards do run on this browser.
    pub is_partial: bool,
}

impl Incompatibility {
    /// Adds the entries of another node to `all`.
    pub fn merge(all: &mut Vec<Self>, others: &[Self]) {
        for other in others {
            match all.iter_mut().find(|it| it.browser == other.browser) {
                Some(known) => {
                    known.devices += other.devices;
                    known.is_partial |= other.is_partial;
                }
                None => all.push(other.clone()),
            }
        }
    }
}

impl fmt::Display for Incompatibility {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { devices, error, .. } = self;
        let plural = if *devices == 1 { "" } else { "s" };
        let browser = self.browser.map(String::from);
        let browser = browser.as_deref().unwrap_or("an unknown browser");
        let extent = if self.is_partial {
            " on some inputs"
        } else {
            ""
        };
        let failure = match is_timeout(error) {
            true => "cannot finish in time",
            false => "cannot run this program",
        };
        write!(
            formatter,
            "{devices} device{plural} with {browser} {failure}{extent}: {error}"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected browser, and the user agent after `Mozilla/5.0`.
    const USER_AGENTS: &str = "\
Chromium 90|(X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) QtWebEngine/6.2.4 Chrome/90.0.4430.228 Safari/537.36
Chromium 141|(X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) HeadlessChrome/141.0.0.0 Safari/537.36
Chromium 109|(Windows NT 6.1) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/109.0.0.0 Safari/537.36 Edg/109.0.1518.140
Chromium 96|(Linux; Android 9) AppleWebKit/537.36 (KHTML, like Gecko) SamsungBrowser/17.0 Chrome/96.0.4664.104 Mobile Safari/537.36
Chromium 95|(Linux; Android 5.1; wv) AppleWebKit/537.36 (KHTML, like Gecko) Version/4.0 Chrome/95.0.4638.74 Mobile Safari/537.36
Firefox 115|(Windows NT 6.1; rv:109.0) Gecko/20100101 Firefox/115.0
Safari 15|(Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/15.6.1 Safari/605.1.15
Safari 26|(iPhone; CPU iPhone OS 18_6 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/26.0 Mobile/15E148 Safari/604.1
Safari 15|(iPhone; CPU iPhone OS 15_8 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) CriOS/125.0.6422.80 Mobile/15E148 Safari/604.1";

    #[test]
    fn a_user_agent_yields_the_version_of_its_engine() {
        for line in USER_AGENTS.lines() {
            let (expected, rest) = line.split_once('|').unwrap();
            let browser = Browser::from_user_agent(&format!("Mozilla/5.0 {rest}")).unwrap();
            assert_eq!(serde_json::to_value(browser).unwrap(), expected);
            assert_eq!(expected.parse(), Ok(browser));
        }
    }

    #[test]
    fn frozen_versions_of_ios_browsers_are_unknown() {
        for user_agent in [
            "(Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 (KHTML, like Gecko) CriOS/156 Version/11.1.1 Safari/605.1.15",
            "(iPhone; CPU iPhone OS 18_7 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) FxiOS/146.0 Mobile/15E148 Safari/604.1",
        ] {
            assert!(is_webkit(user_agent));
            assert_eq!(Browser::from_user_agent(user_agent), None, "{user_agent}");
        }
    }

    #[test]
    fn generations_follow_the_release_dates() {
        let names = "Chromium 90,Safari 15,Chromium 102,Safari 16,Firefox 115,Safari 18,Safari 26,Firefox 146";
        let browsers = names.split(',').map(|it| it.parse::<Browser>().unwrap());
        assert!(browsers.is_sorted_by_key(Browser::generation));
    }

    #[test]
    fn other_texts_are_no_browser() {
        for text in ["", "curl/8.1", "Chrome/", "Chrome/99999", "Firefox/é"] {
            assert_eq!(Browser::from_user_agent(text), None, "{text}");
        }
        for text in ["", "Firefox", "Lynx 2", "Safari -1"] {
            assert_eq!(text.parse::<Browser>(), Err(InvalidBrowser), "{text}");
        }
    }
}
