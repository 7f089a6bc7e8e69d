//! Conversion between SQLite's dynamically typed values and PostgreSQL's types.

use rusqlite::types::{FromSql, FromSqlError, Value, ValueRef};
use tokio_postgres::Row;
use tokio_postgres::row::RowIndex;
use tokio_postgres::types::{self, ToSql, Type};

use super::errors::PostgresError;
use crate::error::{Corrupt, corrupt};

pub(super) type Boxed = Box<dyn ToSql + Sync>;

pub(super) fn to_postgres(value: ValueRef<'_>, wanted: &Type) -> Result<Boxed, Corrupt> {
    fn boxed<T: FromSql + ToSql + Sync + 'static>(
        value: ValueRef<'_>,
    ) -> Result<Boxed, FromSqlError> {
        Ok(Box::new(Option::<T>::column_result(value)?))
    }
    let converted = match (wanted, value) {
        (&Type::BYTEA, ValueRef::Text(text)) => boxed::<Vec<u8>>(ValueRef::Blob(text)),
        (&Type::BYTEA, _) => boxed::<Vec<u8>>(value),
        (&Type::INT8, _) => boxed::<i64>(value),
        (&Type::INT4, _) => boxed::<i32>(value),
        (&Type::INT2, _) => boxed::<i16>(value),
        _ => boxed::<String>(value),
    };
    converted.map_err(|error| corrupt(format!("cannot convert a value to {wanted}: {error}")))
}

pub(crate) fn from_postgres(
    row: &Row,
    column: impl RowIndex + std::fmt::Display,
) -> Result<Value, PostgresError> {
    Ok(row.try_get::<_, Dynamic>(column)?.0)
}

struct Dynamic(Value);

type BoxError = Box<dyn std::error::Error + Send + Sync>;

impl types::FromSql<'_> for Dynamic {
    fn from_sql(kind: &Type, raw: &[u8]) -> Result<Self, BoxError> {
        Ok(Self(match *kind {
            Type::BYTEA => raw.to_vec().into(),
            Type::INT8 => i64::from_sql(kind, raw)?.into(),
            Type::INT4 => i32::from_sql(kind, raw)?.into(),
            Type::INT2 => i16::from_sql(kind, raw)?.into(),
            Type::BOOL => bool::from_sql(kind, raw)?.into(),
            _ => String::from_sql(kind, raw)?.into(),
        }))
    }

    fn from_sql_null(_: &Type) -> Result<Self, BoxError> {
        Ok(Self(Value::Null))
    }

    fn accepts(kind: &Type) -> bool {
        matches!(
            *kind,
            Type::BYTEA | Type::INT8 | Type::INT4 | Type::INT2 | Type::BOOL | Type::TEXT
        )
    }
}
