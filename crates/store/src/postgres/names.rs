//! Names of workers: whose they are, and which are forgotten where there are too many.

use std::fmt;

use shared::ids::{Digest32, WorkerId};
use shared::time::UnixMillis;
use tokio_postgres::Row;

use super::errors::PostgresError;
use super::session::{Columns, Session, number};
use crate::error::corrupt;
use crate::workers::{IsHere, MAX_PASSED, MAX_WORKERS};

/// What the writer remembers of the names.
pub(super) struct Names {
    is_here: IsHere,
    /// Those that are stored and not banned; `None` for not counted.
    count: Option<u64>,
    /// Bans, and their ends.
    changes: u64,
}

impl fmt::Debug for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = &self.count;
        f.debug_struct("Names")
            .field("count", count)
            .finish_non_exhaustive()
    }
}

/// What is known of a worker id.
#[derive(Debug, Clone, Copy)]
pub(super) struct KnownWorker {
    pub(super) secret: Digest32,
    pub(super) last_seen: UnixMillis,
}

pub(super) fn worker(
    session: &mut Session,
    worker: &WorkerId,
) -> Result<Option<KnownWorker>, PostgresError> {
    let sql = "SELECT secret_digest, last_seen_ms FROM workers WHERE id = $1";
    session.first(sql, &[&worker.as_str()], |row| {
        Ok(KnownWorker {
            secret: Digest32::from_bytes(row.id("secret_digest")?),
            last_seen: row.time("last_seen_ms")?,
        })
    })
}

pub(super) fn worker_id(row: &Row) -> Result<WorkerId, PostgresError> {
    let id: String = row.value("id")?;
    Ok(id.parse().map_err(|_| corrupt("not the id of a worker"))?)
}

impl Names {
    pub(super) const fn new(is_here: IsHere) -> Self {
        Self {
            is_here,
            count: None,
            changes: 0,
        }
    }

    /// Forgets how many there are.
    pub(super) const fn recount(&mut self) {
        self.count = None;
    }

    /// Greater than all before.
    pub(super) const fn next_change(&mut self) -> u64 {
        self.changes += 1;
        self.changes
    }

    /// Remembers whose a new name is. `now` by the running time.
    pub(super) fn add(
        &mut self,
        session: &mut Session,
        worker: &WorkerId,
        secret: Digest32,
        now: UnixMillis,
    ) -> Result<(), PostgresError> {
        let sql = "INSERT INTO workers (id, secret_digest, first_seen_ms, last_seen_ms) \
                   VALUES ($1, $2, $3, $3)";
        let secret = secret.as_bytes().as_slice();
        session.execute(sql, &[&worker.as_str(), &secret, &number(now.0)])?;
        self.forget_excess(session, now)
    }

    /// After one more: forgets those who stay away longest, where there are too many. Who is banned
    /// stays, and so does who is here, which is noted.
    fn forget_excess(
        &mut self,
        session: &mut Session,
        now: UnixMillis,
    ) -> Result<(), PostgresError> {
        let count = match self.count {
            Some(count) => count + 1,
            None => {
                let sql = "SELECT count(*) AS names FROM workers WHERE banned_ms IS NULL";
                let counted = session.first(sql, &[], |row| row.count("names"))?;
                counted.unwrap_or_default()
            }
        };
        let excess = count.saturating_sub(MAX_WORKERS);
        let forgotten = match excess {
            0 => 0,
            excess => self.forget(session, excess, now)?,
        };
        self.count = Some(count - forgotten);
        Ok(())
    }

    /// Forgets so many, or fewer where very many are here; how many.
    fn forget(
        &self,
        session: &mut Session,
        excess: u64,
        now: UnixMillis,
    ) -> Result<u64, PostgresError> {
        let sql = "SELECT id FROM workers WHERE banned_ms IS NULL ORDER BY last_seen_ms LIMIT $1";
        let most = number(excess.saturating_add(MAX_PASSED as u64));
        let longest = session.all(sql, &[&most], worker_id)?;
        let (here, mut away): (Vec<_>, Vec<_>) = longest
            .into_iter()
            .partition(|worker| (self.is_here)(worker));
        away.truncate(usize::try_from(excess).unwrap_or(usize::MAX));
        note_visits(session, &here, now)?;
        let ids: Vec<&str> = away.iter().map(WorkerId::as_str).collect();
        session.execute("DELETE FROM workers WHERE id = ANY($1)", &[&ids])
    }
}

/// Remembers that workers were here at `now`, by the running time.
pub(super) fn note_visits(
    session: &mut Session,
    workers: &[WorkerId],
    now: UnixMillis,
) -> Result<(), PostgresError> {
    let ids: Vec<&str> = workers.iter().map(WorkerId::as_str).collect();
    let sql = "UPDATE workers SET last_seen_ms = $2 WHERE id = ANY($1)";
    session.execute(sql, &[&ids, &number(now.0)])?;
    Ok(())
}
