//! Routes that create, list and revoke worker invites.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use http_api::validation::resembles_group;
use http_api::{
    InviteCreated, InviteList, InviteRevoked, InviteRow, InviteState, IsoTime, NetworkLinks,
};
use serde_json::Value;
use shared::group::{GroupName, InvalidGroupName, LOCAL_GROUP};
use shared::time::UnixMillis;
use store::ListedInvite;

use super::body::JsonBody;
use super::run_to_completion;
use crate::api::extract::Admin;
use crate::app::App;
use crate::auth::admin_actions::Dismissed;
use crate::auth::invites::{InviteTerms, Issued, series_of};
use crate::http::problem::ApiError;
use crate::net::proxy::Caller;
use crate::net::reach;

/// Minimum and maximum lifetime of an invite, in seconds.
const TTL_SEC: (u64, u64) = (60, 86_400);
const MAX_VALID_DAYS: u64 = 365;
/// Maximum of `maxUses`.
const MAX_USES: u64 = 10_000;
/// Maximum number of local networks for which an invite gets links.
const MAX_NETWORKS: usize = 8;
const MAX_LABEL_CHARS: usize = 64;

/// `POST /api/invites/worker`. If a usable invite exists, `reuse` gives that one with status 200, and `onlyIfNone`
/// gives status 204.
pub(crate) async fn create(
    State(app): State<App>,
    _: Admin,
    caller: Caller,
    headers: HeaderMap,
    JsonBody(body): JsonBody,
) -> Result<Response, ApiError> {
    let params = InviteParams::parse(&body)?;
    let ttl_sec = params.ttl_sec.unwrap_or(app.invite_ttl_sec);
    let terms = InviteTerms {
        ttl_sec,
        label: params.label,
        is_long_lived: params.is_long_lived,
        max_uses: params.max_uses,
        group: params.group.clone(),
        omits_links: params.omits_links,
    };
    let (invites, now) = (Arc::clone(&app.invites), app.clock.wall());
    let issued = run_to_completion(async move {
        Ok(if params.reuses {
            Some(invites.reuse_or_issue(now, terms).await?)
        } else if params.is_only_if_none {
            let issued = invites.issue_if_none(now, terms).await?;
            issued.map(|issued| (issued, None))
        } else {
            Some((invites.issue(now, terms).await?, None))
        })
    });
    let Some((issued, reused)) = issued.await? else {
        return Ok(StatusCode::NO_CONTENT.into_response());
    };
    let (status, ttl_sec, max_uses) = match reused {
        Some(it) => (
            StatusCode::OK,
            issued.expires_at.since(now) / 1000,
            it.max_uses,
        ),
        None => (StatusCode::CREATED, ttl_sec, params.max_uses),
    };
    // Nobody can join the group `local` through the public address, so its links are for this machine.
    let is_local = (params.group.as_ref()).is_some_and(|it| it.as_str() == LOCAL_GROUP);
    let base = match is_local && app.public_url().is_some() {
        true => format!("http://{}{}", reach::local(app.listener), app.base_path),
        false => app.invite_base(&headers, caller),
    };
    // Where the listener speaks both, a group's invite is encrypted, and the general one spares volunteers a warning.
    let has_choice = app.https.is_none() && app.is_self_signed_for(&headers, caller);
    let scheme = params.group.as_ref().map_or("http", |_| "https");
    let handed_out = |base: String| {
        let is_here = base.parse().is_ok_and(|it: sdk::Host| it.is_here());
        match has_choice && !is_here && !base.starts_with(&format!("{scheme}:")) {
            true => reach::with_scheme(scheme, &base),
            false => base,
        }
    };
    let base = handed_out(base);
    let mut elsewhere = app
        .network_urls(&headers, caller)
        .take(MAX_NETWORKS)
        .map(|base| network_links(&handed_out(base), &issued));
    let network = elsewhere.next();
    let other_networks: Vec<NetworkLinks> = elsewhere.collect();
    let mut created = response_body(&base, issued, ttl_sec);
    (created.network, created.other_networks) = (network, other_networks);
    created.max_uses = max_uses;
    created.group = params.group;
    Ok((status, Json(created)).into_response())
}

/// Builds an invite's links for one network. `base` is the base URL as devices on that network reach it.
fn network_links(base: &str, issued: &Issued) -> NetworkLinks {
    let urls = issued.urls(base);
    NetworkLinks {
        invite_qr_data_url: urls.qr_data_url(),
        invite_url: urls.full,
        short_invite_url: urls.short,
        phrase_invite_url: urls.phrase,
    }
}

/// Builds the response body. `base` is the base URL as the client reaches it.
fn response_body(base: &str, issued: Issued, ttl_sec: u64) -> InviteCreated {
    let urls = issued.urls(base);
    InviteCreated {
        invite_qr_data_url: urls.qr_data_url(),
        invite_token: issued.token.0,
        invite_url: urls.full,
        short_code: issued.code,
        short_invite_url: urls.short,
        phrase_code: issued
            .phrase
            .as_ref()
            .map(|phrase| phrase.replace('-', " ")),
        phrase_slug: issued.phrase,
        phrase_invite_url: urls.phrase,
        expires_at: IsoTime(issued.expires_at),
        ttl_sec,
        network: None,
        other_networks: Vec::new(),
        max_uses: None,
        group: None,
    }
}

/// `GET /api/invites`
pub(crate) async fn list(
    State(app): State<App>,
    _: Admin,
    caller: Caller,
    headers: HeaderMap,
) -> Result<Json<InviteList>, ApiError> {
    let listed = app.invites.list().await?;
    let now = app.clock.wall();
    let mut seen = BTreeSet::new();
    let invites = listed.into_iter().map(|invite| {
        let state = app.invites.state(&invite, now);
        let is_latest = seen.insert(series_of(&invite.record));
        row(invite, is_latest, state)
    });
    Ok(Json(InviteList {
        invites: invites.collect(),
        default_ttl_sec: app.invite_ttl_sec,
        public_url: app.public_url(),
        keeps_earlier: app.invites.keeps_earlier(),
        self_signed: app.is_self_signed_for(&headers, caller),
    }))
}

fn row(invite: ListedInvite, is_latest: bool, state: InviteState) -> InviteRow {
    let time = |sec: u64| IsoTime(UnixMillis(sec.saturating_mul(1000)));
    let record = invite.record;
    InviteRow {
        jti: record.jti,
        label: record.label,
        group: record.group,
        issued_at: time(record.issued_at_sec),
        expires_at: time(record.expires_at_sec),
        max_uses: record.max_uses,
        uses: invite.uses,
        revoked: invite.is_revoked,
        latest: is_latest,
        long_lived: record.is_long_lived,
        state,
        short_code: invite.code,
        phrase_slug: invite.phrase,
    }
}

/// `DELETE /api/invites/:jti`. An invite that is no longer stored can still be revoked, as its token may still be
/// valid.
pub(crate) async fn revoke(
    State(app): State<App>,
    _: Admin,
    jti: Result<Path<String>, PathRejection>,
) -> Result<Json<InviteRevoked>, ApiError> {
    let Path(jti) = jti.map_err(|_| ApiError::UnknownInvite)?;
    let jti: uuid::Uuid = jti.parse().map_err(|_| ApiError::UnknownInvite)?;
    let jti = jti.to_string();
    run_to_completion(async move {
        if !app.admin_actions.revoke(&jti).await? {
            return Err(ApiError::UnknownInvite);
        }
        let disconnected = app.dispatch.dismiss(Dismissed::Invite(jti.clone())).await?;
        tracing::info!(invite.id = jti, disconnected, "invite revoked");
        Ok(Json(InviteRevoked {
            ok: true,
            jti,
            disconnected,
        }))
    })
    .await
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct InviteParams {
    ttl_sec: Option<u64>,
    is_long_lived: bool,
    label: Option<String>,
    max_uses: Option<u32>,
    /// Create no invite if a usable one exists.
    is_only_if_none: bool,
    /// Return a usable invite if one exists.
    reuses: bool,
    group: Option<GroupName>,
    omits_links: bool,
}

impl InviteParams {
    pub(super) fn parse(body: &Value) -> Result<Self, ApiError> {
        let bad = |text: &str| ApiError::BadRequest(text.into());
        let fields = body
            .as_object()
            .ok_or_else(|| bad("Body must be a JSON object."))?;
        let given = |name: &str| fields.get(name).filter(|value| !value.is_null());
        let ttl_sec = given("ttlSec")
            .map(|value| {
                positive_integer(value).ok_or_else(|| bad("ttlSec must be a positive integer."))
            })
            .transpose()?
            .map(|ttl| ttl.clamp(TTL_SEC.0, TTL_SEC.1));
        let valid_days = given("validDays")
            .map(|value| {
                let days = positive_integer(value).filter(|it| *it <= MAX_VALID_DAYS);
                days.ok_or_else(|| bad("validDays must be an integer from 1 to 365."))
            })
            .transpose()?;
        if ttl_sec.is_some() && valid_days.is_some() {
            return Err(bad("Give either validDays or ttlSec, not both."));
        }
        let label = given("workerLabel")
            .map(|value| {
                label(value)
                    .ok_or_else(|| bad("workerLabel must be a non-empty string up to 64 chars."))
            })
            .transpose()?;
        let max_uses = given("maxUses")
            .map(|value| {
                max_uses(value).ok_or_else(|| bad("maxUses must be an integer from 1 to 10000."))
            })
            .transpose()?;
        let flag = |name: &str| {
            let flag = given(name).map(|value| {
                value
                    .as_bool()
                    .ok_or_else(|| bad(&format!("{name} must be true or false.")))
            });
            flag.transpose()
        };
        let group = given("group")
            .map(|value| {
                let name = value.as_str().and_then(|name| name.parse().ok());
                name.ok_or_else(|| bad(&format!("group {InvalidGroupName}")))
            })
            .transpose()?;
        // Ignoring it would replace the public invite, and leave the devices outside their group.
        if let Some(name) = fields
            .keys()
            .find(|it| *it != "group" && resembles_group(it))
        {
            let name: String = name.chars().take(MAX_LABEL_CHARS).collect();
            return Err(bad(&format!(
                "There is no field '{name}'; did you mean group?"
            )));
        }
        Ok(Self {
            ttl_sec: valid_days.map(|days| days * 86_400).or(ttl_sec),
            is_long_lived: valid_days.is_some(),
            label,
            max_uses,
            is_only_if_none: flag("onlyIfNone")?.unwrap_or_default(),
            reuses: flag("reuse")?.unwrap_or_default(),
            group,
            omits_links: flag("shortLinks")? == Some(false),
        })
    }
}

/// Parses a positive integer, even if it is written as `60.0` or `6e1`.
fn positive_integer(value: &Value) -> Option<u64> {
    let integer = value.as_u64().or_else(|| {
        let number = value.as_f64()?;
        let is_integer = number.fract() == 0.0 && (0.0..=9_007_199_254_740_991.0).contains(&number);
        is_integer.then_some(number as u64)
    });
    integer.filter(|integer| *integer > 0)
}

fn max_uses(value: &Value) -> Option<u32> {
    let uses = positive_integer(value).filter(|uses| *uses <= MAX_USES)?;
    u32::try_from(uses).ok()
}

fn label(value: &Value) -> Option<String> {
    let text = value.as_str()?.trim();
    let fits = (1..=MAX_LABEL_CHARS).contains(&text.chars().count());
    fits.then(|| text.into())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn lifetimes_are_clamped() {
        for (ttl, expected) in [
            (json!(1), 60),
            (json!(60.0), 60),
            (json!(3600), 3600),
            (json!(1e9), 86_400),
        ] {
            let params = InviteParams::parse(&json!({"ttlSec": ttl})).unwrap();
            assert_eq!(params.ttl_sec, Some(expected));
        }
        assert_eq!(
            InviteParams::parse(&json!({"ttlSec": null}))
                .unwrap()
                .ttl_sec,
            None
        );
    }

    #[test]
    fn max_uses_is_optional() {
        for (uses, expected) in [
            (json!(null), None),
            (json!(1), Some(1)),
            (json!(10_000), Some(10_000)),
        ] {
            let params = InviteParams::parse(&json!({"maxUses": uses})).unwrap();
            assert_eq!(params.max_uses, expected);
        }
    }

    #[test]
    fn invalid_invite_parameters_are_rejected() {
        for (body, text) in [
            (json!([]), "Body must be a JSON object."),
            (json!({"ttlSec": 0}), "ttlSec must be a positive integer."),
            (json!({"ttlSec": -5}), "ttlSec must be a positive integer."),
            (
                json!({"ttlSec": "60"}),
                "ttlSec must be a positive integer.",
            ),
            (json!({"ttlSec": 1.5}), "ttlSec must be a positive integer."),
            (
                json!({"maxUses": 0}),
                "maxUses must be an integer from 1 to 10000.",
            ),
            (
                json!({"maxUses": 10_001}),
                "maxUses must be an integer from 1 to 10000.",
            ),
            (
                json!({"maxUses": "1"}),
                "maxUses must be an integer from 1 to 10000.",
            ),
            (
                json!({"onlyIfNone": 1}),
                "onlyIfNone must be true or false.",
            ),
            (
                json!({"workerLabel": " "}),
                "workerLabel must be a non-empty string up to 64 chars.",
            ),
            (
                json!({"workerLabel": "x".repeat(65)}),
                "workerLabel must be a non-empty string up to 64 chars.",
            ),
        ] {
            assert_eq!(
                InviteParams::parse(&body),
                Err(ApiError::BadRequest(text.into())),
                "{body}"
            );
        }
    }
}
