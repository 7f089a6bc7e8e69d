//! Hardware baselines: raw signature and commit rates.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::rand::SystemRandom;
use ring::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use rusqlite::Connection;
use serde_json::Value;
use shared::envelope::vectors::KEYS_JSON;

/// Measures signatures per second on one CPU core, with the server's algorithm and the key of the golden test vectors.
pub(crate) fn signatures_per_second(time: Duration) -> Result<f64> {
    let keys: Value = serde_json::from_str(KEYS_JSON)?;
    let key = keys["signer"]["pkcs8"].as_str().context("a private key")?;
    let key = RsaKeyPair::from_pkcs8(&STANDARD.decode(key)?)?;
    let (mut signature, random) = (vec![0; key.public().modulus_len()], SystemRandom::new());
    let (started, mut count) = (Instant::now(), 0_u32);
    while count == 0 || started.elapsed() < time {
        key.sign(
            &RSA_PKCS1_SHA256,
            &random,
            &count.to_le_bytes(),
            &mut signature,
        )?;
        count += 1;
    }
    Ok(f64::from(count) / started.elapsed().as_secs_f64())
}

/// A bare SQLite database in WAL mode with full sync, as the baseline for commit times.
#[derive(Debug)]
pub(crate) struct Database(Connection);

impl Database {
    pub(crate) fn create(directory: &Path) -> Result<Self> {
        let database = Connection::open(directory.join("baseline.db"))?;
        database.execute_batch(
            "PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;
             CREATE TABLE baseline (id INTEGER PRIMARY KEY, text TEXT);",
        )?;
        Ok(Self(database))
    }

    /// Times a one-row transaction, in milliseconds.
    pub(crate) fn commit_ms(&self) -> Result<f64> {
        let mut insert = self
            .0
            .prepare_cached("INSERT INTO baseline (text) VALUES (?1)")?;
        let row = "x".repeat(200);
        let started = Instant::now();
        insert.execute([&row])?;
        Ok(started.elapsed().as_secs_f64() * 1e3)
    }
}
