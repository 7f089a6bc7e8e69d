//! The rules for a fleet of different browsers.
//!
//! A failure may be the browser's fault, so before it becomes final it gets a *second opinion*: an attempt on a browser
//! that might succeed. A browser that does succeed *rescues* the shard, which shows that the others are incompatible.
//! A failure for lack of memory gets a second opinion too, from a device that has more.
//!
//! Devices can lie about their browser. A claim therefore never takes work from another device: a worker is only ever
//! set aside after a failure of its own, and only for a short time.

use std::collections::{BTreeMap, BTreeSet};

use http_api::ItemError;
use shared::browser::{Browser, Incompatibility};
use shared::ellipsis;
use shared::ids::WorkerId;
use shared::wire::{ResultStatus, ShardResult};

use crate::config::MAX_REFUSERS;
use crate::event::{DeviceIdentity, Profile};

/// Browsers before this [generation](Browser::generation), of September 2025, are *old*. Their failures say little
/// about the program.
const FIRST_RECENT: u32 = 140;

/// The number of browsers of which a job keeps a record, and the length of the error in each.
const MAX_BROWSERS: usize = 64;
const MAX_ERROR_CHARS: usize = 300;

/// The start of the note that gives a shard's failure on another browser.
const ELSEWHERE: &str = "It also failed on ";

/// A claimed browser. Unknown ones are a single kind, and older than any other.
pub(crate) type BrowserKind = Option<Browser>;

pub(crate) fn generation(browser: BrowserKind) -> u32 {
    browser.map_or(0, Browser::generation)
}

/// Orders the failures of one shard by how likely they describe the program and not the device.
fn relevance(browser: BrowserKind, failure: &ShardResult) -> (bool, bool, u32) {
    let has_compiled = !failure.has_returned() && !failure.failure_kind().fails_everywhere();
    let has_thrown = failure.status == ResultStatus::Threw && !failure.is_out_of_memory();
    (has_compiled, has_thrown, generation(browser))
}

/// Whether the `later` failure of a shard is to be shown instead of the `earlier` one. If that hides the failure of a
/// newer browser, such as a timeout, the shown one gets it as a note.
pub(crate) fn prefers_later(
    earlier: (BrowserKind, &mut ShardResult),
    later: (BrowserKind, &mut ShardResult),
) -> bool {
    let is_later = relevance(earlier.0, earlier.1) <= relevance(later.0, later.1);
    let ((browser, shown), (other_browser, other)) = match is_later {
        true => (later, earlier),
        false => (earlier, later),
    };
    let note = match other_browser.filter(|_| generation(other_browser) > generation(browser)) {
        Some(newer) => Some(format!("{ELSEWHERE}{newer}: {}", describe(other))),
        None => {
            let mut notes = other.details.iter().flat_map(|it| &it.notes);
            notes.find(|it| it.starts_with(ELSEWHERE)).cloned()
        }
    };
    if let (Some(note), Some(details)) = (note, &mut shown.details)
        && !details.notes.iter().any(|it| it.starts_with(ELSEWHERE))
    {
        details.notes.push(note);
    }
    is_later
}

/// Whether `browser` might run a shard that failed on `failed`, which has one entry for each device.
///
/// A browser speaks for the older ones of its engine, so a failure takes a few attempts however diverse the fleet is.
/// With `needs_two`, no single device can speak for the newest browser.
pub(crate) fn might_succeed(
    browser: BrowserKind,
    mut failed: impl Iterator<Item = BrowserKind> + Clone,
    needs_two: bool,
) -> bool {
    let engine = |it: BrowserKind| it.map(|it| it.engine);
    let mut as_new = failed
        .clone()
        .filter(|it| generation(*it) >= generation(browser));
    let first = failed.next();
    if failed.all(|it| Some(it) == first) {
        return first != Some(browser);
    }
    (needs_two && as_new.clone().count() < 2) || as_new.all(|it| engine(it) != engine(browser))
}

/// The chance that a second opinion differs, which decides how long a job waits for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Prospect {
    /// A recent browser has failed, and the other one is old.
    Poor,
    Fair,
    /// Only old browsers have failed, and the other one is newer. Or memory ran out, and the other device has more.
    Good,
}

impl Prospect {
    /// `newest_failed` is the highest generation on which the shard has failed.
    pub(crate) fn of(browser: BrowserKind, has_rescued: bool, newest_failed: u32) -> Self {
        let own = generation(browser);
        if newest_failed < own.min(FIRST_RECENT) {
            Self::Good
        } else if has_rescued || own >= FIRST_RECENT || newest_failed < FIRST_RECENT {
            Self::Fair
        } else {
            Self::Poor
        }
    }
}

/// One job's outcomes on one browser.
#[derive(Debug, Default)]
struct Record {
    has_returned: bool,
    /// The workers on which the job has failed, with their devices.
    failed: BTreeMap<WorkerId, Profile>,
    error: String,
    /// The browser was the cause of one of those failures.
    is_incompatible: bool,
}

/// One job's outcomes, by browser.
#[derive(Debug, Default)]
pub(crate) struct BrowserRecords(BTreeMap<BrowserKind, Record>);

impl BrowserRecords {
    fn entry(&mut self, browser: BrowserKind) -> Option<&mut Record> {
        match self.0.len() < MAX_BROWSERS {
            true => Some(self.0.entry(browser).or_default()),
            false => self.0.get_mut(&browser),
        }
    }

    /// Records a returned value. If it is the browser's first, returns the workers that had failed with that browser.
    pub(crate) fn note_value(&mut self, browser: BrowserKind) -> impl Iterator<Item = &WorkerId> {
        let first = self.entry(browser).filter(|it| !it.has_returned);
        first.into_iter().flat_map(|record| {
            record.has_returned = true;
            record.failed.keys()
        })
    }

    pub(crate) fn note_failure(
        &mut self,
        worker: &WorkerId,
        device: DeviceIdentity,
        result: &ShardResult,
    ) {
        let Some(record) = self.entry(device.browser) else {
            return;
        };
        if record.failed.is_empty() {
            record.error = describe(result);
        }
        if record.failed.len() < MAX_REFUSERS && !record.failed.contains_key(worker) {
            record.failed.insert(worker.clone(), device.profile);
        }
    }

    /// Blames a failure on the browser. Without its `result`, the browser's first error stands for it.
    pub(crate) fn blame(&mut self, browser: BrowserKind, result: Option<&ShardResult>) {
        if let Some(record) = self.0.get_mut(&browser).filter(|it| !it.is_incompatible) {
            record.is_incompatible = true;
            if let Some(result) = result {
                record.error = describe(result);
            }
        }
    }

    /// Blames the browsers that have only failed. Returns whether that is news.
    pub(crate) fn blame_all_without_value(&mut self) -> bool {
        let mut is_changed = false;
        for record in self.0.values_mut().filter(|it| !it.has_returned) {
            is_changed |= !std::mem::replace(&mut record.is_incompatible, true);
        }
        is_changed
    }

    pub(crate) fn has_only_failed(&self, browser: BrowserKind) -> bool {
        self.0.get(&browser).is_some_and(|it| !it.has_returned)
    }

    /// Whether the browser is incompatible, and has not run a single shard.
    pub(crate) fn is_unable(&self, browser: BrowserKind) -> bool {
        let record = self.0.get(&browser);
        record.is_some_and(|it| it.is_incompatible && !it.has_returned)
    }

    pub(crate) fn has_unable(&self) -> bool {
        self.0.keys().any(|it| self.is_unable(*it))
    }

    pub(crate) fn incompatibilities(&self) -> Vec<Incompatibility> {
        let blamed = self
            .0
            .iter()
            .filter(|(_, it)| it.is_incompatible && !it.failed.is_empty());
        blamed
            .map(|(browser, record)| Incompatibility {
                browser: *browser,
                devices: BTreeSet::from_iter(record.failed.values()).len(),
                error: record.error.clone(),
                is_partial: record.has_returned,
            })
            .collect()
    }
}

pub(crate) fn describe(result: &ShardResult) -> String {
    let mut error = ItemError::of(result).map_or_else(String::new, |it| it.summary());
    ellipsis::truncate(&mut error, MAX_ERROR_CHARS);
    error
}
