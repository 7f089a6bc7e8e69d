//! Microbenchmarks of each stage that a shard passes through, without sockets or processes.

use std::convert::Infallible;
use std::hint::black_box;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use criterion::{BatchSize, Criterion};
use serde::Deserialize;
use shared::envelope::{AssignLeaf, Envelope, KeyRing, Leaf, LeafJob, RunJsTask, Task, seal};
use shared::ids::{Digest32, JobId, Nonce, ShardIndex, WorkerSessionId};
use shared::limits::MAX_ATTEMPTS_PER_LEAF;
use shared::merkle::{Hash, Tree, leaf_hash, root_from_path};
use shared::plan::{Plan, RandomMode, Sharding};
use shared::reduce::{Reducer, Sum};
use shared::time::UnixMillis;
use shared::wire::{
    self, ProtocolVersion, ResultBatch, ResultRow, ResultStatus, ShardResult, ToServer,
};
use tokio::task::yield_now;

use crate::physical::Signer;
use crate::report::Figure;
use crate::setting::Setting;
use crate::steps;

/// Number of assignments signed together when many workers ask at once.
const LEAVES: usize = 256;
/// A frame size limit above any frame in these benchmarks.
const MAX_FRAME: usize = 1 << 20;

/// Criterion's `sample.json`: each sample's iteration count, and its total time in nanoseconds.
#[derive(Deserialize)]
struct Record {
    iters: Vec<f64>,
    times: Vec<f64>,
}

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let records = tempfile::tempdir()?;
    let mut criterion = criterion(setting, records.path());
    // Yield between benchmarks, so that Ctrl-C is handled.
    envelope(&mut criterion)?;
    yield_now().await;
    merkle(&mut criterion);
    yield_now().await;
    wire(&mut criterion);
    yield_now().await;
    reduce(&mut criterion);
    yield_now().await;
    let mut figures = figures(records.path())?;
    figures.extend(steps::run(setting));
    Ok(figures)
}

fn criterion(setting: &Setting, records: &Path) -> Criterion {
    let (warm_up, measurement) = setting.pick((200, 1_000), (1, 1));
    Criterion::default()
        .without_plots()
        .output_directory(records)
        .sample_size(setting.pick(30, 10))
        .nresamples(1_001)
        .warm_up_time(Duration::from_millis(warm_up))
        .measurement_time(Duration::from_millis(measurement))
}

fn envelope(criterion: &mut Criterion) -> Result<()> {
    let signer = Signer::new()?;
    let kid = signer.public.kid();
    let sign = |message: &[u8]| Ok::<_, Infallible>(signer.sign(message));
    let leaves: Vec<Leaf> = (0..LEAVES).map(|number| leaf(number as u8)).collect();
    criterion.bench_function("envelope: one signature", |bencher| {
        bencher.iter(|| signer.sign(black_box(b"a root")));
    });
    criterion.bench_function("envelope: seal 256 full leaves", |bencher| {
        bencher.iter(|| seal(black_box(&leaves), kid, sign));
    });
    let signed = seal(&leaves, kid, sign)?.swap_remove(0);
    let keys = KeyRing::new(signer.public.clone());
    criterion.bench_function("envelope: verify a full leaf", |bencher| {
        bencher.iter_batched(
            || Envelope::new(signed.clone()),
            |envelope| envelope.verify(&keys),
            BatchSize::SmallInput,
        );
    });
    Ok(())
}

/// Builds an assignment with the maximum number of attempts.
fn leaf(number: u8) -> Leaf {
    let task = Task::RunJs(RunJsTask {
        code: Digest32::of(b"return 1"),
        args: Digest32::of(b"{}"),
        plan: Plan::Sharded(Sharding::new(1_000_000, 1).expect("in range")),
        timeout_ms: 0,
        seed: 1,
        random: RandomMode::Seeded,
    });
    let shards = (0..MAX_ATTEMPTS_PER_LEAF as u64).map(|shard| (ShardIndex(shard), 1));
    Leaf::Assign(AssignLeaf {
        version: ProtocolVersion::CURRENT,
        worker: "worker-1".parse().expect("a valid name"),
        session: WorkerSessionId::from_bytes([1; 16]),
        nonce: Nonce::from_bytes([number; 16]),
        issued_at: UnixMillis(1_800_000_000_000),
        expires_at: UnixMillis(1_800_000_120_000),
        jobs: vec![LeafJob {
            job: JobId::from_random([1; 16]),
            task,
            shards: shards.collect(),
        }],
    })
}

fn merkle(criterion: &mut Criterion) {
    let leaves: Vec<Hash> = (0..LEAVES)
        .map(|leaf| leaf_hash(&leaf.to_le_bytes()))
        .collect();
    criterion.bench_function("merkle: a tree of 256 leaves", |bencher| {
        bencher.iter(|| Tree::build(black_box(leaves.clone())));
    });
    let tree = Tree::build(leaves.clone()).expect("the leaf count is within the limit");
    let path = tree.path(7);
    criterion.bench_function("merkle: a leaf's way to the root", |bencher| {
        bencher.iter(|| root_from_path(black_box(leaves[7]), 7, LEAVES as u32, &path));
    });
}

fn result(number: usize) -> ShardResult {
    ShardResult {
        status: ResultStatus::Returned,
        duration_us: 2,
        value: Some(format!(r#"{{"hits":{number},"samples":1000}}"#)),
        details: None,
    }
}

fn wire(criterion: &mut Criterion) {
    let rows = (0..MAX_ATTEMPTS_PER_LEAF).map(|number| ResultRow {
        index: number as u32,
        result: result(number),
    });
    let message = ToServer::Results(vec![ResultBatch {
        nonce: Nonce::from_bytes([1; 16]),
        rows: rows.collect(),
    }]);
    let frame = wire::encode(&message);
    criterion.bench_function("wire: write 1,024 results", |bencher| {
        bencher.iter(|| wire::encode(black_box(&message)));
    });
    criterion.bench_function("wire: read 1,024 results", |bencher| {
        bencher.iter(|| wire::decode::<ToServer>(black_box(&frame), MAX_FRAME));
    });
}

fn reduce(criterion: &mut Criterion) {
    let results: Vec<ShardResult> = (0..MAX_ATTEMPTS_PER_LEAF).map(result).collect();
    let sum = Reducer::Sum(Sum::of(["hits", "samples"]));
    criterion.bench_function("reduce: add up 1,024 results", |bencher| {
        bencher.iter(|| {
            let mut state = sum.initial();
            for result in &results {
                sum.fold(&mut state, black_box(result))
                    .expect("both fields are there");
            }
            state
        });
    });
}

/// Converts Criterion's records into figures, sorted by name.
fn figures(records: &Path) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for directory in std::fs::read_dir(records)? {
        let directory = directory?.path().join("new");
        let read =
            |name: &str| std::fs::read(directory.join(name)).context("criterion keeps records");
        let Record { iters, times } = serde_json::from_slice(&read("sample.json")?)?;
        let name: serde_json::Value = serde_json::from_slice(&read("benchmark.json")?)?;
        let name = name["full_id"].as_str().context("a benchmark has a name")?;
        let each = times.iter().zip(&iters).map(|(ns, count)| ns / count / 1e3);
        figures.push(Figure::low(name, "µs", each.collect()));
    }
    figures.sort_by(|one, other| one.what.cmp(&other.what));
    Ok(figures)
}
