//! Tests of the request validation that clients rely on.

use serde_json::{Value, json};
use shared::job::{
    Access, Capacity, FanOut, JobSpec, OnShardError, Operands, Policy, Priority, RunJs, advice,
    downgrade,
};
use shared::plan::{Plan, RandomMode, Sharding};
use shared::reduce::{Collect, Max, Min, Reducer, Sum};

use super::*;
use crate::{ReducerView, RunJsRequest};

const LIMITS: JobLimits = JobLimits {
    max_code_bytes: 20,
    max_args_bytes: 30,
    default_timeout_ms: 7,
    max_collect_bytes: 1 << 20,
};
const SEED: u64 = 99;

fn run(body: Value) -> RunJs {
    match parse_run_js(&body, &LIMITS, SEED).unwrap() {
        JobSpec::RunJs(run) => *run,
        JobSpec::Add(_) | JobSpec::Program(_) => unreachable!("run-js bodies are scripts"),
    }
}

fn error_message(body: Value) -> String {
    parse_run_js(&body, &LIMITS, SEED).unwrap_err().to_string()
}

/// Returns a minimal sharded request with the fields of `more` added.
fn sharded(more: Value) -> Value {
    let mut body = json!({
        "code": "return 1",
        "executionModel": "sharded",
        "shardConfig": {"totalUnits": 95, "unitsPerShard": 10},
    });
    merge(&mut body, more);
    body
}

fn script(more: Value) -> Value {
    let mut body = json!({"code": "return 1"});
    merge(&mut body, more);
    body
}

fn merge(body: &mut Value, more: Value) {
    let Value::Object(more) = more else {
        panic!("extra fields must be an object")
    };
    for (name, value) in more {
        body[name] = value;
    }
}

fn sum(fields: &[&str], all: bool) -> Reducer {
    let names = fields.iter().copied();
    Reducer::Sum(Sum::of(names.chain(all.then_some("*"))))
}

#[test]
fn add_takes_integers_in_range_and_nothing_else() {
    for (body, a, b) in [
        (json!({"a": 2, "b": 40, "c": "ignored"}), 2, 40),
        (
            json!({"a": -1_000_000_000, "b": 1_000_000_000}),
            -1_000_000_000,
            1_000_000_000,
        ),
        (json!({"a": 2.0, "b": 1e3}), 2, 1000),
    ] {
        assert_eq!(parse_add(&body), Ok(JobSpec::Add(Operands { a, b })));
    }
    let rule = "Fields 'a' and 'b' must be integers in [-1000000000, 1000000000].";
    for body in [
        json!({"a": 2}),
        json!({"a": "2", "b": 1}),
        json!({"a": 1_000_000_001, "b": 1}),
        json!({"a": 1.5, "b": 1}),
        json!({"a": 1e300, "b": 1}),
        json!({"a": u64::MAX, "b": i64::MIN}),
        json!({"a": null, "b": true}),
    ] {
        assert_eq!(parse_add(&body).unwrap_err().to_string(), rule, "{body}");
    }
    for body in [json!([2, 40]), json!("text"), json!(null)] {
        let text = parse_add(&body).unwrap_err().to_string();
        assert!(text.starts_with("Body must be a JSON object."), "{text}");
        assert!(text.ends_with(rule), "{text}");
    }
}

#[test]
fn code_alone_is_a_single_run_with_the_defaults() {
    assert_eq!(
        run(json!({"code": "return 1", "unknown": [1, 2]})),
        RunJs {
            code: "return 1".into(),
            args: "{}".into(),
            timeout_ms: 7,
            plan: Plan::Single,
            reducer: None,
            seed: SEED,
            random: RandomMode::Seeded,
            allow_downgrade: true,
            policy: Policy::default(),
            access: Access::default(),
            purpose: None,
        }
    );
}

/// Returns a request that sets every field to a non-default value.
fn full_request() -> RunJsRequest {
    RunJsRequest {
        code: "return 1".into(),
        args: Some(json!({"x": [1, null]}).into()),
        access: Access::default(),
        purpose: None,
        timeout_ms: Some(500),
        plan: Some(Plan::Sharded(Sharding::new(95, 10).unwrap())),
        reducer: Some(ReducerView::new("collect")),
        allow_downgrade: Some(false),
        seed: Some(u64::MAX),
        random: Some(RandomMode::System),
        priority: Priority::new(7),
        on_shard_error: Some(OnShardError::Skip),
        speculation: Some(false),
        max_failures: None,
    }
}

#[test]
fn every_request_field_is_serialised_and_parsed() {
    let sent = serde_json::to_value(full_request()).unwrap();
    assert_eq!(
        sent,
        json!({
            "code": "return 1", "args": {"x": [1, null]}, "timeoutMs": 500,
            "executionModel": "sharded", "shardConfig": {"totalUnits": 95, "unitsPerShard": 10},
            "reducer": {"type": "collect"}, "allowDowngrade": false,
            "seed": "18446744073709551615", "random": "system", "priority": 7,
            "onShardError": "skip", "speculation": false,
        })
    );
    let parsed_job = run(sent.clone());
    assert_eq!(
        parsed_job,
        RunJs {
            code: "return 1".into(),
            args: r#"{"x":[1,null]}"#.into(),
            timeout_ms: 500,
            plan: Plan::Sharded(Sharding::new(95, 10).unwrap()),
            reducer: Some(Reducer::Collect(Collect { max_bytes: 1 << 20 })),
            seed: u64::MAX,
            random: RandomMode::System,
            allow_downgrade: false,
            access: Access::default(),
            purpose: None,
            policy: Policy {
                priority: Priority::new(7).unwrap(),
                on_shard_error: OnShardError::Skip,
                speculation: false,
                max_failures: None,
            },
        }
    );
    for name in sent.as_object().unwrap().keys() {
        let mut less = sent.clone();
        less[name].take();
        let is_missed = match parse_run_js(&less, &LIMITS, SEED) {
            Ok(JobSpec::RunJs(run)) => *run != parsed_job,
            Ok(JobSpec::Add(_) | JobSpec::Program(_)) | Err(_) => true,
        };
        assert!(is_missed, "the parser ignores {name}");
    }
}

#[test]
fn null_is_absent_except_as_args() {
    let nulls = json!({
        "args": null, "timeoutMs": null, "executionModel": null, "seed": null, "random": null,
        "allowDowngrade": null, "redundancy": null,
    });
    let run = run(script(nulls));
    assert_eq!((run.args.as_str(), run.timeout_ms), ("null", 7));
    assert_eq!(run.plan, Plan::Single);
}

#[test]
fn non_object_bodies_are_rejected() {
    for body in [json!([]), json!(1), json!("code"), json!(null)] {
        assert_eq!(error_message(body), "Body must be a JSON object.");
    }
}

#[test]
fn code_must_be_non_empty_string_within_limit() {
    for code in [json!(null), json!(""), json!(5), json!(["return 1"])] {
        assert_eq!(
            error_message(json!({"code": code})),
            "code must be a non-empty string."
        );
    }
    assert_eq!(error_message(json!({})), "code must be a non-empty string.");
    assert_eq!(run(json!({"code": "é".repeat(10)})).code.len(), 20);
    assert_eq!(
        error_message(json!({"code": "é".repeat(11)})),
        "code exceeds max size (20 bytes)."
    );
}

#[test]
fn args_are_kept_as_compact_text_in_their_order() {
    for (args, text) in [
        (
            r#"{"z": 1, "a": [true, null]}"#,
            r#"{"z":1,"a":[true,null]}"#,
        ),
        (r#""x""#, r#""x""#),
        ("0.1", "0.1"),
        ("[ ]", "[]"),
    ] {
        let body: Value =
            serde_json::from_str(&format!(r#"{{"code":"x","args":{args}}}"#)).unwrap();
        assert_eq!(run(body).args, text);
    }
    let fits = "x".repeat(28);
    assert_eq!(run(script(json!({"args": fits}))).args.len(), 30);
    assert_eq!(
        error_message(script(json!({"args": "x".repeat(29)}))),
        "args exceeds max size (30 bytes)."
    );
}

#[test]
fn timeout_accepts_safe_integer_as_number_or_string() {
    for (timeout, ms) in [
        (json!(0), 0),
        (json!(250.0), 250),
        (json!(" 1e3 "), 1000),
        (json!("12"), 12),
        (json!(MAX_SAFE), MAX_SAFE),
    ] {
        assert_eq!(run(script(json!({"timeoutMs": timeout}))).timeout_ms, ms);
    }
    for timeout in [
        json!(1.5),
        json!(MAX_SAFE + 1),
        json!("soon"),
        json!(""),
        json!("inf"),
        json!("9007199254740993"),
        json!(true),
        json!({}),
    ] {
        assert_eq!(
            error_message(script(json!({"timeoutMs": timeout}))),
            "timeoutMs must be a safe integer."
        );
    }
    for timeout in [json!(-1), json!("-5")] {
        assert_eq!(
            error_message(script(json!({"timeoutMs": timeout}))),
            "timeoutMs must be >= 0."
        );
    }
}

const MAX_SAFE: u64 = shared::limits::MAX_SAFE_INTEGER;

#[test]
fn execution_model_is_single_or_sharded_ignoring_case() {
    let model = |model| sharded(json!({"executionModel": model}));
    assert_eq!(run(model(json!("SINGLE"))).plan, Plan::Single);
    let sharding = Sharding::new(95, 10).unwrap();
    assert_eq!(run(model(json!("Sharded"))).plan, Plan::Sharded(sharding));
    for bad in [json!("auto"), json!(""), json!(1), json!(["single"])] {
        assert_eq!(
            error_message(model(bad)),
            "executionModel must be 'single' or 'sharded'."
        );
    }
}

#[test]
fn shard_config_needs_two_positive_integers() {
    let config = |config| sharded(json!({"shardConfig": config}));
    let plan = |total, per| Plan::Sharded(Sharding::new(total, per).unwrap());
    for (given, expected) in [
        (
            json!({"totalUnits": "95", "unitsPerShard": 10.0}),
            plan(95, 10),
        ),
        (json!({"totalUnits": 5, "unitsPerShard": 100}), plan(5, 100)),
        (
            json!({"totalUnits": MAX_SAFE, "unitsPerShard": 1}),
            plan(MAX_SAFE, 1),
        ),
    ] {
        assert_eq!(run(config(given)).plan, expected);
    }
    for missing in [json!(null), json!(5), json!([95, 10]), json!("95/10")] {
        assert_eq!(
            error_message(config(missing)),
            "shardConfig is required for executionModel='sharded'."
        );
    }
    for bad in [
        json!(0),
        json!(-1),
        json!(1.5),
        json!(null),
        json!(MAX_SAFE + 1),
        json!("x"),
    ] {
        assert_eq!(
            error_message(config(json!({"totalUnits": bad, "unitsPerShard": 1}))),
            "shardConfig.totalUnits must be a positive integer."
        );
        assert_eq!(
            error_message(config(json!({"totalUnits": 1, "unitsPerShard": bad}))),
            "shardConfig.unitsPerShard must be a positive integer."
        );
    }
}

#[test]
fn reducers_are_normalised() {
    for (given, expected) in [
        (json!(null), sum(&["hits", "samples"], false)),
        (json!({}), sum(&["hits", "samples"], false)),
        (
            json!({"type": "SUM", "field": "ignored"}),
            sum(&["hits", "samples"], false),
        ),
        (
            json!({"type": "sum", "fields": [" b ", "", "a", "b"]}),
            sum(&["b", "a"], false),
        ),
        (json!({"fields": ["*"]}), sum(&[], true)),
        (json!({"fields": ["a", " * "]}), sum(&["a"], true)),
        (
            json!({"type": "Min"}),
            Reducer::Min(Min {
                field: "value".into(),
            }),
        ),
        (
            json!({"type": "max", "field": " score "}),
            Reducer::Max(Max {
                field: "score".into(),
            }),
        ),
        (
            json!({"type": "Collect", "field": "ignored"}),
            Reducer::Collect(Collect { max_bytes: 1 << 20 }),
        ),
    ] {
        assert_eq!(
            run(sharded(json!({"reducer": given}))).reducer,
            Some(expected)
        );
    }
}

#[test]
fn invalid_reducers_are_rejected() {
    for (reducer, text) in [
        (
            json!({"type": "avg"}),
            "reducer.type must be one of: sum, collect, min, max, mean, count, histogram, top, bottom, first.",
        ),
        (
            json!("sum"),
            "reducer.type must be one of: sum, collect, min, max, mean, count, histogram, top, bottom, first.",
        ),
        (
            json!({"type": 1}),
            "reducer.type must be one of: sum, collect, min, max, mean, count, histogram, top, bottom, first.",
        ),
        (
            json!({"fields": []}),
            "sum reducer requires a non-empty fields array.",
        ),
        (
            json!({"fields": [" "]}),
            "sum reducer requires a non-empty fields array.",
        ),
        (
            json!({"fields": "hits"}),
            "sum reducer requires a non-empty fields array.",
        ),
        (
            json!({"fields": [1]}),
            "sum reducer requires a non-empty fields array.",
        ),
        (
            json!({"fields": vec!["x"; 4097]}),
            "sum reducer takes at most 4096 fields.",
        ),
        (
            json!({"type": "min", "field": ""}),
            "min reducer requires reducer.field.",
        ),
        (
            json!({"type": "max", "field": 5}),
            "max reducer requires reducer.field.",
        ),
    ] {
        assert_eq!(error_message(sharded(json!({"reducer": reducer}))), text);
    }
}

#[test]
fn single_run_ignores_shard_config_and_reducer() {
    let body = script(json!({"shardConfig": "nonsense", "reducer": {"type": "avg"}}));
    assert_eq!(run(body).reducer, None);
}

#[test]
fn seeds_are_64_bit_numbers() {
    for (seed, expected) in [
        (json!(0), 0),
        (json!(MAX_SAFE), MAX_SAFE),
        (json!("18446744073709551615"), u64::MAX),
        (json!("007"), 7),
    ] {
        assert_eq!(run(script(json!({"seed": seed}))).seed, expected);
    }
    for seed in [
        json!(-1),
        json!(1.5),
        json!(MAX_SAFE + 1),
        json!("18446744073709551616"),
        json!(""),
        json!("+5"),
        json!("0x10"),
        json!(true),
    ] {
        assert_eq!(
            error_message(script(json!({"seed": seed}))),
            "seed must be a safe integer >= 0 or a decimal string up to 18446744073709551615."
        );
    }
}

#[test]
fn job_request_accepts_random_mode_and_allow_downgrade() {
    let chosen = run(sharded(
        json!({"random": "System", "allowDowngrade": false}),
    ));
    assert_eq!(
        (chosen.random, chosen.allow_downgrade),
        (RandomMode::System, false)
    );
    assert_eq!(
        error_message(script(json!({"random": "maybe"}))),
        "random must be 'seeded' or 'system'."
    );
    assert_eq!(
        error_message(script(json!({"allowDowngrade": "no"}))),
        "allowDowngrade must be true or false."
    );
}

#[test]
fn scheduling_policy_is_parsed_and_validated() {
    let chosen = run(script(json!({
        "priority": 7, "onShardError": "Skip", "speculation": false,
    })));
    let expected = Policy {
        priority: Priority::new(7).unwrap(),
        on_shard_error: OnShardError::Skip,
        speculation: false,
        max_failures: None,
    };
    assert_eq!(chosen.policy, expected);
    for priority in [json!(0), json!(101), json!(1.5), json!(-1), json!("7")] {
        assert_eq!(
            error_message(script(json!({"priority": priority}))),
            "priority must be an integer from 1 to 100."
        );
    }
    assert_eq!(
        error_message(script(json!({"onShardError": "ignore"}))),
        "onShardError must be 'fold', 'fail' or 'skip'."
    );
    assert_eq!(
        error_message(script(json!({"speculation": 1}))),
        "speculation must be true or false."
    );
}

#[test]
fn unsupported_fields_are_rejected_unless_default() {
    for (name, default, asked) in [
        ("redundancy", json!("none"), json!({"quorum": 2})),
        ("tolerance", json!(0), json!(1e-9)),
    ] {
        run(script(json!({name: default})));
        assert_eq!(
            error_message(script(json!({name: asked}))),
            format!("{name} is not supported by this server.")
        );
    }
}

#[test]
fn spec_round_trips_and_debug_output_hides_code() {
    let specs = [
        parse_add(&json!({"a": -5, "b": 7})).unwrap(),
        parse_run_js(
            &sharded(json!({"args": {"secret": 1}, "reducer": {"fields": ["*", "a"]}})),
            &LIMITS,
            u64::MAX,
        )
        .unwrap(),
    ];
    for spec in specs {
        let stored = postcard::to_vec(&spec).unwrap();
        assert_eq!(postcard::from_bytes::<JobSpec>(&stored).unwrap(), spec);
        let shown = format!("{spec:?}");
        assert!(
            !shown.contains("secret") && !shown.contains("return"),
            "{shown}"
        );
    }
}

const fn capacity(workers: u64, slots: u64) -> Capacity {
    Capacity { workers, slots }
}

#[test]
fn too_few_slots_turn_shards_into_one_run() {
    for (args, downgraded) in [
        (json!({"z": 1, "a": 2}), r#"{"z":1,"a":2,"units":95}"#),
        (json!({"units": 3}), r#"{"units":3}"#),
        (json!([1]), r#"{"units":95}"#),
        (json!(null), r#"{"units":95}"#),
    ] {
        let mut job = run(sharded(json!({"args": args})));
        let is_replaced = args == json!([1]);
        assert!(!job.is_downgraded());
        let note = downgrade(&mut job, capacity(1, 1)).unwrap();
        assert!(note.starts_with("Downgraded"), "{note}");
        let words = r#"its args are {"units":95} instead of what was sent."#;
        assert_eq!(note.ends_with(words), is_replaced, "{note}");
        assert!(job.is_downgraded());
        assert_eq!(job.plan, Plan::Single);
        assert_eq!(job.reducer, None);
        assert_eq!(job.args, downgraded);
    }
}

#[test]
fn no_downgrade_if_unneeded_or_disallowed() {
    for (body, capacity) in [
        (sharded(json!({})), capacity(1, 2)),
        (sharded(json!({"allowDowngrade": false})), capacity(0, 0)),
        (script(json!({})), capacity(0, 0)),
        (script(json!({"allowDowngrade": false})), capacity(0, 0)),
    ] {
        let asked = run(body);
        let mut job = asked.clone();
        assert_eq!(downgrade(&mut job, capacity), None);
        assert_eq!(job, asked);
        assert!(!job.is_downgraded());
    }
}

#[test]
fn advice_names_the_soft_cap() {
    let fan_out = FanOut {
        min_units: 1,
        max_per_worker: 200,
        absolute_max: 1000,
    };
    let advice_for =
        |shards, capacity| advice(Sharding::new(shards, 1).unwrap(), capacity, fan_out);
    assert_eq!(advice_for(400, capacity(0, 0)), None);
    assert!(
        advice_for(401, capacity(0, 0))
            .unwrap()
            .contains("soft cap of 400")
    );
    assert_eq!(advice_for(800, capacity(1, 4)), None);
    assert!(
        advice_for(801, capacity(4, 1))
            .unwrap()
            .contains("soft cap of 800")
    );
    assert!(
        advice_for(1001, capacity(9, 9))
            .unwrap()
            .contains("soft cap of 1000")
    );

    let coarse = FanOut {
        min_units: 50,
        ..fan_out
    };
    let note = advice(Sharding::new(95, 10).unwrap(), capacity(1, 2), coarse);
    assert_eq!(
        note.as_deref(),
        Some("unitsPerShard is 10, at least 50 is advised.")
    );
}

proptest::proptest! {
    #[test]
    fn any_json_is_a_job_or_an_error(text in r#"[\[\]{}":,0-9eE.\-a-z ]{0,80}"#) {
        if let Ok(value) = serde_json::from_str::<Value>(&text) {
            let fields = ["args", "timeoutMs", "executionModel", "shardConfig", "reducer", "seed"];
            for field in fields {
                let _ = parse_run_js(&sharded(json!({field: value})), &LIMITS, 0);
            }
            let _ = parse_add(&json!({"a": value, "b": 1}));
        }
    }
}
