//! The requests that create invites and keep the latest one's state current.

use leptos::prelude::*;
use leptos::task::spawn_local;
use serde::Deserialize;
use shared::api::{InviteList, InviteRequest, InviteRow, InviteState};
use shared::time::UnixMillis;

use crate::api::{self, CallError};
use crate::browser;
use crate::components::field::text;
use crate::components::polled::{Polled, REGULARLY};
use crate::invite::{DAY_SEC, LatestInvite};
use crate::lazy::confirmed;
use crate::store::Store;

const REPLACES: &str = "An invite that was created elsewhere is active. By default, a new one replaces it. Connected devices stay connected.";

pub(super) fn unless_active() -> InviteRequest {
    InviteRequest {
        only_if_none: Some(true),
        ..InviteRequest::default()
    }
}

/// Asks for the valid invite that corresponds to `invite`, which may be itself. One is created only if there is none.
pub(super) fn current(invite: &LatestInvite) -> InviteRequest {
    let days = invite.created.ttl_sec / DAY_SEC;
    InviteRequest {
        reuse: Some(true),
        group: invite.created.group.clone(),
        max_uses: invite.created.max_uses,
        worker_label: Some(invite.label.clone()).filter(|it| !it.is_empty()),
        valid_days: (invite.created.ttl_sec > DAY_SEC).then_some(days as u16),
        ..InviteRequest::default()
    }
}

/// Creates an invite and remembers it. Returns its token, or `None` if `only_if_none` has prevented it.
pub(super) async fn create(
    store: Store,
    request: InviteRequest,
) -> Result<Option<String>, CallError> {
    let Some(key) = store.key() else {
        return Ok(None);
    };
    // A response after signing out must not leave a credential in the tab.
    let created = api::create_invite(&key, &request)
        .await?
        .filter(|_| store.key().is_some());
    Ok(created.map(|created| {
        let token = created.invite_token.clone();
        store.set_invite(LatestInvite {
            label: request.worker_label.unwrap_or_default(),
            ends_at: UnixMillis(browser::now().0 + 1000 * created.ttl_sec),
            created,
            state: None,
        });
        token
    }))
}

pub(super) fn poll(store: Store) -> Polled<InviteList> {
    let list = Polled::<InviteList>::new("api/invites".into(), || REGULARLY);
    Effect::new(move |_| {
        if let Some(list) = list.get()
            && let Some(invite) = untrack(|| store.invite())
            && let Some(row) = row_of(&invite, &list)
        {
            let has_moved = |url: &String| !invite.created.invite_url.starts_with(url);
            if row.state != invite.state.unwrap_or(InviteState::Open) {
                store.set_invite(LatestInvite {
                    state: Some(row.state),
                    ..invite
                });
            } else if row.state == InviteState::Open
                && list.public_url.as_ref().is_some_and(has_moved)
            {
                // A tunnel has restarted, so the same invite has new links.
                spawn_local(async move { drop(create(store, current(&invite)).await) });
            }
        }
    });
    list.following(text(move || Some(store.invite()?.created.invite_token)))
}

pub(super) fn row_of<'a>(invite: &LatestInvite, list: &'a InviteList) -> Option<&'a InviteRow> {
    #[derive(Deserialize)]
    struct Claims {
        jti: String,
    }
    let payload = invite
        .created
        .invite_token
        .split('.')
        .nth(1)?
        .replace('-', "+")
        .replace('_', "/");
    let claims: Claims = serde_json::from_str(&window().atob(&payload).ok()?).ok()?;
    list.invites.iter().find(|it| it.jti == claims.jti)
}

/// Opens the volunteer's page in a new tab. A new invite may end the one that others were sent, so this reuses the
/// latest one while it is valid, and asks before it replaces one that was created elsewhere.
pub(crate) async fn join_here(store: Store) -> Result<(), CallError> {
    let Some(key) = store.key() else {
        return Ok(());
    };
    // A group's invite would put this browser into the group.
    let latest = untrack(|| store.invite())
        .map(|it| it.created)
        .filter(|it| it.group.is_none());
    let mut token = match latest {
        Some(latest) if api::admits(&key, &latest.invite_token).await? => Some(latest.invite_token),
        _ => create(store, unless_active()).await?,
    };
    if token.is_none()
        && confirmed("Replace the active invite?", REPLACES, "Replace and join").await
    {
        token = create(store, InviteRequest::default()).await?;
    }
    if let Some(token) = token {
        // Without `noopener`, the new tab would get a copy of this tab's storage, which holds the API key. The browser
        // reports a blocked tab itself.
        let _ = window().open_with_url_and_target_and_features(
            &format!("worker?invite={token}"),
            "_blank",
            "noopener",
        );
    }
    Ok(())
}
