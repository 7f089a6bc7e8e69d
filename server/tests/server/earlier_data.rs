//! Data directories of released versions, taken after `kill -9`: this version must open them and return the same responses.
//!
//! `released/data-COMMIT.tar.gz` holds a data directory and `must-be-found.json`. `ARCHITECTURE.md` says how to add
//! one.

use std::fs::File;
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use serde_json::{Value, json};
use shared::ids::Digest32;

use crate::support::{Client, Process};

/// The unpacked data directory of one release.
pub(crate) struct Release {
    pub(crate) directory: tempfile::TempDir,
    /// The directory that contains `data` and `must-be-found.json`.
    pub(crate) home: PathBuf,
}

impl Release {
    pub(crate) fn all() -> Vec<Self> {
        let archives = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released");
        let paths = std::fs::read_dir(archives)
            .unwrap()
            .map(|it| it.unwrap().path());
        let all = Vec::from_iter(paths.filter(|it| it.is_file()).map(|it| Self::unpack(&it)));
        assert!(!all.is_empty());
        all
    }

    fn unpack(archive: &Path) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let file = GzDecoder::new(File::open(archive).unwrap());
        tar::Archive::new(file).unpack(directory.path()).unwrap();
        let name = archive.file_name().unwrap().to_str().unwrap();
        let home = directory.path().join(name.strip_suffix(".tar.gz").unwrap());
        Self { directory, home }
    }

    pub(crate) fn must_be_found(&self) -> Value {
        let text = std::fs::read_to_string(self.home.join("must-be-found.json")).unwrap();
        serde_json::from_str(&text).unwrap()
    }

    /// Starts this version on the data, and returns a client with the release's key.
    pub(crate) fn start(&self, environment: &[(&str, &str)]) -> (Process, Client) {
        // The API key comes from the release's `secrets.env`.
        let values = [environment, &[("CLIENT_API_KEY", "")]].concat();
        let server = Process::start(&self.home, &values);
        let client = Client::new(&server.url, self.must_be_found()["key"].as_str().unwrap());
        (server, client)
    }
}

#[tokio::test]
async fn released_data_directories_return_the_same_responses() {
    for release in Release::all() {
        println!("{}", release.home.display());
        let (server, client) = release.start(&[]);
        let expected = release.must_be_found();
        assert_jobs(&client, &expected["jobs"]).await;
        assert_data(&client, &expected).await;
        if let Some(key) = expected["readKey"].as_str() {
            let reader = Client::new(&server.url, key);
            assert_eq!(reader.get("/api/workers").await.status, 200);
            let submitted = reader.post("/api/jobs", &json!({"a": 1, "b": 2})).await;
            assert_eq!(submitted.status, 403);
        }
    }
}

#[tokio::test]
async fn jobs_of_released_versions_keep_their_datasets_after_the_upgrade() {
    let mut kept = 0;
    for release in Release::all() {
        println!("{}", release.home.display());
        // The upgrade comes so late that everything has expired which no job keeps.
        let database = rusqlite::Connection::open(release.home.join("data/cluster.db")).unwrap();
        let sql = "UPDATE own_times SET running_ms = running_ms + 365 * 24 * 3600 * 1000";
        database.execute_batch(sql).unwrap();
        drop(database);
        let (_server, client) = release.start(&[]);
        let jobs = client.get("/api/jobs?limit=500").await.json();
        for job in jobs["jobs"].as_array().unwrap() {
            let (id, dataset) = (
                job["jobId"].as_str().unwrap(),
                job["task"]["items"].as_str(),
            );
            if let Some(dataset) = dataset {
                let view = client
                    .get(&format!("/api/datasets/{dataset}?job={id}"))
                    .await;
                assert_eq!(
                    (view.status, &view.json()["expiresAt"]),
                    (200, &Value::Null),
                    "{id}"
                );
                kept += 1;
            }
        }
    }
    assert!(kept > 0);
}

#[test]
fn every_released_data_directory_is_documented() {
    let manual = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/dev/FORMATS.md");
    let manual = std::fs::read_to_string(manual).unwrap();
    for release in Release::all() {
        let (_, commit) = release.home.to_str().unwrap().rsplit_once('-').unwrap();
        assert!(manual.contains(commit), "{commit}");
    }
}

async fn assert_jobs(client: &Client, expected: &Value) {
    for job in expected.as_array().unwrap() {
        let id = job["id"].as_str().unwrap();
        let mut state = client.job(id).await;
        if job["result"]["error"].get("type").is_none() {
            put_name_before_message(&mut state);
        }
        for (name, query) in [("results", ""), ("table", "?format=csv")] {
            if let Some(expected) = job[name].as_str() {
                let path = format!("/api/jobs/{id}/results{query}");
                assert_eq!(client.get(&path).await.text, expected, "{name}");
            }
        }
        if let Some(expected) = job.get("lines") {
            let text = client.get(&format!("/api/jobs/{id}/results")).await.text;
            let lines = text.lines().map(|line| serde_json::from_str(line).unwrap());
            assert!(
                has(&Value::Array(lines.collect()), expected),
                "{id}: {text}"
            );
        }
        for (name, expected) in job.as_object().unwrap() {
            if !["id", "kind", "results", "table", "lines"].contains(&name.as_str()) {
                let response = &state[name];
                assert!(has(response, expected), "{id}: {name}: {response}");
            }
        }
    }
}

/// Returns whether a response contains everything that the release returned. It may have more fields.
fn has(response: &Value, expected: &Value) -> bool {
    match (response, expected) {
        (Value::Object(response), Value::Object(expected)) => {
            expected.iter().all(|(name, expected)| {
                response
                    .get(name)
                    .is_some_and(|response| has(response, expected))
            })
        }
        (Value::Array(responses), Value::Array(expected)) => {
            let mut pairs = responses.iter().zip(expected);
            responses.len() == expected.len()
                && pairs.all(|(response, expected)| has(response, expected))
        }
        _ => response == expected,
    }
}

/// Prefixes an error's message with its type, as 95513d8 did. Later releases return the two separately.
fn put_name_before_message(state: &mut Value) {
    if let Some(Value::Object(error)) = state.pointer_mut("/result/error")
        && let (Some(Value::String(name)), Some(Value::String(message))) =
            (error.get("type"), error.get("message"))
    {
        let both = format!("{name}: {message}");
        error.insert("message".into(), both.into());
    }
}

/// Checks the uploaded files and datasets, which the first release did not have.
async fn assert_data(client: &Client, expected: &Value) {
    for file in expected["files"].as_array().into_iter().flatten() {
        if let Some(path) = file["path"].as_str() {
            let hash = Digest32::of(&client.download(path).await);
            assert_eq!(hash.to_string(), file["sha256"]);
        } else {
            let path = format!("/api/files/{}", file["hash"].as_str().unwrap());
            assert_eq!(client.get(&path).await.text, file["text"].as_str().unwrap());
        }
    }
    for dataset in expected["datasets"].as_array().into_iter().flatten() {
        let path = format!(
            "/api/datasets/{}/items",
            dataset["dataset"].as_str().unwrap()
        );
        assert_eq!(client.get(&path).await.json()["items"], dataset["items"]);
    }
}
