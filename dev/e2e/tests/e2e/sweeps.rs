//! Sweeps, searches and the failure limit from the command line, and coming back to a job by its name.

use std::fs;

use anyhow::Result;
use serde_json::{Value, json};

use crate::cluster::{Cluster, JOB_LIMIT};
use crate::command_line::{Ran, cluster};

/// Runs a command line in which `@` stands for a directory, whose `p.js` exports `function`.
async fn run(net: &Cluster, line: &str, function: &str) -> Result<Ran> {
    fs::write(
        net.data().join("p.js"),
        format!("export default {function};"),
    )?;
    let line = line.replace('@', &format!("{}/", net.data().display()));
    cluster(&net.server, &Vec::from_iter(line.split(' '))).await
}

#[track_caller]
fn assert_prints(ran: &Ran, expected: &Value) {
    let printed = serde_json::from_str::<Value>(&ran.stdout).ok();
    assert_eq!(printed.as_ref(), Some(expected), "{}", ran.stderr);
}

#[track_caller]
fn assert_says(ran: &Ran, code: i32, text: &str) {
    let said = format!("{}{}", ran.stdout, ran.stderr);
    assert!(
        ran.code == Some(code) && said.contains(text),
        "{:?}: {said}",
        ran.code
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn best_rows_keep_their_items_after_a_kill_and_without_the_dataset() -> Result<()> {
    let mut net = Cluster::start().await?;
    let _tab = net.join().await?;
    let line = "map @p.js --grid shape=flat,round --grid x=0..1..0.1 --arg at=0.3 --reducer top:lift,2 --name wing --detach";
    let detached = run(
        &net,
        line,
        "({shape, x}) => ({lift: x === args.at ? shape.length : 0})",
    )
    .await?;
    let id = detached.stdout.trim();
    let best = json!([
        {"index": 14, "item": {"shape": "round", "x": 0.3}, "value": {"lift": 5}},
        {"index": 3, "item": {"shape": "flat", "x": 0.3}, "value": {"lift": 4}},
    ]);
    assert_prints(&run(&net, "results wing", "").await?, &best);
    let state = net.api().job(id)?;
    let dataset = crate::cluster::text(&state["task"], "items")?;
    assert_eq!(
        net.api()
            .delete(&format!("/api/datasets/{dataset}"))?
            .status,
        204
    );
    net.server.kill()?;
    net.server.restart()?;
    for job in ["last", &id[..4]] {
        assert_prints(&run(&net, &format!("results {job}"), "").await?, &best);
    }

    assert_says(
        &run(&net, "run @p.js --name wing", "() => { throw 'no' }").await?,
        3,
        "no",
    );
    for list in ["jobs", "jobs --status errors"] {
        assert_says(&run(&net, list, "").await?, 0, "failed with an error");
    }
    assert_says(&run(&net, "delete wing", "").await?, 1, id);
    assert_says(
        &run(&net, "cancel stop-all#", "").await?,
        1,
        "neither the name",
    );
    assert_says(&run(&net, "delete last", "").await?, 0, "deleted");
    assert_says(&run(&net, "delete wing", "").await?, 0, id);
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn search_ends_at_its_hit_and_reports_only_earlier_failures() -> Result<()> {
    let net = Cluster::start().await?;
    let _tabs = net.join_two().await?;
    let search =
        "() => { if (index % 5 === 3) throw new Error('odd'); return index >= 7 && {at: index}; }";
    let hit = json!({"index": 7, "value": {"at": 7}});
    for rule in ["quorum", "adaptive", "none"] {
        let line = format!(
            "run @p.js --units 1000000000000 --units-per-shard 1 --reducer first --redundancy {rule}"
        );
        let ran = run(&net, &line, search).await?;
        assert_prints(&ran, &hit);
        assert_says(&ran, 4, "failed: 1, of which the first is shard 3");
    }
    assert_says(&run(&net, "retry last", "").await?, 0, "retrying");
    assert_prints(&run(&net, "results last", "").await?, &hit);
    let nothing = run(&net, "map @p.js --grid n=1..9 --reducer first", "() => {}").await?;
    assert_prints(&nothing, &Value::Null);
    let failing = run(&net, "map @p.js --grid n=1..4 --reducer first", search).await?;
    assert_says(&failing, 4, "1 of 4 shards failed");
    for list in ["jobs", "jobs --status done"] {
        let listed = run(&net, list, "").await?;
        assert_says(&listed, 0, "  found\n");
        assert_says(&listed, 0, "  nothing found\n");
    }
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn best_rows_are_saved_as_tables_also_before_the_end_and_infinity_costs_one_item()
-> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let saved = |name: &str| fs::read(net.data().join(name));
    let line = "map @p.js --grid x=1..5 --reducer top:score,2 --output @best.csv";
    let ran = run(&net, line, "({x}) => ({score: x === 5 ? Infinity : x * x})").await?;
    assert_says(&ran, 4, "score is Infinity");
    assert_eq!(saved("best.csv")?, b"x,score\r\n4,16\r\n3,9\r\n");
    for (name, magic) in [("best.xlsx", "PK"), ("best.parquet", "PAR1")] {
        assert_says(
            &run(&net, &format!("results last --output @{name}"), "").await?,
            4,
            "1 of 5",
        );
        assert!(saved(name)?.starts_with(magic.as_bytes()), "{name}");
    }

    let line = "map @p.js --grid x=1 --reducer top:x --json";
    for line in [line, "watch last", "watch last --json"] {
        let ran = run(&net, line, "({x}) => ({x, low: -Infinity})").await?;
        assert_says(&ran, 0, r#""low":-1e999"#);
    }

    let line = "map @p.js --grid x=1..9 --reducer bottom:score --detach";
    let hangs = "({x}) => x > 1 ? new Promise((go) => setTimeout(go, 1e6)) : {score: 777}";
    let id = run(&net, line, hangs).await?.stdout.trim().to_owned();
    net.api().completed(&id, 1, JOB_LIMIT).await?;
    let now = run(&net, "results last --now --format csv", "").await?;
    assert_says(&now, 0, "provisional");
    assert_eq!(now.stdout, "x,score\r\n1,777\r\n");
    let now = run(&net, "results last --now --output @best.csv", "").await?;
    assert_says(&now, 0, "best.partial.csv");
    assert_eq!(saved("best.partial.csv")?, b"x,score\r\n1,777\r\n");
    assert_eq!(saved("best.csv")?, b"x,score\r\n4,16\r\n3,9\r\n");
    net.api().cancel(&id)?;
    let cancelled = run(&net, "results last", "").await?;
    assert_says(&cancelled, 7, "provisional");
    assert_prints(
        &cancelled,
        &json!([{"index": 0, "item": {"x": 1}, "value": {"score": 777}}]),
    );
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn aggregate_without_failed_items_is_a_failure_unless_they_are_skipped() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let code = "({x}) => { if (x === 1) throw new Error('no reading'); return {n: 10 * x}; }";
    for reducer in ["sum:n", "mean:n", "min:n", "max:n", "count"] {
        let line = format!("map @p.js --grid x=1..5 --reducer {reducer} --output @total.json");
        assert_says(&run(&net, &line, code).await?, 4, "1 of 5 items failed");
        assert!(!net.data().join("total.json").exists(), "{reducer}");
    }
    assert_says(&run(&net, "results last", "").await?, 4, "no reading");
    assert_says(&run(&net, "watch last", "").await?, 1, "is incomplete");
    assert_says(
        &run(&net, "watch last --json", "").await?,
        4,
        "is incomplete",
    );
    for reducer in ["top:n", "sum:n"] {
        let line = format!("map @p.js --grid x=1..5 --reducer {reducer} --on-shard-error skip");
        assert_says(&run(&net, &line, code).await?, 0, "leaves out");
    }
    assert_prints(&run(&net, "results last", "").await?, &json!({"n": 140}));

    let line = "map @p.js --grid x=1..3 --on-shard-error skip --output @out/";
    assert_says(&run(&net, line, "({x}) => x").await?, 0, "Wrote");
    let odd = "({x}) => { if (x % 2) throw new Error('odd'); return x; }";
    let skipped = run(&net, line, odd).await?;
    assert_says(&skipped, 0, "leave out 2 items that failed");
    assert_says(&skipped, 0, "failed with Error: odd");
    let is_kept = |index: u8| net.data().join(format!("out/{index}.json")).exists();
    assert_eq!([0, 1, 2].map(is_kept), [false, true, false]);

    // The part of an earlier download may lack a result that a retry has added since.
    let line = "map @p.js --grid x=1..3 --detach";
    let id = run(&net, line, "({x}) => x").await?.stdout;
    let part = net.data().join(format!("out.ndjson.{}.part", id.trim()));
    fs::write(part, "{\"index\":1,\"value\":2}\n")?;
    run(&net, "results last --output @out.ndjson", "").await?;
    let lines = fs::read_to_string(net.data().join("out.ndjson"))?;
    assert_eq!(lines.lines().count(), 3, "{lines}");
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn mistakes_are_reported_and_finished_results_are_kept() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let line = "map @p.js --grid n=1..20000 --max-failures 50 --output @out.csv";
    let ran = run(
        &net,
        line,
        "({n}) => { if (n > 3) throw new Error('typo'); return n * 7; }",
    )
    .await?;
    assert_says(&ran, 3, "typo");
    assert_says(&ran, 3, "the results so far");
    assert_says(&run(&net, "results last", "").await?, 3, r#""value":7"#);
    assert_says(&run(&net, "jobs", "").await?, 0, "50 failed");
    assert_says(
        &run(&net, "map @p.js --grid n=1,2", "() => {}").await?,
        0,
        "every result is null",
    );
    assert_says(
        &run(&net, "map @p.js --grid n=1..2..0", "1").await?,
        2,
        "step of zero",
    );
    assert_says(
        &run(&net, "map @p.js --grid angel=1,2", "({angle = 5}) => angle").await?,
        2,
        "does not take the grid's 'angel'",
    );
    fs::write(net.data().join("t.csv"), "part,width\na,20\nb,tbd\nc,6\n")?;
    for (function, code) in [("({width}) => width", 1), ("({part}) => part", 0)] {
        let ran = run(&net, "map @p.js --input @t.csv", function).await?;
        assert_says(&ran, code, "--missing tbd");
        assert_eq!(ran.stderr.matches("Line 3").count(), 1, "{}", ran.stderr);
    }
    fs::write(net.data().join("a.csv"), "id,w\na,1\nb,2\n")?;
    fs::write(net.data().join("b.csv"), "id,w\n,mm\nc,3\nd,4\n")?;
    for (input, code, words) in [
        ("@a.csv @b.csv", 1, "delete that line"),
        ("@a.csv @b.csv --header 1-2", 1, "an item would be lost"),
        ("@a.csv --header 1-2", 1, "--header 1-2:skip"),
        ("@b.csv @b.csv", 1, "--header 1-2"),
        ("@b.csv --header 1-2", 0, r#""value":5"#),
    ] {
        let ran = run(
            &net,
            &format!("map @p.js --input {input}"),
            "({w}) => w + 1",
        )
        .await?;
        assert_says(&ran, code, words);
    }
    let line = "map @p.js --input @a.csv --output @good.csv";
    for (function, code, words) in [
        ("row => row.weight > 1", 1, "not among the columns: id, w"),
        ("({weight}) => 2 * weight", 1, "calculates with 'weight'"),
        ("row => row.weight ? row.weight * 2 : 0", 0, "Wrote"),
        ("({w, weight = 7}) => w * weight", 0, "Wrote"),
        ("({w}, {offset = 100}) => w + offset", 4, "good.csv.old"),
    ] {
        assert_says(&run(&net, line, function).await?, code, words);
    }
    assert!(fs::read_to_string(net.data().join("good.csv.old"))?.contains("b,2,14"));
    for (parameters, name, words) in [
        ("x, offset", "ofset", "'ofset', and takes 'offset'"),
        ("x, flag=True, rate=1", "rte", "'rte', and takes 'rate'"),
    ] {
        fs::write(
            net.data().join("f.py"),
            format!("def f({parameters}):\n    return x"),
        )?;
        let line = format!("map @f.py --grid x=1,2 --grid {name}=50");
        assert_says(&run(&net, &line, "").await?, 2, words);
    }
    let line = "map @p.js --grid n=0,1 --reducer sum:*";
    let not_a_number = run(&net, line, "({n}) => ({share: n / n})").await?;
    assert_says(&not_a_number, 3, "NaN arrives as null");
    assert!(!not_a_number.stderr.contains("hits"));
    let plain = run(&net, line, "({n}) => n + 20").await?;
    assert_says(&plain, 0, "{\n  \"returnValue\": 41,");
    let huge = run(&net, "map @p.js --grid a=1..20000 --grid b=1..20000", "1").await?;
    assert_says(&huge, 2, "400000000 items");
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn tiles_are_joined_into_a_picture() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    // These tiles are large enough to travel as files.
    let tile = "() => ({x: 0, y: 300 * index, width: 500, height: 300, rgba: new Uint8Array(600000).fill(index + 1)})";
    let line = "run @p.js --units 2 --units-per-shard 1 --output @out.png";
    assert_says(&run(&net, line, tile).await?, 0, "Wrote");
    let file = std::io::Cursor::new(fs::read(net.data().join("out.png"))?);
    let mut pixels = vec![0; 1_200_000];
    let frame = png::Decoder::new(file)
        .read_info()?
        .next_frame(&mut pixels)?;
    assert_eq!(
        (frame.width, frame.height, pixels[599_999], pixels[600_000]),
        (500, 600, 1, 2)
    );
    assert_says(&run(&net, line, "() => 1").await?, 4, "no tile");
    net.close().await
}
