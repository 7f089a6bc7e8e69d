//! A scripted malicious server that speaks the worker protocol behind the real pages.
//!
//! It proxies page requests to the real server, so the tab under test is the shipped one with its real
//! headers. It serves the signing key, job code and the worker socket itself, and signs with a test key.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use axum::Router;
use axum::body::Body;
use axum::extract::ws::{Message, WebSocket, WebSocketUpgrade};
use axum::extract::{Path, Request, State};
use axum::http::HeaderMap;
use axum::http::header::{ACCEPT, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, USER_AGENT};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use rsa::pkcs1v15::SigningKey;
use rsa::pkcs8::DecodePrivateKey;
use rsa::signature::{SignatureEncoding, Signer};
use serde_json::{Value, json};
use sha2::Sha256;
use shared::envelope::vectors::KEYS_JSON;
use shared::envelope::{AssignLeaf, Leaf, LeafJob, RunJsTask, Task, TimeLeaf, VerifyingKey, seal};
use shared::ids::{Digest32, JobId, Nonce, ShardIndex, WorkerSessionId};
use shared::job::RUNTIME_FILE;
use shared::language::Language;
use shared::plan::{Plan, RandomMode};
use shared::task::ProgramTask;
use shared::time::UnixMillis;
use shared::wire::{
    self, Assign, AttemptRange, Disposed, Disposition, Hello, ProtocolVersion, ResultBatch,
    SignedLeaf, ToServer, ToWorker, Welcome, WorkerLimits,
};
use testkit::artifacts;
use tokio::net::TcpListener;
use tokio::sync::mpsc;

const MAX_FRAME: usize = 1 << 20;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// The content served for every hash that the test has not stored.
const OTHER_CODE: &str = "return 'other code'";

/// An RSA key pair from the test vectors.
struct TestKey {
    public: VerifyingKey,
    private: SigningKey<Sha256>,
}

impl TestKey {
    fn named(name: &str) -> Result<Self> {
        let keys: Value = serde_json::from_str(KEYS_JSON)?;
        let text = |part: &str| keys[name][part].as_str().context("keys.json has both keys");
        let private = BASE64.decode(text("pkcs8")?)?;
        Ok(Self {
            public: VerifyingKey::from_spki_b64(text("spki")?)?,
            private: SigningKey::new(rsa::PrivateKey::from_pkcs8_der(&private)?),
        })
    }

    fn seal(&self, leaf: Leaf, kid: Digest32) -> SignedLeaf {
        let sign =
            |message: &[u8]| Ok::<_, std::convert::Infallible>(self.private.sign(message).to_vec());
        let mut sealed = seal(&[leaf], kid, sign).expect("one leaf can be sealed");
        sealed.remove(0)
    }
}

/// The state shared by the request handlers.
struct Shared {
    pages_from: String,
    spki: String,
    agent: ureq::Agent,
    sockets: mpsc::UnboundedSender<WebSocket>,
    sandbox_policy: PolicyChange,
    files: Files,
}

/// Stored files by their hashes, each with its media type.
type Files = Arc<Mutex<BTreeMap<String, (&'static str, Vec<u8>)>>>;

/// A function that rewrites a Content Security Policy; `None` removes the header.
pub(crate) type PolicyChange = fn(&str) -> Option<String>;

/// The page of the sandbox's frame.
const SANDBOX_PATH: &str = "/sandbox";

/// The running server. It ends with its runtime.
pub(crate) struct HostileServer {
    base: String,
    key: TestKey,
    other_key: TestKey,
    sockets: mpsc::UnboundedReceiver<WebSocket>,
    files: Files,
}

impl HostileServer {
    /// Starts the server on a free port. Pages are proxied from the real server at `pages_from`.
    pub(crate) async fn start(pages_from: &str) -> Result<Self> {
        Self::start_with(pages_from, |policy| Some(policy.to_owned())).await
    }

    /// Like [`HostileServer::start`], with a modified CSP for the sandbox.
    pub(crate) async fn start_with(pages_from: &str, sandbox_policy: PolicyChange) -> Result<Self> {
        let key = TestKey::named("signer")?;
        let (sender, sockets) = mpsc::unbounded_channel();
        let files = Files::default();
        let shared = Arc::new(Shared {
            pages_from: pages_from.to_owned(),
            spki: key.public.to_spki_b64(),
            agent: ureq::Agent::config_builder()
                .http_status_as_error(false)
                .build()
                .into(),
            sockets: sender,
            sandbox_policy,
            files: Arc::clone(&files),
        });
        let app = Router::new()
            .route("/api/public-config", get(public_config))
            .route("/api/content/{hash}", get(content))
            // Accept every invite.
            .route("/api/worker/entry", get(async || "{}"))
            .route("/ws/worker", get(worker_socket))
            // WebSockets cannot be passed on.
            .route(
                "/ws/probe",
                get(async |it: WebSocketUpgrade| it.on_upgrade(async |_| {})),
            )
            .fallback(pass_on)
            .with_state(shared);
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        let base = format!("http://{}", listener.local_addr()?);
        tokio::spawn(async move { axum::serve(listener, app).await });
        Ok(Self {
            base,
            key,
            other_key: TestKey::named("other")?,
            sockets,
            files,
        })
    }

    /// Returns an invite link, whose token this server never checks.
    pub(crate) fn invite_url(&self) -> String {
        format!(
            "{}/worker?invite=v1.anything.will-do-for-this-server",
            self.base
        )
    }

    /// Waits for a tab to connect, and sends it a welcome and the signed time.
    pub(crate) async fn accept(&mut self) -> Result<Tab<'_>> {
        let mut tab = self.greet().await?;
        tab.send_time(tab.hello.challenge).await?;
        Ok(tab)
    }

    /// Like [`HostileServer::accept`], but does not send the time.
    pub(crate) async fn greet(&mut self) -> Result<Tab<'_>> {
        let socket = tokio::time::timeout(RESPONSE_TIMEOUT, self.sockets.recv()).await?;
        let mut socket = socket.context("the server runs")?;
        let hello = loop {
            if let ToServer::Hello(hello) = receive(&mut socket).await? {
                break *hello;
            }
        };
        let session = WorkerSessionId::from_bytes([0x5e; 16]);
        let mut tab = Tab {
            server: self,
            socket,
            hello,
            session,
            nonces: 0,
        };
        tab.welcome().await?;
        Ok(tab)
    }
}

/// The code, arguments and shards of an assignment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Script<'a> {
    pub(crate) code: &'a str,
    /// JSON text.
    pub(crate) args: &'a str,
    pub(crate) plan: Plan,
    pub(crate) shards: &'a [u64],
    pub(crate) timeout_ms: u64,
}

/// A connected worker tab, as its server sees it.
pub(crate) struct Tab<'s> {
    server: &'s HostileServer,
    socket: WebSocket,
    pub(crate) hello: Hello,
    session: WorkerSessionId,
    nonces: u32,
}

impl Tab<'_> {
    async fn welcome(&mut self) -> Result<()> {
        let welcome = Welcome {
            session: self.session,
            worker: self.hello.worker.clone(),
            token: "a session token".into(),
            unknown: Vec::new(),
            pause: None,
            limits: WorkerLimits {
                max_result_bytes: 65_536,
                max_frame_bytes: u32::try_from(MAX_FRAME)?,
                max_slots: 2,
            },
        };
        self.send(&ToWorker::Welcome(Box::new(welcome))).await
    }

    pub(crate) async fn send_time(&mut self, challenge: Nonce) -> Result<()> {
        let now = now();
        let signed = self.sealed(Leaf::Time(TimeLeaf { challenge, now }));
        self.send(&ToWorker::Time(Box::new(signed))).await
    }

    /// Builds a valid assignment: a single run of `code` with null args, which expires in two minutes.
    pub(crate) fn honest_leaf(&mut self, code: &str) -> AssignLeaf {
        self.leaf_of(&Script {
            code,
            args: "null",
            plan: Plan::Single,
            shards: &[0],
            timeout_ms: 10_000,
        })
    }

    /// Like [`Tab::honest_leaf`], for any script.
    pub(crate) fn leaf_of(&mut self, script: &Script<'_>) -> AssignLeaf {
        self.nonces += 1;
        let mut nonce = [0; 16];
        nonce[..4].copy_from_slice(&self.nonces.to_le_bytes());
        let task = RunJsTask {
            code: Digest32::of(script.code.as_bytes()),
            args: Digest32::of(script.args.as_bytes()),
            plan: script.plan,
            timeout_ms: script.timeout_ms,
            seed: 1,
            random: RandomMode::Seeded,
        };
        let shards = script.shards.iter().map(|shard| (ShardIndex(*shard), 1));
        AssignLeaf {
            version: ProtocolVersion::CURRENT,
            worker: self.hello.worker.clone(),
            session: self.session,
            nonce: Nonce::from_bytes(nonce),
            issued_at: now(),
            expires_at: UnixMillis(now().0 + 120_000),
            jobs: vec![LeafJob {
                job: JobId::from_random(nonce),
                task: Task::RunJs(task),
                shards: shards.collect(),
            }],
        }
    }

    /// Signs and sends an assignment of `script`; returns its nonce.
    pub(crate) async fn run(&mut self, script: &Script<'_>) -> Result<Nonce> {
        let leaf = self.leaf_of(script);
        let nonce = leaf.nonce;
        let signed = self.sealed(Leaf::Assign(leaf));
        self.assign(&signed, &[script.code, script.args]).await?;
        Ok(nonce)
    }

    /// Serves these bytes to the tab, and returns their hash.
    pub(crate) fn store(&self, bytes: &[u8]) -> Digest32 {
        self.store_as("application/octet-stream", bytes)
    }

    fn store_as(&self, media_type: &'static str, bytes: &[u8]) -> Digest32 {
        let hash = Digest32::of(bytes);
        let mut files = self.server.files.lock().expect("nobody panicked");
        files.insert(hash.to_string(), (media_type, bytes.to_owned()));
        hash
    }

    /// Serves the Python runtime bundle, and returns a file list that contains only that bundle.
    pub(crate) fn python(&self) -> Result<String> {
        let pack = std::fs::read(artifacts::root().join("dist/python.pack"))?;
        let hash = self.store_as("application/x-pack", &pack);
        Ok(format!("{hash} {} {RUNTIME_FILE}\n", pack.len()))
    }

    /// Like [`Tab::python`], but serves different bytes under the bundle's hash.
    pub(crate) fn other_python(&self) -> Result<String> {
        let files = self.python()?;
        let hash = files.split(' ').next().context("a hash comes first")?;
        let other = std::fs::read(artifacts::root().join("dist/wasm.pack"))?;
        let mut served = self.server.files.lock().expect("nobody panicked");
        served.insert(hash.to_owned(), ("application/x-pack", other));
        drop(served);
        Ok(files)
    }

    /// Like [`Tab::run`], for a program. `items` has one JSON line per shard, and `files` is the file list.
    pub(crate) async fn run_program(
        &mut self,
        script: &Script<'_>,
        items: &str,
        files: &str,
    ) -> Result<Nonce> {
        let mut leaf = self.leaf_of(script);
        let Task::RunJs(task) = leaf.jobs[0].task else {
            unreachable!("a script was made");
        };
        leaf.jobs[0].task = Task::Program(ProgramTask {
            environment_digest: None,
            memory_mb: 20,
            needs_gpu: false,
            resumes: false,
            max_output_bytes: 0,
            script: task,
            language: if files.contains(RUNTIME_FILE) {
                Language::Python
            } else {
                Language::Javascript
            },
            items: Some(Digest32::of(items.as_bytes())),
            files: Some(Digest32::of(files.as_bytes())),
        });
        let nonce = leaf.nonce;
        let signed = self.sealed(Leaf::Assign(leaf));
        let contents = [script.code, script.args, items, files];
        self.assign(&signed, &contents).await?;
        Ok(nonce)
    }

    /// Signs with the key that the tab trusts.
    pub(crate) fn sealed(&self, leaf: Leaf) -> SignedLeaf {
        let kid = self.server.key.public.kid();
        self.server.key.seal(leaf, kid)
    }

    /// Signs with another key, under the id of the trusted one.
    pub(crate) fn forged(&self, leaf: Leaf) -> SignedLeaf {
        let kid = self.server.key.public.kid();
        self.server.other_key.seal(leaf, kid)
    }

    /// Sends an assignment with inline contents.
    pub(crate) async fn assign(&mut self, signed: &SignedLeaf, contents: &[&str]) -> Result<()> {
        let assign = Assign {
            signed: signed.clone(),
            contents: contents.iter().map(|text| (*text).to_owned()).collect(),
        };
        self.send(&ToWorker::Assign(Box::new(assign))).await
    }

    /// Acknowledges these results as durable, so that the tab forgets them.
    pub(crate) async fn dispose(&mut self, batch: &ResultBatch) -> Result<()> {
        let disposed = batch.rows.iter().map(|row| Disposed {
            range: AttemptRange {
                nonce: batch.nonce,
                first: row.index,
                count: 1,
            },
            disposition: Disposition::Durable,
        });
        self.send(&ToWorker::Disposed(disposed.collect())).await
    }

    async fn send(&mut self, message: &ToWorker) -> Result<()> {
        let frame = Message::Binary(wire::encode(message).into());
        Ok(self.socket.send(frame).await?)
    }

    /// Returns the tab's next message about work. Responds to time requests, and skips heartbeats, credit and status.
    pub(crate) async fn next(&mut self) -> Result<ToServer> {
        loop {
            match receive(&mut self.socket).await? {
                ToServer::Sync { challenge } => self.send_time(challenge).await?,
                ToServer::Beat { .. }
                | ToServer::Credit { .. }
                | ToServer::Slots { .. }
                | ToServer::Device(_)
                | ToServer::Arithmetic(_)
                | ToServer::Update(_)
                | ToServer::Brief(_)
                | ToServer::Probe(_)
                | ToServer::Status(_) => {}
                message @ (ToServer::Hello(_)
                | ToServer::Tickets(_)
                | ToServer::Results(_)
                | ToServer::Rejected(_)
                | ToServer::Leave) => return Ok(message),
            }
        }
    }
}

async fn receive(socket: &mut WebSocket) -> Result<ToServer> {
    loop {
        let message = tokio::time::timeout(RESPONSE_TIMEOUT, socket.recv())
            .await
            .context("no message from the tab")?;
        match message.context("the tab hung up")?? {
            Message::Binary(frame) => return Ok(wire::decode(&frame, MAX_FRAME)?),
            Message::Ping(_) | Message::Pong(_) => {}
            other @ (Message::Text(_) | Message::Close(_)) => {
                anyhow::bail!("the tab sent {other:?}")
            }
        }
    }
}

fn now() -> UnixMillis {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    let since = since.expect("the clock is past 1970");
    UnixMillis(u64::try_from(since.as_millis()).expect("milliseconds fit u64"))
}

async fn public_config(State(shared): State<Arc<Shared>>) -> Response {
    let url = format!("{}/api/public-config", shared.pages_from);
    match fetch(&shared, url, HeaderMap::new()).await {
        Ok((_, body)) => match serde_json::from_slice::<Value>(&body) {
            Ok(mut config) => {
                config["jobSigningPublicKeySpkiB64"] = json!(shared.spki);
                axum::Json(config).into_response()
            }
            Err(error) => failed(&error.into()),
        },
        Err(error) => failed(&error),
    }
}

async fn content(State(shared): State<Arc<Shared>>, Path(hash): Path<String>) -> Response {
    let files = shared.files.lock().expect("nobody panicked");
    let other = || ("text/plain", OTHER_CODE.into());
    let (media_type, bytes) = files.get(&hash).cloned().unwrap_or_else(other);
    ([(CONTENT_TYPE, media_type)], bytes).into_response()
}

async fn worker_socket(State(shared): State<Arc<Shared>>, upgrade: WebSocketUpgrade) -> Response {
    upgrade
        .protocols([wire::SUBPROTOCOL])
        .on_upgrade(async move |socket| {
            // The receiver is gone only after the test has ended.
            let _ = shared.sockets.send(socket);
        })
}

async fn pass_on(State(shared): State<Arc<Shared>>, request: Request) -> Response {
    let path = request.uri().path_and_query();
    let path = path.map_or("/", axum::http::uri::PathAndQuery::as_str);
    let url = format!("{}{path}", shared.pages_from);
    let headers = [HOST, ACCEPT, USER_AGENT]
        .map(|name| Some((name.clone(), request.headers().get(name)?.clone())));
    match fetch(&shared, url, headers.into_iter().flatten().collect()).await {
        Ok((head, body)) => {
            let mut response = Response::new(Body::from(body));
            *response.status_mut() = head.status;
            *response.headers_mut() = head.headers;
            response.headers_mut().remove("content-length");
            response.headers_mut().remove("transfer-encoding");
            if path == SANDBOX_PATH {
                change_policy(response.headers_mut(), shared.sandbox_policy);
            }
            response
        }
        Err(error) => failed(&error),
    }
}

fn change_policy(headers: &mut HeaderMap, change: PolicyChange) {
    let policy = headers.remove(CONTENT_SECURITY_POLICY);
    let policy = policy.expect("the sandbox has a policy");
    let policy = change(policy.to_str().expect("it is plain text"));
    if let Some(policy) = policy {
        let policy = policy.parse().expect("it is a header still");
        headers.insert(CONTENT_SECURITY_POLICY, policy);
    }
}

async fn fetch(
    shared: &Shared,
    url: String,
    headers: HeaderMap,
) -> Result<(axum::http::response::Parts, Vec<u8>)> {
    let agent = shared.agent.clone();
    tokio::task::spawn_blocking(move || {
        let mut request = agent.get(&url).header("accept-encoding", "identity");
        for (name, value) in &headers {
            request = request.header(name, value);
        }
        let (head, mut body) = request.call()?.into_parts();
        ensure!(head.status.as_u16() < 500, "{url}: {}", head.status);
        Ok((head, body.read_to_vec()?))
    })
    .await?
}

fn failed(error: &anyhow::Error) -> Response {
    (axum::http::StatusCode::BAD_GATEWAY, format!("{error:#}")).into_response()
}
