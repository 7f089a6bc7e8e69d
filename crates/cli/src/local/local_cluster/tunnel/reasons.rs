//! The reasons why a tunnel does not open. Each is printed once, however often the attempt is repeated.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use crate::terminal::output;

pub(super) struct Reasons {
    log: PathBuf,
    /// The length of the log before the current attempt, in bytes.
    skipped: u64,
    reported: BTreeSet<String>,
}

impl Reasons {
    pub(super) fn new(log: &Path) -> Self {
        Self {
            log: log.to_owned(),
            skipped: 0,
            reported: BTreeSet::new(),
        }
    }

    /// Begins an attempt, which the lines that are in the log so far do not concern.
    pub(super) fn skip_log(&mut self) {
        self.skipped = fs::metadata(&self.log).map_or(0, |it| it.len());
    }

    /// Prints the sentence `what` with the attempt's last error, unless the same has been printed.
    pub(super) fn report(&mut self, what: &str) {
        let log = self.read_log().unwrap_or_default();
        let reason = match last_error(&log) {
            Some(error) => format!("{what}. cloudflared says: {}", output::one_line(error)),
            None => format!("{what}."),
        };
        if self.reported.insert(without_times_and_addresses(&reason)) {
            output::err(&reason);
        }
    }

    fn read_log(&self) -> io::Result<String> {
        let (mut file, mut bytes) = (File::open(&self.log)?, Vec::new());
        file.seek(SeekFrom::Start(self.skipped))?;
        file.read_to_end(&mut bytes)?;
        Ok(String::from_utf8_lossy_owned(bytes))
    }
}

/// Returns the last line with the level `ERR`, or else the last one that is not merely informative. `cloudflared`
/// prints the error with which it exits without a level.
fn last_error(log: &str) -> Option<&str> {
    let has_level = |line: &str, level| line.split(' ').take(2).any(|word| word == level);
    let lines = || log.lines().rev().filter(|line| !line.trim().is_empty());
    let error = lines().find(|line| has_level(line, "ERR"));
    error.or_else(|| lines().find(|line| !has_level(line, "INF")))
}

fn without_times_and_addresses(reason: &str) -> String {
    let varies =
        |word: &str| word.contains([':', '=']) && word.contains(|it: char| it.is_ascii_digit());
    reason.split(' ').filter(|word| !varies(word)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reason_is_the_last_error_without_its_time_and_addresses() {
        let reason = |log: &str| last_error(log).map(without_times_and_addresses);
        let dial = reason(
            "2027-01-04T08:00:01Z ERR Failed to dial ip=192.0.2.1\n2027-01-04T08:00:02Z INF Retrying\n",
        );
        assert_eq!(
            dial,
            reason("2027-01-04T08:01:07Z ERR Failed to dial ip=192.0.2.7\n")
        );
        assert_ne!(
            dial,
            reason("2027-01-04T08:01:07Z ERR Register tunnel error ip=192.0.2.7\n")
        );
        assert_ne!(
            reason("ERR error code: 1015"),
            reason("ERR error code: 1101")
        );
        assert_eq!(
            last_error("08:00 INF Requesting\nno such host\n\n"),
            Some("no such host")
        );
        assert_eq!(last_error("08:00 INF Requesting\n"), None);
    }
}
