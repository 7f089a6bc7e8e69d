//! Startup errors: one line per problem with its remedy, and a non-zero exit code.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::symlink;
use std::path::Path;

use anyhow::Result;
use tempfile::TempDir;
use testkit::ServerSetup;
use testkit::server::Ended;

use crate::cluster;

fn refused(change: impl FnOnce(ServerSetup) -> ServerSetup) -> Result<Ended> {
    refused_in(&TempDir::new()?, change)
}

fn refused_in(data: &TempDir, change: impl FnOnce(ServerSetup) -> ServerSetup) -> Result<Ended> {
    let ended = change(cluster::setup_with_own_key(data)?).run_until_exit()?;
    assert!(!ended.status.success(), "it started: {ended:?}");
    assert!(
        ended.stderr.lines().count() <= 3,
        "more than three lines: {}",
        ended.stderr
    );
    Ok(ended)
}

#[test]
fn port_in_use_is_reported() -> Result<()> {
    let taken = TcpListener::bind(("127.0.0.1", 0))?;
    let port = taken.local_addr()?.port();
    let ended = refused(|setup| setup.port(port))?;
    assert!(ended.stderr.contains(&port.to_string()), "{ended:?}");
    assert!(ended.stderr.contains("PORT"), "{ended:?}");
    Ok(())
}

#[test]
fn invalid_settings_are_reported_with_value_and_range() -> Result<()> {
    let ended = refused(|setup| {
        setup
            .env("SIGNED_JOB_TTL_SEC", "5")
            .env("WORKER_INVITE_TTL_SEC", "lots")
    })?;
    for word in [
        "SIGNED_JOB_TTL_SEC",
        "5",
        "10",
        "900",
        "WORKER_INVITE_TTL_SEC",
        "lots",
    ] {
        assert!(ended.stderr.contains(word), "{word}: {}", ended.stderr);
    }
    Ok(())
}

#[test]
fn mismatched_or_invalid_signing_keys_are_rejected() -> Result<()> {
    let keys: serde_json::Value = serde_json::from_str(shared::envelope::vectors::KEYS_JSON)?;
    let key = |name: &str, part: &str| keys[name][part].as_str().unwrap().to_owned();
    let mismatch = refused(|setup| {
        setup
            .env("JOB_SIGNING_PRIVATE_KEY_B64", key("signer", "pkcs8"))
            .env("JOB_SIGNING_PUBLIC_KEY_B64", key("other", "spki"))
    })?;
    assert!(mismatch.stderr.contains("JOB_SIGNING_"), "{mismatch:?}");
    let garbage = refused(|setup| {
        setup
            .env("JOB_SIGNING_PRIVATE_KEY_B64", "bm90IGEga2V5")
            .env("JOB_SIGNING_PUBLIC_KEY_B64", key("other", "spki"))
    })?;
    assert!(
        garbage.stderr.contains("JOB_SIGNING_PRIVATE_KEY_B64"),
        "{garbage:?}"
    );
    for ended in [mismatch, garbage] {
        assert!(
            !ended.stderr.contains(&key("signer", "pkcs8")),
            "a secret was printed"
        );
    }
    Ok(())
}

/// A function that makes a path unreadable. Permissions would not do, because root ignores them.
type Spoil = fn(&Path) -> std::io::Result<()>;

const UNREADABLE: [(&str, Spoil); 3] = [
    ("a folder", |path| fs::create_dir(path)),
    ("a link to nothing", |path| symlink("not-mounted", path)),
    ("no text", |path| fs::write(path, [0xff, 0xfe, 0, 1])),
];

#[test]
fn unreadable_key_file_is_reported_and_not_replaced() -> Result<()> {
    for (what, spoil) in UNREADABLE {
        let data = TempDir::new()?;
        let file = data.path().join("secrets.env");
        spoil(&file)?;
        let ended = refused_in(&data, |setup| setup)?;
        assert_eq!(ended.stderr.lines().count(), 1, "{what}: {ended:?}");
        assert!(ended.stderr.contains("secrets.env"), "{what}: {ended:?}");
        assert!(
            ended.stderr.contains("check its permissions"),
            "{what}: {ended:?}"
        );
        assert!(
            fs::read_to_string(&file).is_err(),
            "{what}: it was replaced"
        );

        let data = TempDir::new()?;
        spoil(&data.path().join("keys.env"))?;
        let ended = refused_in(&data, |setup| setup.arg("--env-file").arg("keys.env"))?;
        assert_eq!(ended.stderr.lines().count(), 1, "{what}: {ended:?}");
        assert!(ended.stderr.contains("keys.env"), "{what}: {ended:?}");
        assert!(!data.path().join("secrets.env").exists(), "{what}");
    }
    Ok(())
}

#[test]
fn empty_or_truncated_key_file_is_reported() -> Result<()> {
    let data = TempDir::new()?;
    drop(cluster::setup_with_own_key(&data)?.start()?);
    let file = data.path().join("secrets.env");
    let whole = fs::read_to_string(&file)?;
    let private = whole
        .find("JOB_SIGNING_PRIVATE_KEY_B64=")
        .expect("it is in there");
    for (what, text, word) in [
        ("empty", "", "CLIENT_API_KEY"),
        (
            "cut off within the private key",
            &whole[..private + 400],
            "JOB_SIGNING_PUBLIC_KEY_B64",
        ),
        (
            "cut off within the public key",
            &whole[..whole.len() - 100],
            "JOB_SIGNING_PUBLIC_KEY_B64",
        ),
    ] {
        fs::write(&file, text)?;
        let ended = refused_in(&data, |setup| setup)?;
        assert_eq!(ended.stderr.lines().count(), 1, "{what}: {ended:?}");
        assert!(ended.stderr.contains("secrets.env"), "{what}: {ended:?}");
        assert!(ended.stderr.contains(word), "{what}: {ended:?}");
        assert_eq!(fs::read_to_string(&file)?, text, "{what}: it was replaced");
    }
    Ok(())
}

#[test]
fn unusable_data_directory_is_reported() -> Result<()> {
    let elsewhere = TempDir::new()?;
    let file = elsewhere.path().join("a-file");
    fs::write(&file, "")?;
    let ended = refused(|setup| setup.env("DATA_DIR", &file))?;
    assert!(ended.stderr.contains("a-file"), "{ended:?}");
    Ok(())
}

#[test]
fn missing_env_file_is_reported() -> Result<()> {
    let ended = refused(|setup| setup.arg("--env-file").arg("missing.env"))?;
    assert!(ended.stderr.contains("missing.env"), "{ended:?}");
    Ok(())
}
