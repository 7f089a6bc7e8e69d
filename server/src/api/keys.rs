//! Routes that list, create and revoke named API keys.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use http_api::{IsoTime, KeyCreated, KeyList, KeyRole, KeyRow, KeySlots, parse_key_name};
use scheduler::Owner;
use serde_json::Value;
use setup::mnemonic::{self, ClientKey};
use store::{StoreError, StoredKey, key_name, random};

use super::body::JsonBody;
use super::run_to_completion;
use crate::api::extract::Admin;
use crate::app::App;
use crate::cluster::rpc::RpcRequest;
use crate::http::problem::ApiError;

/// `GET /api/keys`
pub(crate) async fn list(State(app): State<App>, _: Admin) -> Result<Json<KeyList>, ApiError> {
    let keys = app.store.keys().await?;
    let submitters = keys.iter().filter(|it| it.role != KeyRole::Read);
    let owners = std::iter::once(String::new()).chain(submitters.map(|it| it.owner.clone()));
    let claims = Vec::from_iter(owners.map(|it| app.client_keys.claim_to_submit(it)));
    Ok(Json(KeyList {
        storage: app.storage.storage_of(&claims).await?,
        slots: slots(&app, &keys).await?,
        keys: keys.iter().map(row).collect(),
    }))
}

/// Counts the slots that each key holds, on all nodes. `keys` are the named keys that exist.
async fn slots(app: &App, keys: &[StoredKey]) -> Result<Vec<KeySlots>, ApiError> {
    let others: Vec<BTreeMap<String, u64>> = app.node_client.ask(&RpcRequest::HeldSlots).await;
    let mut held = app.dispatch.held_slots().await?;
    for (owner, slots) in others.into_iter().flatten() {
        *held.entry(owner).or_default() += slots;
    }
    let rows = held.into_iter().map(|(owner, held)| {
        let name = key_name(&owner);
        let revoked = name.is_some() && keys.iter().all(|key| key.owner != owner);
        KeySlots {
            name,
            held,
            revoked,
        }
    });
    Ok(rows.collect())
}

/// `POST /api/keys`
pub(crate) async fn create(
    State(app): State<App>,
    _: Admin,
    JsonBody(body): JsonBody,
) -> Result<(StatusCode, Json<KeyCreated>), ApiError> {
    let (name, role) = parse_request(&body)?;
    let key = new_key();
    let stored = StoredKey {
        owner: store::new_owner(&name),
        name,
        role,
        key: ClientKey::new(&key),
        created_at: app.clock.wall(),
    };
    let created = KeyCreated {
        row: row(&stored),
        key,
    };
    run_to_completion(async move {
        let _alone = app.client_keys.changes.lock().await;
        let keys = app.store.keys().await?;
        if keys.len() >= KeyList::MAX_KEYS {
            return Err(ApiError::Conflict(
                "The limit of 1,000 keys is reached; remove an unused key first.",
            ));
        }
        // Names that differ only in their capitals would be taken for one person.
        let name = stored.name.to_lowercase();
        let is_taken = keys.iter().any(|it| it.name.to_lowercase() == name);
        if is_taken || !app.store.add_key(stored).await? {
            return Err(ApiError::Conflict(
                "A key with this name already exists; remove it first, or choose another name.",
            ));
        }
        reload(&app).await?;
        Ok((StatusCode::CREATED, Json(created)))
    })
    .await
}

/// `DELETE /api/keys/<name>`
pub(crate) async fn remove(
    State(app): State<App>,
    _: Admin,
    name: Result<Path<String>, PathRejection>,
) -> Result<StatusCode, ApiError> {
    let Path(name) = name.map_err(|_| ApiError::UnknownKey)?;
    let name = parse_key_name(&name).map_err(|_| ApiError::UnknownKey)?;
    run_to_completion(async move {
        let _alone = app.client_keys.changes.lock().await;
        let was_there = app.store.remove_key(name).await?;
        reload(&app).await?;
        match was_there {
            true => Ok(StatusCode::NO_CONTENT),
            false => Err(ApiError::UnknownKey),
        }
    })
    .await
}

/// Applies the stored keys to requests and to the scheduler.
pub(crate) async fn reload(app: &App) -> Result<(), StoreError> {
    let keys = app.store.keys().await?;
    let names = keys.iter().map(|key| key.owner.as_str());
    let owners = names.chain([""]).map(Owner::named).collect();
    app.client_keys.replace(keys);
    app.dispatch.set_keys(owners).await;
    Ok(())
}

fn row(key: &StoredKey) -> KeyRow {
    KeyRow {
        name: key.name.clone(),
        role: key.role,
        created_at: IsoTime(key.created_at),
    }
}

/// Parses the requested name and role.
pub(super) fn parse_request(body: &Value) -> Result<(String, KeyRole), ApiError> {
    let bad_request = |text: &str| ApiError::BadRequest(text.into());
    let name = parse_key_name(body["name"].as_str().unwrap_or_default());
    let name = name.map_err(|error| bad_request(&format!("name {error}.")))?;
    let role = match body["role"].is_null() {
        true => Some(KeyRole::Submit),
        false => body["role"].as_str().and_then(|role| role.parse().ok()),
    };
    let role = role.ok_or_else(|| bad_request("role must be 'read', 'submit' or 'admin'."))?;
    Ok((name, role))
}

/// Generates a key that begins with a letter, because spreadsheets and commands take a leading `-` for a formula or a flag.
fn new_key() -> String {
    loop {
        let key = mnemonic::to_base64url(&random::bytes::<32>());
        if key.starts_with(|it: char| it.is_ascii_alphabetic()) {
            return key;
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn no_key_looks_like_a_formula_or_a_flag() {
        assert!((0..1000).all(|_| !new_key().starts_with('-')));
    }

    #[test]
    fn key_needs_valid_name_and_defaults_to_submit() {
        let ok = |body: &Value| parse_request(body).ok();
        let submit = Some(("room-3".to_owned(), KeyRole::Submit));
        assert_eq!(ok(&json!({"name": " room-3 "})), submit);
        let read = Some(("Ada@lab".to_owned(), KeyRole::Read));
        assert_eq!(ok(&json!({"name": "Ada@lab", "role": "read"})), read);
        for body in [
            json!({}),
            json!({"name": ""}),
            json!({"name": "a/b"}),
            json!({"name": "-a"}),
            json!({"name": "x".repeat(65)}),
            json!({"name": "a", "role": "owner"}),
            json!({"name": "a", "role": 1}),
        ] {
            assert_eq!(ok(&body), None, "{body}");
        }
    }
}
