//! One job of each kind, run in a real tab.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use shared::ids::Digest32;
use tempfile::TempDir;

use crate::cluster::{Cluster, JOB_LIMIT, sharded, text};
use crate::command_line::{Ran, prepared};

const FILES: [(&str, &str); 11] = [
    ("marks.csv", "pupil,mark\nMia,3\nNoah,4\nEve,0\n"),
    ("essays/bad.txt", "?"),
    ("essays/mia.txt", "rain"),
    ("essays/noah.txt", "snow"),
    (
        "twice.js",
        "export default ({ mark }) => { if (!mark) throw new Error('cannot grade this'); console.log(mark); return { twice: 2 * mark }; };",
    ),
    (
        "shout.js",
        "export default async ({ file }) => { const text = await file.text(); if (text === '?') throw new Error('cannot grade this'); return text.toUpperCase(); };",
    ),
    (
        "large.js",
        "export default ({ x }) => new Uint8Array(300000).fill(64 + x);",
    ),
    ("lift.js", "export default ({ x }) => ({ lift: x });"),
    ("one.js", "return { hits: 1 };"),
    (
        "grade.py",
        "import scale\n\ndef main(item):\n    return {'grade': scale.FACTOR * item['mark']}\n",
    ),
    ("scale.py", "FACTOR = 10\n"),
];
const COMPILED: &str = r#"(module (memory (export "memory") 1) (func (export "_start")))"#;

/// The jobs that the command submits, by their names.
const COMMANDS: [(&str, &str); 10] = [
    ("table", "map twice.js --input marks.csv"),
    ("folder", "map shout.js --input essays"),
    ("model", "map twice.js --input marks.csv --file model.bin"),
    ("large", "map large.js --grid x=1..2"),
    ("sweep", "map lift.js --grid x=1..3 --reducer top:lift,2"),
    ("python", "map grade.py --input marks.csv --file scale.py"),
    ("compiled", "map empty.wasm --input marks.csv"),
    (
        "sum",
        "run one.js --units 4 --units-per-shard 2 --reducer sum:hits",
    ),
    (
        "failed",
        "run one.js --units 4 --units-per-shard 2 --reducer sum:misses",
    ),
    ("single", "run one.js --file scale.py"),
];

pub(super) struct Jobs {
    directory: TempDir,
    pub(super) ids: BTreeMap<&'static str, String>,
    /// For the jobs that have one, the hash of an input file that may expire.
    pub(super) large_inputs: BTreeMap<&'static str, Digest32>,
    /// The id of the script that made the job `calls`.
    pub(super) script: String,
}

impl Jobs {
    pub(super) async fn run(net: &Cluster) -> Result<Self> {
        let (api, directory) = (net.api(), tempfile::tempdir()?);
        let model = vec![7; 2 << 20];
        fs::create_dir(directory.path().join("essays"))?;
        for (name, text) in FILES {
            fs::write(directory.path().join(name), text)?;
        }
        fs::write(directory.path().join("model.bin"), &model)?;
        fs::write(
            directory.path().join("empty.wasm"),
            wat::parse_str(COMPILED)?,
        )?;
        let mut jobs = Self {
            directory,
            ids: BTreeMap::new(),
            large_inputs: [
                ("model", Digest32::of(&model)),
                ("folder", Digest32::of(b"snow")),
            ]
            .into(),
            script: String::new(),
        };

        // No device has joined yet, so these two cannot end by themselves.
        for (name, action) in [("cancelled", "cancel"), ("paused", "pause")] {
            jobs.submit(net, name, "map twice.js --input marks.csv")
                .await?;
            let changed = jobs.command(net, &format!("{action} {name}")).await?;
            ensure!(changed.code == Some(0), "{}", changed.stderr);
        }
        let tab = net.join().await?;
        for (name, line) in COMMANDS {
            jobs.submit(net, name, line).await?;
        }
        jobs.ids.insert("add", api.add(2, 40)?);
        let mut collecting = sharded("return 1", 4, 2);
        collecting["reducer"] = json!({"type": "collect"});
        jobs.ids.insert("collect", api.run_js(&collecting)?);
        let calls = json!({"job": {"code": "return 2 * item", "items": [1, 2], "session": "fit"}});
        let lines = api.post("/api/calls?acknowledge=1", &calls)?.text;
        let accepted: Value = serde_json::from_str(lines.lines().next().unwrap_or_default())?;
        jobs.ids
            .insert("calls", text(&accepted, "jobId")?.to_owned());
        let report = json!({"session": "fit", "client": "1", "name": "fit.py", "closed": true, "functions": []});
        jobs.script = text(&api.post("/api/sessions", &report)?.body, "id")?.to_owned();
        for (_, id) in jobs.ids.iter().filter(|(name, _)| **name != "paused") {
            api.ended(id, JOB_LIMIT).await?;
        }
        tab.close().await?;
        Ok(jobs)
    }

    async fn submit(&mut self, net: &Cluster, name: &'static str, line: &str) -> Result<()> {
        let submitted = self
            .command(net, &format!("{line} --name {name} --detach"))
            .await?;
        ensure!(submitted.code == Some(0), "{name}: {}", submitted.stderr);
        self.ids.insert(name, submitted.stdout.trim().to_owned());
        Ok(())
    }

    pub(super) fn id(&self, name: &str) -> &str {
        &self.ids[name]
    }

    /// Returns the directory with the programs and their inputs.
    pub(super) fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Runs `cluster` in [`Self::directory`].
    pub(super) async fn command(&self, net: &Cluster, line: &str) -> Result<Ran> {
        command_in(net, self.directory(), line).await
    }
}

pub(super) async fn command_in(net: &Cluster, directory: &Path, line: &str) -> Result<Ran> {
    let mut command = prepared(net.server.base(), &Vec::from_iter(line.split(' ')))?;
    command.current_dir(directory);
    let output = tokio::task::spawn_blocking(move || command.output()).await??;
    Ok(Ran {
        code: output.status.code(),
        stdout: String::from_utf8(output.stdout)?,
        stderr: String::from_utf8(output.stderr)?,
    })
}
