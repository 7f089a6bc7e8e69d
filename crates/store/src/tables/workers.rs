//! Admission of workers. An id and the invite use that admits it are stored together or not at all.

use std::slice;

use shared::ids::WorkerId;

use super::backend::{SqlStore, Tx};
use super::{invites, names};
use crate::error::StoreFuture;
use crate::sql::{Sql, SqlResult};
use crate::workers::{Admission, Entry, KnownName, Outlook, WorkerStore};

impl<S: SqlStore> WorkerStore for S {
    fn check_entry(&self, entry: Entry) -> StoreFuture<Admission> {
        let (worker, running) = ([entry.worker.clone()], self.running());
        let note_visit =
            self.prepare_update(move |tx| names::note_visits(tx.db, &worker, tx.running));
        let outlook = self.query(move |db| outlook(db, &entry));
        Box::pin(async move {
            let outlook = outlook.await?;
            if outlook.is_visit(running) {
                // The worker need not wait for this.
                drop(note_visit());
            }
            Ok(outlook.admission)
        })
    }

    fn admit_worker(&self, entry: Entry) -> StoreFuture<Admission> {
        self.update(move |tx| admit(tx, &entry))
    }

    fn note_visits(&self, workers: Vec<WorkerId>) -> StoreFuture<()> {
        self.update(move |tx| names::note_visits(tx.db, &workers, tx.running))
    }

    fn knows_worker(&self, worker: WorkerId) -> StoreFuture<bool> {
        self.query(move |db| Ok(names::worker(db, &worker)?.is_some()))
    }
}

/// Decides on an entry without changing anything.
fn outlook(db: &mut dyn Sql, entry: &Entry) -> SqlResult<Outlook> {
    let known = names::worker(db, &entry.worker)?.map(|(secret, last_seen)| KnownName {
        is_own: secret == entry.secret,
        last_seen,
    });
    let uses = match &entry.invite {
        Some(invite) => invites::uses(db, invite, &entry.worker)?,
        None => None,
    };
    Ok(Outlook::new(known, uses))
}

fn admit(tx: &mut Tx<'_>, entry: &Entry) -> SqlResult<Admission> {
    let outlook = outlook(tx.db, entry)?;
    if outlook.is_refusal() {
        return Ok(outlook.admission);
    }
    match outlook.known {
        Some(_) => names::note_visits(tx.db, slice::from_ref(&entry.worker), tx.running)?,
        None => tx
            .names
            .add(tx.db, &entry.worker, entry.secret, tx.running)?,
    }
    if let Some(invite) = entry.invite.as_ref().filter(|_| outlook.is_use) {
        let sql = "INSERT INTO invite_uses (jti, worker) VALUES ($1, $2)";
        tx.db.execute(sql, &[&invite.jti, &entry.worker.as_str()])?;
    }
    Ok(Admission::Noted)
}
