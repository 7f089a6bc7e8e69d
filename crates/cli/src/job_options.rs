//! How a job runs beside others, and what becomes of shards that fail or dawdle: options of every program.

use clap::Command;
use serde::de::DeserializeOwned;
use shared::api::RunRequest;
use shared::job::{JobRequestError, Priority};

use crate::entry::{option, switch};
use crate::failure::Failure;
use crate::settings;
use crate::typed::Typed;

/// With the options.
pub(crate) fn with_manner(command: Command) -> Command {
    command
        .arg(option(
            "seed",
            "N",
            "Seed of random numbers: the same one gives the same numbers again [default: drawn by lot]",
        ))
        .arg(option(
            "random",
            "KIND",
            "Where random numbers come from: seeded, or system for the browser's own [default: seeded]",
        ))
        .arg(option(
            "priority",
            "N",
            "Weight beside other jobs, 1 to 100 [default: 1]",
        ))
        .arg(option(
            "on-shard-error",
            "WHAT",
            "What becomes of an item or shard that failed everywhere: record, fold, fail or skip \
             [default: record for items, else fold]",
        ))
        .arg(switch(
            "no-speculation",
            "Give no shard to a second device because the first takes too long",
        ))
}

/// Puts what was typed into the request.
pub(crate) fn read(args: &Typed, request: &mut RunRequest) -> Result<(), Failure> {
    request.seed = seed(args)?.map(|seed| seed.to_string());
    request.random = word(args, "random", &["seeded", "system"])?;
    request.priority = priority(args)?;
    let kinds = ["record", "fold", "fail", "skip"];
    request.on_shard_error = word(args, "on-shard-error", &kinds)?;
    request.speculation = args.is_set("no-speculation").then_some(false);
    Ok(())
}

/// `--seed`.
pub(crate) fn seed(args: &Typed) -> Result<Option<u64>, Failure> {
    let seed = args.flag("seed").map(str::parse).transpose();
    seed.map_err(|_| {
        let most = u64::MAX;
        Failure::message(format!("--seed must be an integer from 0 to {most}"))
    })
}

/// `--priority`.
pub(crate) fn priority(args: &Typed) -> Result<Option<Priority>, Failure> {
    if args.flag("priority").is_none() {
        return Ok(None);
    }
    let weight = u8::try_from(settings::positive(args, "priority")?);
    let priority = weight.ok().and_then(Priority::new);
    let priority = priority.ok_or_else(|| refused(&JobRequestError::Priority))?;
    Ok(Some(priority))
}

/// In the server's words, which are known here as well.
pub(crate) fn refused(error: &JobRequestError) -> Failure {
    Failure::message(error.to_string())
}

/// One of `words`, which the API has as well, whatever the letter case.
pub(crate) fn word<T: DeserializeOwned>(
    args: &Typed,
    name: &str,
    words: &[&str],
) -> Result<Option<T>, Failure> {
    let Some(typed) = args.flag(name) else {
        return Ok(None);
    };
    let word = serde_json::from_value(typed.to_lowercase().into());
    word.map(Some)
        .map_err(|_| Failure::message(format!("--{name} must be one of: {}", words.join(", "))))
}
