//! The requests that create invites, and that keep the one which this tab shows valid.

use http_api::{Connection, InviteList, InviteRequest, InviteRow, InviteState};
use leptos::prelude::*;
use leptos::task::spawn_local;
use serde::Deserialize;
use shared::group::GroupName;
use shared::time::UnixMillis;

use crate::api::{self, CallError};
use crate::browser;
use crate::components::field::text;
use crate::components::polled::{Polled, REGULARLY};
use crate::format::counted;
use crate::invite::{DAY_SEC, LatestInvite, time_left};
use crate::lazy::confirmed;
use crate::route::Route;
use crate::store::Store;

const LIST: &str = "api/invites";

/// The closed invites in whose place a view shows another valid one by itself.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Renews {
    Any,
    /// For an audience. Whoever has revoked or limited an invite may not want them to see another.
    Replaced,
}

/// Asks for the valid invite of a group that lasts longest. One is created only if there is none.
pub(super) fn valid(group: Option<GroupName>) -> InviteRequest {
    InviteRequest {
        reuse: Some(true),
        group,
        ..InviteRequest::default()
    }
}

/// As [`valid`], but a new invite gets the terms of `invite`.
pub(super) fn valid_like(invite: &LatestInvite) -> InviteRequest {
    let days = invite.created.ttl_sec / DAY_SEC;
    InviteRequest {
        max_uses: invite.created.max_uses,
        worker_label: Some(invite.label.clone()).filter(|it| !it.is_empty()),
        valid_days: (invite.created.ttl_sec > DAY_SEC).then_some(days as u16),
        ..valid(invite.created.group.clone())
    }
}

/// Requests an invite, and shows it in this tab. If that would end a valid one, which others may have been sent, the
/// user is asked first.
pub(super) async fn show(store: Store, request: InviteRequest) -> Result<(), CallError> {
    let Some(key) = store.key() else {
        return Ok(());
    };
    let shown_token = || untrack(|| store.invite()).map(|it| it.created.invite_token);
    let (shown_before, address) = (shown_token(), browser::fragment());
    let list: InviteList = api::get(&key, LIST).await?;
    let ended = list.replaced_by(request.group.as_ref(), request.valid_days.is_some());
    if let Some(ended) = ended.filter(|_| request.reuse.is_none())
        && !confirmed(
            "Replace the valid invite?",
            &consequence(ended, &list),
            "Replace",
        )
        .await
    {
        return Ok(());
    }
    let pinned_url = match list.self_signed {
        true => {
            api::get::<Connection>(&key, "api/connection")
                .await?
                .pinned_url
        }
        false => None,
    };
    let created = api::create_invite(&key, &request).await?;
    let mut invite = LatestInvite {
        label: request.worker_label.unwrap_or_default(),
        ends_at: UnixMillis(browser::now().0 + 1000 * created.ttl_sec),
        created,
        state: None,
        public_url: list.public_url.clone(),
        is_self_signed: list.self_signed,
        pinned_url,
    };
    if let Some(reused) = row_of(&invite, &list) {
        invite.label = reused.label.clone().unwrap_or_default();
    }
    // A slow response must not hide an invite that was created meanwhile, appear in the view of another group, or leave
    // a credential after signing out.
    let is_overtaken = request.reuse.is_some() && shown_token() != shown_before;
    let is_elsewhere = browser::fragment() != address && browser::named_group() != request.group;
    if !is_overtaken && !is_elsewhere && store.key().is_some() {
        store.set_invite(invite);
    }
    Ok(())
}

/// Shows the [`valid`] invite of a group in the background. Nobody has asked for it, so errors are not shown.
pub(super) fn show_unasked(store: Store, group: Option<GroupName>) {
    spawn_local(async move { drop(show(store, valid(group)).await) });
}

/// Says which link a new invite ends.
fn consequence(ended: &InviteRow, list: &InviteList) -> String {
    // Without a public address, the link's host depends on the device's network.
    let base = list.public_url.as_deref().unwrap_or("…");
    let link = ended
        .short_code
        .as_ref()
        .map_or("The current link".into(), |code| {
            format!("The link {base}/j/{code}")
        });
    let label = ended.label.as_ref().map_or_default(|it| format!("{it}, "));
    let left = time_left(ended.expires_at.0.since(api::server_time(browser::now())));
    format!(
        "{link} ({label}{left}, used by {}) will stop working, and so will its QR code and its words. Devices that have \
         joined stay.",
        counted(ended.uses, "device")
    )
}

/// Polls the list of invites, and keeps this tab's invite current.
///
/// A group's invite admits to its private jobs, and screens are shown to audiences. So each view starts with the invite
/// of the group that its address names, and otherwise with the general one.
pub(super) fn poll(store: Store, renews: Renews) -> Polled<InviteList> {
    let group = RwSignal::new(None);
    let follow_address = move || {
        let named = browser::named_group();
        if untrack(|| store.invite()).is_some_and(|it| it.created.group != named) {
            store.forget_invite();
        }
        group.set(named);
    };
    follow_address();
    // A change of only the query does not render the view again.
    let route = Route::of(&browser::fragment());
    let listener = window_event_listener_untyped("hashchange", move |_| {
        if Route::of(&browser::fragment()) == route {
            follow_address();
        }
    });
    on_cleanup(move || listener.remove());
    let list = Polled::<InviteList>::new(LIST.into(), || REGULARLY);
    Effect::new(move |_| {
        let (named, Some(list)) = (group.get(), list.get()) else {
            return;
        };
        let (group, is_outdated) = match untrack(|| store.invite()) {
            None => (named, true),
            Some(invite) => (
                invite.created.group.clone(),
                update(store, invite, &list, renews),
            ),
        };
        if is_outdated && list.reusable(group.as_ref()).is_some() {
            show_unasked(store, group);
        }
    });
    list.following(text(move || Some(store.invite()?.created.invite_token)))
}

/// Records the listed state of this tab's invite. Returns whether a valid one should take its place.
fn update(store: Store, invite: LatestInvite, list: &InviteList, renews: Renews) -> bool {
    // A list that lacks the invite was requested before its creation.
    let Some(state) = row_of(&invite, list).map(|it| it.state) else {
        return false;
    };
    // A tunnel that restarts has a new address, and a restart with or without `--https` changes the scheme.
    let has_moved =
        invite.public_url != list.public_url || invite.is_self_signed != list.self_signed;
    if state != invite.state.unwrap_or(InviteState::Open) {
        store.set_invite(LatestInvite {
            state: Some(state),
            ..invite
        });
    }
    match state {
        InviteState::Open => has_moved,
        InviteState::Replaced => true,
        InviteState::UsedUp | InviteState::Expired | InviteState::Revoked => renews == Renews::Any,
    }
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

/// Opens the volunteer's page in a new tab, with the valid invite, because a new one would end that.
pub(crate) async fn join_here(store: Store) -> Result<(), CallError> {
    let Some(key) = store.key() else {
        return Ok(());
    };
    let token = api::create_invite(&key, &valid(None)).await?.invite_token;
    // Without `noopener`, the new tab would get a copy of this tab's storage, which holds the API key. The browser
    // reports a blocked tab itself.
    let _ = window().open_with_url_and_target_and_features(
        &format!("worker?invite={token}"),
        "_blank",
        "noopener",
    );
    Ok(())
}
