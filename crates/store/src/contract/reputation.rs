use scheduler::{Profile, Reputation, Strikes, TrustEvidence, TrustScope};
use shared::ids::Digest32;
use shared::language::Language;

use super::samples::{StoreLocation, entry, named};
use crate::Admission;
use crate::admin_actions::BannedDevice;

fn proofs(results: [(u64, Language, u32); 3]) -> Reputation {
    let proof = |(class, language, results): (u64, Language, u32)| {
        let skill = TrustScope {
            profile: Profile(u128::MAX),
            class,
            language,
        };
        let work_us = u64::from(results) * 1_000;
        (skill, TrustEvidence { results, work_us })
    };
    Reputation {
        proofs: results.into_iter().map(proof).collect(),
        ..Reputation::default()
    }
}

fn strikes(profile: Profile, count: u32) -> Reputation {
    let strikes = Strikes {
        count,
        confirmed: 7 * count,
        worker: (count > 0).then(|| named(1)),
    };
    Reputation {
        strikes: [(profile, strikes)].into(),
        ..Reputation::default()
    }
}

pub(crate) async fn reputation_entries_are_updated_and_deleted_individually(
    location: &dyn StoreLocation,
) {
    use Language::{Javascript, Python, Wasm};
    let mut expected = proofs([(1, Javascript, 5), (u64::MAX, Python, 6), (1, Wasm, 7)]);
    expected.update(strikes(Profile(1), 2));
    {
        let store = location.open();
        assert!(store.reputation().await.unwrap().is_empty());
        store.note_reputation(expected.clone()).await.unwrap();
        let later = proofs([(1, Javascript, 8), (u64::MAX, Python, 0), (2, Wasm, 9)]);
        store.note_reputation(later.clone()).await.unwrap();
        store.note_reputation(strikes(Profile(2), 1)).await.unwrap();
        store.note_reputation(strikes(Profile(1), 0)).await.unwrap();
        expected.update(later);
        expected.update(strikes(Profile(2), 1));
        expected.strikes.remove(&Profile(1));
        expected.proofs.retain(|_, proof| proof.results > 0);
        store.close().await.unwrap();
    }
    assert_eq!(location.open().reputation().await, Ok(expected));
}

pub(crate) async fn unban_clears_strikes(location: &dyn StoreLocation) {
    let store = location.open();
    let secret = Digest32::of(b"own");
    let (device, _) = secret.as_bytes().split_first_chunk().unwrap();
    let device = Profile(u128::from_le_bytes(*device));
    for number in [1, 2] {
        let admitted = store.admit_worker(entry(named(number), b"own", None)).await;
        assert_eq!(admitted, Ok(Admission::Noted));
    }
    store.note_reputation(strikes(device, 3)).await.unwrap();
    store.note_reputation(strikes(Profile(2), 1)).await.unwrap();
    assert_eq!(store.banned_devices(9).await, Ok(Vec::new()));
    store.ban_worker(named(1)).await.unwrap();
    let banned = store.banned_devices(9).await.unwrap();
    let [BannedDevice { strikes: 3, .. }] = banned.as_slice() else {
        panic!("{banned:?}");
    };
    store.unban_worker(named(2)).await.unwrap();
    assert_eq!(store.banned_devices(9).await, Ok(Vec::new()));
    assert_eq!(store.reputation().await, Ok(strikes(Profile(2), 1)));
}
