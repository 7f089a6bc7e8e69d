//! Admission pre-check. The worker page calls it before it offers to start, and after a rejected WebSocket, for which
//! browsers give no reason.
//!
//! `gateway` does the actual admission, with its own checks.

use axum::Json;
use axum::extract::{Query, State};
use axum::http::HeaderMap;
use shared::api::WorkerEntry;
use shared::ids::{Digest32, WorkerId};
use store::invite_state::Closed;
use store::{Admission, Entry, EntryInvite};

use crate::api::extract::worker_token;
use crate::app::App;
use crate::auth::invites::{InviteClaims, InviteError, is_invite};
use crate::net::proxy::Caller;

/// The reason given for an invalid session token.
const SESSION_OVER: &str = "unknown_session";

/// `GET /api/worker/entry?worker=<name>`, with an invite or session token in a header. The status is always 200,
/// because browsers log other statuses where people take them for bugs.
pub(crate) async fn show(
    State(app): State<App>,
    caller: Caller,
    Query(query): Query<Vec<(String, String)>>,
    headers: HeaderMap,
) -> Json<WorkerEntry> {
    let name = query.iter().find(|(name, _)| name == "worker");
    let worker = name.and_then(|(_, worker)| worker.parse().ok());
    let error = match (worker_token(&headers), worker) {
        (None, _) => None,
        (Some(token), Some(worker)) if !is_invite(token) => {
            let is_over = !app.gateway.opens_again(token, &worker);
            is_over.then_some(SESSION_OVER)
        }
        (Some(invite), worker) => {
            let error = invite_error(&app, invite, worker).await;
            error.map(InviteError::reason)
        }
    };
    Json(WorkerEntry {
        refusal: error.map(str::to_owned),
        is_full: !app.gateway.has_capacity(caller),
    })
}

async fn invite_error(app: &App, invite: &str, worker: Option<WorkerId>) -> Option<InviteError> {
    match app.invites.check_anywhere(invite, app.clock.wall()).await {
        Err(error) => Some(error),
        Ok(claims) => {
            let is_used_up = is_used_up(app, claims, worker).await;
            is_used_up.then_some(InviteError::Closed(Closed::UsedUp))
        }
    }
}

/// Returns whether a use-limited invite has no use left for this worker, or its use count is no longer stored. A worker
/// that already joined with the invite passes, and its secret is not checked here.
async fn is_used_up(app: &App, claims: InviteClaims, worker: Option<WorkerId>) -> bool {
    let Some(worker) = worker.filter(|_| claims.max_uses.is_some()) else {
        return false;
    };
    let entry = Entry {
        worker,
        secret: Digest32::of(&[]),
        invite: Some(EntryInvite {
            jti: claims.jti,
            is_limited: true,
        }),
    };
    // A database error is ignored here, because joining repeats the check.
    let outlook = app.store.check_entry(entry).await;
    matches!(outlook, Ok(Admission::UsedUp | Admission::Unknown))
}
