//! The common SQL interface on a SQLite connection.

use rusqlite::{CachedStatement, Connection, params_from_iter};

use crate::sql::{Params, Row, Sql, SqlError, SqlResult};

pub(super) struct Db<'c>(pub(super) &'c Connection);

impl From<SqlError> for rusqlite::Error {
    fn from(error: SqlError) -> Self {
        error.into_native()
    }
}

impl Db<'_> {
    fn prepare(&self, sql: &str) -> rusqlite::Result<CachedStatement<'_>> {
        // SQLite would number `$2` by its first occurrence, not by its digits.
        self.0
            .prepare_cached(&sql.replace('$', "?").replace("greatest(", "max("))
    }
}

impl Sql for Db<'_> {
    fn is_shared(&self) -> bool {
        false
    }

    fn execute_each(&mut self, sql: &str, each: &[Params<'_>]) -> SqlResult<u64> {
        let mut statement = self.prepare(sql)?;
        each.iter()
            .map(|params| Ok(statement.execute(bind(params))? as u64))
            .sum()
    }

    fn for_each(
        &mut self,
        sql: &str,
        params: Params<'_>,
        visit: &mut dyn FnMut(&Row<'_>) -> SqlResult<()>,
    ) -> SqlResult<()> {
        let mut statement = self.prepare(sql)?;
        let mut rows = statement.query(bind(params))?;
        while let Some(row) = rows.next()? {
            visit(&Row(&|column| Ok(row.get(column)?)))?;
        }
        Ok(())
    }
}

fn bind(params: Params<'_>) -> impl rusqlite::Params {
    params_from_iter(params.iter().map(|&it| it.value()))
}
