//! One transaction: everything that waits, in order.

use rusqlite::{Connection, TransactionBehavior};

use super::deltas::Deltas;
use super::times;
use super::writing::{Sqlite, Writing};
use crate::folds::Folds;
use crate::jobs::Sharing;
use crate::queue::Write;
use crate::tables::Names;
use crate::times::{Noting, Times};
use crate::writer::Verdict;

/// The clocks, and what the writer remembers of what it writes; that can be forgotten at any time.
#[derive(Debug)]
pub(super) struct Ledger {
    pub(super) times: Times,
    pub(super) deltas: Deltas,
    names: Names,
}

impl Ledger {
    pub(super) fn new(times: Times, names: Names) -> Self {
        Self {
            times,
            deltas: Deltas::default(),
            names,
        }
    }

    /// Forgets everything that can be read again.
    pub(super) fn forget(&mut self) {
        self.times = Times::new(self.times.clock);
        self.deltas = Deltas::default();
        self.names.recount();
    }

    /// Applies `writes` in one transaction; whether each counts, in the same order. After an error
    /// nothing is applied and the ledger must be forgotten.
    pub(super) fn apply(
        &mut self,
        connection: &mut Connection,
        writes: &mut [Write<Sqlite>],
    ) -> rusqlite::Result<Vec<Verdict>> {
        let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
        let now = self.times.clock.wall();
        let running = self.times.clock.running();
        let mut folds = Folds::default();
        let mut verdicts = Vec::with_capacity(writes.len());
        for write in writes {
            verdicts.push(match write {
                Write::Delta { delta, .. } => self.deltas.fold(&transaction, delta, &mut folds)?,
                Write::Change(change) => {
                    change.make(&mut Writing {
                        transaction: &transaction,
                        now,
                        running,
                        names: &mut self.names,
                    })?;
                    Ok(Sharing::default())
                }
            });
        }
        self.deltas.write(&transaction, folds, (now, running))?;
        times::note(&mut self.times, Noting::Beside, &transaction)?;
        transaction.commit()?;
        Ok(verdicts)
    }
}
