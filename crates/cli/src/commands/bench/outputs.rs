//! Report destinations: stdout, and files that are tested for writability before measuring starts.

use std::fs::{self, OpenOptions};
use std::io;

use super::report::Report;
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// The destinations selected by `--json` and `--md`.
#[derive(Debug)]
pub(super) struct Outputs {
    json: Output,
    markdown: Output,
}

#[derive(Debug, PartialEq, Eq)]
enum Output {
    Closed,
    Stdout,
    File(String),
}

impl Outputs {
    pub(super) fn read(json: Option<&str>, markdown: Option<&str>) -> Result<Self, Failure> {
        let json = Output::read(json)?;
        let markdown = Output::read(markdown)?;
        if json == Output::Stdout && markdown == Output::Stdout {
            return Err(Failure::message(
                "--json and --md cannot both be printed; name a file for one of them",
            ));
        }
        Ok(Self { json, markdown })
    }

    /// Writes the report in each requested format, and prints plain tables if stdout is unused. Returns the errors.
    pub(super) fn write(&self, report: &Report) -> Vec<String> {
        let json = || output::json_text(&report.json()) + "\n";
        let written = [
            self.json.write(json),
            self.markdown.write(|| report.text(true)),
        ];
        if self.json != Output::Stdout && self.markdown != Output::Stdout {
            output::out(report.text(false).trim_end());
        }
        written.into_iter().filter_map(Result::err).collect()
    }
}

impl Output {
    fn read(flag: Option<&str>) -> Result<Self, Failure> {
        match flag {
            None | Some("false") => Ok(Self::Closed),
            Some("true") => Ok(Self::Stdout),
            Some(path) => {
                try_to_write(path).map_err(|error| Failure::message(unwritable(path, &error)))?;
                Ok(Self::File(path.to_owned()))
            }
        }
    }

    fn write(&self, text: impl FnOnce() -> String) -> Result<(), String> {
        match self {
            Self::Closed => {}
            Self::Stdout => output::out(text().trim_end()),
            Self::File(path) => {
                fs::write(path, text()).map_err(|error| unwritable(path, &error))?;
            }
        }
        Ok(())
    }
}

/// Tests that `path` is writable, without changing it or leaving a new file.
fn try_to_write(path: &str) -> io::Result<()> {
    let is_new = fs::symlink_metadata(path).is_err();
    OpenOptions::new().append(true).create(true).open(path)?;
    if is_new {
        fs::remove_file(path)?;
    }
    Ok(())
}

fn unwritable(path: &str, error: &io::Error) -> String {
    format!("Cannot write to '{path}': {error}")
}
