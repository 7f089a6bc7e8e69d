//! The record of which ended jobs somebody has looked at, so that a start can name the others.
//!
//! The file's first line is the time of the last start, in Unix milliseconds; that start has named all earlier ends.
//! Each further line is the id of a job that a client has since asked for after its end.

use std::collections::HashSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::thread;

use sdk::supervision::Event;
use shared::time::UnixMillis;

use super::data_dir::DataDir;
use super::server::Server;

pub(crate) struct SeenJobs {
    since: UnixMillis,
    ids: HashSet<String>,
}

impl SeenJobs {
    /// Reads the previous run's record; `None` if it has left none.
    pub(crate) fn read(data: &DataDir) -> Option<Self> {
        let text = fs::read_to_string(data.seen_jobs()).ok()?;
        let mut lines = text.lines();
        Some(Self {
            since: UnixMillis(lines.next()?.parse().ok()?),
            ids: lines.map(str::to_owned).collect(),
        })
    }

    pub(crate) fn contains(&self, job: &str, ended_at: UnixMillis) -> bool {
        ended_at < self.since || self.ids.contains(job)
    }

    /// Replaces the record with one that begins at `since`, and adds to it for as long as the server runs.
    pub(crate) fn record(data: &DataDir, server: &mut Server, since: UnixMillis) -> io::Result<()> {
        let mut file = File::create(data.seen_jobs())?;
        writeln!(file, "{}", since.0)?;
        let events = server.events();
        thread::spawn(move || {
            let mut written = HashSet::new();
            for Event::JobSeen(job) in events {
                if written.insert(job.clone()) {
                    // At worst, the next start names a job that was seen.
                    let _ = writeln!(file, "{job}");
                }
            }
        });
        Ok(())
    }
}
