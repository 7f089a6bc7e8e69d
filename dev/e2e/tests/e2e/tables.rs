//! Tables on their way through a real tab: nothing in them may change, whatever their format and size.

use std::fs;

use anyhow::Result;
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};

use crate::cluster::Cluster;
use crate::outputs::run;

const NAMES: [&str; 9] = [
    "id",
    "result",
    "error",
    "item",
    "a,b",
    "Größe (m²)",
    "say \"x\"",
    "x;y",
    "=sum",
];
const TEXTS: [&str; 22] = [
    "Ayşe",
    "東京",
    "😀",
    "a,b",
    "a;b",
    "a|b",
    "a\tb",
    "two\nlines",
    "\"quoted\"",
    "back\\slash",
    "-",
    "-5%",
    "=1+1",
    "+1-555-0100",
    "2,2",
    "3.10",
    "007",
    "NA",
    "NaN",
    "true",
    "01/02/2026",
    "1234567890123456789",
];

/// A generator of random numbers that every platform repeats.
struct Random {
    seed: u64,
    drawn: u64,
}

impl Random {
    fn below(&mut self, limit: u64) -> u64 {
        self.drawn += 1;
        let hash = Sha256::digest(format!("{} {}", self.seed, self.drawn));
        hash[..8]
            .iter()
            .fold(0, |sum, byte| sum << 8 | u64::from(*byte))
            % limit
    }

    fn pick<'t>(&mut self, choices: &[&'t str]) -> &'t str {
        choices[self.below(choices.len() as u64) as usize]
    }

    /// Returns a cell of one of seven kinds. Text in the first row is a plain word, since CSV has no types.
    fn cell(&mut self, kind: u64, is_first: bool) -> Value {
        match kind {
            _ if !is_first && self.below(5) == 0 => Value::Null,
            0 => json!(self.below(2_000_000) as i64 - 1_000_000),
            1 => json!((self.below(1 << 40) as f64 + 0.5) / -7001.0),
            2 => json!(self.below(2) == 0),
            3 => json!(format!(
                "20{}-0{}-1{}",
                10 + self.below(90),
                1 + self.below(9),
                self.below(10)
            )),
            4 => json!(format!("0{}", 1000 + self.below(9000))),
            5 => json!((1 << 60) + self.below(1 << 60)),
            _ if is_first => json!("word"),
            _ => json!(self.pick(&TEXTS)),
        }
    }
}

/// Generates a table. Every fourth has a single column, whose empty cells are whole rows.
fn table(seed: u64) -> Vec<Value> {
    let mut random = Random { seed, drawn: 0 };
    let width = if seed.is_multiple_of(4) {
        1
    } else {
        NAMES.len()
    };
    let kinds = Vec::from_iter((0..width).map(|_| random.below(10)));
    let height = 2 + random.below(30);
    let row = |index| {
        let is_edge = index == 0 || index == height - 1;
        let cells = NAMES
            .iter()
            .zip(&kinds)
            .enumerate()
            .map(|(column, (name, kind))| {
                // A sheet cannot tell an empty last row from no row.
                (
                    (*name).to_owned(),
                    random.cell(*kind, is_edge || width > 1 && column == 0),
                )
            });
        Value::Object(Map::from_iter(cells))
    };
    (0..height).map(row).collect()
}

/// Writes long ids as text, which is their form in JavaScript, in CSV and in a workbook.
fn comparable(row: &Value) -> Vec<(String, Value)> {
    let cells = row.as_object().into_iter().flatten();
    let cells = cells.map(|(name, cell)| match cell.as_u64() {
        Some(id) if id > 1 << 53 => (name.clone(), json!(id.to_string())),
        Some(_) | None => (name.clone(), cell.clone()),
    });
    cells.collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_tables_come_back_unchanged_in_each_format() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let root = directory.path();
    fs::write(root.join("f.py"), "def run(row):\n    return row\n")?;
    let map = async |arguments: String| {
        run(&net, root, "(row) => row", &format!("map {arguments}")).await
    };
    for seed in 0..4 {
        let rows = table(seed);
        let program = if seed < 3 { "f.js" } else { "f.py" };
        fs::write(root.join("in.json"), json!(rows).to_string())?;
        fs::write(
            root.join("in.ndjson"),
            String::from_iter(rows.iter().map(|row| format!("{row}\n"))),
        )?;
        for output in ["out.csv --raw-formulas", "out.xlsx", "out.parquet"] {
            map(format!("{program} --input in.ndjson --output {output}")).await?;
        }
        for input in ["in.json", "in.ndjson", "out.csv", "out.xlsx", "out.parquet"] {
            let lines = map(format!("{program} --input {input}")).await?;
            let lines: Vec<Value> = lines
                .lines()
                .map(serde_json::from_str)
                .collect::<Result<_, _>>()?;
            assert_eq!(
                Vec::from_iter(lines.iter().map(|line| comparable(&line["value"]))),
                Vec::from_iter(rows.iter().map(comparable)),
                "seed {seed}, {input}"
            );
        }
    }
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn large_result_gives_the_same_files_as_a_small_one() -> Result<()> {
    const COUNT: usize = 3000;
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let root = directory.path();
    let text = "é\"".repeat(200);
    let row = json!({"f": "=1", "text": text});
    let line = format!("'=1,\"{}\"\n", text.replace('"', "\"\""));
    let rows = format!("Array({COUNT}).fill({row})");
    let lines = format!("{row}\n").repeat(COUNT);
    for (code, name, expected) in [
        (
            format!("() => {rows}"),
            "a.csv",
            format!("f,text\n{}", line.repeat(COUNT)),
        ),
        (format!("() => {rows}"), "a.ndjson", lines.clone()),
        (
            format!("() => {rows}"),
            "a.json",
            format!("{}\n", json!(vec![&row; COUNT])),
        ),
        (format!("function* () {{ yield* {rows} }}"), "a.txt", lines),
        (
            format!("() => {}.repeat({COUNT})", json!(text)),
            "a.md",
            text.repeat(COUNT),
        ),
    ] {
        let arguments = format!("map f.js --grid x=1 --output out --output-name {{index}}{name}");
        run(&net, root, &code, &arguments).await?;
        assert!(
            fs::read_to_string(root.join(format!("out/0{name}")))? == expected,
            "{name}"
        );
    }
    let printed = run(&net, root, &format!("() => {rows}"), "run f.js").await?;
    assert!(serde_json::from_str::<Value>(&printed)? == json!(vec![&row; COUNT]));
    net.close().await
}
