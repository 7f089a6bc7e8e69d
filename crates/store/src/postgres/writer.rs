//! The writer's transactions in PostgreSQL, with fencing and reconnection.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::connect::Database;
use super::connection::PgConnection;
use super::errors::PostgresError;
use super::handle::{Postgres, WriteContext};
use super::{deltas, messages, node, parts, sweep};
use crate::clock_state::{ClockSaver, SaveInterval};
use crate::error::StoreError;
use crate::jobs::Sharing;
use crate::merged_deltas::{Found, MergedDeltas};
use crate::nodes::NodeId;
use crate::queue::Write;
use crate::sweeper::Sweeper;
use crate::tables::WorkerIds;
use crate::write_health::Health;
use crate::writer::{CommitOutcome, Transactor};

/// The minimum time between commits that hold only progress. Without it, four nodes on one database complete half as
/// many shards per second. At this pace a worker at full speed uses a quarter of its limit on unacknowledged results.
const PACE: Duration = Duration::from_millis(40);
/// The limit on immediate retries of a transaction that conflicted with another node's.
const MAX_COLLISIONS: u32 = 10;

/// The state of the writer thread, with its single connection.
#[derive(Debug)]
pub(super) struct Writer {
    database: Database,
    connection: PgConnection,
    node: NodeId,
    /// The number of this node's transactions that are known to have committed.
    commits: i64,
    lost: CancellationToken,
    times: ClockSaver,
    worker_ids: WorkerIds,
    health: Health,
    sweeper: Sweeper,
}

/// Sets up the writer's connection. The timeout releases the locks of a suspended node even if the other nodes have no
/// permission to terminate its backend.
pub(super) fn prepare(connection: &mut PgConnection, node: NodeId) -> Result<(), PostgresError> {
    let seconds = 2.0 * node::LEASE_SEC;
    connection.run(&format!(
        "SET idle_in_transaction_session_timeout = '{seconds}s'"
    ))?;
    messages::listen(connection, node)
}

impl Writer {
    pub(super) fn new(
        (database, connection): (Database, PgConnection),
        (node, lost): (NodeId, CancellationToken),
        times: ClockSaver,
        worker_ids: WorkerIds,
        sweeper: Sweeper,
    ) -> Self {
        Self {
            database,
            connection,
            node,
            commits: 0,
            lost,
            times,
            worker_ids,
            health: Health::default(),
            sweeper,
        }
    }

    /// Reconnects if the connection was lost.
    fn reconnect(&mut self) -> Result<(), PostgresError> {
        if !self.connection.is_closed() {
            return Ok(());
        }
        let mut connection = self.database.connect()?;
        prepare(&mut connection, self.node)?;
        self.connection = connection;
        Ok(())
    }

    /// Runs `change` in a transaction, retrying after conflicts with other nodes. After an error nothing is stored,
    /// unless the connection was lost during the commit.
    fn transaction<T>(
        &mut self,
        mut change: impl FnMut(&mut Self) -> Result<T, PostgresError>,
    ) -> Result<T, PostgresError> {
        let mut collisions = 0;
        loop {
            let changed = self.try_transaction(&mut change);
            match &changed {
                Err(error) if error.is_collision() && collisions < MAX_COLLISIONS => {
                    collisions += 1
                }
                Ok(_) | Err(_) => return changed,
            }
        }
    }

    fn try_transaction<T>(
        &mut self,
        change: impl FnOnce(&mut Self) -> Result<T, PostgresError>,
    ) -> Result<T, PostgresError> {
        self.reconnect()?;
        self.connection.run("BEGIN")?;
        let fenced = node::fence(&mut self.connection, self.node, self.commits);
        let changed = fenced.and_then(|number| Ok((number, change(self)?)));
        if let Ok((number, _)) = &changed {
            self.connection.run("COMMIT")?;
            self.commits = *number;
        } else {
            // If the rollback fails, the transaction has ended anyway.
            let _ = self.connection.run("ROLLBACK");
            self.worker_ids.recount();
            self.times = ClockSaver::new(self.times.clock);
        }
        if changed
            .as_ref()
            .is_err_and(|error| error.kind() == StoreError::ReadOnly)
        {
            self.connection.invalidate_all();
        }
        if let Err(PostgresError::Taken) = &changed {
            self.lost.cancel();
        }
        changed.map(|(_, made)| made)
    }

    fn apply(
        &mut self,
        writes: &mut [Write<Postgres>],
    ) -> Result<Vec<CommitOutcome>, PostgresError> {
        let clock = self.times.clock;
        let (now, running) = (clock.wall(), clock.running());
        let mut folds = MergedDeltas::default();
        let mut outcomes = Vec::with_capacity(writes.len());
        // The deltas of jobs shared between nodes, with their indices in `writes`.
        let mut shared = Vec::new();
        let mut ended = BTreeSet::new();
        for (index, write) in writes.iter_mut().enumerate() {
            outcomes.push(match write {
                Write::Delta { delta, .. } => {
                    let (job, seq) = (delta.job, delta.seq);
                    let outcome = folds.fold(delta, || {
                        let found = deltas::find(&mut self.connection, (job, self.node))?;
                        if matches!(found, Found::Ended(_) | Found::Unknown) {
                            ended.insert(job);
                        }
                        Ok::<_, PostgresError>(found)
                    })?;
                    match &delta.claim {
                        Some(claim) => {
                            shared.push((index, job, seq, claim.asks()));
                            match outcome {
                                Err(StoreError::JobNotOpen) => Ok(Sharing::default()),
                                outcome => outcome,
                            }
                        }
                        None => outcome,
                    }
                }
                Write::Change(change) => {
                    change.make(&mut WriteContext {
                        connection: &mut self.connection,
                        now,
                        running,
                        worker_ids: &mut self.worker_ids,
                        node: self.node,
                    })?;
                    Ok(Sharing::default())
                }
            });
        }
        for (job, folded) in folds {
            let written = deltas::write(
                &mut self.connection,
                (job, self.node),
                &folded,
                (now, running),
            )?;
            ended.extend(written.has_ended.then_some(job));
            if written.has_garbage {
                self.sweeper.wake();
            }
        }
        for (index, job, seq, _) in shared.iter().filter(|(.., asks)| *asks) {
            if let Some(Ok(sharing)) = outcomes.get_mut(*index) {
                sharing.granted = parts::granted(&mut self.connection, (*job, self.node), *seq)?;
                ended.extend(sharing.granted.is_none().then_some(*job));
            }
        }
        // A job's end is reported with its last delta, because the scheduler treats deltas after the end as not stored.
        for (index, job, ..) in shared.into_iter().rev() {
            if let Some(Ok(sharing)) = outcomes.get_mut(index)
                && ended.remove(&job)
            {
                sharing.over = parts::over(&mut self.connection, job)?;
            }
        }
        self.times
            .save(SaveInterval::Beside, &mut self.connection)?;
        Ok(outcomes)
    }

    fn failed(&mut self, error: &PostgresError, writes: usize) -> StoreError {
        let kind = error.kind();
        if kind == StoreError::Rejected {
            tracing::error!(%error, writes, "a transaction failed: {kind}");
        } else {
            let _ = self.health.failed(&kind, error);
        }
        kind
    }

    /// Saves the clocks if due. After a failure they are saved later, or with the next write.
    fn save_clocks(&mut self, interval: SaveInterval) {
        let saved = self.reconnect();
        let saved = saved.and_then(|()| Ok(self.times.save(interval, &mut self.connection)?));
        if let Err(error) = saved {
            tracing::debug!(%error, "cannot save the clocks");
        }
    }
}

impl Transactor<Postgres> for Writer {
    const PACE: Duration = PACE;

    fn sweeper(&mut self) -> &mut Sweeper {
        &mut self.sweeper
    }

    fn sweep(&mut self) {
        let before = self.sweeper.expired_before(self.times.clock.running());
        let slice = self.transaction(|writer| sweep::slice(&mut writer.connection, before));
        self.sweeper.swept(slice);
    }

    fn rest(&mut self) {
        self.save_clocks(SaveInterval::Alone);
    }

    fn finish(mut self) {
        self.save_clocks(SaveInterval::Now);
        if let Err(error) =
            self.transaction(|writer| node::leave(&mut writer.connection, writer.node))
        {
            tracing::debug!(%error, "cannot deregister this node; the others will take over after its lease expires");
        }
    }

    fn try_commit(
        &mut self,
        writes: &mut [Write<Postgres>],
    ) -> Result<Vec<CommitOutcome>, StoreError> {
        let count = writes.len();
        let attempt = self.transaction(|writer| writer.apply(writes));
        let attempt = attempt.map_err(|error| self.failed(&error, count));
        self.health
            .note(attempt.as_ref().map(|_| ()).map_err(Clone::clone));
        attempt
    }

    /// Reuses the outcome of a recent transaction, or else tests with one that saves the clocks.
    fn probe(&mut self) -> Result<(), StoreError> {
        if let Some(outcome) = self.health.known() {
            return outcome;
        }
        let written = self.transaction(|writer| {
            Ok(writer
                .times
                .save(SaveInterval::Now, &mut writer.connection)?)
        });
        let written = written.map_err(|error| self.failed(&error, 0));
        self.health.note(written.clone());
        written
    }
}
