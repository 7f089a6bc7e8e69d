//! Admission pre-check. The worker page calls it before it offers to start, and after a rejected WebSocket, for which
//! browsers give no reason.
//!
//! `gateway` does the actual admission, with its own checks.

use axum::Json;
use axum::extract::{Query, State};
use axum::http::HeaderMap;
use shared::api::WorkerEntry;
use shared::group::GroupName;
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
    let granted = match (worker_token(&headers), worker) {
        (None, _) => Ok(None),
        (Some(token), Some(worker)) if !is_invite(token) => {
            let claims = app.gateway.reopened_claims(token, &worker);
            claims.map(|it| it.group).ok_or(SESSION_OVER)
        }
        (Some(invite), worker) => {
            let group = check_invite(&app, invite, worker).await;
            group.map_err(InviteError::reason)
        }
    };
    Json(WorkerEntry {
        refusal: granted.as_ref().err().map(|reason| (*reason).to_owned()),
        group: granted.unwrap_or_default(),
        is_full: !app.gateway.has_capacity(caller),
    })
}

/// Returns the group that an invite grants.
async fn check_invite(
    app: &App,
    invite: &str,
    worker: Option<WorkerId>,
) -> Result<Option<GroupName>, InviteError> {
    let claims = app.invites.check_anywhere(invite, app.clock.wall()).await?;
    let group = claims.group.clone();
    match is_used_up(app, claims, worker).await {
        true => Err(InviteError::Closed(Closed::UsedUp)),
        false => Ok(group),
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
            group: None,
        }),
    };
    // A database error is ignored here, because joining repeats the check.
    let outlook = app.store.check_entry(entry).await;
    matches!(outlook, Ok(Admission::UsedUp | Admission::Unknown))
}
