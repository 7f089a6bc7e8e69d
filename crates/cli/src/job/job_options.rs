//! Scheduling flags shared by `run`, `map` and `run-js`: seed, priority, error policy, requirements and session.

use http_api::validation::JobRequestError;
use http_api::{Requires, RunRequest};
use serde::de::DeserializeOwned;
use shared::caption::JobPurpose;
use shared::features::Feature;
use shared::group::GroupName;
use shared::job::{Access, Priority};

use crate::connection::secret_search::SecretArgs;
use crate::flags;
use crate::terminal::failure::Failure;

#[derive(Debug, Default, clap::Args)]
pub(crate) struct JobOptions {
    /// Random seed; the same seed reproduces the same numbers [default: random]
    #[arg(long, value_name = "N")]
    seed: Option<String>,
    /// Source of random numbers: seeded, or system for the browser's own [default: seeded]
    #[arg(long, value_name = "KIND")]
    random: Option<String>,
    /// Scheduling weight relative to other jobs, 1 to 100 [default: 1]
    #[arg(long, value_name = "N")]
    priority: Option<String>,
    /// Policy for an item or shard that fails on every attempt: record, fold, fail or skip [default: record for items, else fold]
    #[arg(long, value_name = "POLICY")]
    on_shard_error: Option<String>,
    /// Fail the job once this many items or shards have failed for good; finished results stay available [default: no limit]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    max_failures: Option<u64>,
    /// Do not run a duplicate of a slow shard on a second device
    #[arg(long)]
    no_speculation: bool,
    /// Memory that one shard needs; only devices with enough run the job [default: estimated]
    #[arg(long, value_name = "MB", value_parser = clap::value_parser!(u32).range(1..=i64::from(http_api::validation::MAX_MEMORY_MB)))]
    memory_mb: Option<u32>,
    /// Use WebGPU; only devices whose volunteers offer their GPU run the job (JavaScript only)
    #[arg(long)]
    pub(crate) gpu: bool,
    /// WebAssembly feature that devices must have: simd, relaxed-simd, exceptions, tail-calls, gc, memory64 or multi-memory (repeatable)
    #[arg(long, value_name = "NAME")]
    feature: Vec<Feature>,
    /// Reuse the loaded runtime, packages and models of earlier jobs with this session name
    #[arg(long, value_name = "NAME")]
    session: Option<String>,
    /// Run only on the devices of this group; implies --private
    #[arg(long, value_name = "NAME")]
    group: Option<GroupName>,
    /// Let every device compute, and have this group check the results; its own results are final
    #[arg(long, value_name = "GROUP")]
    verify_on: Option<GroupName>,
    /// Hide the job from read keys too, so that only this key and admin keys see it
    #[arg(long)]
    private: bool,
    /// Tell volunteers what the job is for, in up to 200 characters
    #[arg(long, value_name = "TEXT")]
    purpose: Option<JobPurpose>,
    #[command(flatten)]
    secrets: SecretArgs,
}

impl JobOptions {
    pub(crate) fn access(&self) -> Access {
        Access {
            group: self.group.clone(),
            verify_on: self.verify_on.clone(),
            is_private: self.private,
        }
    }

    pub(crate) fn apply(&self, request: &mut RunRequest) -> Result<(), Failure> {
        self.secrets.apply();
        request.seed = seed(self.seed.as_deref())?.map(|seed| seed.to_string());
        request.random = word("random", self.random.as_deref(), &["seeded", "system"])?;
        request.priority = priority(self.priority.as_deref())?;
        let policies = ["record", "fold", "fail", "skip"];
        request.on_shard_error = word("on-shard-error", self.on_shard_error.as_deref(), &policies)?;
        request.speculation = self.no_speculation.then_some(false);
        request.max_failures = self.max_failures;
        request.session.clone_from(&self.session);
        request.purpose.clone_from(&self.purpose);
        request.verify_on.clone_from(&self.verify_on);
        request.private = self.private.then_some(true);
        let requires = Requires {
            memory_mb: self.memory_mb,
            gpu: self.gpu,
            features: self.feature.clone(),
            other_machine: false,
            group: self.group.clone(),
        };
        request.requires = (requires != Requires::default()).then_some(requires);
        Ok(())
    }
}

pub(crate) fn seed(text: Option<&str>) -> Result<Option<u64>, Failure> {
    text.map(str::parse)
        .transpose()
        .map_err(|_| Failure::message(format!("--seed must be an integer from 0 to {}", u64::MAX)))
}

pub(crate) fn priority(text: Option<&str>) -> Result<Option<Priority>, Failure> {
    if text.is_none() {
        return Ok(None);
    }
    let weight = u8::try_from(flags::positive("priority", text)?);
    let priority = weight.ok().and_then(Priority::new);
    let priority = priority.ok_or_else(|| invalid_request(&JobRequestError::Priority))?;
    Ok(Some(priority))
}

/// Reports a locally detected request error with the message that the server would send.
pub(crate) fn invalid_request(error: &JobRequestError) -> Failure {
    Failure::message(error.to_string())
}

/// Parses a flag as an API enum, ignoring case. `words` lists its values for the error message.
pub(crate) fn word<T: DeserializeOwned>(
    name: &str,
    text: Option<&str>,
    words: &[&str],
) -> Result<Option<T>, Failure> {
    let Some(typed) = text else {
        return Ok(None);
    };
    let word = serde_json::from_value(typed.to_lowercase().into());
    word.map(Some)
        .map_err(|_| Failure::message(format!("--{name} must be one of: {}", words.join(", "))))
}
