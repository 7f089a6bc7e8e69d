//! A cache of the reducers of unfinished jobs.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use shared::ids::JobId;
use shared::reduce::Reducer;

use super::connection::PgConnection;
use super::errors::PostgresError;
use crate::records::decode_spec;

/// The reducers of unfinished jobs. They never change, and each poll needs them to merge other nodes' states.
#[derive(Debug, Default)]
pub(super) struct Reducers(Mutex<HashMap<JobId, Option<Reducer>>>);

impl Reducers {
    pub(super) fn of(
        &self,
        connection: &mut PgConnection,
        job: JobId,
    ) -> Result<Option<Reducer>, PostgresError> {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(reducer) = known.get(&job) {
            return Ok(reducer.clone());
        }
        let sql = "SELECT spec FROM jobs WHERE id = $1";
        let spec = connection.first(sql, &[&job.as_bytes().as_slice()], |row| {
            Ok(decode_spec(row.try_get("spec")?)?)
        })?;
        let reducer = spec.and_then(|spec| spec.reducer().cloned());
        known.insert(job, reducer.clone());
        Ok(reducer)
    }

    pub(super) fn keep(&self, unfinished: &[(JobId, bool)]) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() > 2 * unfinished.len() {
            known.retain(|job, _| unfinished.iter().any(|(it, _)| it == job));
        }
    }
}
