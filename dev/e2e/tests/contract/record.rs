//! Recorder that runs the table against real servers and keeps their responses.

use std::collections::BTreeMap;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};
use shared::wire::ByeReason;
use tempfile::TempDir;
use testkit::{ApiClient, ServerProcess, ServerSetup, artifacts};

use crate::pattern::{Captures, capture, text_filled_in};
use crate::response::{Expect, Response, is_contract_header};
use crate::row::{Act, Request, Row, Stage};
use crate::worker::{Device, Worker};

/// The polling timeout of a row that waits for a value.
const UNTIL_LIMIT: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(10);

/// A response, its expectation, and the values captured before it.
#[derive(Debug)]
pub(crate) struct Recorded {
    pub(crate) place: String,
    pub(crate) expect: Expect,
    pub(crate) response: Response,
    pub(crate) known: Captures,
}

/// Runs a stage's rows against a new server.
pub(crate) async fn stage(stage: Stage) -> Result<Vec<Recorded>> {
    let mut player = Player::start(&stage).await?;
    let mut recorded = Vec::new();
    for row in stage.rows {
        let place = format!("{} · {} · {}", stage.name, row.section, row.claim);
        let played = player.play(row, &place).await;
        recorded.extend(played.with_context(|| place.clone())?);
    }
    player.end().await?;
    Ok(recorded)
}

struct Player {
    server: ServerProcess,
    data: TempDir,
    api: ApiClient,
    signing_key: String,
    known: Captures,
    workers: BTreeMap<&'static str, Worker>,
}

impl Player {
    async fn start(stage: &Stage) -> Result<Self> {
        let data = TempDir::with_prefix("cluster-contract-")?;
        let setting = |name: &str| stage.settings.iter().find(|(given, _)| *given == name);
        let key = setting("CLIENT_API_KEY").map_or(crate::table::KEY, |(_, key)| key);
        let mut setup = ServerSetup::new(artifacts::program("cluster-server")?, data.path(), key)?;
        // Starting a server blocks the thread that answers the pings of another stage.
        setup = setup.env("WORKER_SILENCE_MS", "3600000");
        for (name, value) in &stage.settings {
            setup = setup.env(*name, value);
        }
        let server = setup.start()?;
        let api = server.api();
        let base = server.base().to_owned();
        let root = base.splitn(4, '/').take(3).collect::<Vec<_>>().join("/");
        let mut player = Self {
            server,
            data,
            api,
            signing_key: String::new(),
            known: Captures::from([
                ("base".into(), json!(base)),
                (
                    "authority".into(),
                    json!(root.trim_start_matches("http://")),
                ),
                ("root".into(), json!(root)),
            ]),
            workers: BTreeMap::new(),
        };
        let config = player
            .request(&crate::row::get("/api/public-config"))
            .await?;
        let signing_key = config.body["jobSigningPublicKeySpkiB64"].as_str();
        player.signing_key = signing_key.context("a signing key")?.to_owned();
        Ok(player)
    }

    async fn end(mut self) -> Result<()> {
        for (_, worker) in std::mem::take(&mut self.workers) {
            worker.leave().await?;
        }
        let status = tokio::task::block_in_place(|| self.server.stop())?;
        ensure!(status.success(), "the server ended with {status}");
        drop(self.data);
        Ok(())
    }

    async fn play(&mut self, row: Row, place: &str) -> Result<Option<Recorded>> {
        let Some(response) = self.act(row.act).await? else {
            return Ok(None);
        };
        let Some(expect) = row.expect else {
            return Ok(None);
        };
        let known = self.known.clone();
        capture(&expect.body, &response.body, &mut self.known);
        Ok(Some(Recorded {
            place: place.into(),
            expect,
            response,
            known,
        }))
    }

    async fn act(&mut self, act: Act) -> Result<Option<Response>> {
        match act {
            Act::Request { request, until } => {
                return self.send_until(&request, until).await.map(Some);
            }
            Act::Repeat(request, times) => {
                for _ in 0..times {
                    self.request(&request).await?;
                }
            }
            Act::Decode(decode) => return Ok(Some(shown(decode(&self.known)))),
            Act::Run(arguments) => return self.run(&arguments).await.map(Some),
            Act::RejectSetting(name, value) => return refused(name, &value).map(Some),
            Act::Help(name) => return help(name).map(Some),
            Act::Join(name, invite, device) => {
                return self.join(name, invite, &device).await.map(Some);
            }
            Act::Leave(name) => self.worker(name)?.leave().await?,
            Act::Release(name) => {
                let worker = self.workers.get(name).context("it has joined")?;
                worker.release().await?;
            }
            Act::ExpireInvites => {
                let database = rusqlite::Connection::open(self.data.path().join("cluster.db"))?;
                database.execute("UPDATE invites SET expires_sec = 1", ())?;
            }
        }
        Ok(None)
    }

    fn worker(&mut self, name: &str) -> Result<Worker> {
        self.workers.remove(name).context("it has joined")
    }

    /// Joins a worker, and returns `"welcome"` or the reason for its rejection.
    async fn join(
        &mut self,
        name: &'static str,
        invite: &str,
        device: &Device,
    ) -> Result<Response> {
        let invite = text_filled_in(invite, &self.known);
        let base = self.server.base();
        let joined = Worker::join(base, &self.signing_key, &invite, name, device).await?;
        Ok(shown(match joined {
            Ok(worker) => {
                self.workers.insert(name, worker);
                json!("welcome")
            }
            Err(ByeReason::Unauthorized(reason)) => json!(reason),
            Err(other) => bail!("{other:?}"),
        }))
    }

    async fn run(&self, arguments: &[String]) -> Result<Response> {
        let mut command = Command::new(artifacts::program("cluster")?);
        command
            .env_clear()
            .env("HOME", "/nonexistent")
            .current_dir(self.data.path())
            .args(
                arguments
                    .iter()
                    .map(|text| text_filled_in(text, &self.known)),
            )
            .stdin(Stdio::null());
        let output = tokio::task::spawn_blocking(move || command.output()).await??;
        let (stdout, stderr) = (
            String::from_utf8(output.stdout)?,
            String::from_utf8(output.stderr)?,
        );
        Ok(shown(json!({
            "exit": output.status.code(),
            "stdout": without_passing_states(stdout.lines().collect()),
            "stderr": stderr.lines().collect::<Vec<_>>(),
        })))
    }

    async fn send_until(
        &self,
        request: &Request,
        until: Option<(&'static str, Value)>,
    ) -> Result<Response> {
        let deadline = Instant::now() + UNTIL_LIMIT;
        loop {
            let response = self.request(request).await?;
            let Some((pointer, value)) = &until else {
                return Ok(response);
            };
            let is_there = response.body.pointer(pointer) == Some(value);
            // On timeout, return the last response so that the comparison reports the mismatch.
            if is_there || Instant::now() > deadline {
                return Ok(response);
            }
            tokio::time::sleep(POLL).await;
        }
    }

    async fn request(&self, request: &Request) -> Result<Response> {
        let from = if request.at_root { "{root}" } else { "{base}" };
        let filled_in = |text: &str| text_filled_in(text, &self.known);
        let api = self.api.at(&filled_in(from));
        let api = if request.has_key {
            api
        } else {
            api.without_key()
        };
        let (method, path) = (request.method, filled_in(&request.path));
        let headers = request.headers.iter();
        let headers: Vec<_> = headers
            .map(|(name, value)| (name.clone(), filled_in(value)))
            .collect();
        let body = match String::from_utf8(request.body.clone()) {
            Ok(text) => filled_in(&text).into_bytes(),
            Err(no_text) => no_text.into_bytes(),
        };
        tokio::task::spawn_blocking(move || {
            let response = api.send(method, &path, &headers, body)?;
            let (headers, text) = (response.headers.iter(), response.text);
            Ok(Response {
                status: response.status,
                headers: headers
                    .filter(|(name, _)| is_contract_header(name.as_str()))
                    .map(|(name, value)| Ok((name.to_string(), value.to_str()?.to_owned())))
                    .collect::<Result<_>>()?,
                body: serde_json::from_str(&text).unwrap_or(Value::String(text)),
            })
        })
        .await?
    }
}

fn shown(body: Value) -> Response {
    Response {
        status: 0,
        headers: BTreeMap::new(),
        body,
    }
}

/// Keeps only the last of consecutive two-line status blocks, because which intermediate states appear depends on
/// timing.
fn without_passing_states(mut lines: Vec<&str>) -> Vec<&str> {
    let is_state = |line: &&str| line.starts_with("Status: ");
    while let Some(first) = lines.iter().position(is_state)
        && lines.get(first + 2).is_some_and(is_state)
    {
        lines.drain(first..first + 2);
    }
    lines
}

/// Starts a server with an invalid setting, and returns its exit code and standard error.
fn refused(name: &str, value: &str) -> Result<Response> {
    let data = TempDir::with_prefix("cluster-contract-")?;
    let setup = ServerSetup::new(
        artifacts::program("cluster-server")?,
        data.path(),
        crate::table::KEY,
    )?;
    let ended = tokio::task::block_in_place(|| setup.env(name, value).run_until_exit())?;
    Ok(shown(json!({
        "exit": ended.status.code(),
        "stderr": ended.stderr.lines().collect::<Vec<_>>(),
    })))
}

/// Returns a setting's bracketed description from `--help`, on one line.
fn help(name: &str) -> Result<Response> {
    let output = Command::new(artifacts::program("cluster-server")?)
        .env_clear()
        .arg("--help")
        .output()?;
    let text = String::from_utf8(output.stdout)?;
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let begin = words.find(&format!("[{name}: ")).context("it is listed")?;
    let end = words[begin..].find(']').context("a bracket closes")?;
    Ok(shown(json!(words[begin + 1..begin + end])))
}
