//! Reports of browsers that the worker page has turned away.

use serde_json::{Value, json};

use crate::groups::{credential, revoke_newest};
use crate::members::listed;
use crate::support::{Response, TestServer, Worker};

const FROM: (&str, &str) = ("x-forwarded-for", "192.0.2.1");

async fn report(server: &TestServer, credential: &str, body: &Value) -> Response {
    let headers = [
        ("authorization", &*format!("Bearer {credential}")),
        ("content-type", "application/json"),
        (
            "user-agent",
            "Mozilla/5.0 (X11; rv:78.0) Gecko/20100101 Firefox/78.0",
        ),
        FROM,
    ];
    let client = server.client.without_key();
    client
        .send("POST", "/api/refusals", &headers, body.to_string().into())
        .await
}

async fn status(server: &TestServer, credential: &str) -> u16 {
    report(server, credential, &json!({"reason": "too-old"}))
        .await
        .status
}

#[tokio::test]
async fn only_a_usable_invite_or_a_membership_adds_a_refusal() {
    let server = TestServer::start().await;
    let terms = json!({"maxUses": 1, "group": "lab"});
    let invite = server
        .client
        .post("/api/invites/worker", &terms)
        .await
        .json();
    let forms = ["inviteToken", "shortCode", "phraseSlug"].map(|it| invite[it].as_str().unwrap());
    for form in forms {
        assert_eq!(status(&server, form).await, 204);
    }
    let worker = Worker::join(&server.url, forms[0]).await;
    for invalid in forms
        .into_iter()
        .chain(["", "v1.a.b", "abcdefg", &worker.welcome().token])
    {
        assert_eq!(status(&server, invalid).await, 401, "{invalid}");
    }
    assert_eq!(
        listed(&server.client, "refusals", "count").await,
        json!([3])
    );
    let membership = credential(&worker, 1);
    assert_eq!(status(&server, &membership).await, 204);
    revoke_newest(&server.client).await;
    assert_eq!(status(&server, &membership).await, 401);
    drop(worker);

    let server = TestServer::on(server.stop().await, &[]).await;
    for (field, values) in [
        ("workerId", json!(["worker-native", null])),
        ("browser", json!(["Firefox 78", "Firefox 78"])),
        ("group", json!(["lab", "lab"])),
    ] {
        assert_eq!(listed(&server.client, "refusals", field).await, values);
    }
}

#[tokio::test]
async fn detail_becomes_one_short_line_and_the_reason_must_be_known() {
    let server = TestServer::start().await;
    let invite = server.client.invite().await;
    for (body, error) in [
        (json!([]), "reason must be one of: too-old, "),
        (json!({"reason": "bored"}), "reason must be one of"),
        (json!({"reason": "sandbox", "detail": 7}), "detail must be"),
    ] {
        assert!(
            report(&server, &invite, &body)
                .await
                .error(400)
                .starts_with(error)
        );
    }
    let detail = format!("a\0\u{202e}\u{1b}{}", "b".repeat(5_000));
    report(
        &server,
        &invite,
        &json!({"reason": "sandbox", "detail": detail}),
    )
    .await;
    let shown = format!("a  {}…", "b".repeat(195));
    assert_eq!(
        listed(&server.client, "refusals", "detail").await,
        json!([shown])
    );
}

#[tokio::test]
async fn guessed_codes_share_the_limit_of_invite_links() {
    let server = TestServer::with(&[("TRUST_PROXY", "1")]).await;
    for _ in 0..120 {
        assert_eq!(status(&server, "abcdefg").await, 401);
    }
    assert_eq!(status(&server, "abcdefg").await, 429);
    assert_eq!(
        server.client.get_with("/j/abcdefg", &[FROM]).await.status,
        429
    );
}
