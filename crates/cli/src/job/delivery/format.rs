//! Output formats, by name and by file extension.

use std::fmt;
use std::path::Path;
use std::str::FromStr;

use http_api::RESULT_FORMATS;

/// One of [`RESULT_FORMATS`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    /// One line per result, written as results arrive.
    Ndjson,
    /// A format that is written after the job has ended.
    Whole(&'static str),
}

impl Format {
    /// Returns the supported file extensions, as a list for messages.
    pub(super) fn endings() -> String {
        format!(".{}", RESULT_FORMATS.replace(", ", ", ."))
    }

    /// Returns the format that a file's extension selects.
    pub(super) fn of(path: &Path) -> Option<Self> {
        let ending = path.extension()?.to_str()?.to_lowercase();
        match ending.as_str() {
            "jsonl" => Some(Self::Ndjson),
            ending => ending.parse().ok(),
        }
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ndjson => "ndjson",
            Self::Whole(name) => name,
        })
    }
}

impl FromStr for Format {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let text = text.to_lowercase();
        let name = RESULT_FORMATS.split(", ").find(|name| *name == text);
        match name.ok_or(())? {
            "ndjson" => Ok(Self::Ndjson),
            name => Ok(Self::Whole(name)),
        }
    }
}
