//! Data directories of released versions, taken after `kill -9`: this version must open them and return the same responses.
//!
//! `released/data-COMMIT.tar.gz` is a data folder, with `must-be-found.json` beside it. How to add one is in
//! `docs/DURABILITY.md`.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use flate2::read::GzDecoder;
use rusqlite::Connection;
use serde_json::{Value, json};
use shared::ids::Digest32;

use crate::support::{Client, FakeClock, Offer, Process, Worker};

/// What a program of one release left.
struct Release {
    folder: tempfile::TempDir,
    /// Where `data` and `must-be-found.json` are.
    home: PathBuf,
}

impl Release {
    fn unpack(archive: &Path) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let file = GzDecoder::new(File::open(archive).unwrap());
        tar::Archive::new(file).unpack(folder.path()).unwrap();
        let name = archive.file_name().unwrap().to_str().unwrap();
        let home = folder.path().join(name.strip_suffix(".tar.gz").unwrap());
        Self { folder, home }
    }

    fn must_be_found(&self) -> Value {
        let text = std::fs::read_to_string(self.home.join("must-be-found.json")).unwrap();
        serde_json::from_str(&text).unwrap()
    }

    /// The time that it was when the program was killed, so that its invites still hold.
    fn clock(&self) -> FakeClock {
        // Read in a copy: whoever closes a database brings its log into it.
        let copy = tempfile::tempdir().unwrap();
        for name in ["cluster.db", "cluster.db-wal"] {
            std::fs::copy(self.home.join("data").join(name), copy.path().join(name)).unwrap();
        }
        let database = Connection::open(copy.path().join("cluster.db")).unwrap();
        let sql = "SELECT running_ms FROM own_times";
        let killed_ms: u64 = database.query_row(sql, (), |row| row.get(0)).unwrap();
        let killed = SystemTime::UNIX_EPOCH + Duration::from_millis(killed_ms);
        let clock = FakeClock::new(self.folder.path());
        clock.set(&format!("-{}", killed.elapsed().unwrap().as_secs()));
        clock
    }
}

#[tokio::test]
async fn what_released_programs_stored_is_answered_by_this_one() {
    let archives = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released");
    let archives: Vec<_> = std::fs::read_dir(archives)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.is_file())
        .collect();
    assert!(!archives.is_empty());
    for archive in archives {
        println!("{}", archive.display());
        let release = Release::unpack(&archive);
        let clock = release.clock();
        let mut values = clock.environment().to_vec();
        // The key is the one in its `secrets.env`.
        values.extend([
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            ("CLIENT_API_KEY", ""),
        ]);
        let server = Process::start(&release.home, &values);
        let said = release.must_be_found();
        let client = Client::new(&server.url, said["key"].as_str().unwrap());
        assert_jobs(&client, &said["jobs"]).await;
        assert_data(&client, &said).await;
        if said.get("invites").is_some() {
            assert_invites(&client, &said).await;
            assert_newest_lets_in(&server, &client, &said).await;
        }
        if let Some(key) = said["readKey"].as_str() {
            let reader = Client::new(&server.url, key);
            assert_eq!(reader.get("/api/workers").await.status, 200);
            let submitted = reader.post("/api/jobs", &json!({"a": 1, "b": 2})).await;
            assert_eq!(submitted.status, 403);
        }
    }
}

async fn assert_jobs(client: &Client, said: &Value) {
    for job in said.as_array().unwrap() {
        let id = job["id"].as_str().unwrap();
        let mut state = client.job(id).await;
        if job["result"]["error"].get("type").is_none() {
            put_name_before_message(&mut state);
        }
        for (name, query) in [("results", ""), ("table", "?format=csv")] {
            if let Some(said) = job[name].as_str() {
                let path = format!("/api/jobs/{id}/results{query}");
                assert_eq!(client.get(&path).await.text, said, "{name}");
            }
        }
        if let Some(said) = job.get("lines") {
            let text = client.get(&format!("/api/jobs/{id}/results")).await.text;
            let lines = text.lines().map(|line| serde_json::from_str(line).unwrap());
            assert!(has(&Value::Array(lines.collect()), said), "{id}: {text}");
        }
        for (name, said) in job.as_object().unwrap() {
            if !["id", "kind", "results", "table", "lines"].contains(&name.as_str()) {
                let answer = &state[name];
                assert!(has(answer, said), "{id}: {name}: {answer}");
            }
        }
    }
}

/// Whether an answer has all that a release said. It may say more.
fn has(answer: &Value, said: &Value) -> bool {
    match (answer, said) {
        (Value::Object(answer), Value::Object(said)) => said
            .iter()
            .all(|(name, said)| answer.get(name).is_some_and(|answer| has(answer, said))),
        (Value::Array(answers), Value::Array(said)) => {
            let mut pairs = answers.iter().zip(said);
            answers.len() == said.len() && pairs.all(|(answer, said)| has(answer, said))
        }
        _ => answer == said,
    }
}

/// 95513d8 told the name of a script's error in its message; since then it stands beside it.
fn put_name_before_message(state: &mut Value) {
    if let Some(Value::Object(error)) = state.pointer_mut("/result/error")
        && let (Some(Value::String(name)), Some(Value::String(message))) =
            (error.get("type"), error.get("message"))
    {
        let both = format!("{name}: {message}");
        error.insert("message".into(), both.into());
    }
}

/// What people had sent; the first release knew nothing of it.
async fn assert_data(client: &Client, said: &Value) {
    for file in said["files"].as_array().into_iter().flatten() {
        if let Some(path) = file["path"].as_str() {
            let hash = Digest32::of(&client.download(path).await);
            assert_eq!(hash.to_string(), file["sha256"]);
        } else {
            let path = format!("/api/files/{}", file["hash"].as_str().unwrap());
            assert_eq!(client.get(&path).await.text, file["text"].as_str().unwrap());
        }
    }
    for dataset in said["datasets"].as_array().into_iter().flatten() {
        let path = format!(
            "/api/datasets/{}/items",
            dataset["dataset"].as_str().unwrap()
        );
        assert_eq!(client.get(&path).await.json()["items"], dataset["items"]);
    }
}

async fn assert_invites(client: &Client, said: &Value) {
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
    assert_eq!(json!(rows), said["inviteList"]);
    for invite in said["invites"].as_array().unwrap() {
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

/// The invite that a link leads to.
async fn token(client: &Client, link: &str) -> String {
    let answer = client.get(link).await;
    assert_eq!(answer.status, 302, "{link}: {}", answer.text);
    let place = answer.header("location").unwrap();
    place.strip_prefix("/worker?invite=").unwrap().to_owned()
}

/// Signed with the secrets of the release, and kept in a tab since.
async fn assert_newest_lets_in(server: &Process, client: &Client, said: &Value) {
    let newest = said["invites"].as_array().unwrap().last().unwrap();
    let link = format!("/j/{}", newest["shortCode"].as_str().unwrap());
    let invite = token(client, &link).await;
    Worker::offer(&server.url, &Offer::invited(&invite)).await;
    let listed = client.get("/api/invites").await.json();
    assert_eq!(listed["invites"][0]["uses"], 1);
}
