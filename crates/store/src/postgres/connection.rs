//! A blocking connection with a statement cache, and typed access to its rows.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::try_join_all;
use range_set_blaze::RangeSetBlaze;
use shared::time::UnixMillis;
use tokio::runtime::{Builder, Runtime};
use tokio_postgres::types::{FromSqlOwned, ToSql};
use tokio_postgres::{Client, Row, SimpleQueryMessage, Statement};

use super::errors::PostgresError;
use super::ranges;
use super::values::{Boxed, from_postgres, to_postgres};
use crate::error::corrupt;
use crate::sql::{self, Param, Params, Sql, SqlResult};

/// Values for `$1`, `$2` and so on.
pub(crate) type Values<'v> = &'v [&'v (dyn ToSql + Sync)];

/// The runtime that drives a database's connections while the threads that use them block.
#[derive(Debug)]
pub(crate) struct Background {
    runtime: Option<Runtime>,
    /// Sessions from an earlier generation count as closed.
    generation: AtomicU64,
}

impl Background {
    pub(super) fn start() -> std::io::Result<Self> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("postgres")
            .enable_all()
            .build()?;
        Ok(Self {
            runtime: Some(runtime),
            generation: AtomicU64::new(0),
        })
    }

    pub(super) fn block_on<F: Future>(&self, work: F) -> F::Output {
        self.runtime().block_on(work)
    }

    pub(super) fn runtime(&self) -> &Runtime {
        self.runtime.as_ref().expect("only `drop` takes it")
    }
}

impl Drop for Background {
    /// Waiting for a runtime panics inside another one.
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

#[derive(Debug)]
pub(crate) struct PgConnection {
    client: Client,
    runtime: Arc<Background>,
    generation: u64,
    prepared: HashMap<String, Statement>,
}

impl PgConnection {
    pub(crate) fn new(client: Client, runtime: Arc<Background>) -> Self {
        Self {
            client,
            generation: runtime.generation.load(Ordering::Relaxed),
            runtime,
            prepared: HashMap::new(),
        }
    }

    /// Returns whether the connection has closed or was invalidated, and must be replaced.
    pub(crate) fn is_closed(&self) -> bool {
        self.client.is_closed()
            || self.generation != self.runtime.generation.load(Ordering::Relaxed)
    }

    /// Marks every connection to this database as closed, so that none keeps reading from a former primary.
    pub(super) fn invalidate_all(&self) {
        self.runtime.generation.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the id of the server process, read without a prepared statement.
    pub(super) fn backend_pid(&self) -> Result<Option<String>, PostgresError> {
        let query = self.client.simple_query("SELECT pg_backend_pid()");
        Ok(self.runtime.block_on(query)?.iter().find_map(|message| {
            let SimpleQueryMessage::Row(row) = message else {
                return None;
            };
            row.get(0).map(str::to_owned)
        }))
    }

    /// Runs statements that have no parameters.
    pub(crate) fn run(&mut self, sql: &str) -> Result<(), PostgresError> {
        Ok(self.runtime.block_on(self.client.batch_execute(sql))?)
    }

    /// Runs a statement and returns the number of rows changed.
    pub(crate) fn execute(&mut self, sql: &str, values: Values<'_>) -> Result<u64, PostgresError> {
        let statement = self.prepare(sql)?;
        let changed = self.client.execute(&statement, values);
        Ok(self.runtime.block_on(changed)?)
    }

    /// Runs a query and maps each row with `read`.
    pub(crate) fn all<T>(
        &mut self,
        sql: &str,
        values: Values<'_>,
        read: impl Fn(&Row) -> Result<T, PostgresError>,
    ) -> Result<Vec<T>, PostgresError> {
        let statement = self.prepare(sql)?;
        let rows = self.client.query(&statement, values);
        self.runtime.block_on(rows)?.iter().map(read).collect()
    }

    pub(crate) fn first<T>(
        &mut self,
        sql: &str,
        values: Values<'_>,
        read: impl Fn(&Row) -> Result<T, PostgresError>,
    ) -> Result<Option<T>, PostgresError> {
        Ok(self.all(sql, values, read)?.into_iter().next())
    }

    /// Returns whether the query yields any row.
    pub(crate) fn has(&mut self, sql: &str, values: Values<'_>) -> Result<bool, PostgresError> {
        Ok(self.first(sql, values, |_| Ok(()))?.is_some())
    }

    /// Returns the number of rows in a table.
    pub(crate) fn count(&mut self, table: &str) -> Result<u64, PostgresError> {
        let sql = format!("SELECT count(*) AS rows FROM {table}");
        let rows = self.first(&sql, &[], |row| row.count("rows"))?;
        Ok(rows.unwrap_or_default())
    }

    fn prepare(&mut self, sql: &str) -> Result<Statement, PostgresError> {
        if let Some(statement) = self.prepared.get(sql) {
            return Ok(statement.clone());
        }
        let statement = self.runtime.block_on(self.client.prepare(sql))?;
        self.prepared.insert(sql.to_owned(), statement.clone());
        Ok(statement)
    }
}

impl Sql for PgConnection {
    fn is_shared(&self) -> bool {
        true
    }

    /// The statements are pipelined.
    fn execute_each(&mut self, sql: &str, each: &[Params<'_>]) -> SqlResult<u64> {
        let statement = self.prepare(sql)?;
        let changed = try_join_all(each.iter().map(async |params| {
            let values = bind(&statement, params)?;
            Ok::<_, PostgresError>(self.client.execute_raw(&statement, values).await?)
        }));
        Ok(self.runtime.block_on(changed)?.into_iter().sum())
    }

    fn for_each(
        &mut self,
        sql: &str,
        params: Params<'_>,
        visit: &mut dyn FnMut(&sql::Row<'_>) -> SqlResult<()>,
    ) -> SqlResult<()> {
        let values = bind(&self.prepare(sql)?, params)?;
        let values: Vec<_> = values.iter().map(|it| &**it).collect();
        for row in self.all(sql, &values, |row| Ok(row.clone()))? {
            visit(&sql::Row(&|column| Ok(from_postgres(&row, column)?)))?;
        }
        Ok(())
    }
}

fn bind(statement: &Statement, params: Params<'_>) -> Result<Vec<Boxed>, PostgresError> {
    let pairs = params.iter().zip(statement.params());
    pairs
        .map(|(value, kind)| Ok(to_postgres(Param::value(*value), kind)?))
        .collect()
}

/// Values of a row by the names of their columns.
pub(crate) trait Columns {
    fn value<T: FromSqlOwned>(&self, column: &str) -> Result<T, PostgresError>;
    fn count(&self, column: &str) -> Result<u64, PostgresError>;
    fn id<const N: usize>(&self, column: &str) -> Result<[u8; N], PostgresError>;

    /// Reads a shard set from an `int8multirange` column that was selected as text.
    fn set(&self, column: &str) -> Result<RangeSetBlaze<u64>, PostgresError> {
        Ok(ranges::from_text(&self.value::<String>(column)?)?)
    }

    fn time(&self, column: &str) -> Result<UnixMillis, PostgresError> {
        self.count(column).map(UnixMillis)
    }
}

impl Columns for Row {
    fn value<T: FromSqlOwned>(&self, column: &str) -> Result<T, PostgresError> {
        Ok(self.try_get(column)?)
    }

    fn count(&self, column: &str) -> Result<u64, PostgresError> {
        let number: i64 = self.value(column)?;
        Ok(u64::try_from(number).map_err(corrupt)?)
    }

    fn id<const N: usize>(&self, column: &str) -> Result<[u8; N], PostgresError> {
        let bytes: &[u8] = self.try_get(column)?;
        Ok(bytes.try_into().map_err(corrupt)?)
    }
}
