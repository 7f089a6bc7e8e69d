//! Admission pre-check. The worker page calls it before it offers to start, and after a rejected WebSocket, for which
//! browsers give no reason.
//!
//! `gateway` does the actual admission, with its own checks.

use axum::Json;
use axum::extract::{Query, State};
use axum::http::HeaderMap;
use shared::entry::WorkerEntry;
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
    let mut entry = WorkerEntry {
        is_full: !app.gateway.has_capacity(caller),
        ..WorkerEntry::default()
    };
    match (worker_token(&headers), worker) {
        (None, _) => {}
        (Some(token), Some(worker)) if !is_invite(token) => {
            match app.gateway.reopened_claims(token, &worker) {
                Some(claims) => {
                    entry.group = claims.group;
                    entry.device = app.devices.load(&worker).await.ok();
                }
                None => {
                    entry.refusal = Some(SESSION_OVER.into());
                    entry.cause = app
                        .gateway
                        .end_of_membership(token, &worker)
                        .map(Into::into);
                }
            }
        }
        (Some(invite), worker) => match check_invite(&app, invite, worker).await {
            Ok(claims) => entry.group = claims.group,
            Err(reason) => entry.refusal = Some(reason.into()),
        },
    }
    Json(entry)
}

/// Returns the claims of a usable invite. Membership of another group is found only if the header also has the proof
/// of the device's secret.
pub(super) async fn check_invite(
    app: &App,
    header: &str,
    worker: Option<WorkerId>,
) -> Result<InviteClaims, &'static str> {
    let (invite, secret) = shared::group::split_proof(header);
    let claims = app.invites.check_anywhere(invite, app.clock.wall()).await;
    let claims = claims.map_err(InviteError::reason)?;
    let is_limited = claims.max_uses.is_some();
    let Some(worker) = worker.filter(|_| is_limited || secret.is_some()) else {
        return Ok(claims);
    };
    let entry = Entry {
        worker,
        secret: secret.unwrap_or_else(|| Digest32::of(&[])),
        invite: Some(EntryInvite {
            jti: claims.jti.clone(),
            is_limited,
            group: claims.group.clone(),
        }),
    };
    match app.store.check_entry(entry).await {
        Ok(Admission::UsedUp | Admission::Unknown) => Err(Closed::UsedUp.reason()),
        Ok(Admission::OtherGroup) => Err("other_group"),
        // Joining repeats the check, also after a database error.
        Ok(Admission::Noted | Admission::Open | Admission::Foreign) | Err(_) => Ok(claims),
    }
}
