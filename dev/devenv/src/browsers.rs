//! Discovery of the browsers that tests and the demo can drive.

use std::env;
use std::path::PathBuf;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrowserKind {
    /// Chromium or Chrome, by the DevTools protocol.
    Chromium,
    /// Firefox, by WebDriver BiDi.
    Firefox,
    /// WebKitGTK's MiniBrowser, over WebDriver. It needs a display and does not expose its console.
    WebKit,
    /// The oldest supported Chromium, inside Qt WebEngine. Its program is the Python that has Qt.
    OldestChromium,
    /// The oldest supported Firefox.
    OldestFirefox,
    /// WPE WebKit 2.38, the engine of Safari 16.1, as Debian 12 has it. It needs no display, and has only one tab.
    OldWebKit,
    /// Debian's Chromium for 32-bit x86.
    Chromium32,
}

/// Possible locations of a browser.
struct Installation {
    /// The environment variable that overrides the search.
    variable: &'static str,
    /// Program names to look for on the `PATH`, in order of preference.
    names: &'static [&'static str],
    /// Absolute paths, for systems that install programs outside the `PATH`.
    paths: &'static [&'static str],
}

const CHROMIUM: Installation = Installation {
    variable: "CHROMIUM",
    names: &[
        "chromium",
        "chromium-browser",
        "google-chrome",
        "google-chrome-stable",
        "chrome",
    ],
    paths: &[
        "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome",
        "/Applications/Chromium.app/Contents/MacOS/Chromium",
    ],
};

const FIREFOX: Installation = Installation {
    variable: "FIREFOX",
    names: &["firefox-esr", "firefox"],
    paths: &["/Applications/Firefox.app/Contents/MacOS/firefox"],
};

const WEBKIT: Installation = Installation {
    variable: "WEBKIT_DRIVER",
    names: &["WebKitWebDriver"],
    paths: &[],
};

const WPE_WEBKIT: Installation = Installation {
    variable: "WPE_DRIVER",
    names: &["WPEWebDriver"],
    paths: &[],
};

impl BrowserKind {
    /// The browsers in which the test harness itself is tested.
    pub const USUAL: [Self; 2] = [Self::Chromium, Self::Firefox];

    /// The program to use: what the environment variable names if it is set, otherwise the first
    /// that is installed.
    pub fn find(self) -> Option<PathBuf> {
        let installation = match self {
            Self::Chromium => &CHROMIUM,
            Self::Firefox => &FIREFOX,
            Self::WebKit => &WEBKIT,
            Self::OldWebKit => &WPE_WEBKIT,
            Self::Chromium32 => return self.fetched("usr/lib/chromium/chromium"),
            Self::OldestChromium => return self.fetched("bin/python"),
            Self::OldestFirefox => return self.fetched("bin/FirefoxApp/firefox"),
        };
        if let Some(path) = env::var_os(installation.variable) {
            return Some(path.into()).filter(|path: &PathBuf| path.is_file());
        }
        installation.find()
    }

    /// The installation hint for a missing browser.
    pub fn how_to_get(self) -> &'static str {
        match self {
            Self::Chromium => "install Chromium or Chrome, or set CHROMIUM to its path",
            Self::Firefox => "install Firefox, or set FIREFOX to its path",
            Self::OldestChromium | Self::OldestFirefox => {
                "run `cargo xtask test oldest_browsers`, which fetches it"
            }
            Self::OldWebKit => "install cog and wpewebkit-driver on Debian 12",
            Self::Chromium32 => "run `cargo xtask test chromium_32`, which fetches it",
            Self::WebKit => {
                "install WebKitGTK's driver (Debian: webkit2gtk-driver), or set WEBKIT_DRIVER to its path"
            }
        }
    }

    /// Returns the name of the browser's Debian package. An old browser uses the libraries of the current one.
    pub const fn package(self) -> &'static str {
        match self {
            Self::Chromium | Self::OldestChromium | Self::Chromium32 => "chromium",
            Self::Firefox | Self::OldestFirefox => "firefox-esr",
            Self::WebKit => "webkit2gtk-driver",
            Self::OldWebKit => "wpewebkit-driver",
        }
    }

    pub const fn is_firefox(self) -> bool {
        matches!(self, Self::Firefox | Self::OldestFirefox)
    }

    /// Returns the directory into which a browser is fetched that cannot be installed.
    pub fn directory(self) -> anyhow::Result<PathBuf> {
        let variant = if self == Self::Chromium32 {
            "i386"
        } else {
            "oldest"
        };
        Ok(crate::artifacts::target_dir()?.join(format!("{variant}-{}", self.package())))
    }

    fn fetched(self, program: &str) -> Option<PathBuf> {
        Some(self.directory().ok()?.join(program)).filter(|it| it.is_file())
    }
}

impl Installation {
    fn find(&self) -> Option<PathBuf> {
        let path = env::var_os("PATH").unwrap_or_default();
        let directories: Vec<PathBuf> = env::split_paths(&path).collect();
        let in_path = self.names.iter().flat_map(|name| {
            directories
                .iter()
                .map(move |directory| directory.join(name))
        });
        in_path
            .chain(self.paths.iter().map(PathBuf::from))
            .find(|candidate| candidate.is_file())
    }
}
