//! Typical scripts: console output, results and error messages.

use anyhow::{Context, Result};
use serde_json::{Value, json};
use testkit::BrowserKind;

use crate::cluster::{Cluster, JOB_LIMIT, sharded, single};
use crate::command_line::cluster;

/// Code, its expected return value as JSON, and substrings expected in its logs, notes or error. An empty list means
/// that there must be no note and no error.
type Case = (&'static str, &'static str, &'static [&'static str]);

const CONSOLE: &[Case] = &[
    (
        "console.log(NaN, undefined, Infinity, -0, 0, null, true, 'half way', {n: 1}, [[1], 'a'])",
        "null",
        &[r#"[log] NaN undefined Infinity -0 0 null true half way {"n":1} [[1],"a"]"#],
    ),
    (
        "console.warn({a: 1n, u: undefined, f() {}, s: Symbol('x')}, /x/g, Promise.resolve(1))",
        "null",
        &[r#"[warn] {"a":1n,"u":undefined,"f":[function f],"s":Symbol(x)} /x/g Promise {}"#],
    ),
    (
        "console.log(new Map([['a', {x: 1}]]), new Set([1, 'b']), new Float64Array([1.5, 2]), new Date(0))",
        "null",
        &[
            r#"[log] Map {"a" => {"x":1}} Set {1,"b"} Float64Array [1.5,2] "1970-01-01T00:00:00.000Z""#,
        ],
    ),
    (
        "const a = {x: 1}; a.self = a; console.log(a, {get y() { throw 1 }, z: 2})",
        "null",
        &[r#"[log] {"x":1,"self":[circular]} {"y":(unprintable),"z":2}"#],
    ),
    (
        "\nconsole.error(new TypeError('boom'))",
        "null",
        &["[error] TypeError: boom (job.js:2:"],
    ),
    (
        "console.log('%d of %s, 100%%', 3, 'ten', 4); console.log('5%', 6)",
        "null",
        &["[log] 3 of ten, 100% 4", "[log] 5% 6"],
    ),
    (
        "for (const i of [1, 2]) console.count('round'); console.countReset(); console.count(); \
         console.time(); console.timeLog(undefined, 'half'); console.timeEnd(); console.timeEnd()",
        "null",
        &[
            "[log] round: 1",
            "[log] round: 2",
            "[log] default: 1",
            " ms half",
            " ms",
        ],
    ),
    (
        "async function f() { throw new Error('db down') } f(); return 7",
        "7",
        &["[error] Uncaught (in promise) Error: db down (job.js:1:"],
    ),
];

const RESULTS: &[Case] = &[
    (
        "return {hits: 1, a: [0.5, 'x', null, {}], u: undefined}",
        r#"{"hits":1,"a":[0.5,"x",null,{}]}"#,
        &[],
    ),
    (
        "return new Map([['a', 1]])",
        r#"{"a":1}"#,
        &["Changed in the result: Map to an object"],
    ),
    (
        "return [new Set([3, 1]), new Uint8Array(2), new Date(0), new Error('x')]",
        r#"[[1,3],[0,0],"1970-01-01T00:00:00.000Z","Error: x"]"#,
        &["Set to a sorted list, Uint8Array to a list, Date to a text, Error to a text"],
    ),
    (
        "return {a: [NaN, 1e400, -0], b: new Date(NaN)}",
        r#"{"a":[null,null,0],"b":null}"#,
        &["Changed in the result: NaN to null, Infinity to null, -0 to 0, Date to null"],
    ),
    (
        "return {a: 1, b: {c: 3n}}",
        r#"{"nonSerializable":true,"type":"object","preview":"{\"a\":1,\"b\":{\"c\":3n}}"}"#,
        &["result.b.c is of type bigint, which cannot be sent"],
    ),
    (
        "return {a: 1, f() {}}",
        r#"{"a":1}"#,
        &["result.f is of type function, which cannot be sent"],
    ),
    (
        r#"return ["Hi 😀".slice(0, 4), "\\ud83d 😀"]"#,
        r#"["Hi �","\\ud83d 😀"]"#,
        &[],
    ),
];

const MISTAKES: &[Case] = &[
    ("(args) => args.n", "785", &[]),
    (
        "// with a comment\nasync (args, console) => { console.log('hi'); return args.n }",
        "785",
        &["[log] hi"],
    ),
    ("function main(args) { return args.n }", "785", &[]),
    ("(async () => 42)()", "42", &[]),
    ("6 * 7", "42", &[]),
    (
        "export default function (args) { return args.n }",
        "785",
        &[],
    ),
    ("#!/usr/bin/env node\nreturn 1", "1", &[]),
    (
        "async function f() { return 5 }\nreturn {x: f()}",
        r#"{"x":{}}"#,
        &["result.x is of type Promise, which cannot be sent; an await is missing"],
    ),
    (
        "async function f() { return 5 }\nconst x = f(); return x + 1",
        r#""[object Promise]1""#,
        &["an await is missing"],
    ),
    (
        "const k = 2;\nfunction main(args) { return k }",
        "null",
        &["main is defined, but never called: end with `return main(args)`."],
    ),
    ("const x = 5 * 5;", "null", &["Nothing was returned"]),
    ("return\n  5", "null", &["Nothing was returned"]),
    ("args.seen = true", "null", &[]),
    (
        "const a = 1;\nconst b = [2;",
        "null",
        &["SyntaxError", "(line 2, column 13)"],
    ),
    (
        "let a;\nif (a) {\n  a()\n",
        "null",
        &["SyntaxError: Unexpected end of the code (line 3, column 6)"],
    ),
    (
        "let a;\n}\nlet b;",
        "null",
        &["SyntaxError: Unexpected } (line 2, column 1)"],
    ),
    (
        "let a;\nreturn “hello”",
        "null",
        &["(line 2, column 8)", "Line 2 has the character “ (U+201C)"],
    ),
    (
        "const args = 5",
        "null",
        &["SyntaxError", "args", "(line 1, column 7)"],
    ),
    ("throw {code: 5, message: 'obj'}", "null", &["obj"]),
    ("throw {code: 5}", "null", &[r#"{"code":5}"#]),
    (
        "throw new Error('outer', {cause: new TypeError('inner')})",
        "null",
        &["outer (caused by TypeError: inner)"],
    ),
    (
        "module.exports = () => 1",
        "null",
        &["A script is the body of a function"],
    ),
    (
        "return __BRAIN__.units",
        "null",
        &["__BRAIN__ exists only in shards"],
    ),
    (
        "return globalThis.__BRAIN__.units",
        "null",
        &["__BRAIN__ exists only in shards"],
    ),
];

#[tokio::test(flavor = "multi_thread")]
async fn scripts_give_expected_values_logs_and_errors_in_chromium() -> Result<()> {
    scripts(BrowserKind::Chromium).await
}

async fn scripts(kind: BrowserKind) -> Result<()> {
    let net = Cluster::start_in(kind, |setup| setup).await?;
    let _tab = net.join().await?;
    for (code, value, expected) in [CONSOLE, RESULTS, MISTAKES].concat() {
        let mut body = single(code);
        body["args"] = json!({"n": 785});
        let job = net.api().run_js(&body)?;
        let run = net.api().ended(&job, JOB_LIMIT).await?["result"].clone();
        let value: Value = serde_json::from_str(value)?;
        assert_eq!(run["returnValue"], value, "{code}: {run:#}");
        let texts = |name: &str| run[name].as_array().cloned().unwrap_or_default();
        let mut message = texts("notes");
        let is_quiet = message.is_empty() && run["error"].is_null();
        assert!(is_quiet || !expected.is_empty(), "{code}: {run:#}");
        message.extend(texts("logs"));
        message.push(run["error"]["message"].clone());
        let message: Vec<&str> = message.iter().filter_map(Value::as_str).collect();
        let message = message.join("\n");
        for words in expected {
            assert!(
                message.contains(words),
                "{code}: {words} is not in\n{message}"
            );
        }
    }
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_shards_that_were_batched_as_fast_ones_are_assigned_again() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let code = "const { shardId, attempt } = __BRAIN__, isSlow = shardId >= 3000 && shardId < 3012;
        for (const end = Date.now() + 250; isSlow && Date.now() < end; );
        return { hits: isSlow && attempt > 1 ? 1 : 0, samples: shardId }";
    let job = net.api().run_js(&sharded(code, 6_000, 1))?;
    let result = net.api().result(&job, JOB_LIMIT).await?;
    assert_eq!(result["aggregate"]["samples"], 5_999 * 3_000);
    let reassigned = result["aggregate"]["hits"].as_u64();
    assert!(matches!(reassigned, Some(1..=12)), "{result}");
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn shard_errors_are_reported_on_the_job() -> Result<()> {
    let net = Cluster::start().await?;
    let mut early = sharded("return args.map(String)", 4, 1);
    early["args"] = json!([1, 2]);
    early["allowDowngrade"] = json!(true);
    let early = net.api().run_js(&early)?;
    let _tabs = net.join_two().await?;
    let early = net.api().ended(&early, JOB_LIMIT).await?;
    let notes = early["result"]["notes"].to_string();
    assert!(notes.contains("ran as a whole"), "{early:#}");

    let mut least = sharded(
        "let value = Infinity;\nif (__BRAIN__.shardId > 1) value = __BRAIN__.shardId;\nreturn { value }",
        4,
        1,
    );
    least["reducer"] = json!({"type": "min"});
    let least = net.api().run_js(&least)?;
    let least = net.api().result(&least, JOB_LIMIT).await?;
    assert_eq!(least["aggregate"], json!({"value": 2}));

    for (code, words) in [
        (
            "const a = 1;\nreturn ]",
            "SyntaxError in line 2, column 8: ",
        ),
        (
            "return {hits: 1}",
            r#"sum reducer field 'samples' must be numeric. Shard "#,
        ),
        (
            "return {hits: 1, samples: 0 / 0}",
            "Changed in the result: NaN to null",
        ),
    ] {
        let job = net.api().run_js(&sharded(code, 9, 1))?;
        let ended = net.api().ended(&job, JOB_LIMIT).await?;
        assert_eq!(ended["status"], "failed", "{ended}");
        let error = ended["error"].as_str().context("an error")?;
        assert!(error.contains(words), "{error}");
    }
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn cli_notes_truncation_dropped_logs_and_failed_shards() -> Result<()> {
    let net = Cluster::start().await?;
    let _tabs = net.join_two().await?;
    let run =
        async |arguments: &[&str]| cluster(&net.server, &[&["run-js"], arguments].concat()).await;

    let whole = run(&["--code", "return 'x'.repeat(900000)"]).await?;
    assert_eq!((whole.stderr.as_str(), whole.code), ("", Some(0)));
    assert!(whole.stdout.len() > 900_000, "{}", whole.stdout.len());

    let large = run(&["--code", "return 'x'.repeat(1e6)"]).await?;
    assert_eq!(large.code, Some(0), "the exit code stays 0");
    let message = "Note: The return value was too large: it has 1000002 bytes, and ";
    assert!(large.stderr.starts_with(message), "{}", large.stderr);
    let job = large
        .stdout
        .lines()
        .find_map(|line| line.strip_prefix("Job queued: "));
    let again = cluster(&net.server, &["results", job.context("an id")?]).await?;
    assert_eq!(again.code, Some(3), "{} {}", again.stdout, again.stderr);
    assert_eq!(again.stdout, "");

    let flood = run(&["--code", "for (let i = 0; i < 300; i++) console.log(i)"]).await?;
    let message = "Note: 140 earlier lines of output were dropped; the last 160 are kept\n";
    assert_eq!(flood.stderr, message);

    let thrown = run(&["--code", "const a = {};\nreturn a.b.c"]).await?;
    let message = "Note: it was thrown in line 2, column 12\n";
    assert_eq!((thrown.stderr.as_str(), thrown.code), (message, Some(0)));

    let shards = "if (__BRAIN__.shardId == 7) throw new Error('bad'); return 1";
    let cut = [
        "--execution-model",
        "sharded",
        "--total-units",
        "1e1",
        "--units-per-shard",
        "1",
    ];
    let some = [&["--code", shards, "--reducer", "collect"], &cut[..]].concat();
    let gap = "Note: the results leave out shard 7, which failed\n";
    for (more, first) in [(&[][..], ""), (&["--on-shard-error", "skip"], gap)] {
        let failed = run(&[&some[..], more].concat()).await?;
        let message = format!("{first}Note: 1 of 10 shards failed; shard 7 for example: ");
        assert!(failed.stderr.starts_with(&message), "{}", failed.stderr);
        assert!(failed.stderr.contains("bad"), "{}", failed.stderr);
    }

    let json = run(&["--json", "--code", "throw new Error('no')"]).await?;
    assert_eq!(
        (json.stderr.as_str(), json.code),
        ("The script failed: no\n", Some(3))
    );
    let state: Value = serde_json::from_str(&json.stdout)?;
    assert_eq!(state["result"]["ok"], false);
    net.close().await
}

mod firefox {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn scripts_run() -> Result<()> {
        scripts(BrowserKind::Firefox).await
    }
}
