//! Golden bytes of every record version. A line of `golden.txt` is never changed once it has been released.

use serde_json::{Value, json};
use shared::ids::{DatasetId, Digest32};
use shared::job::{
    Access, CheckRule, Data, JobFile, KnownResult, OnShardError, Operands, Policy, Priority,
    Program, Redundancy, RunJs,
};
use shared::language::Language;
use shared::plan::{Plan, RandomMode, Sharding};
use shared::reduce::Reducer;
use shared::wire::{ErrorText, ResultDetails, ResultStatus};

use super::*;

/// Checks that all lines `NAME HEX` decode to `value`, and that the last one is its current encoding.
fn assert_golden<T: PartialEq + std::fmt::Debug>(
    name: &str,
    value: &T,
    encode: fn(&T) -> Vec<u8>,
    decode: fn(&[u8]) -> Result<T, Corrupt>,
) {
    let lines = include_str!("golden.txt").lines();
    let lines = lines.filter_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    let lines: Vec<_> = lines.collect();
    for hex in &lines {
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        let bytes: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
        assert_eq!(decode(&bytes).unwrap(), *value, "{name} {hex}");
    }
    let current: String = encode(value).iter().map(|it| format!("{it:02x}")).collect();
    assert_eq!(lines.last(), Some(&current.as_str()), "{name}");
}

fn script() -> RunJs {
    RunJs {
        code: "return 1".into(),
        args: "{}".into(),
        timeout_ms: 5,
        plan: Plan::Single,
        reducer: None,
        seed: 7,
        random: RandomMode::Seeded,
        allow_downgrade: true,
        policy: Policy::default(),
        access: Access::default(),
        purpose: None,
    }
}

fn program() -> Program {
    Program {
        session: None,
        time_zone: None,
        locale: None,
        memory_mb: None,
        features: Default::default(),
        inline_items: None,
        run: script(),
        language: Language::Python,
        data: None,
        files: [].into(),
        name: "a.py".into(),
        redundancy: Redundancy::default(),
        known: Vec::new(),
    }
}

fn returned(value: &str) -> ShardResult {
    ShardResult {
        status: ResultStatus::Returned,
        duration_us: 1_000,
        value: Some(value.into()),
        details: None,
    }
}

fn reducer(request: &Value) -> Reducer {
    Reducer::read(Some(request), 300).unwrap()
}

#[test]
fn specs_of_every_version_decode() {
    let check = |name: &str, spec| assert_golden(name, &spec, encode_spec, decode_spec);
    check("add", JobSpec::Add(Operands { a: 2, b: -1 }));
    check("script", JobSpec::RunJs(script().into()));
    check("program", JobSpec::Program(program().into()));
    let file = JobFile {
        hash: Digest32::from_bytes([2; 32]),
        bytes: 300,
    };
    for (name, language, random, on_shard_error, rule) in [
        (
            "quorum",
            Language::Wasm,
            RandomMode::System,
            OnShardError::Fail,
            CheckRule::Quorum(3),
        ),
        (
            "adaptive",
            Language::Javascript,
            RandomMode::Deterministic,
            OnShardError::Skip,
            CheckRule::Adaptive(300),
        ),
        (
            "unchecked",
            Language::Python,
            RandomMode::Seeded,
            OnShardError::Record,
            CheckRule::None,
        ),
    ] {
        let program = Program {
            run: RunJs {
                plan: Plan::Sharded(Sharding::new(1_000, 3).unwrap()),
                seed: u64::MAX,
                random,
                allow_downgrade: false,
                policy: Policy {
                    priority: Priority::new(100).unwrap(),
                    on_shard_error,
                    speculation: false,
                    max_failures: None,
                },
                ..script()
            },
            language,
            data: Some(Data {
                dataset: DatasetId::from_bytes([1; 16]),
                items: 4,
                bytes: 5,
            }),
            files: [("f".to_owned(), file)].into(),
            redundancy: Redundancy { rule, digits: 9 },
            known: vec![KnownResult {
                shard: 6,
                digest: [3; 16],
            }],
            ..program()
        };
        check(name, JobSpec::Program(program.into()));
    }
}

#[test]
fn specs_with_groups_and_seeds_by_item_decode() {
    let check = |name: &str, run: RunJs| {
        assert_golden(name, &JobSpec::RunJs(run.into()), encode_spec, decode_spec);
    };
    let lab = Some("lab".parse().unwrap());
    let access = Access {
        group: lab.clone(),
        verify_on: lab,
        is_private: true,
    };
    check("group", RunJs { access, ..script() });
    for (name, random) in [
        ("seeded-by-item", RandomMode::SeededByItem),
        ("deterministic-by-item", RandomMode::DeterministicByItem),
    ] {
        check(name, RunJs { random, ..script() });
    }
}

#[test]
fn results_of_every_version_decode() {
    let check = |name: &str, result| assert_golden(name, &result, encode_result, decode_result);
    check("returned", returned("42"));
    check(
        "timed-out",
        ShardResult::failed(ResultStatus::TimedOut, 1, "no".into()),
    );
    check(
        "broken",
        ShardResult::failed(ResultStatus::ExecutorFailed, 1, "no".into()),
    );
    let details = ResultDetails {
        return_type: Some("bigint".into()),
        error: Some(ErrorText {
            message: "no".into(),
            stack: Some("at f".into()),
        }),
        notes: vec!["cut".into()],
        logs: vec!["[log] ü".into()],
        dropped_logs: 2,
        attempts: 300,
        ..ResultDetails::default()
    };
    let threw = ShardResult {
        status: ResultStatus::Threw,
        details: Some(details.into()),
        ..returned("1")
    };
    check("threw", threw);
}

#[test]
fn reducers_and_their_states_of_every_version_decode() {
    assert_golden(
        "initial-state",
        &ReducerState::default(),
        encode_state,
        decode_state,
    );
    let requests = [
        json!({"type": "sum", "fields": ["x", "*"]}),
        json!({"type": "min", "field": "x"}),
        json!({"type": "max", "field": "x"}),
        json!({"type": "collect"}),
        json!({"type": "mean", "fields": ["x", "*"]}),
        json!({"type": "count"}),
        json!({"type": "histogram", "field": "x", "from": 0, "to": 2, "bins": 2}),
        json!({"type": "top", "field": "x", "count": 2}),
        json!({"type": "bottom", "field": "x"}),
        json!({"type": "first"}),
    ];
    assert_eq!(requests.len(), shared::reduce::names().len());
    for reducer in requests.iter().map(reducer) {
        let mut state = reducer.initial();
        for value in [r#"{"x":1,"y":-3}"#, r#"{"x":0.1}"#] {
            reducer.fold(&mut state, 0, &returned(value)).unwrap();
        }
        let name = reducer.name();
        assert_golden(&format!("{name}-state"), &state, encode_state, decode_state);
        let run = RunJs {
            reducer: Some(reducer),
            ..script()
        };
        assert_golden(name, &JobSpec::RunJs(run.into()), encode_spec, decode_spec);
    }
}

#[test]
fn large_values_survive_a_round_trip() {
    let text = "ü".repeat(500_000);
    let result = returned(&text);
    assert_eq!(decode_result(&encode_result(&result)).unwrap(), result);
    let run = RunJs {
        code: text.into(),
        ..script()
    };
    let spec = JobSpec::RunJs(run.into());
    assert_eq!(decode_spec(&encode_spec(&spec)).unwrap(), spec);

    // A long field name, and an integer sum beyond 64 bits.
    let sum = reducer(&json!({"type": "sum", "fields": ["*"]}));
    let value = format!(r#"{{"{}":-9007199254740991}}"#, "n".repeat(5_000));
    let mut state = sum.initial();
    sum.fold(&mut state, 0, &returned(&value)).unwrap();
    for _ in 0..20 {
        let copy = state.clone();
        sum.merge(&mut state, &copy).unwrap();
    }
    assert_eq!(decode_state(&encode_state(&state)).unwrap(), state);
}

#[test]
fn a_result_costs_eleven_bytes_more_than_its_value() {
    assert_eq!(encode_result(&returned("42")).len(), 2 + 11);
}

#[test]
fn unknown_fields_are_ignored_and_unknown_versions_are_rejected() {
    let later = to_cbor(
        vec![VERSION, 0],
        &json!({"t": 1000, "later": [1], "v": "42"}),
    );
    assert_eq!(decode_result(&later).unwrap(), returned("42"));
    for bytes in [&[][..], &[VERSION], &[VERSION + 1, 0, 0xa0]] {
        assert!(decode_result(bytes).is_err());
        assert!(decode_spec(bytes).is_err());
        assert!(decode_state(bytes).is_err());
    }
}
