//! Who is let in under which name.
//!
//! A name is stored with the use of the invite that lets its worker in, or not at all. Not here: which
//! names are forgotten (`names`), and bans (`admin_actions`).

use rusqlite::Connection;
use shared::ids::WorkerId;

use super::handle::SqliteStore;
use super::writing::Writing;
use super::{invites, names};
use crate::error::StoreFuture;
use crate::workers::{Admission, Entry, KnownName, Outlook, WorkerStore};

impl WorkerStore for SqliteStore {
    fn check_entry(&self, entry: Entry) -> StoreFuture<Admission> {
        let worker = entry.worker.clone();
        let outlook = self.read(move |connection| outlook(connection, &entry));
        let (clock, queue) = (self.clock, self.writes.clone());
        Box::pin(async move {
            let outlook = outlook.await?;
            if outlook.is_visit(clock.running()) {
                // Whether it is noted does not matter to the worker.
                drop(queue.write(move |writing| {
                    names::note_visit(writing.transaction, &worker, writing.running)
                }));
            }
            Ok(outlook.admission)
        })
    }

    fn admit_worker(&self, entry: Entry) -> StoreFuture<Admission> {
        self.write(move |writing| admit(writing, &entry))
    }

    fn note_visits(&self, workers: Vec<WorkerId>) -> StoreFuture<()> {
        self.write(move |writing| note_visits(writing, &workers))
    }

    fn knows_worker(&self, worker: WorkerId) -> StoreFuture<bool> {
        self.read(move |connection| Ok(names::worker(connection, &worker)?.is_some()))
    }
}

/// What would become of an entry. Changes nothing.
fn outlook(connection: &Connection, entry: &Entry) -> rusqlite::Result<Outlook> {
    let known = names::worker(connection, &entry.worker)?;
    let places = match &entry.invite {
        Some(invite) => invites::places(connection, invite, &entry.worker)?,
        None => None,
    };
    let known = known.map(|known| KnownName {
        is_own: known.secret == entry.secret,
        last_seen: known.last_seen,
    });
    Ok(Outlook::new(known, places))
}

/// Lets a worker in under a name.
fn admit(writing: &mut Writing<'_>, entry: &Entry) -> rusqlite::Result<Admission> {
    let (transaction, now) = (writing.transaction, writing.running);
    let outlook = outlook(transaction, entry)?;
    if outlook.is_refusal() {
        return Ok(outlook.admission);
    }
    if outlook.known.is_some() {
        names::note_visit(transaction, &entry.worker, now)?;
    } else {
        let (worker, secret) = (&entry.worker, entry.secret);
        writing.names.add(transaction, worker, secret, now)?;
    }
    if let Some(invite) = entry.invite.as_ref().filter(|_| outlook.is_use) {
        invites::note_use(transaction, &invite.jti, &entry.worker)?;
    }
    Ok(Admission::Noted)
}

fn note_visits(writing: &mut Writing<'_>, workers: &[WorkerId]) -> rusqlite::Result<()> {
    let mut workers = workers.iter();
    workers.try_for_each(|worker| names::note_visit(writing.transaction, worker, writing.running))
}
