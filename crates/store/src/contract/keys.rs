use http_api::KeyRole;
use setup::mnemonic::ClientKey;
use shared::ids::Digest32;
use shared::time::UnixMillis;

use super::samples::{StoreLocation, sharded_job};
use crate::{IdempotencyKey, IdempotencyRecord, NewJob, StoredKey, StoredResponse};

pub(crate) async fn key_names_are_unique_and_keys_can_be_removed(location: &dyn StoreLocation) {
    let store = location.open();
    let key = |name: &str, text, role| StoredKey {
        name: name.into(),
        owner: crate::new_owner(name),
        role,
        key: ClientKey::new(text),
        created_at: UnixMillis(7),
    };
    let [a, b] = [
        key("ada", "one", KeyRole::Read),
        key("Ben", "two", KeyRole::Admin),
    ];
    assert_eq!(store.add_key(a.clone()).await, Ok(true));
    assert_eq!(store.add_key(b.clone()).await, Ok(true));
    let second = key("ada", "three", KeyRole::Admin);
    assert_eq!(store.add_key(second).await, Ok(false));
    drop(store);
    let store = location.open();
    assert_eq!(store.keys().await, Ok(vec![b.clone(), a]));
    assert_eq!(store.remove_key("ada".into()).await, Ok(true));
    assert_eq!(store.remove_key("ada".into()).await, Ok(false));
    assert_eq!(store.remove_key("a\0b".into()).await, Ok(false));
    assert_eq!(store.keys().await, Ok(vec![b]));
}

pub(crate) async fn idempotency_record_is_stored_atomically_with_its_job(
    location: &dyn StoreLocation,
) {
    let store = location.open();
    let name = |owner: &str, key: &str| IdempotencyKey {
        owner: owner.into(),
        route: "POST /api/jobs".into(),
        key: key.into(),
    };
    let response = |body: &str| StoredResponse {
        request: Digest32::of(body.as_bytes()),
        status: 201,
        body: body.into(),
    };
    let job = |number, owner: &str, key: &str| NewJob {
        owner: owner.into(),
        idempotency: Some(IdempotencyRecord {
            name: name(owner, key),
            response: response(key),
        }),
        ..sharded_job(number)
    };
    store.insert_job(job(1, "", "one")).await.unwrap();
    store.insert_job(job(2, "ada", "two")).await.unwrap();
    // The job id is taken, so the record must not be stored either.
    assert!(store.insert_job(job(2, "ada", "three")).await.is_err());
    drop(store);
    let store = location.open();
    assert_eq!(
        store.stored_response(name("", "one")).await,
        Ok(Some(response("one")))
    );
    assert_eq!(
        store.stored_response(name("ada", "two")).await,
        Ok(Some(response("two")))
    );
    assert_eq!(store.stored_response(name("ada", "one")).await, Ok(None));
    assert_eq!(store.stored_response(name("ada", "three")).await, Ok(None));
    let owner = store.owner(sharded_job(2).job).await;
    assert_eq!(owner, Ok(Some("ada".into())));
    let key = StoredKey {
        name: "her key".into(),
        owner: "ada".into(),
        role: KeyRole::Submit,
        key: ClientKey::new("one"),
        created_at: UnixMillis(7),
    };
    store.add_key(key).await.unwrap();
    store.remove_key("her key".into()).await.unwrap();
    assert_eq!(store.stored_response(name("ada", "two")).await, Ok(None));
}
