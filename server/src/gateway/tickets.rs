//! Tickets: signed assignments that workers keep, to prove their attempts after a server restart.

use scheduler::JobAssignment;
use shared::envelope::{Envelope, KeyRing};
use shared::wire::SignedLeaf;

use crate::auth::session_token::SessionClaims;
use crate::dispatch::Report;

/// Verifies a ticket; `None` unless we signed it for this worker and session.
pub(super) fn prove(ticket: SignedLeaf, keys: &KeyRing, claims: &SessionClaims) -> Option<Report> {
    let verified = Envelope::new(ticket).verify(keys).ok()?;
    let leaf = verified.ticket().ok()?;
    if leaf.worker != claims.worker || leaf.session != claims.session {
        return None;
    }
    let jobs = leaf.jobs.iter().map(|job| JobAssignment {
        job: job.job,
        shards: job.shards.clone(),
    });
    Some(Report::Ticket {
        nonce: leaf.nonce,
        jobs: jobs.collect(),
    })
}
