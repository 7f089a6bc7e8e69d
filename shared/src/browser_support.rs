//! The browsers that can join, and which of them no longer get security updates.

use std::collections::BTreeMap;

use crate::browser::{Browser, Engine};

/// Returns the oldest supported version of each engine, under the name that esbuild and Browserslist give it.
pub fn oldest_versions() -> BTreeMap<&'static str, u16> {
    serde_json::from_str(include_str!("../oldest-browsers.json"))
        .expect("the file maps names to numbers")
}

impl Browser {
    pub fn is_supported(self) -> bool {
        let name = match self.engine {
            Engine::Chromium => "chrome",
            Engine::Firefox => "firefox",
            Engine::Safari => "safari",
        };
        self.major >= oldest_versions()[name]
    }

    /// Estimates whether security updates had ended by `year`. It starts from the oldest long-term releases of January
    /// 2027, and assumes no faster pace of releases than the makers have kept since 2021.
    pub fn is_outdated(self, year: u32) -> bool {
        let years = year.saturating_sub(2027);
        let oldest_maintained = match self.engine {
            Engine::Chromium => 138 + 12 * years,
            Engine::Firefox => 140 + 12 * years,
            // Safari 26 followed 18.
            Engine::Safari if years == 0 => 18,
            Engine::Safari => 25 + years,
        };
        u32::from(self.major) < oldest_maintained
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn browsers_become_outdated_with_time_even_if_the_clock_is_behind() {
        for (name, year, is_outdated) in [
            ("Chromium 90", 1970, true),
            ("Firefox 115", 2027, true),
            ("Safari 15", 2027, true),
            ("Chromium 156", 2027, false),
            ("Chromium 156", 2029, true),
            ("Firefox 153", 2028, false),
            ("Safari 18", 2027, false),
            ("Safari 18", 2028, true),
            ("Safari 26", 2028, false),
        ] {
            let browser: Browser = name.parse().unwrap();
            assert!(browser.is_supported(), "{name}");
            assert_eq!(browser.is_outdated(year), is_outdated, "{name} in {year}");
        }
    }
}
