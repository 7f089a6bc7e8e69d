//! Dataset benchmarks: import, distribution to devices, and results.

mod intake;
mod map;
mod pools;
mod traffic;

use std::io::Write;
use std::path::Path;

use anyhow::Result;
use http_api::{DataFormat, RunRequest};
use sdk::{Client, ReadOptions};

use crate::browser::Cluster;
use crate::report::Figure;
use crate::setting::{KEY, Setting};

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let mut figures = intake::run(setting)?;
    figures.extend(traffic::run(setting).await?);
    let cluster = Cluster::start(setting).await?;
    figures.extend(map::run(setting, &cluster)?);
    figures.extend(pools::run(setting, &cluster).await?);
    cluster.close().await?;
    Ok(figures)
}

/// Length of a line of [`write_items`], including the newline.
const ITEM_BYTES: usize = 100;

/// Writes `count` items as NDJSON.
fn write_items(file: &Path, count: u64) -> Result<()> {
    let mut file = std::io::BufWriter::new(std::fs::File::create(file)?);
    for id in 0..count {
        let mut line = format!(r#"{{"id":{id},"text":""#);
        while line.len() < ITEM_BYTES - 3 {
            line.push('x');
        }
        writeln!(file, "{line}\"}}")?;
    }
    Ok(file.flush()?)
}

pub(crate) fn client(base: &str) -> Result<Client> {
    Ok(Client::new(base.parse()?, KEY))
}

/// Submits a job and returns its id.
pub(crate) fn submit(client: &Client, request: &RunRequest) -> Result<String> {
    let mut key = [0; 16];
    getrandom::fill(&mut key)?;
    let key = setup::mnemonic::to_base64url(&key);
    match client.run(request, &key)? {
        sdk::Submission::Accepted(job) => Ok(job.job_id.to_string()),
        sdk::Submission::Missing(hashes) => anyhow::bail!("the server has no {hashes:?}"),
    }
}

/// Uploads NDJSON as a dataset and returns its id.
fn dataset(client: &Client, bytes: &[u8]) -> Result<String> {
    let hash = client.store_bytes(bytes)?;
    // Format detection would read lines of bare numbers as text.
    let reading = ReadOptions {
        format: Some(DataFormat::Ndjson),
        ..ReadOptions::default()
    };
    Ok(client
        .create_dataset(&[hash], &reading)?
        .dataset
        .to_string())
}
