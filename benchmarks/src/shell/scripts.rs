//! Unchanged scripts over many small files: `cluster map` against the native interpreter under `xargs -P`. Each item is a
//! fresh process on both sides.

use std::fs;

use anyhow::{Result, ensure};
use testkit::artifacts::{python_client_directory, target_dir, venv_program};

use super::Shell;
use crate::report::Figure;
use crate::setting::Setting;

const PLAIN: &str = "import collections, csv, sys
rows = list(csv.DictReader(open(sys.argv[1])))
print(sys.argv[1], sorted(collections.Counter(row['kind'] for row in rows).items()))
";
const PANDAS: &str = "import sys
import pandas as pd
print(sys.argv[1], pd.read_csv(sys.argv[1]).groupby('kind').amount.sum().to_dict())
";
const NODE: &str = r"const rows = require('node:fs').readFileSync(process.argv[2], 'utf8').trim().split('\n').slice(1);
const sums = {};
for (const [kind, amount] of rows.map((row) => row.split(','))) sums[kind] = (sums[kind] ?? 0) + Number(amount);
console.log(process.argv[2], JSON.stringify(sums));
";
/// The files of a first round that does not count, in which the device loads the runtime.
const WARM_UP_FILES: u64 = 8;
const ROWS: u64 = 200;

struct Script {
    title: &'static str,
    name: &'static str,
    source: &'static str,
    interpreter: String,
    files: u64,
    goal: Option<f64>,
}

pub(super) fn measure(shell: &Shell<'_>, setting: &Setting) -> Result<Vec<Figure>> {
    let mut scripts = vec![
        Script {
            title: "a plain Python script over 1,000 files, against xargs -P",
            name: "summary_plain.py",
            source: PLAIN,
            interpreter: "python3".into(),
            files: 1000,
            goal: Some(0.4),
        },
        Script {
            title: "a Node script over 1,000 files, against xargs -P",
            name: "summary.cjs",
            source: NODE,
            interpreter: "node".into(),
            files: 1000,
            goal: None,
        },
    ];
    if !setting.is_smoke {
        let python = venv_program(&python_client_directory(&target_dir()?), "python");
        scripts.push(Script {
            title: "a pandas script over 200 files, against xargs -P",
            name: "summary_pandas.py",
            source: PANDAS,
            interpreter: format!("'{}'", python.display()),
            files: 200,
            goal: Some(0.1),
        });
    }
    let mut figures = Vec::new();
    for script in scripts {
        fs::write(shell.directory.join(script.name), script.source)?;
        ratio(shell, &script, 0, setting.pick(WARM_UP_FILES, 1))?;
        let rounds = (1..=setting.pick(3, 1))
            .map(|round| ratio(shell, &script, round, setting.pick(script.files, 2)));
        let figure = Figure::low(script.title, "times", rounds.collect::<Result<_>>()?);
        figures.push(match script.goal {
            Some(goal) => figure.goal(goal),
            None => figure,
        });
    }
    Ok(figures)
}

/// Returns the time of `cluster map` as a multiple of that of `xargs`, over tables that the server has not seen.
fn ratio(shell: &Shell<'_>, script: &Script, round: u64, files: u64) -> Result<f64> {
    let Script {
        name, interpreter, ..
    } = script;
    let tables = format!("{name}-{round}");
    fs::create_dir(shell.directory.join(&tables))?;
    for number in 0..files {
        let rows = (0..ROWS).map(|row| format!("k{},{}\n", row % 7, row * number + round));
        let text = format!("kind,amount\n{}", String::from_iter(rows));
        fs::write(shell.directory.join(format!("{tables}/{number}.csv")), text)?;
    }
    let source = format!("find {tables} -type f");
    let native = shell.run(&format!(
        "{source} | xargs -n1 -P{} {interpreter} {name}",
        shell.cores
    ))?;
    let ours = shell.run(&format!("{source} | \"$CLUSTER\" map {name}"))?;
    let [expected, found] = [&native.1, &ours.1].map(|text| {
        let mut lines = Vec::from_iter(text.lines());
        lines.sort_unstable();
        lines
    });
    ensure!(found == expected, "the outputs of {name} differ");
    Ok(ours.0 / native.0)
}
