//! The answers of every route and command that reads a job, for each job.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::io::{Cursor, Read};
use std::path::Path;

use anyhow::{Context, Result};
use http_api::RESULT_FORMATS;
use regex::Regex;
use testkit::ApiClient;

use super::jobs::{Jobs, command_in};
use crate::cluster::Cluster;

/// The commands that read any job.
const COMMANDS: [&str; 4] = ["results", "watch --json", "logs", "report"];
/// The outputs of `cluster results` for a job with items.
const OUTPUTS: [&str; 5] = ["out.csv", "out.xlsx", "out.parquet", "out.zip", "out/"];

/// The routes that follow an unfinished job.
const LIVE: [&str; 5] = ["/stream", "/shards", "/events", "/timeline", "/trace"];

/// The answers, by the name of the job and the route or command.
pub(super) struct Answers(BTreeMap<(&'static str, String), String>);

impl Answers {
    pub(super) async fn read(net: &Cluster, jobs: &Jobs) -> Result<Self> {
        let (api, mut answers) = (net.api(), BTreeMap::new());
        let routes = routes(&api)?;
        for (&name, id) in &jobs.ids {
            let state = api.get(&format!("/api/jobs/{id}"))?.body;
            let dataset = state["task"]["items"].as_str();
            let results = api.get(&format!("/api/jobs/{id}/results?limit=1"))?.body;
            let values = [
                ("{job}", Some(id.clone())),
                ("{dataset}", dataset.map(str::to_owned)),
                ("{session}", (name == "calls").then(|| jobs.script.clone())),
                (
                    "{input}",
                    jobs.large_inputs.get(name).map(ToString::to_string),
                ),
                (
                    "{output}",
                    results["value"]["$file"].as_str().map(str::to_owned),
                ),
            ];
            // Commands would wait for the end of the paused job, and its statistics follow the wall clock.
            let is_over = name != "paused";
            let is_live = |route: &str| LIVE.iter().any(|it| route.ends_with(it));
            for route in routes.iter().filter(|it| is_over || !is_live(it)) {
                let mut path = route.clone();
                for (placeholder, value) in &values {
                    path = path.replace(placeholder, value.as_deref().unwrap_or(placeholder));
                }
                if !path.contains('{') {
                    answers.insert((name, route.clone()), response(&api, &path)?);
                }
            }
            let outputs = OUTPUTS.iter().filter(|_| dataset.is_some());
            let outputs = outputs.map(|output| format!("results --output {output}"));
            let commands = COMMANDS.map(str::to_owned).into_iter().chain(outputs);
            for command in commands.filter(|_| is_over) {
                let answer = outcome(net, &command, id).await?;
                answers.insert((name, command), answer);
            }
        }
        answers.insert(("all", "/api/jobs".into()), response(&api, "/api/jobs")?);
        answers.insert(
            ("all", "jobs".into()),
            outcome(net, "jobs --status done", "--json").await?,
        );
        // An empty timeline starts now.
        let now = Regex::new(
            r#""now": ?"[^"]*"|"startedAt":"[^"]*",("durationMs":0,|"verdict":"No timeline)"#,
        )?;
        for answer in answers.values_mut() {
            *answer = now.replace_all(answer, "").into_owned();
        }
        Ok(Self(answers))
    }

    pub(super) fn of(&self, job: &'static str, question: &str) -> &str {
        &self.0[&(job, question.to_owned())]
    }

    /// Returns each question about a job, with its answer.
    pub(super) fn about(&self, job: &str) -> impl Iterator<Item = (&str, &str)> {
        let own = self.0.iter().filter(move |((name, _), _)| *name == job);
        own.map(|((_, question), answer)| (&**question, &**answer))
    }

    /// Returns the job, the question and the present answer, wherever that is not the `earlier` one.
    pub(super) fn changes_since(&self, earlier: &Self) -> Vec<(&'static str, &str, &str)> {
        assert!(self.0.keys().eq(earlier.0.keys()));
        let changed = self
            .0
            .iter()
            .filter(|(key, answer)| earlier.0[*key] != **answer);
        Vec::from_iter(changed.map(|((job, question), answer)| (*job, &**question, &**answer)))
    }
}

/// Returns the routes that read a job or a script. They come from the server's own description, so that a new one is
/// not forgotten.
fn routes(api: &ApiClient) -> Result<Vec<String>> {
    let description = api.get("/api/openapi.json")?.body;
    let mut routes = Vec::new();
    for (path, methods) in description["paths"].as_object().context("no paths")? {
        if methods.get("get").is_none() {
            continue;
        }
        if path.contains("{job}") || path.contains("{session}") {
            routes.push(path.clone());
        } else if path.contains("{dataset}") {
            routes.push(format!("{path}?job={{job}}"));
        }
    }
    let formats = RESULT_FORMATS.split(", ");
    routes.extend(formats.map(|format| format!("/api/jobs/{{job}}/results?format={format}")));
    let others = [
        "/api/jobs/{job}/request?check=1",
        "/api/files/{input}",
        "/api/files/{output}",
    ];
    routes.extend(others.map(str::to_owned));
    Ok(routes)
}

fn response(api: &ApiClient, path: &str) -> Result<String> {
    let mut response = api.open("GET", path, &[("accept", "*/*")], Vec::new())?;
    let content = readable(response.body_mut().read_to_vec()?)?;
    Ok(format!("{} {content}", response.status()))
}

/// Runs a command in an empty directory. Returns its exit code, what it has printed, and the files that it has written.
async fn outcome(net: &Cluster, command: &str, argument: &str) -> Result<String> {
    let directory = tempfile::tempdir()?;
    let names_files = command.ends_with('/') || command.ends_with(".zip");
    let template = if names_files {
        " --output-name {name}.out"
    } else {
        ""
    };
    let ran = command_in(
        net,
        directory.path(),
        &format!("{command} {argument}{template}"),
    )
    .await?;
    let files = files_in(directory.path())?;
    Ok(format!(
        "{:?}\n{}{}{files}",
        ran.code, ran.stdout, ran.stderr
    ))
}

fn files_in(directory: &Path) -> Result<String> {
    let paths = fs::read_dir(directory)?.map(|entry| Ok(entry?.path()));
    let (mut paths, mut text) = (paths.collect::<Result<Vec<_>>>()?, String::new());
    paths.sort();
    for path in paths {
        let content = match path.is_dir() {
            true => files_in(&path)?,
            false => readable(fs::read(&path)?)?,
        };
        writeln!(
            text,
            "{}: {content}",
            path.file_name().unwrap_or_default().display()
        )?;
    }
    Ok(text)
}

/// Returns bytes as text. An archive or a workbook is unpacked, without the part that has the time of its creation.
fn readable(bytes: Vec<u8>) -> Result<String> {
    if !bytes.starts_with(b"PK") {
        return Ok(String::from_utf8_lossy(&bytes).into_owned());
    }
    let (mut archive, mut text) = (zip::ZipArchive::new(Cursor::new(bytes))?, String::new());
    for index in 0..archive.len() {
        let (mut file, mut content) = (archive.by_index(index)?, Vec::new());
        file.read_to_end(&mut content)?;
        let name = String::from_utf8_lossy(file.name_raw());
        if name != "docProps/core.xml" {
            writeln!(text, "{name}: {}", String::from_utf8_lossy(&content))?;
        }
    }
    Ok(text)
}
