//! One SQLite transaction that applies all queued writes in order.

use rusqlite::{Connection, TransactionBehavior};

use super::deltas::Deltas;
use crate::clock_state::{ClockSaver, SaveInterval};
use crate::jobs::Sharing;
use crate::merged_deltas::MergedDeltas;
use crate::queue::Write;
use crate::sqlite::context::{Sqlite, WriteContext};
use crate::sqlite::sql::Db;
use crate::tables::WorkerIds;
use crate::writer::CommitOutcome;

/// The writer's clocks and caches. The caches can be cleared at any time.
#[derive(Debug)]
pub(super) struct WriterState {
    pub(super) times: ClockSaver,
    pub(super) deltas: Deltas,
    worker_ids: WorkerIds,
}

impl WriterState {
    pub(super) fn new(times: ClockSaver, worker_ids: WorkerIds) -> Self {
        Self {
            times,
            deltas: Deltas::default(),
            worker_ids,
        }
    }

    /// Clears all caches.
    pub(super) fn forget(&mut self) {
        self.times = ClockSaver::new(self.times.clock);
        self.deltas = Deltas::default();
        self.worker_ids.recount();
    }

    /// Applies `writes` in one transaction, and returns the outcome of each in order. After an error nothing is stored,
    /// and the caller must call [`Self::forget`].
    pub(super) fn apply(
        &mut self,
        connection: &mut Connection,
        writes: &mut [Write<Sqlite>],
    ) -> rusqlite::Result<Vec<CommitOutcome>> {
        let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
        let now = self.times.clock.wall();
        let running = self.times.clock.running();
        let mut folds = MergedDeltas::default();
        let mut outcomes = Vec::with_capacity(writes.len());
        for write in writes {
            outcomes.push(match write {
                Write::Delta { delta, .. } => self.deltas.fold(&transaction, delta, &mut folds)?,
                Write::Change(change) => {
                    change.make(&mut WriteContext {
                        transaction: &transaction,
                        now,
                        running,
                        worker_ids: &mut self.worker_ids,
                    })?;
                    Ok(Sharing::default())
                }
            });
        }
        self.deltas.write(&transaction, folds, (now, running))?;
        self.times
            .save(SaveInterval::Beside, &mut Db(&transaction))?;
        transaction.commit()?;
        Ok(outcomes)
    }
}
