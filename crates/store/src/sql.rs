//! A small SQL interface over both databases, for the statements in `tables`.
//!
//! Statements use the syntax that SQLite and PostgreSQL share, plus `$1` and `greatest`. Values are SQLite's dynamic
//! ones, which the PostgreSQL session converts to each column's type.

use std::error::Error;
use std::str::FromStr;

use rusqlite::types::{FromSql, Value, ValueRef};
use shared::time::UnixMillis;

use crate::error::{Corrupt, corrupt};

pub(crate) type SqlResult<T> = Result<T, SqlError>;
pub(crate) type Params<'p> = &'p [&'p dyn Param];

/// An error of either database, or a value that cannot be converted.
#[derive(Debug)]
pub(crate) struct SqlError(Box<dyn Error + Send + Sync>);

impl<E: Error + Send + Sync + 'static> From<E> for SqlError {
    fn from(error: E) -> Self {
        Self(Box::new(error))
    }
}

impl SqlError {
    /// Recovers the database's own error. Any other means that a stored value is corrupt.
    pub(crate) fn into_native<E: Error + From<Corrupt> + 'static>(self) -> E {
        self.0
            .downcast()
            .map_or_else(|other| corrupt(other).into(), |native| *native)
    }
}

/// A parameter of a statement.
pub(crate) trait Param {
    fn value(&self) -> ValueRef<'_>;
}

macro_rules! impl_param {
    ($($type:ty),+: |$this:ident| $value:expr) => {
        $(impl Param for $type {
            fn value(&self) -> ValueRef<'_> {
                let $this = self;
                $value
            }
        })+
    };
}

impl_param!(i16, i64, u16, u32, u64, usize: |it| ValueRef::Integer(number(*it)));
impl_param!(str, String: |it| ValueRef::Text(it.as_bytes()));
impl_param!([u8], Vec<u8>, [u8; 16], [u8; 32]: |it| ValueRef::Blob(it));
impl_param!(Value: |it| it.into());

impl<T: Param + ?Sized> Param for &T {
    fn value(&self) -> ValueRef<'_> {
        T::value(self)
    }
}

impl<T: Param> Param for Option<T> {
    fn value(&self) -> ValueRef<'_> {
        self.as_ref().map_or(ValueRef::Null, T::value)
    }
}

/// A connection.
pub(crate) trait Sql {
    /// Returns whether this is PostgreSQL, which several nodes may share.
    fn is_shared(&self) -> bool;

    /// Runs a statement once for each list of parameters, and returns the number of rows changed.
    fn execute_each(&mut self, sql: &str, each: &[Params<'_>]) -> SqlResult<u64>;

    fn for_each(
        &mut self,
        sql: &str,
        params: Params<'_>,
        visit: &mut dyn FnMut(&Row<'_>) -> SqlResult<()>,
    ) -> SqlResult<()>;
}

impl dyn Sql + '_ {
    /// Returns the number of rows changed.
    pub(crate) fn execute(&mut self, sql: &str, params: Params<'_>) -> SqlResult<u64> {
        self.execute_each(sql, &[params])
    }

    /// Runs a statement for each of `values` as `$2`, in one round trip.
    pub(crate) fn execute_for<T: Param>(
        &mut self,
        sql: &str,
        first: &dyn Param,
        values: &[T],
    ) -> SqlResult<u64> {
        let pairs: Vec<[&dyn Param; 2]> =
            values.iter().map(|it| [first, it as &dyn Param]).collect();
        self.execute_each(sql, &pairs.iter().map(|it| &it[..]).collect::<Vec<_>>())
    }

    pub(crate) fn all<T>(
        &mut self,
        sql: &str,
        params: Params<'_>,
        read: impl Fn(&Row<'_>) -> SqlResult<T>,
    ) -> SqlResult<Vec<T>> {
        let mut rows = Vec::new();
        self.for_each(sql, params, &mut |row| read(row).map(|it| rows.push(it)))?;
        Ok(rows)
    }

    pub(crate) fn first<T>(
        &mut self,
        sql: &str,
        params: Params<'_>,
        read: impl Fn(&Row<'_>) -> SqlResult<T>,
    ) -> SqlResult<Option<T>> {
        Ok(self.all(sql, params, read)?.into_iter().next())
    }

    pub(crate) fn has(&mut self, sql: &str, params: Params<'_>) -> SqlResult<bool> {
        Ok(self.first(sql, params, |_| Ok(()))?.is_some())
    }
}

/// A result row: a lookup of values by column name.
pub(crate) struct Row<'r>(pub(crate) &'r dyn Fn(&str) -> SqlResult<Value>);

impl Row<'_> {
    pub(crate) fn get<T: FromSql>(&self, column: &str) -> SqlResult<T> {
        Ok(T::column_result((&(self.0)(column)?).into())?)
    }

    pub(crate) fn time(&self, column: &str) -> SqlResult<UnixMillis> {
        self.get(column).map(UnixMillis)
    }

    /// Parses a text column, in which NULL and the empty string mean none.
    pub(crate) fn parsed<T: FromStr<Err: Error + Send + Sync + 'static>>(
        &self,
        column: &str,
    ) -> SqlResult<Option<T>> {
        let text = self.text(column)?.filter(|it| !it.is_empty());
        Ok(text.map(|it| it.parse()).transpose()?)
    }

    /// Reads user-supplied text, which PostgreSQL keeps as bytes because it may contain NUL.
    pub(crate) fn text(&self, column: &str) -> SqlResult<Option<String>> {
        let value = (self.0)(column)?;
        if let Value::Blob(bytes) = value {
            return Ok(Some(String::from_utf8(bytes)?));
        }
        Ok(FromSql::column_result((&value).into())?)
    }
}

/// Clamps a number to the range of an SQL integer.
pub(crate) fn number(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}
