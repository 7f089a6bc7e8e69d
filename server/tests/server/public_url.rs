//! `PUBLIC_URL`, and invites that are shown again.

use serde_json::{Value, json};
use shared::wire::{ByeReason, ToServer};

use crate::support::{Offer, TestServer, Worker};

const PATH: &str = "/api/invites/worker";

#[tokio::test]
async fn invites_use_the_public_url_and_its_visitors_cannot_join_the_local_group() {
    let settings = [("PUBLIC_URL", "https://grid.example/"), ("BASE_PATH", "/a")];
    let server = TestServer::with(&settings).await;
    let invite = server
        .client
        .post(PATH, &json!({"group": "local"}))
        .await
        .json();
    let public = server.client.post(PATH, &json!({})).await.json();
    let link = public["shortInviteUrl"].as_str().unwrap();
    assert!(link.starts_with("https://grid.example/a/j/"), "{link}");
    assert_eq!(public["network"], Value::Null);

    // This proxy has replaced the Host header with the server's own address.
    let proxied = [
        ("x-forwarded-for", "127.0.0.1"),
        ("origin", "https://grid.example"),
    ];
    let link = invite["shortInviteUrl"].as_str().unwrap();
    assert!(link.starts_with(&format!("{}/j/", server.url)), "{link}");
    let token = invite["inviteToken"].as_str().unwrap();
    let mut visitor = Worker::connect_with(&server.url, &proxied).await;
    let hello = Offer::invited(token).hello();
    visitor
        .send_message(&ToServer::Hello(Box::new(hello)))
        .await;
    assert_eq!(
        visitor.bye().await,
        ByeReason::Unauthorized("local_group".into())
    );
    Worker::join(&server.url, token).await;
}

#[tokio::test]
async fn reuse_returns_the_valid_invite_of_the_same_group_that_lasts_longest() {
    let server = TestServer::start().await;
    let client = &server.client;
    let reuse = json!({"reuse": true});
    let sent = json!({"validDays": 30, "maxUses": 1});
    let sent = client.post(PATH, &sent).await.json();
    let shorter = client.post(PATH, &json!({"ttlSec": 600})).await.json();
    let withheld = json!({"group": "lab", "shortLinks": false});
    client.post(PATH, &withheld).await;
    let server = TestServer::on(server.stop().await, &[]).await;
    let client = &server.client;
    let shown = client.post(PATH, &reuse).await;
    assert_eq!(shown.status, 200);
    for field in [
        "inviteToken",
        "shortCode",
        "phraseSlug",
        "expiresAt",
        "maxUses",
    ] {
        assert_eq!(shown.json()[field], sent[field], "{field}");
    }
    let of_group = json!({"reuse": true, "group": "lab"});
    assert_eq!(client.post(PATH, &of_group).await.status, 201);

    Worker::join(&server.url, sent["inviteToken"].as_str().unwrap()).await;
    let shown = client.post(PATH, &reuse).await.json();
    assert_eq!(
        shown["inviteToken"], shorter["inviteToken"],
        "the other is used up"
    );
}
