use shared::ids::{Digest32, WorkerSessionId};
use shared::time::UnixMillis;

use super::samples::{StoreLocation, entry, invite, named};
use crate::{Admission, Entry, Profile, SessionAction, StoreError, StoredAdminActions};

pub(crate) async fn revocation_lasts_at_least_until_invite_expiry(location: &dyn StoreLocation) {
    const FAR_SEC: u64 = 1 << 40;
    let after = |ms: u64| UnixMillis(FAR_SEC * 1000 + ms);
    {
        let store = location.open();
        let revoke = async |jti: &str, until| store.revoke_invite(jti.into(), until).await;
        assert_eq!(revoke("third", after(9)).await, Ok(true), "not kept");
        let mut second = invite("second", &[], &[]);
        second.record.expires_at_sec = FAR_SEC;
        for invite in [invite("first", &[], &[]), second] {
            store.record_invite(invite).await.unwrap();
        }
        for until in [after(5), after(7), after(6)] {
            assert_eq!(revoke("first", until).await, Ok(true));
        }
        assert_eq!(revoke("second", UnixMillis(1)).await, Ok(true));
        store.close().await.unwrap();
    }
    let store = location.open();
    let first = ("first".to_owned(), after(7));
    let second = ("second".to_owned(), after(1000));
    let third = ("third".to_owned(), after(9));
    assert_eq!(
        store.admin_actions().await.unwrap().revoked,
        [first, second, third]
    );
}

pub(crate) async fn drain_does_not_override_session_end(location: &dyn StoreLocation) {
    let far = UnixMillis(u64::MAX >> 1);
    let session = |number| WorkerSessionId::from_bytes([number; 16]);
    {
        let store = location.open();
        for (number, action, until) in [
            (1, SessionAction::Drain, far),
            (2, SessionAction::Drain, far),
            (3, SessionAction::End, UnixMillis(5)),
            (1, SessionAction::End, far),
            (1, SessionAction::Drain, far),
        ] {
            let stored = store
                .set_session_action(session(number), action, until)
                .await;
            assert_eq!(stored, Ok(()));
        }
        store.close().await.unwrap();
    }
    let admin_actions = location.open().admin_actions().await.unwrap().sessions;
    let expected = [
        (session(1), SessionAction::End, far),
        (session(2), SessionAction::Drain, far),
        (session(3), SessionAction::End, UnixMillis(5)),
    ];
    assert_eq!(admin_actions, expected);
}

pub(crate) async fn token_generation_never_goes_back(location: &dyn StoreLocation) {
    let store = location.open();
    for generation in [5, 7, 6] {
        store
            .revoke_tokens(named(1), UnixMillis(generation))
            .await
            .unwrap();
    }
    let stored = store.admin_actions().await.unwrap();
    assert_eq!(stored.token_generations, [(named(1), UnixMillis(7))]);
}

pub(crate) async fn ban_covers_all_workers_with_the_same_secret(location: &dyn StoreLocation) {
    let (own, other) = (Digest32::of(b"own"), Digest32::of(b"other"));
    let serial_of = |result: Result<Option<Profile>, StoreError>| {
        let profile = result.unwrap().unwrap();
        assert_eq!(profile.secret, own);
        assert_eq!(profile.workers, [named(1), named(2)]);
        profile.serial
    };
    {
        let store = location.open();
        for (number, secret) in [(1, own), (2, own), (3, other)] {
            let entry = Entry {
                secret,
                ..entry(named(number), b"", None)
            };
            assert_eq!(store.admit_worker(entry).await, Ok(Admission::Noted));
        }
        assert_eq!(store.knows_worker(named(9)).await, Ok(false));
        assert_eq!(store.knows_worker(named(3)).await, Ok(true));
        assert_eq!(store.ban_worker(named(9)).await, Ok(None));
        assert_eq!(store.unban_worker(named(9)).await, Ok(None));
        let serials = [
            serial_of(store.ban_worker(named(2)).await),
            serial_of(store.unban_worker(named(1)).await),
            serial_of(store.ban_worker(named(2)).await),
        ];
        assert!(serials.is_sorted_by(|a, b| a < b), "{serials:?}");
        store.close().await.unwrap();
    }
    let store = location.open();
    let banned = [1, 2].map(|number| (named(number), own)).to_vec();
    let admin_actions = store.admin_actions().await.unwrap();
    assert_eq!(admin_actions.banned, banned);
    serial_of(store.unban_worker(named(1)).await);
    let admin_actions = store.admin_actions().await.unwrap();
    assert_eq!(admin_actions, StoredAdminActions::default());
}
