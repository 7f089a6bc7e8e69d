//! A job's shards as a grid. Up to 10,000 shards have a cell each. More share cells, which fill up as they finish.

use std::ops::Range;

use http_api::{JobShards, ShardError, ShardFailure, ShardStatistics};
use shared::ids::WorkerId;

use crate::chart::Cells;
use crate::format::{capitalized, counted, duration, grouped};

/// The kinds of area, in the order in which they are painted.
pub const LAYERS: [&str; 4] = ["waiting", "running", "done", "failed"];
const LEAST_COLUMNS: usize = 25;
/// Narrower cells have no gaps between them.
const MOST_SPACED_COLUMNS: usize = 70;

#[derive(Debug)]
pub struct ShardGrid<'a> {
    pub job: &'a JobShards,
    /// The word for a shard.
    pub unit: &'static str,
    pub statistics: &'a ShardStatistics,
    /// The shard whose error ended the job.
    pub fatal: Option<u64>,
}

/// Returns the side of a cell's painted square.
pub const fn side(cells: Cells) -> f64 {
    if cells.columns > MOST_SPACED_COLUMNS {
        1.0
    } else {
        0.92
    }
}

impl ShardGrid<'_> {
    /// Lays out a grid that is at least 2.5 times as wide as it is high.
    pub fn cells(&self) -> Cells {
        let count = self
            .job
            .shards
            .total
            .div_ceil(self.statistics.map.shards_per_cell.max(1)) as usize;
        Cells {
            count,
            columns: (count * 5 / 2).isqrt().max(LEAST_COLUMNS),
        }
    }

    /// Returns the SVG path of each of the [`LAYERS`].
    pub fn layers(&self) -> [String; 4] {
        let (cells, mut paths) = (self.cells(), <[String; 4]>::default());
        let side = side(cells);
        for cell in 0..cells.count {
            let (shards, [done, failed, _]) = (self.shards(cell), self.counts(cell));
            let all = shards.end - shards.start;
            if done < all {
                cells.draw(
                    &mut paths[usize::from(self.is_assigned(shards.start))],
                    cell,
                    [side; 2],
                );
            }
            for (path, count) in paths[2..]
                .iter_mut()
                .zip([done, failed])
                .filter(|it| it.1 > 0)
            {
                // One failure among thousands of shards must be visible.
                cells.draw(
                    path,
                    cell,
                    [side, side * (count as f64 / all as f64).clamp(0.25, 1.0)],
                );
            }
        }
        paths
    }

    /// Returns the word for shards that no device has.
    pub const fn idle_word(&self) -> &'static str {
        if self.job.ended_at.is_none() {
            "waiting"
        } else {
            "not finished"
        }
    }

    pub fn summary(&self) -> String {
        let shards = self.job.shards;
        format!(
            "{} of {} done, {} failed. Use the arrow keys to inspect each cell.",
            grouped(shards.completed),
            counted(shards.total, self.unit),
            grouped(shards.failed)
        )
    }

    pub fn describe(&self, cell: usize, name_of: &dyn Fn(&WorkerId) -> String) -> String {
        let (Range { start, end }, [done, failed, ms]) = (self.shards(cell), self.counts(cell));
        if self.statistics.map.shards_per_cell > 1 {
            let failures = if failed > 0 {
                format!(", {} failed", grouped(failed))
            } else {
                String::new()
            };
            let mean = if done > 0 {
                format!(", {} each", duration(ms))
            } else {
                String::new()
            };
            return format!(
                "{}s {} to {}: {} done{failures}{mean}.",
                capitalized(self.unit),
                grouped(start),
                grouped(end - 1),
                grouped(done)
            );
        }
        let state = if done + failed > 0 {
            let position = self
                .statistics
                .map
                .worker
                .get(cell)
                .and_then(|it| it.checked_sub(1));
            let worker = position.and_then(|at| self.statistics.workers.get(usize::from(at)));
            let by = worker.map(|it| format!(" by {} in {}", name_of(&it.worker_id), duration(ms)));
            format!(
                "{}{}",
                if failed > 0 { "failed" } else { "done" },
                by.unwrap_or_default()
            )
        } else if let Some(run) = self.job.running.iter().find(|it| it.shard == start) {
            let progress = run
                .progress
                .map(|it| format!(", {} % done", (100.0 * it) as u64));
            format!(
                "runs on {} for {}, attempt {}{}",
                name_of(&run.worker_id),
                duration(run.run_ms),
                run.attempt,
                progress.unwrap_or_default()
            )
        } else if self.is_assigned(start) {
            "is with a device".into()
        } else {
            format!("is {}", self.idle_word())
        };
        format!("{} {} {state}.", capitalized(self.unit), grouped(start))
    }

    fn shards(&self, cell: usize) -> Range<u64> {
        let size = self.statistics.map.shards_per_cell;
        cell as u64 * size..self.job.shards.total.min((cell as u64 + 1) * size)
    }

    /// Returns a cell's finished and failed shards, and their mean run time in milliseconds.
    fn counts(&self, cell: usize) -> [u64; 3] {
        let map = &self.statistics.map;
        let [done, failed, ms] = [&map.done, &map.failed, &map.run_ms]
            .map(|list| list.get(cell).map_or(0, |it| u64::from(*it)));
        let has_fatal = self.fatal.is_some_and(|it| self.shards(cell).contains(&it));
        [done, failed.max(has_fatal.into()), ms]
    }

    const fn is_assigned(&self, shard: u64) -> bool {
        shard < self.job.handed_out && self.job.ended_at.is_none()
    }
}

/// Returns the error that has ended a job. The statistics lack it, because it was never completed.
pub fn fatal_error(failure: &ShardFailure) -> Option<ShardError> {
    // The shard that reaches the failure limit is completed.
    let message = failure.message.clone();
    Some(ShardError {
        message: message.filter(|_| failure.failure_limit.is_none())?,
        line: None,
        count: 1,
        first_shard: failure.shard,
        worker_id: None,
    })
}
