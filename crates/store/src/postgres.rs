//! The PostgreSQL database (`DATABASE_URL`), which several nodes may share.
//!
//! As with SQLite, one thread writes with group commit, and readers use a connection pool. `schema` defines the tables,
//! `node` the fencing of nodes, and `parts` the assignment of shards to nodes.

mod address;
mod archive;
mod change_feed;
mod common_settings;
mod connect;
mod connection;
mod deltas;
mod drain;
mod errors;
mod handle;
mod jobs;
mod messages;
mod node;
mod parts;
mod ranges;
mod reducers;
mod reuse;
mod rows;
mod schema;
mod shard_votes;
mod sweep;
mod tls;
mod transfer;
mod usage;
mod values;
mod writer;

use std::path::Path;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use crate::clock_state::{self, ClockSaver};
use crate::data_dir::DataDir;
use crate::error::StoreFuture;
use crate::nodes::NodeId;
use crate::pool::Pool;
pub(super) use crate::postgres::transfer::{arrivals, connect, set_to_text, whole_job};
use crate::sweeper::Sweeper;
use crate::tables::WorkerIds;
use crate::workers::IsHere;
use crate::{Store, random};
use connect::Database;
pub(super) use connection::{Columns, PgConnection};
pub use drain::drain;
pub use errors::{OpenError, PostgresError};
pub use handle::PostgresStore;
pub(super) use usage::ROW_OVERHEAD_BYTES;
pub(super) use values::from_postgres;

impl PostgresStore {
    /// Opens the database at `url`, creating or migrating its tables. Ended jobs are kept for `retention`, or forever
    /// if that is `None`. The ids of connected workers are never evicted.
    ///
    /// This blocks, so it must not be called from an async task.
    pub fn open(
        url: &str,
        data_dir: &Path,
        retention: Option<Duration>,
        is_here: IsHere,
    ) -> Result<Self, OpenError> {
        let directory = DataDir(data_dir);
        directory
            .make()
            .map_err(|cause| directory.unusable(cause))?;
        let held = directory.hold()?;
        let node = NodeId(random::bytes());
        let of_dir = node::of_dir(data_dir)?;
        let database = Database::new(url, &node::application_name(node))?;
        let mut connection = database.connect_checked()?;
        schema::check_version(&mut connection)?;
        schema::migrate(&mut connection)?;
        let clock = clock_state::resume(&mut connection).map_err(errors::PostgresError::from)?;
        node::enter(&mut connection, node, of_dir, clock, schema::VERSION)?;
        writer::prepare(&mut connection, node)?;
        let doorbell = database.doorbell();
        let readers = Pool::new(database.clone());
        let lost = CancellationToken::new();
        let writer = writer::Writer::new(
            (database, connection),
            (node, lost.clone()),
            ClockSaver::new(clock),
            WorkerIds::new(is_here),
            Sweeper::new(retention),
        );
        Ok(Self {
            writes: crate::writer::start(writer),
            readers,
            clock,
            node,
            lost,
            doorbell,
            reducers: Default::default(),
            _lock: held,
        })
    }
}

impl Store for PostgresStore {
    fn check_writable(&self) -> StoreFuture<()> {
        self.writes.probe()
    }

    fn close(&self) -> StoreFuture<()> {
        self.writes.close()
    }
}

#[cfg(test)]
mod tests;
