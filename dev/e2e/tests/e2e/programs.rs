//! Programs in real tabs: access to their data, results and errors.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use http_api::ItemError;
use shared::ids::Digest32;
use shared::plan::{Plan, Sharding};
use shared::wire::{RejectionReason, ShardResult, ToServer};
use tempfile::TempDir;
use testkit::{Browser, BrowserKind, WorkerTab};

use crate::cluster;
use crate::hostile_server::{HostileServer, Script, Tab};

/// Code, items, and a substring of each item's expected outcome.
type Case = (
    &'static str,
    &'static [&'static str],
    &'static [&'static str],
);

const CASES: &[Case] = &[
    (
        "return [item, index, args.n]",
        &[r#"{"a":"\u00e4\ud83d\ude00"}"#, "null", r#""x""#],
        &[r#"[{"a":"ä😀"},0,7]"#, "[null,1,7]", r#"["x",2,7]"#],
    ),
    (
        "const item = 5; let index = 1; return item + index + __BRAIN__.shardId",
        &["1", "2"],
        &["6", "7"],
    ),
    (
        "item.seen = (item.seen ?? 0) + 1; return item.seen",
        &["{}", "{}"],
        &["1", "1"],
    ),
    (
        "const factor = 3;\nexport default async (item, job) => item * factor + job.index",
        &["1", "2"],
        &["3", "7"],
    ),
    (
        "// export default 1\nconst text = `\nexport default 2`;\nfunction score(item, { args }) {\n  \
         return item + args.n + text }\nexport { score as default }",
        &["1"],
        &[r#""8\nexport default 2""#],
    ),
    (
        "export const rate = 2;\nexport default function (item) { return item.a.b * rate }\n[1].map(String)",
        &[r#"{"a":{"b":4}}"#, r#"{"a":null}"#],
        &["8", "TypeError 2:"],
    ),
    (
        "const a = 1;\nimport { b } from 'c';\nexport default () => b",
        &["1"],
        &["SyntaxError 2:1"],
    ),
    ("const a = 1;\nreturn )", &["1"], &["SyntaxError 2:8"]),
    (
        "return { nan: NaN, date: new Date(0), bytes: new Uint8Array([1, 250]), blob: new Blob(['hey']), \
         map: new Map([['a', new Set([10, 9])]]), given: item.given }",
        &[r#"{"given":{"$bytes":"AQID"}}"#],
        &[concat!(
            r#"{"nan":null,"date":"1970-01-01T00:00:00.000Z","bytes":{"$bytes":"Afo="},"#,
            r#""blob":{"$bytes":"aGV5"},"map":{"a":[9,10]},"given":{"$bytes":"AQID"}}"#
        )],
    ),
    (
        "return [1 / 0, { low: -1 / 0 }, Float32Array.of(1e50), 'Infinity']",
        &["1"],
        &[r#"[1e999,{"low":-1e999},[1e999],"Infinity"]"#],
    ),
    (
        "function add(item, n) { return item + n }",
        &["1"],
        &["its parameter n would not get the argument n"],
    ),
    (
        "(a, b) => a + b",
        &["1"],
        &["its second parameter is the job"],
    ),
    (
        "return item === 1 ? { rows: [1, Promise.resolve(2)] } : 'x'.repeat(1e6)",
        &["1", "2"],
        &[
            "TypeError: result.rows.1 is of type Promise, which cannot be sent",
            "ResultTooLarge: it has 1000002 bytes, and 58342 are allowed",
        ],
    ),
];

#[tokio::test(flavor = "multi_thread")]
async fn programs_receive_items_and_return_results_in_chromium() -> Result<()> {
    programs(BrowserKind::Chromium).await
}

async fn programs(kind: BrowserKind) -> Result<()> {
    let data = TempDir::new()?;
    let pages = cluster::setup(&data)?.start()?;
    let mut server = HostileServer::start(pages.base()).await?;
    let browser = Browser::launch(kind).await?;
    let worker = WorkerTab::open(&browser, &server.invite_url()).await?;
    worker.page().click("#start").await?;
    let mut tab = server.accept().await?;
    for (code, items, expected) in CASES {
        let outcomes = outcomes(&mut tab, code, items, "").await?;
        for (outcome, expected) in outcomes.iter().zip(*expected) {
            assert!(outcome.contains(expected), "{code}\n{outcome}");
        }
        assert_eq!(outcomes.len(), expected.len(), "{code}");
    }
    files(&mut tab).await?;
    compilations(&mut tab).await?;
    imports(&mut tab).await?;
    browser.close().await
}

/// Checks job files and per-item files, and that content with the wrong hash is rejected.
async fn files(tab: &mut Tab<'_>) -> Result<()> {
    let model = tab.store(br#"{"rate":3}"#);
    let text = tab.store("\u{e4}".as_bytes());
    let large = tab.store(&vec![7; 3_000_000]);
    let list = format!("{model} 10 models/model.json\n{large} 3000000 large\n");
    let code = "const { rate } = files['models/model.json'].json();\nexport default (item, { files }) => \
                [rate, files.large.bytes().length, files.large.bytes()[2999999], item.picture.text()]";
    let item = |hash: &Digest32| format!(r#"{{"picture":{{"$file":"{hash}"}}}}"#);
    let items = [item(&text), item(&model)];
    let items: Vec<&str> = items.iter().map(String::as_str).collect();
    let outcomes = outcomes(tab, code, &items, &list).await?;
    assert_eq!(
        outcomes,
        [r#"[3,3000000,7,"ä"]"#, r#"[3,3000000,7,"{\"rate\":3}"]"#]
    );

    let missing = item(&Digest32::of(b"a file that nobody has"));
    start(tab, "return item", &[&missing], "").await?;
    let ToServer::Rejected(refused) = tab.next().await? else {
        bail!("a refusal was expected");
    };
    assert_eq!(refused[0].reason, RejectionReason::ContentUnavailable);
    Ok(())
}

/// Checks that each long shard of a body runs on a compilation of its own, with its lines where they were.
async fn compilations(tab: &mut Tab<'_>) -> Result<()> {
    // A tagged template gives the same object for as long as its code is not compiled again.
    let code = "const seen = (globalThis.compilations ??= new Set()), template = ((it) => it)``;\n\
                const wasSeen = seen.has(template); seen.add(template);\n\
                for (const end = performance.now() + 120; performance.now() < end;);\n\
                if (item === 7) throw new RangeError('seen: ' + wasSeen);\n\
                return [wasSeen, seen.size];";
    let items = ["0", "1", "2", "3", "4", "5", "6", "7"];
    let mut outcomes = outcomes(tab, code, &items, "").await?;
    let error = outcomes.pop().unwrap_or_default();
    assert!(error.starts_with("RangeError 4:"), "{error}");
    assert!(error.ends_with("seen: false"), "{error}");
    assert!(
        outcomes.iter().all(|it| it.starts_with("[false,")),
        "{outcomes:?}"
    );
    // Some shards have shared an executor.
    assert!(outcomes.iter().any(|it| it != "[false,1]"), "{outcomes:?}");
    Ok(())
}

/// Checks that imports which may change stay live, beside the constant ones that are copied.
async fn imports(tab: &mut Tab<'_>) -> Result<()> {
    let mut list = String::new();
    for (name, source) in [
        (
            "counter.js",
            "export const step = 2, unit = 1\nexport let count = 0; export var late;\n\
             export function add() { count += step; late = 'set'; swapped = () => 'new'; }\n\
             export function swapped() { return 'old'; } export default class Box {}",
        ),
        (
            "all.js",
            "export * from './counter.js'; export { default as Box } from './counter.js';",
        ),
        (
            "main.js",
            "import { add, Box, count, late, step, swapped, unit } from './all.js'; import { even } from './even.js';\n\
             export const run = () => { const before = count; add(); \
             return [count - before, step, unit, late, swapped(), Box.name, even(4)]; };",
        ),
        ("even.js", "export const even = (n) => n % 2 === 0;"),
        (
            "hen.js",
            "import { egg } from './egg.js'; export function hen() { return 'hen'; } export const both = egg;",
        ),
        (
            "egg.js",
            "import { hen } from './hen.js'; export const egg = hen() + ' and egg';",
        ),
    ] {
        let hash = tab.store(source.as_bytes());
        list += &format!("{hash} {} {name}\n", source.len());
    }
    let code = "return [(await import('./main.js')).run(), (await import('./hen.js')).both]";
    assert_eq!(
        outcomes(tab, code, &["0"], &list).await?,
        [r#"[[2,2,1,"set","new","Box",true],"hen and egg"]"#]
    );
    Ok(())
}

/// Runs a program over items, and returns each item's value or error.
async fn outcomes(
    tab: &mut Tab<'_>,
    code: &str,
    items: &[&str],
    files: &str,
) -> Result<Vec<String>> {
    start(tab, code, items, files).await?;
    let mut outcomes = BTreeMap::new();
    while outcomes.len() < items.len() {
        let ToServer::Results(batches) = tab.next().await? else {
            bail!("results were expected");
        };
        for batch in batches {
            tab.dispose(&batch).await?;
            let rows = batch.rows.iter();
            outcomes.extend(rows.map(|row| (row.index, outcome(&row.result))));
        }
    }
    Ok(outcomes.into_values().collect())
}

async fn start(tab: &mut Tab<'_>, code: &str, items: &[&str], files: &str) -> Result<()> {
    let shards: Vec<u64> = (0..).take(items.len()).collect();
    let script = Script {
        code,
        args: r#"{"n":7}"#,
        plan: Plan::Sharded(Sharding::new(u64::try_from(items.len())?, 1)?),
        shards: &shards,
        timeout_ms: 20_000,
    };
    tab.run_program(&script, &items.join("\n"), files).await?;
    Ok(())
}

fn outcome(result: &ShardResult) -> String {
    match ItemError::of(result) {
        Some(error) => format!(
            "{} {}:{} {0}: {}",
            error.kind,
            error.line.unwrap_or(0),
            error.column.unwrap_or(0),
            error.message
        ),
        None => result.value.clone().unwrap_or_default(),
    }
}

mod firefox {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn programs_receive_items_and_return_results() -> Result<()> {
        programs(BrowserKind::Firefox).await
    }
}
