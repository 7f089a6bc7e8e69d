//! Who is let in under which name.
//!
//! A name is stored with the use of the invite that lets its worker in, or not at all. Not here: which
//! names are forgotten (`names`), what comes of an entry (`store::workers`), and bans (`admin_actions`).

use shared::ids::WorkerId;

use super::errors::PostgresError;
use super::handle::{PostgresStore, Writing};
use super::session::Session;
use super::{invites, names};
use crate::error::StoreFuture;
use crate::workers::{Admission, Entry, KnownName, Outlook, WorkerStore};

impl WorkerStore for PostgresStore {
    fn check_entry(&self, entry: Entry) -> StoreFuture<Admission> {
        let worker = entry.worker.clone();
        let outlook = self.read(move |session| outlook(session, &entry));
        let (clock, queue) = (self.clock, self.writes.clone());
        Box::pin(async move {
            let outlook = outlook.await?;
            if outlook.is_visit(clock.running()) {
                // Whether it is noted does not matter to the worker.
                drop(queue.write(move |writing| {
                    let visitor = std::slice::from_ref(&worker);
                    names::note_visits(writing.session, visitor, writing.running)
                }));
            }
            Ok(outlook.admission)
        })
    }

    fn admit_worker(&self, entry: Entry) -> StoreFuture<Admission> {
        self.write(move |writing| admit(writing, &entry))
    }

    fn note_visits(&self, workers: Vec<WorkerId>) -> StoreFuture<()> {
        self.write(move |writing| names::note_visits(writing.session, &workers, writing.running))
    }

    fn knows_worker(&self, worker: WorkerId) -> StoreFuture<bool> {
        self.read(move |session| Ok(names::worker(session, &worker)?.is_some()))
    }
}

/// What would become of an entry. Changes nothing.
fn outlook(session: &mut Session, entry: &Entry) -> Result<Outlook, PostgresError> {
    let known = names::worker(session, &entry.worker)?;
    let places = match &entry.invite {
        Some(invite) => invites::places(session, invite, &entry.worker)?,
        None => None,
    };
    let known = known.map(|known| KnownName {
        is_own: known.secret == entry.secret,
        last_seen: known.last_seen,
    });
    Ok(Outlook::new(known, places))
}

/// Lets a worker in under a name.
fn admit(writing: &mut Writing<'_>, entry: &Entry) -> Result<Admission, PostgresError> {
    let outlook = outlook(writing.session, entry)?;
    if outlook.is_refusal() {
        return Ok(outlook.admission);
    }
    let (session, now) = (&mut *writing.session, writing.running);
    if outlook.known.is_some() {
        names::note_visits(session, std::slice::from_ref(&entry.worker), now)?;
    } else {
        writing
            .names
            .add(session, &entry.worker, entry.secret, now)?;
    }
    if let Some(invite) = entry.invite.as_ref().filter(|_| outlook.is_use) {
        invites::note_use(session, &invite.jti, &entry.worker)?;
    }
    Ok(Admission::Noted)
}
