//! Table-driven contract test of the HTTP API and the CLI against the real server.
//!
//! `table` states the contract, `record` runs it against real servers with native workers, `response` and
//! `pattern` check the recordings, and `mutate` proves that they would detect a change. `cargo xtask
//! contract` runs it alone and prints the figures.

#![allow(clippy::unwrap_used, reason = "test helpers")]

mod mutate;
mod pattern;
mod record;
mod released;
mod response;
mod row;
mod script;
mod table;
mod worker;

use anyhow::{Result, ensure};

use crate::record::Recorded;

/// Runs every stage and returns the recordings. Fails if any response differs from the table.
async fn record() -> Result<Vec<Recorded>> {
    let mut playing = Vec::new();
    for stage in table::stages() {
        playing.push(tokio::spawn(record::stage(stage)));
    }
    let (mut recorded, mut broken) = (Vec::new(), Vec::new());
    for stage in playing {
        match stage.await? {
            Ok(responses) => recorded.extend(responses),
            Err(error) => broken.push(format!("{error:#}")),
        }
    }
    broken.extend(mismatches(&recorded));
    ensure!(broken.is_empty(), "{}", broken.join("\n"));
    Ok(recorded)
}

fn mismatches(recorded: &[Recorded]) -> Vec<String> {
    let of_one = |record: &Recorded| {
        let mismatches = record.expect.mismatches_in(&record.response, &record.known);
        let place = record.place.clone();
        mismatches
            .into_iter()
            .map(move |mismatch| format!("{place}: {mismatch}"))
    };
    recorded.iter().flat_map(of_one).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_match_the_contract() -> Result<()> {
    let recorded = record().await?;
    ensure!(recorded.len() > 500, "only {} answers", recorded.len());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute; `cargo xtask contract --mutate` runs it"]
async fn contract_detects_a_mutation_of_every_field() -> Result<()> {
    let statistics = mutate::every_field(&record().await?);
    println!(
        "{} answers, {} fields, {} mutations, {} survivors; {} fields may have any value of their kind",
        statistics.responses,
        statistics.fields,
        statistics.mutations,
        statistics.survivors.len(),
        statistics.fields - statistics.pinned,
    );
    ensure!(
        statistics.survivors.is_empty(),
        "{}",
        statistics.survivors.join("\n")
    );
    Ok(())
}
