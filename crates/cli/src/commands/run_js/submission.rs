//! What the flags of `cluster run-js` submit. Error texts here are ones that scripts look for.

use clap::Command;
use serde_json::{Value, json};
use shared::api::RunJsRequest;
use shared::job::JobRequestError;
use shared::plan::{Plan, PlanError, Sharding};
use shared::reduce;

use crate::entry::flag;
use crate::failure::Failure;
use crate::job_options::{priority, refused, seed, word};
use crate::typed::Typed;
use crate::{json_arg, output, settings, text_file};

/// The flags.
pub(super) fn command() -> Command {
    Command::new("run-js")
        .alias("submit-js")
        .about("Runs a script, as a whole or cut into shards")
        .arg(flag(
            "file",
            "The script, or - for standard input (this or --code is required)",
        ))
        .arg(flag(
            "code",
            "The script itself (this or --file is required)",
        ))
        .arg(
            flag(
                "args-json",
                "What the script gets as args: JSON, @FILE, or - for standard input",
            )
            .alias("args"),
        )
        .arg(flag(
            "execution-model",
            "single or sharded [default: single]",
        ))
        .arg(flag(
            "total-units",
            "Units of work in all shards (required with sharded)",
        ))
        .arg(flag(
            "units-per-shard",
            "Units of work in one shard (required with sharded)",
        ))
        .arg(flag("reducer", "").help(format!(
            "{}, or one with its parameters in JSON [default: sum]",
            reduce::names().join(", ")
        )))
        .arg(flag(
            "sum-fields",
            "Fields that sum and mean read [default: hits,samples]",
        ))
        .arg(flag(
            "reducer-field",
            "The field that min and max read [default: value]",
        ))
        .arg(flag("run-timeout-ms", "Time limit of one run; 0 for none"))
        .arg(flag(
            "seed",
            "Seed of Math.random: the same one gives the same numbers again [default: drawn by lot]",
        ))
        .arg(flag(
            "random",
            "What Math.random is: seeded, or system for the browser's own [default: seeded]",
        ))
        .arg(flag(
            "no-downgrade",
            "Wait for enough slots rather than run a sharded job as a whole; false for the opposite [default: true at a terminal]",
        ))
        .arg(flag(
            "priority",
            "Weight beside other jobs, 1 to 100 [default: 1]",
        ))
        .arg(flag(
            "on-shard-error",
            "What a shard does that failed everywhere: fold, fail or skip [default: fold]",
        ))
        .arg(flag(
            "no-speculation",
            "Give no shard to a second worker because the first takes too long",
        ))
}

/// Flags that mean something to a sharded job alone.
const OF_SHARDS: [&str; 8] = [
    "total-units",
    "units-per-shard",
    "reducer",
    "sum-fields",
    "reducer-field",
    "no-downgrade",
    "on-shard-error",
    "no-speculation",
];

/// What was typed without effect, if anything: flags of shards for a job that has none.
pub(super) fn ignored(args: &Typed) -> Option<String> {
    let is_sharded = args
        .flag("execution-model")
        .is_some_and(|model| model.eq_ignore_ascii_case("sharded"));
    let given = OF_SHARDS.iter().filter(|name| args.flag(name).is_some());
    let given: Vec<String> = given.map(|name| format!("--{name}")).collect();
    (!is_sharded && !given.is_empty()).then(|| {
        format!(
            "Note: without --execution-model sharded the script runs as a whole; {} has no effect",
            given.join(", ")
        )
    })
}

/// What is sent. The server judges the parameters of the reducer.
pub(super) fn read(args: &Typed) -> Result<RunJsRequest<Value>, Failure> {
    if args.flag("file") == Some("-") && args.flag("args-json") == Some("-") {
        return Err(Failure::message(
            "Only one of --file and --args-json can be standard input",
        ));
    }
    let code = code(args)?;
    let script_args = args.flag("args-json").map(json_arg::read).transpose()?;
    let timeout_ms = timeout_ms(args)?;
    let priority = priority(args)?;
    let plan = plan(args)?;
    let is_sharded = plan.sharding().is_some();
    Ok(RunJsRequest {
        code,
        args: script_args,
        timeout_ms,
        plan: Some(plan),
        reducer: is_sharded.then(|| reducer(args)).transpose()?,
        allow_downgrade: (is_sharded && waits_for_devices(args)).then_some(false),
        seed: seed(args)?,
        random: word(args, "random", &["seeded", "system"])?,
        priority,
        on_shard_error: match is_sharded {
            true => word(args, "on-shard-error", &["fold", "fail", "skip"])?,
            false => None,
        },
        speculation: (is_sharded && args.is_set("no-speculation")).then_some(false),
    })
}

/// A sharded job that is sent too early runs as a whole, as programs of the first release expect it. Nobody who sits at
/// a terminal does.
fn waits_for_devices(args: &Typed) -> bool {
    match args.flag("no-downgrade") {
        Some(_) => args.is_set("no-downgrade"),
        None => output::is_interactive(),
    }
}

fn code(args: &Typed) -> Result<String, Failure> {
    match (args.flag("file"), args.flag("code")) {
        (Some(path), None) => text_file::read(path).map_err(|error| {
            Failure::message(format!("Failed to read script file '{path}': {error}"))
        }),
        (None, Some(code)) => Ok(code.to_owned()),
        (Some(_), Some(_)) | (None, None) => Err(Failure::message(
            "Provide exactly one of --file or --code for run-js.",
        )),
    }
}

fn timeout_ms(args: &Typed) -> Result<Option<u64>, Failure> {
    let Some(text) = args.flag("run-timeout-ms") else {
        return Ok(None);
    };
    let timeout = u64::try_from(settings::integer("run-timeout-ms", text)?);
    let timeout = timeout.map_err(|_| refused(&JobRequestError::TimeoutNegative))?;
    Ok(Some(timeout))
}

fn plan(args: &Typed) -> Result<Plan, Failure> {
    let model = args.flag("execution-model").unwrap_or("single");
    match model.to_lowercase().as_str() {
        "single" => Ok(Plan::Single),
        "sharded" => {
            let total_units = settings::positive(args, "total-units")?;
            let units_per_shard = settings::positive(args, "units-per-shard")?;
            let sharding = Sharding::new(total_units, units_per_shard);
            let sharding = sharding.map_err(|error| {
                let name = match error {
                    PlanError::TotalUnits(_) => "totalUnits",
                    PlanError::UnitsPerShard(_) => "unitsPerShard",
                };
                refused(&JobRequestError::ShardConfig(name))
            })?;
            Ok(Plan::Sharded(sharding))
        }
        _ => Err(Failure::message(
            "--execution-model must be 'single' or 'sharded'",
        )),
    }
}

/// A reducer with parameters that no flag has.
const HISTOGRAM: &str = r#"'{"type": "histogram", "field": "x", "from": 0, "to": 1, "bins": 10}'"#;

fn reducer(args: &Typed) -> Result<Value, Failure> {
    let text = args.flag("reducer").unwrap_or("sum");
    if text.trim_start().starts_with('{') {
        let whole = serde_json::from_str(text);
        return whole.map_err(|error| {
            let message = format!("--reducer is no JSON ({error}); write it like {HISTOGRAM}");
            Failure::message(message)
        });
    }
    let name = text.to_lowercase();
    match name.as_str() {
        "sum" | "mean" => Ok(json!({"type": name, "fields": sum_fields(args)?})),
        "min" | "max" => {
            let field = args.flag("reducer-field").unwrap_or("value");
            Ok(json!({"type": name, "field": field}))
        }
        "histogram" => Err(Failure::message(format!(
            "a histogram needs its field and bounds; write it like --reducer {HISTOGRAM}"
        ))),
        name if reduce::names().contains(&name) => Ok(json!({"type": name})),
        _ => Err(Failure::message(format!(
            "--reducer must be one of: {}",
            reduce::names().join(", ")
        ))),
    }
}

fn sum_fields(args: &Typed) -> Result<Vec<&str>, Failure> {
    let text = args.flag("sum-fields").unwrap_or("hits,samples");
    let fields: Vec<&str> = text
        .split(',')
        .map(str::trim)
        .filter(|field| !field.is_empty())
        .collect();
    if fields.is_empty() {
        return Err(Failure::message(
            "--sum-fields must contain at least one field name",
        ));
    }
    Ok(fields)
}
