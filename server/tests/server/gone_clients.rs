//! Tests of clients that disconnect before the response. Their request takes effect either completely or not at all.

use std::time::Duration;

use rusqlite::Connection;
use serde_json::json;
use shared::wire::ByeReason;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::support::server::KEY;
use crate::support::{Offer, TestServer, Worker};

/// The initial time allowed for a request to reach the store. It doubles with each retry.
const FIRST_PAUSE: Duration = Duration::from_millis(20);
const LAST_PAUSE: Duration = Duration::from_secs(1);

/// Sends a write request while the database is locked, and disconnects before the response. Repeats this until
/// `is_stored` shows that the server had started to handle it.
async fn ask_and_go(server: &TestServer, request: &str, is_stored: impl Fn(&Connection) -> bool) {
    let authority = server.url.strip_prefix("http://").unwrap();
    let database = Connection::open(server.directory.path().join("cluster.db")).unwrap();
    database.busy_timeout(Duration::from_secs(30)).unwrap();
    let mut pause = FIRST_PAUSE;
    while pause < LAST_PAUSE {
        database.execute_batch("BEGIN IMMEDIATE").unwrap();
        let mut socket = TcpStream::connect(authority).await.unwrap();
        let head = format!("{request} HTTP/1.1\r\nhost: h\r\nx-client-token: {KEY}\r\n\r\n");
        socket.write_all(head.as_bytes()).await.unwrap();
        tokio::time::sleep(pause).await;
        drop(socket);
        server.client.get("/healthz").await;
        database.execute_batch("ROLLBACK").unwrap();
        // Writes are committed in order, so the abandoned one is settled once this one returns.
        server
            .client
            .submit("/api/jobs", &json!({"a": 1, "b": 1}))
            .await;
        if is_stored(&database) {
            return;
        }
        pause *= 2;
    }
    panic!("{request} was never taken up");
}

fn found(sql: &'static str) -> impl Fn(&Connection) -> bool {
    move |database| database.query_row(sql, (), |row| row.get(0)).unwrap()
}

#[tokio::test]
async fn admin_action_takes_effect_after_client_disconnects() {
    let server = TestServer::start().await;
    let invite = server.client.invite().await;
    let device = |number: u8| Offer {
        worker: format!("device-{number}"),
        secret: number,
        ..Offer::invited(&invite)
    };
    let mut banned = Worker::offer(&server.url, &device(1)).await;
    let ban = "POST /api/workers/device-1/ban";
    let is_banned = "SELECT count(*) > 0 FROM workers WHERE banned_ms IS NOT NULL";
    ask_and_go(&server, ban, found(is_banned)).await;
    assert_eq!(banned.bye().await, ByeReason::Banned);

    let mut ended = Worker::offer(&server.url, &device(2)).await;
    let disconnect = "POST /api/workers/device-2/disconnect";
    let is_ended = "SELECT count(*) > 0 FROM session_orders";
    ask_and_go(&server, disconnect, found(is_ended)).await;
    let unauthorized = |why: &str| ByeReason::Unauthorized(why.into());
    assert_eq!(ended.bye().await, unauthorized("ended_session"));

    let mut guest = Worker::offer(&server.url, &device(3)).await;
    let list = server.client.get("/api/invites").await.json();
    let jti = list["invites"][0]["jti"].as_str().unwrap();
    let is_revoked = "SELECT count(*) > 0 FROM revoked_invites";
    ask_and_go(
        &server,
        &format!("DELETE /api/invites/{jti}"),
        found(is_revoked),
    )
    .await;
    assert_eq!(guest.bye().await, unauthorized("revoked_token"));
}
