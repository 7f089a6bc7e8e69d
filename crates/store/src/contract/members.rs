use http_api::RefusalReason;
use shared::ids::Digest32;
use shared::time::UnixMillis;
use shared::wire::AdminPause;

use super::samples::{StoreLocation, entry, named};
use crate::refusals::{MAX_REFUSALS, MAX_REFUSALS_PER_INVITE};
use crate::{DeviceScope, NewRefusal, Store, Visit};

fn visit(number: u8) -> Visit {
    Visit {
        worker: named(number),
        invite: format!("invite-{number}"),
        group: "lab".parse().ok(),
        generation: UnixMillis(0),
        browser: "Firefox 115".parse().ok(),
        name: "Büro".parse().ok(),
        seen: UnixMillis(number.into()),
    }
}

/// Records the visits of workers 0 to 4, of which the first two share a device.
async fn populate(store: &dyn Store) {
    for number in 0..5 {
        let entry = entry(named(number), &[number.max(1)], None);
        store.admit_worker(entry).await.unwrap();
    }
    store
        .record_visits((0..5).map(visit).collect())
        .await
        .unwrap();
}

async fn listed(store: &dyn Store, scope: DeviceScope) -> Vec<Visit> {
    let devices = store.list_devices(scope, usize::MAX).await.unwrap();
    devices.into_iter().map(|it| it.last_visit).collect()
}

pub(crate) async fn device_is_listed_with_its_last_visit_until_its_membership_ends(
    location: &dyn StoreLocation,
) {
    let store = &*location.open();
    populate(store).await;
    assert_eq!(
        listed(store, DeviceScope::Members).await,
        [4, 3, 2, 1].map(visit)
    );
    let generation = UnixMillis(7);
    store.ban_worker(named(2)).await.unwrap();
    store
        .revoke_invite("invite-3".into(), UnixMillis(1))
        .await
        .unwrap();
    store.revoke_tokens(named(4), generation).await.unwrap();
    assert_eq!(listed(store, DeviceScope::Members).await, [visit(1)]);
    assert_eq!(
        listed(store, DeviceScope::Dismissed).await,
        [4, 3].map(visit)
    );
    let rejoined = Visit {
        generation,
        ..visit(4)
    };
    store.record_visits(vec![rejoined.clone()]).await.unwrap();
    assert_eq!(
        listed(store, DeviceScope::Members).await,
        [rejoined, visit(1)]
    );
}

pub(crate) async fn pause_covers_the_device_and_survives_reopening(location: &dyn StoreLocation) {
    let [by_ada, by_operator] = ["ada".parse().ok(), None].map(|by| AdminPause { by });
    {
        let store = location.open();
        populate(&*store).await;
        store
            .set_pause(vec![named(0)], Some(by_ada.clone()))
            .await
            .unwrap();
        store.record_visits(vec![visit(1)]).await.unwrap();
        store.close().await.unwrap();
    }
    let store = &*location.open();
    assert_eq!(store.pauses().await, Ok(vec![(Digest32::of(&[1]), by_ada)]));
    assert_eq!(listed(store, DeviceScope::Paused).await, [visit(1)]);
    store.set_pause(vec![named(1)], None).await.unwrap();
    store
        .set_pause(vec![named(2)], Some(by_operator.clone()))
        .await
        .unwrap();
    assert_eq!(
        store.pauses().await,
        Ok(vec![(Digest32::of(&[2]), by_operator)])
    );
}

pub(crate) async fn refusals_are_merged_and_bounded(location: &dyn StoreLocation) {
    let store = location.open();
    let mut now = 0;
    let mut add = async |invite: usize, major: usize| {
        now += 1;
        let refusal = NewRefusal {
            invite: invite.to_string(),
            group: None,
            worker: None,
            browser: format!("Safari {major}").parse().ok(),
            reason: RefusalReason::TooOld,
            detail: format!("report {now}").parse().unwrap(),
            at: UnixMillis(now),
        };
        store.add_refusal(refusal).await.unwrap();
    };
    let since = async |ms| store.refusals(UnixMillis(ms)).await.unwrap();
    add(0, 12).await;
    add(0, 12).await;
    for major in 0..MAX_REFUSALS_PER_INVITE + 3 {
        add(1, major).await;
    }
    assert_eq!(since(3).await.len(), MAX_REFUSALS_PER_INVITE);
    let merged = since(0).await.pop().unwrap();
    assert_eq!((merged.count, merged.detail.as_str()), (2, "report 2"));
    for invite in 2..MAX_REFUSALS {
        add(invite, 12).await;
    }
    let kept = since(0).await;
    assert_eq!(kept.len(), MAX_REFUSALS);
    assert!(!kept.contains(&merged));
}
