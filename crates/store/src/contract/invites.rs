use http_api::validation::{JobLimits, parse_run_js};
use shared::group::GroupName;
use shared::ids::{DatasetId, Digest32, JobId};
use shared::time::UnixMillis;

use super::samples::{StoreLocation, entry, invite, named};
use crate::invites::{InviteLink, InviteToken, LinkedInvite, ListedInvite, RecordedInvite};
use crate::{Admission, Entry, EntryInvite, NewJob, Ownership, Viewer};

fn code(text: &str) -> InviteLink {
    InviteLink::Code(text.into())
}

pub(crate) async fn newest_invite_survives_reopening(location: &dyn StoreLocation) {
    let mut newest = invite("second", &[], &[]);
    newest.record.label = Some("class".into());
    let serial = {
        let store = location.open();
        assert_eq!(store.newest_invites().await, Ok(Vec::new()));
        let first = store.record_invite(invite("first", &[], &[])).await;
        let second = store.record_invite(newest.clone()).await.unwrap().serial;
        assert!(second > first.unwrap().serial);
        store.close().await.unwrap();
        second
    };
    assert_eq!(
        location.open().newest_invites().await,
        Ok(vec![(serial, newest.record)])
    );
}

pub(crate) async fn codes_and_phrases_resolve_to_their_invite(location: &dyn StoreLocation) {
    {
        let store = location.open();
        let both = invite("first", &["abc"], &["lamp-zoo"]);
        store.record_invite(both).await.unwrap();
        store.close().await.unwrap();
    }
    let store = location.open();
    let first = LinkedInvite {
        token: InviteToken("token of first".into()),
        expires_at_sec: 2000,
    };
    let phrase = InviteLink::Phrase("lamp-zoo".into());
    for link in [code("abc"), phrase] {
        assert_eq!(store.linked_invite(link).await, Ok(Some(first.clone())));
    }
    for link in [code("lamp-zoo"), InviteLink::Phrase("abc".into())] {
        assert_eq!(store.linked_invite(link).await, Ok(None));
    }
}

pub(crate) async fn invite_codes_and_phrases_are_unique(location: &dyn StoreLocation) {
    let store = location.open();
    let record = async |invite| {
        let RecordedInvite { code, phrase, .. } = store.record_invite(invite).await.unwrap();
        (code, phrase)
    };
    let text = |text: &str| Some(text.to_owned());
    let first = record(invite("first", &["a", "b"], &["x", "y"])).await;
    assert_eq!(first, (text("a"), text("x")));
    let second = record(invite("second", &["a", "b"], &["x"])).await;
    assert_eq!(second, (text("b"), None));
    let third = record(invite("third", &["a", "b"], &["z"])).await;
    assert_eq!(third, (None, text("z")));
}

pub(crate) async fn invite_limit_evicts_expired_then_oldest(location: &dyn StoreLocation) {
    let store = location.open();
    let is_known = async |text| store.linked_invite(code(text)).await.unwrap().is_some();
    for name in ["a", "b", "c", "d"] {
        let recorded = store.record_invite(invite(name, &[name], &[])).await;
        assert_eq!(recorded.unwrap().code, Some(name.to_owned()));
    }
    assert!(!is_known("a").await, "three are kept");
    assert!(is_known("b").await);
    let mut later = invite("e", &["b"], &[]);
    later.record.issued_at_sec = 2001;
    later.record.expires_at_sec = 3000;
    let recorded = store.record_invite(later).await.unwrap();
    assert_eq!(recorded.code, Some("b".to_owned()), "free again");
    for expired in ["c", "d"] {
        assert!(is_known(expired).await, "{expired}: the clock may be wrong");
    }
    let mut last = invite("f", &["f"], &[]);
    last.record.issued_at_sec = 2002;
    last.record.expires_at_sec = 2003;
    store.record_invite(last).await.unwrap();
    let mut after = invite("g", &["g"], &[]);
    after.record.issued_at_sec = 2004;
    after.record.expires_at_sec = 3000;
    for kept in [2, 1] {
        after.max_kept = kept;
        after.record.jti = format!("g{kept}");
        after.codes = vec![format!("g{kept}")];
        store.record_invite(after.clone()).await.unwrap();
        assert_eq!(is_known("b").await, kept == 2, "it still holds");
        assert!(!is_known("f").await, "it has expired");
    }
}

pub(crate) async fn invite_list_includes_uses_and_revocation(location: &dyn StoreLocation) {
    let store = location.open();
    let mut first = invite("first", &["abc"], &["lamp-zoo"]);
    first.record.label = Some("class".into());
    first.record.max_uses = Some(5);
    let second = invite("second", &[], &[]);
    for invite in [&first, &second] {
        store.record_invite(invite.clone()).await.unwrap();
    }
    for number in 1..=2 {
        let used = entry(named(number), b"own", Some(("first", false)));
        assert_eq!(store.admit_worker(used).await, Ok(Admission::Noted));
    }
    let revoked = store.revoke_invite("second".into(), UnixMillis(u64::MAX >> 1));
    assert_eq!(revoked.await, Ok(true));
    let listed = [
        ListedInvite {
            record: second.record,
            uses: 0,
            is_revoked: true,
            code: None,
            phrase: None,
        },
        ListedInvite {
            record: first.record,
            uses: 2,
            is_revoked: false,
            code: Some("abc".into()),
            phrase: Some("lamp-zoo".into()),
        },
    ];
    assert_eq!(store.invites(10).await, Ok(listed.to_vec()));
    assert_eq!(store.invites(1).await, Ok(listed[..1].to_vec()));
}

pub(crate) async fn device_stays_in_one_group_until_its_invite_is_revoked(
    location: &dyn StoreLocation,
) {
    let store = location.open();
    let group = |name: &str| name.parse::<GroupName>().unwrap();
    let record = async |jti: &str, name: Option<&str>| {
        let mut new = invite(jti, &[], &[]);
        new.record.group = name.map(group);
        store.record_invite(new).await.unwrap();
    };
    let admit = async |worker: &str, jti: &str| {
        let invite = EntryInvite {
            jti: jti.into(),
            is_limited: false,
            group: Some(group(jti)),
        };
        let entry = Entry {
            worker: worker.parse().unwrap(),
            secret: Digest32::of(b"device"),
            invite: Some(invite),
        };
        store.admit_worker(entry).await.unwrap()
    };
    record("lab", Some("lab")).await;
    assert_eq!(admit("first-tab", "lab").await, Admission::Noted);
    // Only three invites are kept, but not at the cost of one with members.
    for jti in ["public-1", "public-2", "public-3"] {
        record(jti, None).await;
    }
    record("office", Some("office")).await;
    let listed = store.invites(1).await.unwrap();
    let listed: Vec<_> = listed.iter().map(|it| it.record.jti.as_str()).collect();
    assert_eq!(listed, ["office", "public-3", "lab"]);
    let newest = store.newest_invites().await.unwrap();
    let newest: Vec<_> = newest.iter().map(|(_, it)| it.jti.as_str()).collect();
    assert_eq!(newest, ["lab", "public-3", "office"]);
    assert_eq!(
        store.groups().await,
        Ok(vec![group("lab"), group("office")])
    );
    assert_eq!(admit("second-tab", "office").await, Admission::OtherGroup);

    store
        .revoke_invite("lab".into(), UnixMillis(u64::from(u32::MAX) << 12))
        .await
        .unwrap();
    assert_eq!(store.groups().await, Ok(vec![group("office")]));
    assert_eq!(admit("second-tab", "office").await, Admission::Noted);
    record("office-2", Some("office")).await;
    let listed = store.invites(1).await.unwrap();
    assert_eq!(listed[1].record.jti, "office", "replaced, but has a member");
}

pub(crate) async fn private_job_is_visible_to_its_owner_and_admins(location: &dyn StoreLocation) {
    let store = location.open();
    let limits = JobLimits {
        max_code_bytes: 9,
        max_args_bytes: 9,
        default_timeout_ms: 0,
        max_collect_bytes: 9,
    };
    let [public, private] = [1, 2].map(|number| JobId::from_random([number; 16]));
    for job in [public, private] {
        let body = serde_json::json!({"code": "1", "private": job == private});
        let spec = parse_run_js(&body, &limits, 0).unwrap();
        let new = NewJob {
            job,
            owner: "ada".into(),
            idempotency: None,
            created_at: UnixMillis(1),
            spec,
            high_water: 1,
            is_acknowledged: false,
        };
        store.insert_job(new).await.unwrap();
    }
    for job in [public, private] {
        let ownership = Ownership {
            owner: "ada".into(),
            is_private: job == private,
        };
        assert_eq!(store.ownership(job).await, Ok(Some(ownership)));
    }
    for (viewer, expected) in [
        (Viewer::Admin, vec![private, public]),
        (Viewer::Owner("ada".into()), vec![private, public]),
        (Viewer::Reader, vec![public]),
        (Viewer::Owner("ben".into()), vec![]),
        (Viewer::Owner(String::new()), vec![]),
    ] {
        let listed = store
            .job_headers(viewer.clone(), crate::ListScope::All, None, 10)
            .await
            .unwrap();
        assert_eq!(Vec::from_iter(listed.iter().map(|it| it.job)), expected);
        assert_eq!(
            store
                .is_result_file(Digest32::of(b""), viewer.clone())
                .await,
            Ok(false)
        );
        let dataset = store.dataset(DatasetId::from_bytes([0; 16]), viewer).await;
        assert!(dataset.unwrap().is_none());
    }
}
