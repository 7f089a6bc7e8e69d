//! Validation of worker messages: counts, ranges and magnitudes.

use shared::limits::{
    MAX_ATTEMPTS_PER_LEAF, MAX_ATTEMPTS_PER_MESSAGE, MAX_LOG_LINE_CHARS, MAX_LOG_LINES,
    MAX_RANGES_PER_MESSAGE, MAX_SLOTS, MAX_STATUS_ENTRIES, MAX_TICKETS_PER_FRAME,
};
use shared::wire::{AttemptRange, Hello, MAX_BRIEFED_JOBS, ResultBatch, ToServer};

use super::results::sanitise;
use crate::gateway::missing_features::{self, BrowserFacts};

/// A protocol violation by a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Violation;

pub(super) fn hello(hello: &Hello) -> Result<(), Violation> {
    ranges(hello.held.iter().map(|held| held.range))?;
    slots(hello.slots)
}

/// Validates a message from a joined worker. Results are sanitised and limited to `max_result_bytes`.
pub(super) fn message(
    message: &mut ToServer,
    browser: BrowserFacts,
    max_result_bytes: usize,
) -> Result<(), Violation> {
    match message {
        ToServer::Hello(_) => Err(Violation),
        ToServer::Tickets(tickets) if tickets.len() > MAX_TICKETS_PER_FRAME => Err(Violation),
        ToServer::Results(batches) => {
            self::batches(batches)?;
            for row in batches.iter_mut().flat_map(|batch| &mut batch.rows) {
                missing_features::explain(&mut row.result, browser);
                sanitise(row, max_result_bytes);
            }
            Ok(())
        }
        ToServer::Beat { held } => ranges(held.iter().map(|held| held.range)),
        ToServer::Rejected(refused) => {
            ranges(refused.iter().filter_map(|refused| refused.range))?;
            count(refused.len())
        }
        ToServer::Slots { slots } => self::slots(*slots),
        ToServer::Status(status) => {
            let lists = [
                status.warm.len(),
                status.loading.len(),
                status.files.len(),
                status.uploading.len(),
            ];
            let is_short = lists.iter().all(|length| *length <= MAX_STATUS_ENTRIES);
            is_short.ok_or(Violation)
        }
        ToServer::Brief(request) => (request.jobs.len() <= MAX_BRIEFED_JOBS).ok_or(Violation),
        ToServer::Update(update) => {
            for line in &mut update.lines {
                shared::ellipsis::truncate(line, MAX_LOG_LINE_CHARS);
            }
            (update.lines.len() <= MAX_LOG_LINES).ok_or(Violation)
        }
        ToServer::Tickets(_)
        | ToServer::Sync { .. }
        | ToServer::Credit { .. }
        | ToServer::Leave
        | ToServer::Probe(_)
        | ToServer::Device(_)
        | ToServer::Arithmetic(_) => Ok(()),
    }
}

fn slots(slots: u16) -> Result<(), Violation> {
    let is_possible = (1..=MAX_SLOTS).contains(&slots);
    is_possible.ok_or(Violation)
}

fn count(entries: usize) -> Result<(), Violation> {
    (entries <= MAX_RANGES_PER_MESSAGE).ok_or(Violation)
}

/// Limits each range to the size of one assignment, and all together to `MAX_ATTEMPTS_PER_MESSAGE`, so that iterating
/// over them is cheap.
fn ranges(ranges: impl Iterator<Item = AttemptRange>) -> Result<(), Violation> {
    let (mut count, mut attempts) = (0, 0);
    for range in ranges {
        count += 1;
        attempts += range.count as usize;
        let end = u64::from(range.first) + u64::from(range.count);
        let is_cheap = attempts <= MAX_ATTEMPTS_PER_MESSAGE;
        if range.count == 0 || end > MAX_ATTEMPTS_PER_LEAF as u64 || !is_cheap {
            return Err(Violation);
        }
    }
    self::count(count)
}

fn batches(batches: &[ResultBatch]) -> Result<(), Violation> {
    count(batches.len())?;
    let is_too_large = |batch: &ResultBatch| batch.rows.len() > MAX_ATTEMPTS_PER_LEAF;
    if rows_in(batches) > MAX_ATTEMPTS_PER_MESSAGE || batches.iter().any(is_too_large) {
        return Err(Violation);
    }
    Ok(())
}

fn rows_in(batches: &[ResultBatch]) -> usize {
    batches.iter().map(|batch| batch.rows.len()).sum()
}
