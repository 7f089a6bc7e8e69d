//! The invites in the data directories of released versions. They have expired since, so this needs a fake clock.

use std::time::{Duration, SystemTime};

use rusqlite::Connection;
use serde_json::{Value, json};

use crate::earlier_data::Release;
use crate::support::{Client, FakeClock, Offer, Process, Worker};

#[tokio::test]
async fn invites_of_released_versions_still_work() {
    let mut releases = Release::all();
    releases.retain(|it| it.must_be_found().get("invites").is_some());
    assert!(!releases.is_empty());
    for release in releases {
        println!("{}", release.home.display());
        let clock = clock(&release);
        let mut environment = clock.environment().to_vec();
        environment.push(("FAKETIME_DONT_FAKE_MONOTONIC", "1"));
        let (server, client) = release.start(&environment);
        let expected = release.must_be_found();
        assert_invites(&client, &expected).await;
        assert_newest_lets_in(&server, &client, &expected).await;
    }
}

/// Returns a clock set to the moment when the release was killed, so that its invites are still valid.
fn clock(release: &Release) -> FakeClock {
    // Read a copy, because closing a database checkpoints its WAL.
    let copy = tempfile::tempdir().unwrap();
    for name in ["cluster.db", "cluster.db-wal"] {
        std::fs::copy(release.home.join("data").join(name), copy.path().join(name)).unwrap();
    }
    let database = Connection::open(copy.path().join("cluster.db")).unwrap();
    let sql = "SELECT running_ms FROM own_times";
    let killed_ms: u64 = database.query_row(sql, (), |row| row.get(0)).unwrap();
    let killed = SystemTime::UNIX_EPOCH + Duration::from_millis(killed_ms);
    let clock = FakeClock::new(release.directory.path());
    clock.set(&format!("-{}", killed.elapsed().unwrap().as_secs()));
    clock
}

async fn assert_invites(client: &Client, expected: &Value) {
    let listed = client.get("/api/invites").await.json();
    let listed = listed["invites"].as_array().unwrap();
    let rows: Vec<_> = listed
        .iter()
        .map(|row| {
            json!({
                "jti": row["jti"], "label": row["label"], "uses": row["uses"], "state": row["state"],
            })
        })
        .collect();
    assert_eq!(json!(rows), expected["inviteList"]);
    for invite in expected["invites"].as_array().unwrap() {
        let row = listed
            .iter()
            .find(|row| row["shortCode"] == invite["shortCode"]);
        let row = row.unwrap_or_else(|| panic!("{invite} is not listed"));
        assert_eq!(row["expiresAt"], invite["expiresAt"]);
        let phrase = invite["phrase"].as_str().unwrap().replace(' ', "-");
        assert_eq!(row["phraseSlug"], phrase);
        let code = invite["shortCode"].as_str().unwrap();
        let ways = [format!("/j/{code}"), format!("/p/{phrase}")];
        let [by_code, by_phrase] = [token(client, &ways[0]).await, token(client, &ways[1]).await];
        assert_eq!(by_code, by_phrase);
    }
}

/// Returns the invite token that a short link redirects to.
async fn token(client: &Client, link: &str) -> String {
    let response = client.get(link).await;
    assert_eq!(response.status, 302, "{link}: {}", response.text);
    let location = response.header("location").unwrap();
    location.strip_prefix("/worker?invite=").unwrap().to_owned()
}

/// Asserts that the newest invite, signed with the release's secrets, still admits a worker.
async fn assert_newest_lets_in(server: &Process, client: &Client, expected: &Value) {
    let newest = expected["invites"].as_array().unwrap().last().unwrap();
    let link = format!("/j/{}", newest["shortCode"].as_str().unwrap());
    let invite = token(client, &link).await;
    Worker::offer(&server.url, &Offer::invited(&invite)).await;
    let listed = client.get("/api/invites").await.json();
    assert_eq!(listed["invites"][0]["uses"], 1);
}
