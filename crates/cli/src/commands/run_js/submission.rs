//! The flags of `cluster run-js`, and the request built from them. Scripts match these error messages.

use http_api::RunJsRequest;
use http_api::validation::JobRequestError;
use serde_json::{Value, json};
use shared::caption::JobPurpose;
use shared::group::GroupName;
use shared::job::Access;
use shared::plan::{Plan, PlanError, Sharding};
use shared::reduce;

use crate::flags;
use crate::job::job_options::{invalid_request, priority, seed, word};
use crate::job::{json_arg, text_file};
use crate::terminal::failure::Failure;
use crate::terminal::output;

#[derive(Debug, clap::Args)]
#[command(mut_args = flags::optional_value)]
pub(super) struct ScriptArgs {
    /// The file with the snippet, or - for standard input (this or --code is required)
    #[arg(long, value_name = "PATH")]
    file: Option<String>,
    /// The snippet itself (this or --file is required)
    #[arg(long)]
    code: Option<String>,
    /// Set args from JSON, @FILE, or - for standard input
    #[arg(long, value_name = "JSON", alias = "args")]
    args_json: Option<String>,
    /// single or sharded [default: single]
    #[arg(long, value_name = "MODEL")]
    execution_model: Option<String>,
    /// Total units of work (required with sharded)
    #[arg(long, value_name = "N")]
    total_units: Option<String>,
    /// Units of work per shard (required with sharded)
    #[arg(long, value_name = "K")]
    units_per_shard: Option<String>,
    #[arg(long, help = reducer_help())]
    reducer: Option<String>,
    /// Fields for the sum and mean reducers [default: hits,samples]
    #[arg(long, value_name = "FIELDS")]
    sum_fields: Option<String>,
    /// Field for the min and max reducers [default: value]
    #[arg(long, value_name = "FIELD")]
    reducer_field: Option<String>,
    /// Time limit for one run, in milliseconds; 0 for none
    #[arg(long, value_name = "N")]
    run_timeout_ms: Option<String>,
    /// Seed for Math.random; the same seed reproduces the same numbers [default: random]
    #[arg(long, value_name = "N")]
    seed: Option<String>,
    /// Source of Math.random: seeded, or system for the browser's own [default: seeded]
    #[arg(long, value_name = "KIND")]
    random: Option<String>,
    /// Wait for enough slots instead of running a sharded job as a single run; false allows the downgrade [default: true on a terminal]
    #[arg(long, value_parser = flags::truthy)]
    no_downgrade: Option<bool>,
    /// Scheduling weight relative to other jobs, 1 to 100 [default: 1]
    #[arg(long, value_name = "N")]
    priority: Option<String>,
    /// Policy for a shard that fails on every attempt: fold, fail or skip [default: fold]
    #[arg(long, value_name = "POLICY")]
    on_shard_error: Option<String>,
    /// Do not run a duplicate of a slow shard on a second worker
    #[arg(long, value_parser = flags::truthy)]
    no_speculation: Option<bool>,
    /// Run only on the devices of this group; implies --private
    #[arg(long, value_name = "NAME")]
    group: Option<GroupName>,
    /// Hide the job from read keys too, so that only this key and admin keys see it
    #[arg(long, value_parser = flags::truthy)]
    private: Option<bool>,
    /// Tell volunteers what the job is for, in up to 200 characters
    #[arg(long, value_name = "TEXT")]
    purpose: Option<JobPurpose>,
}

fn reducer_help() -> String {
    let names = reduce::names().join(", ");
    format!(
        "How to combine shard results: {names}, or a reducer with parameters as JSON [default: sum]"
    )
}

/// Returns a note if sharding flags were given for a job that is not sharded.
pub(super) fn ignored(args: &ScriptArgs) -> Option<String> {
    let is_sharded = args
        .execution_model
        .as_deref()
        .is_some_and(|model| model.eq_ignore_ascii_case("sharded"));
    let sharding_flags = [
        ("--total-units", args.total_units.is_some()),
        ("--units-per-shard", args.units_per_shard.is_some()),
        ("--reducer", args.reducer.is_some()),
        ("--sum-fields", args.sum_fields.is_some()),
        ("--reducer-field", args.reducer_field.is_some()),
        ("--no-downgrade", args.no_downgrade.is_some()),
        ("--on-shard-error", args.on_shard_error.is_some()),
        ("--no-speculation", args.no_speculation.is_some()),
    ];
    let given: Vec<&str> = sharding_flags
        .into_iter()
        .filter_map(|(name, is_given)| is_given.then_some(name))
        .collect();
    (!is_sharded && !given.is_empty()).then(|| {
        format!(
            "Note: without --execution-model sharded the script runs as a whole; {} has no effect",
            given.join(", ")
        )
    })
}

/// Builds the request from the flags. The server validates the reducer's parameters.
pub(super) fn read(args: &ScriptArgs) -> Result<RunJsRequest<Value>, Failure> {
    if args.file.as_deref() == Some("-") && args.args_json.as_deref() == Some("-") {
        return Err(Failure::message(
            "Only one of --file and --args-json can be standard input",
        ));
    }
    let code = code(args)?;
    let script_args = args.args_json.as_deref().map(json_arg::read).transpose()?;
    let timeout_ms = timeout_ms(args)?;
    let priority = priority(args.priority.as_deref())?;
    let plan = plan(args)?;
    let is_sharded = plan.sharding().is_some();
    // Scripts written for the first release rely on the downgrade; interactive users do not expect it.
    let waits = args.no_downgrade.unwrap_or_else(output::is_interactive);
    Ok(RunJsRequest {
        code,
        args: script_args,
        timeout_ms,
        plan: Some(plan),
        reducer: is_sharded.then(|| reducer(args)).transpose()?,
        allow_downgrade: (is_sharded && waits).then_some(false),
        seed: seed(args.seed.as_deref())?,
        random: word("random", args.random.as_deref(), &["seeded", "system"])?,
        priority,
        on_shard_error: match is_sharded {
            true => word(
                "on-shard-error",
                args.on_shard_error.as_deref(),
                &["fold", "fail", "skip"],
            )?,
            false => None,
        },
        speculation: (is_sharded && args.no_speculation == Some(true)).then_some(false),
        max_failures: None,
        purpose: args.purpose.clone(),
        access: Access {
            group: args.group.clone(),
            verify_on: None,
            is_private: args.private == Some(true),
        },
    })
}

fn code(args: &ScriptArgs) -> Result<String, Failure> {
    match (args.file.as_deref(), args.code.as_deref()) {
        (Some(path), None) => text_file::read(path, http_api::encoding::text).map_err(|error| {
            Failure::message(format!("Failed to read script file '{path}': {error}"))
        }),
        (None, Some(code)) => Ok(code.to_owned()),
        (Some(_), Some(_)) | (None, None) => Err(Failure::message(
            "Provide exactly one of --file or --code for run-js.",
        )),
    }
}

fn timeout_ms(args: &ScriptArgs) -> Result<Option<u64>, Failure> {
    let Some(text) = args.run_timeout_ms.as_deref() else {
        return Ok(None);
    };
    let timeout = u64::try_from(flags::integer("run-timeout-ms", Some(text))?);
    let timeout = timeout.map_err(|_| invalid_request(&JobRequestError::TimeoutNegative))?;
    Ok(Some(timeout))
}

fn plan(args: &ScriptArgs) -> Result<Plan, Failure> {
    let model = args.execution_model.as_deref().unwrap_or("single");
    match model.to_lowercase().as_str() {
        "single" => Ok(Plan::Single),
        "sharded" => {
            let total_units = flags::positive("total-units", args.total_units.as_deref())?;
            let units_per_shard =
                flags::positive("units-per-shard", args.units_per_shard.as_deref())?;
            let sharding = Sharding::new(total_units, units_per_shard);
            let sharding = sharding.map_err(|error| {
                let name = match error {
                    PlanError::TotalUnits(_) => "totalUnits",
                    PlanError::UnitsPerShard(_) => "unitsPerShard",
                };
                invalid_request(&JobRequestError::ShardConfig(name))
            })?;
            Ok(Plan::Sharded(sharding))
        }
        _ => Err(Failure::message(
            "--execution-model must be 'single' or 'sharded'",
        )),
    }
}

/// The example in error messages of a reducer that can only be given as JSON.
const HISTOGRAM: &str = r#"'{"type": "histogram", "field": "x", "from": 0, "to": 1, "bins": 10}'"#;

fn reducer(args: &ScriptArgs) -> Result<Value, Failure> {
    let text = args.reducer.as_deref().unwrap_or("sum");
    if text.trim_start().starts_with('{') {
        let whole = serde_json::from_str(text);
        return whole.map_err(|error| {
            let message =
                format!("--reducer is not valid JSON ({error}); write it like {HISTOGRAM}");
            Failure::message(message)
        });
    }
    let name = text.to_lowercase();
    match name.as_str() {
        "sum" | "mean" => Ok(json!({"type": name, "fields": sum_fields(args)?})),
        "min" | "max" | "top" | "bottom" => {
            let field = args.reducer_field.as_deref().unwrap_or("value");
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

fn sum_fields(args: &ScriptArgs) -> Result<Vec<&str>, Failure> {
    let text = args.sum_fields.as_deref().unwrap_or("hits,samples");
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
