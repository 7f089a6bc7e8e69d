//! Each shard of a compiled program gets a fresh instance, even where small ones reuse the same memory.

use std::fs;

use anyhow::{Context, Result};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use testkit::{Browser, BrowserKind};

use crate::cluster::Cluster;
use crate::languages::map;

const TRACES: &str = include_str!("instances/traces.wat");
const MEMORY: &str = include_str!("../../../../worker-wasm/languages/wasm/memory.js");

/// Variants of the test module: initial memory pages, maximum pages, extra module fields, and final instructions.
const PROGRAMS: &[[&str; 4]] = &[
    ["1", "", "", ""],
    ["1", "3", "", "(drop (memory.grow (i32.const 1)))"],
    // Too large to be zeroed and reused.
    ["65", "", "", ""],
    // Calls the host from its start function, before the instance exists.
    [
        "1",
        "",
        "(start $begin)
        (func $begin
            (call $see (i32.load (i32.const 52)))
            (drop (call $variables (i32.const 52) (i32.const 56)))
            (call $see (i32.eqz (i32.load (i32.const 52)))))",
        "",
    ],
    // Keeps both of its memories.
    [
        "1",
        "",
        "(memory $other 1)
        (start $begin)
        (func $begin
            (call $see (i32.load $other (i32.const 0)))
            (i32.store $other (i32.const 0) (i32.const 1)))",
        "",
    ],
];

#[tokio::test(flavor = "multi_thread")]
async fn instances_are_fresh_in_chromium() -> Result<()> {
    no_shard_finds_traces(BrowserKind::Chromium).await
}

async fn no_shard_finds_traces(kind: BrowserKind) -> Result<()> {
    let net = Cluster::start_in(kind, |setup| setup).await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let [program, note] = ["traces.wasm", "note"].map(|name| directory.path().join(name));
    fs::write(&note, "is opened and not closed")?;
    let note = ["--file", note.to_str().context("UTF-8")?];
    let items = "0\n0\n1\n0\n0\n1\n0\n0\n0\n0\n0\n0";
    for case @ [pages, maximum, fields, end] in PROGRAMS {
        let text = TRACES
            .replace("<pages>", pages)
            .replace("<maximum>", maximum)
            .replace("<fields>", fields)
            .replace("<end>", end);
        fs::write(&program, wat::parse_str(text)?)?;
        let outcomes = map(&net, &program, items, &note).await?;
        assert_eq!(outcomes.len(), 12, "{case:?}");
        for (item, outcome) in items.lines().zip(outcomes) {
            let expected = ["{\"seen\":0}", "RuntimeError 0:0 "][usize::from(item == "1")];
            assert!(outcome.starts_with(expected), "{case:?}: {outcome}");
        }
    }
    net.close().await
}

/// A script that rewrites a module to import its memory. It returns null if that is impossible, or else the import's
/// kind, the memory limits, the growth in bytes, and whether the next instance reuses the memory.
const GIVEN: &str = "(text) => {
    const bytes = Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));
    const outside = withMemoryOutside(bytes);
    if (outside === null) return null;
    const module = new WebAssembly.Module(outside.module);
    const last = WebAssembly.Module.imports(module).at(-1);
    const memoryOf = createMemory(outside.limits);
    const memory = memoryOf();
    new WebAssembly.Instance(module, { host: { answer() {} }, '': { '': memory } });
    const { initial, maximum = null } = outside.limits;
    return [last.kind, initial, maximum, outside.module.length - bytes.length, memoryOf() === memory];
}";

#[tokio::test(flavor = "multi_thread")]
async fn only_a_single_plain_memory_is_rewritten_as_import() -> Result<()> {
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let page = browser.open("about:blank").await?;
    let given = async |program: &[u8]| -> Result<Value> {
        let program = json!(STANDARD.encode(program));
        let call = format!("(() => {{ {MEMORY}; return ({GIVEN})({program}); }})()");
        page.evaluate(&call).await
    };
    let import = r#"(import "host" "answer" (func))"#;
    let many = import.repeat(9);
    for (fields, expected) in [
        (
            format!("{import} (memory 1)"),
            json!(["memory", 1, null, 0, true]),
        ),
        (
            format!("{import} (memory 2 300) (data (i32.const 0) \"x\")"),
            json!(["memory", 2, 300, 0, true]),
        ),
        (
            format!("{import} (memory 300)"),
            json!(["memory", 300, null, 0, false]),
        ),
        // The size of the import section now needs two LEB128 bytes.
        (
            format!("{many} (memory 1)"),
            json!(["memory", 1, null, 1, true]),
        ),
        (import.to_owned(), Value::Null),
        ("(memory 1)".to_owned(), Value::Null),
        (format!("{import} (memory 1) (memory 1)"), Value::Null),
        (format!("{import} (memory 1 1 shared)"), Value::Null),
        (format!("{import} (memory i64 1)"), Value::Null),
    ] {
        let program = wat::parse_str(format!("(module {fields})"))?;
        assert_eq!(given(&program).await?, expected, "{fields}");
    }

    // Malformed modules are left unchanged.
    let usual = wat::parse_str(format!("(module {import} (memory 1))"))?;
    let (head, sections) = usual.split_at(8);
    let (others, memories) = sections.split_at(sections.len() - 5);
    assert_eq!(memories, [5, 3, 1, 0, 1]);
    for parts in [
        [head, memories, others, &[]],
        [head, others, memories, memories],
        [head, others, &[5, 4, 1, 0, 1, 0], &[]],
        [head, others, &[5, 9, 1, 0, 1], &[]],
        [head, others, &[5], &[0x80; 200]],
    ] {
        assert_eq!(given(&parts.concat()).await?, Value::Null, "{parts:?}");
    }
    browser.close().await
}

mod firefox {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn instances_are_fresh() -> Result<()> {
        no_shard_finds_traces(BrowserKind::Firefox).await
    }
}
