use serde_json::json;

use super::*;

const LIMITS: JobLimits = JobLimits {
    max_code_bytes: 1000,
    max_args_bytes: 1000,
    default_timeout_ms: 0,
    max_collect_bytes: 1 << 20,
};
const HASH: &str = "2c26b46b68ffc68ff99b453c1d30413413422d706483bfa0f98a5e886266e7ae";

fn read(body: Value) -> Result<ProgramRequest, String> {
    ProgramRequest::read(&body, &LIMITS).map_err(|error| error.to_string())
}

#[test]
fn redundancy_options_are_parsed_and_validated() {
    let rule = |more: Value| {
        let mut body = json!({"code": "return 1", "units": 3});
        body.as_object_mut()
            .unwrap()
            .extend(more.as_object().unwrap().clone());
        read(body).map(|request| request.redundancy)
    };
    let checked = |rule, digits| Ok(Redundancy { rule, digits });
    assert_eq!(rule(json!({})), checked(CheckRule::None, 0));
    assert_eq!(
        rule(json!({"redundancy": "quorum", "tolerance": 1e-9})),
        checked(CheckRule::Quorum(2), 9)
    );
    assert_eq!(
        rule(json!({"redundancy": "adaptive", "checkRate": 0.05})),
        checked(CheckRule::Adaptive(500), 0)
    );
    for (invalid, about) in [
        (json!({"redundancy": "twice"}), "redundancy must"),
        (json!({"redundancy": "quorum", "quorum": 6}), "quorum must"),
        (json!({"quorum": 2}), "quorum must"),
        (
            json!({"redundancy": "adaptive", "checkRate": 2}),
            "checkRate must",
        ),
        (
            json!({"redundancy": "quorum", "tolerance": 1}),
            "tolerance must",
        ),
        (
            json!({"redundancy": "quorum", "random": "system"}),
            "random must",
        ),
    ] {
        let message = rule(invalid).unwrap_err();
        assert!(message.contains(about), "{message}");
    }
}

#[test]
fn known_results_must_name_distinct_existing_shards() {
    let body = |known: Value| json!({"code": "return 1", "units": 3, "unitsPerShard": 1, "knownResults": known});
    let build = |known: Value| {
        let request = read(body(known))?;
        let program = request.into_program(Found::default(), &LIMITS, 7);
        program.map_err(|error| error.to_string())
    };
    let row = json!({"index": 2, "value": {"n": 1}});
    let known = build(json!([row, {"index": 0, "value": null}]))
        .unwrap()
        .known;
    let shards: Vec<u64> = known.iter().map(|it| it.shard).collect();
    assert_eq!(shards, [2, 0]);
    for (invalid, words) in [
        (json!({"index": 0}), "knownResults must be"),
        (json!([{"index": 0}]), "knownResults must be"),
        (json!([{"value": 0}]), "knownResults must be"),
        (json!([row, row]), "knownResults must be"),
        (
            json!([{"index": 3, "value": 0}]),
            "knownResults has index 3, but the job has 3 items",
        ),
    ] {
        let message = build(invalid).unwrap_err();
        assert!(message.starts_with(words), "{message}");
    }
}

#[test]
fn dataset_job_has_shard_per_item_and_records_errors() {
    let dataset = "000102030405060708090a0b0c0d0e0f";
    let body = json!({"code": "return item", "items": dataset, "files": {"m/a.json": HASH}, "name": "a\nb"});
    let request = read(body).unwrap();
    let found = Found {
        data: Some((3, 60)),
        files: request.hashes().into_iter().map(|hash| (hash, 5)).collect(),
        ..Found::default()
    };
    let program = request.into_program(found, &LIMITS, 7).unwrap();
    assert_eq!(
        program.run.plan,
        Plan::Sharded(Sharding::new(3, 1).unwrap())
    );
    assert!(program.run.keeps_rows());
    assert_eq!(program.run.policy.on_shard_error, OnShardError::Record);
    assert_eq!(program.name, "ab");
    let list = program.file_list(None).unwrap();
    assert_eq!(list, format!("{HASH} 5 m/a.json\n").as_str());
    let files: Vec<_> = shared::job::read_file_list(&list).collect();
    assert_eq!(files, [("m/a.json", program.files["m/a.json"])]);
}

#[test]
fn units_default_to_about_1000_shards() {
    let request = read(json!({"code": "return 1", "units": 1_000_001})).unwrap();
    let run = request
        .into_program(Found::default(), &LIMITS, 7)
        .unwrap()
        .run;
    assert_eq!(run.plan.total_shards(), 1000);
    let single = read(json!({"code": "return 1", "deterministic": true})).unwrap();
    let run = single
        .into_program(Found::default(), &LIMITS, 7)
        .unwrap()
        .run;
    assert_eq!(
        (run.plan, run.random),
        (Plan::Single, RandomMode::Deterministic)
    );
}

#[test]
fn file_list_has_runtime_before_wasm_program() {
    let request = read(json!({"program": HASH, "language": "wasm"})).unwrap();
    let program = request.into_program(Found::default(), &LIMITS, 7).unwrap();
    let runtime = JobFile {
        hash: Digest32::of(b"runtime"),
        bytes: 9,
    };
    let list = program.file_list(Some(runtime)).unwrap();
    let names = shared::job::read_file_list(&list).map(|(name, file)| (name, file.hash));
    let names: Vec<_> = names.collect();
    assert_eq!(
        names,
        [
            (":runtime", runtime.hash),
            (":program", HASH.parse().unwrap())
        ]
    );
}

#[test]
fn invalid_requests_get_specific_messages() {
    for (body, words) in [
        (
            json!({"code": "1", "unitPerShard": 1}),
            "There is no field 'unitPerShard'; did you mean 'unitsPerShard'?",
        ),
        (json!({"code": "1", "xyz": 1}), "There is no field 'xyz'."),
        (json!({}), "Give the program"),
        (json!({"code": "1", "program": HASH}), "Give the program"),
        (json!({"program": "abc"}), "program must be the SHA-256"),
        (json!({"code": "1", "language": "perl"}), "language must be"),
        (
            json!({"code": "1", "language": "wasm"}),
            "A compiled program is",
        ),
        (
            json!({"code": "1", "files": {"../a": HASH}}),
            "'../a' is not a valid file name",
        ),
        (
            json!({"code": "1", "files": {"a": 1}}),
            "files['a'] must be",
        ),
        (json!({"code": "1", "items": "x"}), "items must be"),
        (json!({"code": "1", "units": 0}), "units must be"),
        (json!({"code": "1", "unitsPerShard": 2}), "units must be"),
        (
            json!({"code": "1", "units": 2, "executionModel": "sharded",
            "shardConfig": {"totalUnits": 2, "unitsPerShard": 1}}),
            "Give only one of",
        ),
        (
            json!({"code": "1", "name": "x".repeat(121)}),
            "name must be",
        ),
        (
            json!({"code": "1", "random": "system", "deterministic": true}),
            "deterministic must be",
        ),
        (
            json!({"code": "1", "random": "deterministic"}),
            "random must be",
        ),
        (
            json!({"code": "1", "onShardError": "ignore"}),
            "onShardError must be 'record'",
        ),
    ] {
        let error = read(body.clone()).unwrap_err();
        assert!(error.starts_with(words), "{body}: {error}");
    }
}

#[test]
fn seed_by_item_and_reuse_need_a_dataset() {
    let id = "5f0c2a9e-1d3b-4c7a-9e21-0b1e5f0c2a9e";
    let with = |more: Value| {
        let mut body = json!({"code": "return 1", "items": id.replace('-', "")});
        let fields = body.as_object_mut().unwrap();
        fields.extend(more.as_object().unwrap().clone());
        read(body)
    };
    let reuse = json!({"job": id, "ranges": HASH});
    let request = with(json!({"seedByItem": true, "deterministic": true, "reuse": reuse})).unwrap();
    assert_eq!(request.parsed.random, Some(RandomMode::DeterministicByItem));
    assert!(request.hashes().contains(&HASH.parse().unwrap()));
    for (invalid, about) in [
        (
            json!({"seedByItem": true, "items": null}),
            "seedByItem must",
        ),
        (
            json!({"seedByItem": true, "random": "system"}),
            "seedByItem must",
        ),
        (json!({"random": "seededbyitem"}), "random must"),
        (json!({"reuse": reuse, "items": null}), "reuse must"),
        (
            json!({"reuse": reuse, "reducer": {"type": "count"}}),
            "reuse must",
        ),
        (json!({"timeZone": "UTC\nx"}), "timeZone must"),
        (json!({"locale": "de\nmath libm"}), "locale must"),
        (json!({"locale": "de_DE.UTF-8"}), "locale must"),
        (json!({"locale": "german"}), "locale must"),
        (json!({"reuse": {"job": id}}), "reuse must"),
    ] {
        let error = with(invalid).unwrap_err();
        assert!(error.starts_with(about), "{error}");
    }
}
