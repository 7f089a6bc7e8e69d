//! The shard map: a row of cells that covers a job's shards in order.

// The map is built as results are stored. Building it on request would take time that grows with the job, and could not
// tell which worker computed which shard.

use http_api::ShardMap;
use range_set_blaze::RangeSetBlaze;

/// In jobs of up to this many shards, each shard has its own cell.
const MAX_SINGLE: u64 = 10_000;
/// Maximum cells for larger jobs.
const MAX_CELLS: u64 = 4_096;

#[derive(Debug, Clone, Copy, Default)]
struct Cell {
    done: u32,
    failed: u32,
    /// Total run time of the `timed` shards, in milliseconds.
    run_ms: f32,
    timed: u32,
}

#[derive(Debug)]
pub(super) struct Cells {
    shards_per_cell: u64,
    /// The cells up to the last non-empty one. Shards start in order, so the list grows gradually.
    cells: Vec<Cell>,
    /// The worker that completed each cell's shard; empty if shards share cells.
    workers: Vec<u16>,
}

impl Cells {
    pub(super) fn new(total: u64, completed: &RangeSetBlaze<u64>) -> Self {
        let most = match total {
            ..=MAX_SINGLE => MAX_SINGLE,
            _ => MAX_CELLS,
        };
        let mut cells = Self {
            shards_per_cell: total.div_ceil(most).max(1),
            cells: Vec::new(),
            workers: Vec::new(),
        };
        for range in completed.ranges() {
            cells.fill(*range.start(), *range.end());
        }
        cells
    }

    /// Marks the shards from `first` to `last`, inclusive, as completed.
    fn fill(&mut self, first: u64, last: u64) {
        let mut from = first;
        while from <= last {
            let end = (from / self.shards_per_cell + 1) * self.shards_per_cell;
            let to = end.min(last + 1);
            self.cell(from).done += u32::try_from(to - from).unwrap_or(u32::MAX);
            from = to;
        }
    }

    fn index(&self, shard: u64) -> usize {
        usize::try_from(shard / self.shards_per_cell).unwrap_or_default()
    }

    fn cell(&mut self, shard: u64) -> &mut Cell {
        let index = self.index(shard);
        if self.cells.len() <= index {
            self.cells.resize(index + 1, Cell::default());
        }
        &mut self.cells[index]
    }

    pub(super) fn add(&mut self, shard: u64, run_ms: u64, has_failed: bool, worker: u16) {
        let cell = self.cell(shard);
        cell.done = cell.done.saturating_add(1);
        cell.failed += u32::from(has_failed);
        cell.run_ms += run_ms as f32;
        cell.timed += 1;
        if self.shards_per_cell == 1 {
            let index = self.index(shard);
            if self.workers.len() <= index {
                self.workers.resize(index + 1, 0);
            }
            self.workers[index] = worker;
        }
    }

    pub(super) fn view(&self) -> ShardMap {
        let list = |part: fn(&Cell) -> u32| {
            let mut list: Vec<u32> = self.cells.iter().map(part).collect();
            let end = list
                .iter()
                .rposition(|it| *it > 0)
                .map_or(0, |last| last + 1);
            list.truncate(end);
            list
        };
        ShardMap {
            shards_per_cell: self.shards_per_cell,
            done: list(|cell| cell.done),
            failed: list(|cell| cell.failed),
            run_ms: list(|cell| (cell.run_ms / cell.timed.max(1) as f32).round() as u32),
            worker: self.workers.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn previously_completed_shards_fill_their_cells() {
        let completed = RangeSetBlaze::from_iter([0..=4_999_999, 9_999_999..=9_999_999]);
        let map = Cells::new(10_000_000, &completed).view();
        assert_eq!(map.shards_per_cell, 2_442);
        assert_eq!(
            map.done.iter().map(|it| u64::from(*it)).sum::<u64>(),
            5_000_001
        );
        assert_eq!(map.done[0], 2_442);
        assert_eq!(map.done[2_047], (5_000_000 % 2_442) as u32);
        assert_eq!(map.done.last(), Some(&1));
    }

    #[test]
    fn trailing_zero_cells_are_omitted() {
        let mut cells = Cells::new(100, &RangeSetBlaze::new());
        cells.add(1, 10, true, 1);
        cells.add(3, 7, false, 2);
        let map = cells.view();
        assert_eq!(map.done, [0, 1, 0, 1]);
        assert_eq!(map.failed, [0, 1]);
        assert_eq!(map.run_ms, [0, 10, 0, 7]);
    }
}
