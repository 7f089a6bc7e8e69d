//! Admission of workers. An id and the invite use that admits it are stored together or not at all.

use std::slice;

use shared::ids::WorkerId;

use super::backend::{SqlStore, Tx};
use super::invites;
use crate::error::StoreFuture;
use crate::sql::{Sql, SqlResult};
use crate::tables::worker_ids;
use crate::workers::{Admission, AdmissionCheck, Entry, KnownWorker, WorkerStore};

impl<S: SqlStore> WorkerStore for S {
    fn check_entry(&self, entry: Entry) -> StoreFuture<Admission> {
        let (worker, running) = ([entry.worker.clone()], self.running());
        let note_visit =
            self.prepare_update(move |tx| worker_ids::note_visits(tx.db, &worker, tx.running));
        let admission_check = self.query(move |db| admission_check(db, &entry));
        Box::pin(async move {
            let admission_check = admission_check.await?;
            if admission_check.is_visit(running) {
                // The worker need not wait for this.
                drop(note_visit());
            }
            Ok(admission_check.admission)
        })
    }

    fn admit_worker(&self, entry: Entry) -> StoreFuture<Admission> {
        self.update(move |tx| admit(tx, &entry))
    }

    fn note_visits(&self, workers: Vec<WorkerId>) -> StoreFuture<()> {
        self.update(move |tx| worker_ids::note_visits(tx.db, &workers, tx.running))
    }

    fn knows_worker(&self, worker: WorkerId) -> StoreFuture<bool> {
        self.query(move |db| Ok(worker_ids::worker(db, &worker)?.is_some()))
    }
}

/// Decides on an entry without changing anything.
fn admission_check(db: &mut dyn Sql, entry: &Entry) -> SqlResult<AdmissionCheck> {
    let known = worker_ids::worker(db, &entry.worker)?.map(|(secret, last_seen)| KnownWorker {
        is_own: secret == entry.secret,
        last_seen,
    });
    let uses = match &entry.invite {
        Some(invite) => invites::uses(db, invite, &entry.worker)?,
        None => None,
    };
    let mut check = AdmissionCheck::new(known, uses);
    if let Some(group) = entry.invite.as_ref().and_then(|it| it.group.as_ref())
        && invites::is_in_other_group(db, entry.secret, group)?
    {
        check.admission = Admission::OtherGroup;
    }
    Ok(check)
}

fn admit(tx: &mut Tx<'_>, entry: &Entry) -> SqlResult<Admission> {
    let admission_check = admission_check(tx.db, entry)?;
    if admission_check.is_rejection() {
        return Ok(admission_check.admission);
    }
    match admission_check.known {
        Some(_) => worker_ids::note_visits(tx.db, slice::from_ref(&entry.worker), tx.running)?,
        None => tx
            .worker_ids
            .add(tx.db, &entry.worker, entry.secret, tx.running)?,
    }
    if let Some(invite) = entry.invite.as_ref().filter(|_| admission_check.is_use) {
        let sql = "INSERT INTO invite_uses (jti, worker) VALUES ($1, $2)";
        tx.db.execute(sql, &[&invite.jti, &entry.worker.as_str()])?;
    }
    Ok(Admission::Noted)
}
