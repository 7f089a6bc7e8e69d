//! Tests of Python packages: downloads from a local mirror, and the operator's wheels.

use std::fs;
use std::io::{Cursor, Write};
use std::path::Path;

use serde_json::{Map, json};
use shared::ids::Digest32;
use tempfile::TempDir;
use testkit::{PackageMirror, ServerSetup};

use crate::support::{Response, TestServer, run_until_exit};

fn wheel(name: &str, version: &str) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (path, text) in [
        (format!("{name}_module/__init__.py"), String::new()),
        (
            format!("{name}.dist-info/METADATA"),
            format!("Name: {name}\nVersion: {version}\n"),
        ),
        (
            format!("{name}.dist-info/WHEEL"),
            "Tag: py3-none-any\n".into(),
        ),
    ] {
        zip.start_file(path, zip::write::SimpleFileOptions::default())
            .unwrap();
        zip.write_all(text.as_bytes()).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

/// Starts a mirror with version 1 of each package, given with its dependencies.
fn mirror(directory: &Path, packages: &[(&str, &[&str])]) -> PackageMirror {
    let mut entries = Map::new();
    for (name, depends) in packages {
        let (file_name, bytes) = (format!("{name}.whl"), wheel(name, "1"));
        let entry = json!({"version": "1", "file_name": file_name, "sha256": Digest32::of(&bytes).to_string(),
            "depends": depends, "imports": [format!("{name}_module")]});
        entries.insert((*name).into(), entry);
        fs::write(directory.join(file_name), bytes).unwrap();
    }
    let mirror = PackageMirror::of(directory).unwrap();
    fs::write(mirror.lock(), json!({"packages": entries}).to_string()).unwrap();
    mirror
}

async fn server_on(data: TempDir, mirror: &PackageMirror) -> TestServer {
    let (url, lock) = (mirror.url(), mirror.lock());
    let settings = [
        ("PYTHON_PACKAGES_URL", &*url),
        ("PYTHON_PACKAGES_LOCK", lock.to_str().unwrap()),
    ];
    TestServer::on(data, &settings).await
}

async fn run(server: &TestServer, package: &str) -> Response {
    let job = json!({"language": "python", "code": "1", "packages": [package]});
    server.client.post("/api/jobs/run", &job).await
}

async fn accepts(server: &TestServer, package: &str) {
    let response = run(server, package).await;
    assert!(response.json()["jobId"].is_string(), "{}", response.text);
}

async fn has_file(server: &TestServer, bytes: &[u8]) -> bool {
    let path = format!("/api/files/{}", Digest32::of(bytes));
    server
        .client
        .send("HEAD", &path, &[], Vec::new())
        .await
        .status
        == 200
}

#[tokio::test]
async fn a_wheel_is_downloaded_once_and_kept() {
    let files = TempDir::new().unwrap();
    let mirror = mirror(
        files.path(),
        &[("top", &["base"]), ("base", &[]), ("unused", &[])],
    );
    let data = TempDir::new().unwrap();
    let kept = data.path().join("packages");
    let server = server_on(data, &mirror).await;
    tokio::join!(
        accepts(&server, "top"),
        accepts(&server, "top_module"),
        accepts(&server, "base>=1")
    );
    assert!(has_file(&server, &wheel("base", "1")).await);
    let rejection = run(&server, "unused==2").await.error(400);
    assert!(rejection.contains("would get version 1"), "{rejection}");

    // Another server, with an empty blob store, reuses the downloaded wheels.
    let other = TempDir::new().unwrap();
    fs::rename(kept, other.path().join("packages")).unwrap();
    accepts(&server_on(other, &mirror).await, "top").await;
    let mut requests = mirror.requests();
    requests.sort();
    assert_eq!(requests, ["base.whl", "top.whl"]);
}

#[tokio::test]
async fn a_failed_download_is_explained_and_not_kept() {
    let files = TempDir::new().unwrap();
    let mirror = mirror(files.path(), &[("a", &[])]);
    let server = server_on(TempDir::new().unwrap(), &mirror).await;
    let rejects = async |words: &str| {
        let rejection = run(&server, "a").await.error(400);
        assert!(rejection.contains(words), "{rejection}");
    };
    let [path, moved, redirect] =
        ["a.whl", "b.whl", "a.whl.redirect"].map(|it| files.path().join(it));
    fs::rename(&path, moved).unwrap();
    rejects("HTTP status 404").await;
    fs::write(&path, wheel("a", "2")).unwrap();
    rejects("but the lock file has").await;
    assert_eq!(mirror.requests().len(), 2, "neither is retried");
    fs::write(&redirect, "/a.whl").unwrap();
    rejects("redirects more than 5 times").await;
    fs::write(&redirect, "/b.whl").unwrap();
    accepts(&server, "a").await;
}

#[tokio::test]
async fn download_survives_an_outage_and_a_redirect_to_another_host() {
    let files = TempDir::new().unwrap();
    let mirror = mirror(files.path(), &[("a", &[])]);
    let storage = PackageMirror::of(files.path()).unwrap();
    let at = |name| files.path().join(name);
    fs::rename(at("a.whl"), at("b.whl")).unwrap();
    fs::write(at("a.whl.once"), "503 Service Unavailable").unwrap();
    fs::write(at("a.whl.redirect"), format!("{}b.whl", storage.url())).unwrap();
    accepts(&server_on(TempDir::new().unwrap(), &mirror).await, "a").await;
    assert_eq!(mirror.requests(), ["a.whl", "a.whl"]);
    assert_eq!(storage.requests(), ["b.whl"]);
}

#[test]
fn download_uses_the_proxy_of_the_environment() {
    let (files, data) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let proxy = mirror(files.path(), &[("a", &[])]);
    let program = env!("CARGO_BIN_EXE_cluster-server").into();
    let setup = ServerSetup::new(program, data.path(), &"A".repeat(43)).unwrap();
    let server = (proxy.used_by(setup))
        .env("PYTHON_PACKAGES_URL", "http://mirror.invalid/")
        .env("http_proxy", proxy.url())
        .start()
        .unwrap();
    let job = json!({"language": "python", "code": "1", "packages": ["a"]});
    let submit = || {
        server
            .api()
            .post("/api/jobs/run", &job)
            .unwrap()
            .body
            .to_string()
    };
    fs::write(files.path().join("a.whl.once"), "407 Login").unwrap();
    let rejection = submit();
    let words = "of http_proxy answered with HTTP status 407";
    assert!(rejection.contains(words), "{rejection}");
    let accepted = submit();
    assert!(accepted.contains("jobId"), "{accepted}");
}

#[tokio::test]
async fn operators_newest_wheel_overrides_the_mirror() {
    let files = TempDir::new().unwrap();
    let mirror = mirror(files.path(), &[("a", &[])]);
    let data = TempDir::new().unwrap();
    let wheels = data.path().join("wheels");
    let server = server_on(data, &mirror).await;
    let listed = async || server.client.get("/api/packages").await.json();
    let only =
        |version| json!({"packages": [{"name": "a", "version": version, "imports": ["a_module"]}]});
    assert_eq!(listed().await, only("1"));
    fs::create_dir(&wheels).unwrap();
    for version in ["0.9", "0.10"] {
        fs::write(wheels.join(format!("a-{version}.whl")), wheel("a", version)).unwrap();
    }
    accepts(&server, "a_module").await;
    assert!(has_file(&server, &wheel("a", "0.10")).await);
    assert_eq!(listed().await, only("0.10"));
    assert!(mirror.requests().is_empty());
}

mod scientific {
    use testkit::artifacts::{python_wheels, root};
    use wasm_editor::profile::{self, Profile};

    use super::*;

    const NUMPY: &str = "numpy-2.4.3-cp314-cp314-pyemscripten_2026_0_wasm32.whl";

    #[tokio::test]
    async fn only_a_published_wheel_is_edited_and_each_server_gives_the_same_bytes() {
        let published = fs::read(python_wheels().unwrap().join(NUMPY)).unwrap();
        let profile = Profile::decode(&fs::read(root().join(profile::PATH)).unwrap()).unwrap();
        let edited = profile.edit_wheel(&published).unwrap();
        assert!(edited.len() > published.len());
        let mut repacked = zip::ZipWriter::new_append(Cursor::new(published.clone())).unwrap();
        repacked.set_comment("of the operator").unwrap();
        let repacked = repacked.finish().unwrap().into_inner();

        let mirror = PackageMirror::scientific().unwrap();
        let offline = async |wheel: &[u8]| {
            let data = TempDir::new().unwrap();
            fs::create_dir(data.path().join("wheels")).unwrap();
            fs::write(data.path().join("wheels").join(NUMPY), wheel).unwrap();
            TestServer::on(data, &[("PYTHON_PACKAGES_URL", "off")]).await
        };
        for (server, expected) in [
            (server_on(TempDir::new().unwrap(), &mirror).await, &edited),
            (offline(&published).await, &edited),
            (offline(&repacked).await, &repacked),
        ] {
            tokio::join!(accepts(&server, "numpy==2.4.3"), accepts(&server, "numpy"));
            assert!(has_file(&server, expected).await);
            assert!(!has_file(&server, &published).await);
        }
    }
}

#[test]
fn missing_package_lock_file_prevents_startup() {
    let directory = TempDir::new().unwrap();
    let mirror = PackageMirror::of(directory.path()).unwrap();
    let url = mirror.url();
    let settings = [
        ("PYTHON_PACKAGES_URL", &*url),
        ("PYTHON_PACKAGES_LOCK", "gone.json"),
    ];
    let output = run_until_exit(directory.path(), &settings, &[]);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success());
    assert!(
        errors.contains("gone.json as PYTHON_PACKAGES_LOCK"),
        "{errors}"
    );
}
