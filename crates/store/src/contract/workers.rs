use shared::time::UnixMillis;
use shared::wire::{DeviceRecord, Totals};

use super::samples::{StoreLocation, entry, invite, named};
use crate::Admission;

pub(crate) async fn a_worker_id_belongs_to_its_first_secret(location: &dyn StoreLocation) {
    let [own, foreign] =
        [b"own".as_slice(), b"foreign"].map(|secret| entry(named(1), secret, None));
    {
        let store = location.open();
        assert_eq!(store.check_entry(own.clone()).await, Ok(Admission::Open));
        let twice = [&own, &own].map(|own| store.admit_worker(own.clone()));
        for admitted in twice {
            assert_eq!(admitted.await, Ok(Admission::Noted));
        }
        let rejected = store.admit_worker(foreign.clone()).await;
        assert_eq!(rejected, Ok(Admission::Foreign));
        store.close().await.unwrap();
    }
    let store = location.open();
    for (entry, expected) in [(foreign, Admission::Foreign), (own, Admission::Noted)] {
        let would = store.check_entry(entry.clone()).await;
        assert_eq!(would, Ok(expected));
        assert_eq!(store.admit_worker(entry).await, Ok(expected));
    }
}

pub(crate) async fn invite_admits_up_to_max_uses_distinct_workers(location: &dyn StoreLocation) {
    let limited = |number| entry(named(number), &[number], Some(("limited", true)));
    let any = |number| entry(named(number), &[number], Some(("any", false)));
    {
        let store = location.open();
        let mut record = invite("limited", &[], &[]);
        record.record.max_uses = Some(2);
        store.record_invite(record).await.unwrap();
        store.record_invite(invite("any", &[], &[])).await.unwrap();
        let used = [1, 2, 3, 1].map(|number| store.admit_worker(limited(number)));
        let [first, second, third, first_again] = used;
        assert_eq!(first.await, Ok(Admission::Noted));
        assert_eq!(second.await, Ok(Admission::Noted));
        assert_eq!(third.await, Ok(Admission::UsedUp));
        assert_eq!(first_again.await, Ok(Admission::Noted));
        for number in 1..=3 {
            let used = store.admit_worker(any(number)).await;
            assert_eq!(used, Ok(Admission::Noted));
        }
        store.close().await.unwrap();
    }
    let store = location.open();
    let lost = |is_limited| entry(named(6), &[6], Some(("lost", is_limited)));
    for (entry, would, expected) in [
        (limited(2), Admission::Noted, Admission::Noted),
        (limited(4), Admission::UsedUp, Admission::UsedUp),
        (any(4), Admission::Open, Admission::Noted),
        (lost(true), Admission::Unknown, Admission::Unknown),
        (lost(false), Admission::Open, Admission::Noted),
    ] {
        let checked = store.check_entry(entry.clone()).await;
        assert_eq!(checked, Ok(would), "{entry:?}");
        let admitted = store.admit_worker(entry.clone()).await;
        assert_eq!(admitted, Ok(expected), "{entry:?}");
    }
}

pub(crate) async fn rejected_admission_stores_no_worker_id(location: &dyn StoreLocation) {
    let store = location.open();
    let mut record = invite("limited", &[], &[]);
    record.record.max_uses = Some(1);
    store.record_invite(record).await.unwrap();
    let limited = |secret: &[u8], number| entry(named(number), secret, Some(("limited", true)));
    let admitted = store.admit_worker(limited(b"first", 1)).await;
    assert_eq!(admitted, Ok(Admission::Noted));
    let rejected = store.admit_worker(limited(b"second", 2)).await;
    assert_eq!(rejected, Ok(Admission::UsedUp));
    let lost = entry(named(2), b"second", Some(("lost", true)));
    assert_eq!(store.admit_worker(lost).await, Ok(Admission::Unknown));
    let third = store.admit_worker(entry(named(2), b"third", None)).await;
    assert_eq!(third, Ok(Admission::Noted), "the name is nobody's");
}

pub(crate) async fn device_record_sums_its_workers_until_it_expires(location: &dyn StoreLocation) {
    let store = location.open();
    for (number, secret) in [(1, b"same"), (2, b"same"), (3, b"liar")] {
        store
            .admit_worker(entry(named(number), secret, None))
            .await
            .unwrap();
    }
    let totals = |shards, compute_us| Totals { shards, compute_us };
    for _ in 0..5 {
        let added =
            [(1, 10), (2, 20), (3, u64::MAX), (4, 1)].map(|(it, us)| (named(it), totals(1, us)));
        store.add_totals(added.into()).await.unwrap();
    }
    let name = "Büro".parse().ok();
    assert_eq!(store.name_device(named(2), name.clone()).await, Ok(true));
    assert_eq!(store.name_device(named(4), None).await, Ok(false));
    let record = async || store.device(named(1)).await.unwrap().unwrap().1;
    store.expire_devices(UnixMillis(0)).await.unwrap();
    assert_eq!(
        record().await,
        DeviceRecord {
            name,
            totals: totals(10, 150)
        }
    );
    store.ban_worker(named(1)).await.unwrap();
    store.expire_devices(UnixMillis(u64::MAX)).await.unwrap();
    let banned = store.banned_devices(9).await.unwrap();
    assert_eq!(banned[0].name, "Büro".parse().ok());
    store.unban_worker(named(1)).await.unwrap();
    store.expire_devices(UnixMillis(u64::MAX)).await.unwrap();
    assert_eq!(record().await, DeviceRecord::default());
}
