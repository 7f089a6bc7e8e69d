//! The local side of a benchmark.
//!
//! For a fair comparison, it runs the same shards on all CPU cores if the cluster runs shards, and otherwise uses one
//! thread.

use std::time::Duration;

use serde_json::json;

use super::job::{Job, Outcome, Side, Size};
use crate::local::engine::{Engine, InspectorError};
use crate::terminal::failure::Failure;
use crate::terminal::progress::Progress;
use crate::terminal::{interrupt, output};

/// JavaScript that runs a benchmark script on worker threads.
const THREADS: &str = include_str!("threads.js");

/// The local JavaScript engine, and the number of threads to use.
#[derive(Debug)]
pub(super) struct Local {
    engine: Engine,
    is_sharded: bool,
    threads: u64,
    limit: Duration,
}

impl Local {
    pub(super) fn start(is_sharded: bool, limit: Duration) -> Result<Self, Failure> {
        let cores = std::thread::available_parallelism().map_or(1, |count| count.get() as u64);
        Ok(Self {
            engine: Engine::start()?,
            is_sharded,
            threads: if is_sharded { cores } else { 1 },
            limit,
        })
    }
}

impl Side for Local {
    fn name(&self) -> &'static str {
        "local"
    }

    fn about(&self) -> String {
        let threads = match self.threads {
            1 => "one thread".to_owned(),
            threads => format!("{threads} threads, one per CPU core"),
        };
        format!("{} on this machine, {threads}", self.engine.name())
    }

    fn slots(&self) -> u64 {
        self.threads
    }

    fn run(&mut self, job: &Job<'_>, _: &Progress) -> Result<Outcome, Failure> {
        let Size {
            units,
            units_per_shard,
        } = job.size;
        let request = json!({
            "code": job.code,
            "args": job.args(),
            "totalUnits": units,
            "unitsPerShard": if self.is_sharded { units_per_shard } else { units },
            "isSharded": self.is_sharded,
            "threads": self.threads,
        });
        let name = &job.preset.name;
        let response = self.engine.call(THREADS, &request, self.limit);
        // Ctrl-C also kills the engine, so report the interrupt instead of the engine's error.
        interrupt::check()?;
        let response = response.map_err(|error| match &error {
            InspectorError::Timeout => Failure::message(format!(
                "Timed out after {} ms waiting for {name} on this machine: does the script end? --timeout-ms gives it longer",
                self.limit.as_millis()
            )),
            InspectorError::Rejected(_) | InspectorError::Disconnected(_) => Failure::message(output::one_line(
                &format!("{name} on this machine: {error}"),
            )),
        })?;
        Ok(Outcome {
            seconds: response["seconds"].as_f64().unwrap_or_default(),
            sums: job.sums(&response["sums"])?,
        })
    }

    fn recover(&mut self) -> Result<(), Failure> {
        // The old engine may still be running the failed job.
        self.engine = Engine::start()?;
        Ok(())
    }
}
