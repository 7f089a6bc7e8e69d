use store::clock::Clock;
use store::sqlite::SqliteStore;

use super::token::{TYPE, parts};
use super::*;

const NOW: UnixMillis = UnixMillis(1_767_225_600_500);
const SECRET: &str = "a secret for these tests";

struct Fixture {
    dir: tempfile::TempDir,
    invites: Invites,
}

async fn load(dir: &tempfile::TempDir, require_latest: bool) -> Invites {
    let store = Arc::new(SqliteStore::open(dir.path(), None, store::nobody()).unwrap());
    let admin_actions = AdminActions::load(Arc::<SqliteStore>::clone(&store), Clock::start()).await;
    let admin_actions = Arc::new(admin_actions.unwrap());
    let kid = Digest32::of(b"key");
    let rules = InviteRules {
        require_latest,
        code_length: 7,
        phrase_words: 8,
        max_kept: 100,
    };
    Invites::load(
        store,
        admin_actions,
        InviteKey::new(SECRET, None),
        kid,
        rules,
    )
    .await
    .unwrap()
}

async fn fixture(require_latest: bool) -> Fixture {
    let dir = tempfile::tempdir().unwrap();
    let invites = load(&dir, require_latest).await;
    Fixture { dir, invites }
}

fn terms(ttl_sec: u64, label: Option<&str>) -> InviteTerms {
    InviteTerms {
        ttl_sec,
        label: label.map(Into::into),
        ..InviteTerms::default()
    }
}

async fn issue(invites: &Invites) -> String {
    invites
        .issue(NOW, terms(3600, Some("class")))
        .await
        .unwrap()
        .token
        .0
}

fn signed(invites: &Invites, claims: &serde_json::Value) -> String {
    invites.key.sign(claims.to_string().as_bytes())
}

#[tokio::test]
async fn invite_is_valid_until_it_expires() {
    let Fixture { dir: _dir, invites } = fixture(true).await;
    let token = issue(&invites).await;
    let claims = invites.check(&token, NOW).unwrap();
    assert_eq!(claims.label.as_deref(), Some("class"));
    assert_eq!(claims.kid, Some(Digest32::of(b"key").to_string()));
    assert!(invites.check(&token, NOW.plus(3_600_000)).is_ok());
    assert_eq!(
        invites.check(&token, NOW.plus(3_601_000)),
        Err(InviteError::Closed(Closed::Expired))
    );
}

#[tokio::test]
async fn require_latest_rejects_older_invites() {
    let Fixture { dir: _dir, invites } = fixture(true).await;
    let first = issue(&invites).await;
    let second = issue(&invites).await;
    assert_eq!(
        invites.check(&first, NOW),
        Err(InviteError::Closed(Closed::Stale))
    );
    assert!(invites.check(&second, NOW).is_ok());

    let Fixture { dir: _dir, invites } = fixture(false).await;
    let first = issue(&invites).await;
    issue(&invites).await;
    assert!(invites.check(&first, NOW).is_ok());
}

#[tokio::test]
async fn newest_invite_survives_restart() {
    let Fixture { dir, invites } = fixture(true).await;
    let claims = serde_json::json!({"typ": TYPE, "jti": "foreign", "iat": 1, "exp": NOW.0});
    assert_eq!(
        invites.check(&signed(&invites, &claims), NOW),
        Err(InviteError::Closed(Closed::NoActive))
    );
    let stale = issue(&invites).await;
    let newest = issue(&invites).await;
    drop(invites);
    let invites = load(&dir, true).await;
    assert_eq!(
        invites.check(&stale, NOW),
        Err(InviteError::Closed(Closed::Stale))
    );
    assert!(invites.check(&newest, NOW).is_ok());
}

#[tokio::test]
async fn links_lead_to_their_invite_until_it_expires() {
    let Fixture { dir, invites } = fixture(true).await;
    let issued = invites.issue(NOW, terms(60, None)).await.unwrap();
    let links = [
        links::typed(&issued.code.unwrap()).unwrap(),
        links::typed(&issued.phrase.unwrap()).unwrap(),
    ];
    drop(invites);
    let invites = load(&dir, true).await;
    for link in links {
        let invite = Destination::Invite(issued.token.clone());
        let follow = async |now| invites.follow(link.clone(), now).await.unwrap();
        assert_eq!(follow(NOW).await, invite);
        assert_eq!(follow(NOW.plus(60_000)).await, invite);
        assert_eq!(follow(NOW.plus(61_000)).await, Destination::Expired);
    }
    let unknown = InviteLink::Code("zzzzzzz".into());
    assert_eq!(
        invites.follow(unknown, NOW).await.unwrap(),
        Destination::Unknown
    );
}

#[tokio::test]
async fn invalid_tokens_are_rejected_with_a_reason() {
    let Fixture { dir: _dir, invites } = fixture(true).await;
    let good = issue(&invites).await;
    let (payload, signature) = parts(&good).unwrap();
    let other = serde_json::json!({"typ": "session", "jti": "x", "exp": NOW.0});
    let no_exp = serde_json::json!({"typ": TYPE, "jti": "x", "exp": "soon"});
    for (token, error) in [
        (String::new(), InviteError::Format),
        ("v1.short.x".into(), InviteError::Format),
        ("x".repeat(2049), InviteError::Format),
        (format!("v2.{payload}.{signature}"), InviteError::Format),
        (format!("v1.{payload}.{signature}.x"), InviteError::Format),
        (format!("v1.{payload}x.{signature}"), InviteError::Signature),
        (format!("v1.{payload}.not base64"), InviteError::Signature),
        (signed(&invites, &other), InviteError::Payload),
        (
            signed(&invites, &serde_json::json!(7)),
            InviteError::Payload,
        ),
        (
            signed(&invites, &no_exp),
            InviteError::Closed(Closed::Expired),
        ),
    ] {
        assert_eq!(invites.check(&token, NOW), Err(error), "{token}");
    }
}
