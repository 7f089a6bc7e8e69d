//! Scripted worker that validates the server's messages with `shared`.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use futures_util::{SinkExt, StreamExt};
use shared::envelope::{AssignLeaf, Envelope, KeyRing, Verified, VerifyingKey};
use shared::ids::{AttemptId, JobId, Nonce, WorkerId, WorkerSecret, WorkerSessionId};
use shared::time::UnixMillis;
use shared::wire::{
    self, AttemptRange, ByeReason, Credential, DeviceFacts, Disposed, Disposition, Held, Hello,
    ProtocolVersion, ResultBatch, ResultRow, ResultStatus, SUBPROTOCOL, SelfTest, ShardResult,
    SignedLeaf, Stage, ToServer, ToWorker, Welcome,
};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::{self, Message};
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream};

type Socket = WebSocketStream<MaybeTlsStream<TcpStream>>;

/// The timeout for a message from the server.
const LIMIT: Duration = Duration::from_secs(30);
const MAX_FRAME_BYTES: usize = 2 * 1024 * 1024;

/// The fields of a worker's hello that tests vary.
#[derive(Debug, Clone)]
pub(crate) struct Offer {
    pub(crate) credential: Credential,
    pub(crate) worker: String,
    pub(crate) secret: u8,
    pub(crate) slots: u16,
    pub(crate) credit: u32,
    pub(crate) held: Vec<Held>,
    pub(crate) device: DeviceFacts,
    pub(crate) user_agent: Option<&'static str>,
}

impl Offer {
    pub(crate) fn invited(token: &str) -> Self {
        Self {
            credential: Credential::Invite(token.into()),
            worker: "worker-native".into(),
            secret: 1,
            slots: 4,
            credit: 16,
            held: Vec::new(),
            device: DeviceFacts::default(),
            user_agent: None,
        }
    }

    pub(crate) fn with_token(welcome: &Welcome, resume: bool) -> Self {
        Self {
            credential: Credential::Session {
                token: welcome.token.clone(),
                resume,
            },
            worker: welcome.worker.to_string(),
            ..Self::invited("")
        }
    }

    pub(crate) fn hello(&self) -> Hello {
        Hello {
            version: ProtocolVersion::CURRENT,
            credential: self.credential.clone(),
            worker: self.worker.parse::<WorkerId>().unwrap(),
            secret: WorkerSecret::from_bytes([self.secret; 16]),
            slots: self.slots,
            credit: self.credit,
            device: self.device.clone(),
            self_test: SelfTest::Native,
            challenge: Nonce::from_bytes([7; 16]),
            held: self.held.clone(),
        }
    }
}

/// An assignment whose signature was verified.
#[derive(Debug, Clone)]
pub(crate) struct Assigned {
    pub(crate) leaf: AssignLeaf,
    pub(crate) ticket: SignedLeaf,
    pub(crate) contents: Vec<String>,
}

impl Assigned {
    pub(crate) fn attempts(&self) -> u32 {
        self.leaf.attempts() as u32
    }

    /// Returns the job and the shard of each attempt, in order.
    pub(crate) fn shards(&self) -> Vec<(JobId, u64)> {
        let mut shards = Vec::new();
        for part in &self.leaf.jobs {
            shards.extend(part.shards.iter().map(|(shard, _)| (part.job, shard.0)));
        }
        shards
    }

    pub(crate) fn range(&self) -> AttemptRange {
        AttemptRange {
            nonce: self.leaf.nonce,
            first: 0,
            count: self.attempts(),
        }
    }
}

/// A worker's end of one socket.
#[derive(Debug)]
pub(crate) struct Worker {
    socket: Socket,
    keys: KeyRing,
    /// Messages received while waiting for another kind.
    early: VecDeque<ToWorker>,
    /// Set once the worker is admitted.
    pub(crate) welcome: Option<Welcome>,
    /// The server's signed time, and the instant at which it was received.
    server_time: Option<(UnixMillis, Instant)>,
}

impl Worker {
    /// Opens a socket without sending a hello.
    pub(crate) async fn connect(url: &str) -> Self {
        Self::connect_with(url, &[]).await
    }

    /// Connects with extra headers, as through a proxy.
    pub(crate) async fn connect_with(url: &str, headers: &[(&'static str, &str)]) -> Self {
        let (socket, keys) = (open(url, headers).await.unwrap(), keys(url).await);
        Self {
            socket,
            keys,
            early: VecDeque::new(),
            welcome: None,
            server_time: None,
        }
    }

    /// Joins with an invite.
    pub(crate) async fn join(url: &str, invite: &str) -> Self {
        Self::offer(url, &Offer::invited(invite)).await
    }

    /// Sends this hello, which must be accepted.
    pub(crate) async fn offer(url: &str, offer: &Offer) -> Self {
        let header = offer.user_agent.map(|it| ("user-agent", it));
        let mut worker = Self::connect_with(url, header.as_slice()).await;
        worker
            .send_message(&ToServer::Hello(Box::new(offer.hello())))
            .await;
        let ToWorker::Welcome(welcome) = worker.next().await else {
            panic!("welcome comes first");
        };
        worker.welcome = Some(*welcome);
        let mut next = worker.next().await;
        // This does not wait for a signature, as the time does.
        if next == ToWorker::Draining {
            next = worker.next().await;
        }
        let ToWorker::Time(signed) = next else {
            panic!("the time comes after welcome");
        };
        let time = worker.prove(*signed).time().unwrap();
        assert_eq!(time.challenge, offer.hello().challenge);
        worker.server_time = Some((time.now, Instant::now()));
        worker
    }

    /// Sends this hello, which must be rejected, and returns the reason.
    pub(crate) async fn rejected(url: &str, offer: &Offer) -> ByeReason {
        let mut worker = Self::connect(url).await;
        worker
            .send_message(&ToServer::Hello(Box::new(offer.hello())))
            .await;
        worker.bye().await
    }

    pub(crate) fn welcome(&self) -> &Welcome {
        self.welcome.as_ref().expect("the worker was let in")
    }

    /// Returns the server's current time, extrapolated from the time received on joining.
    pub(crate) fn server_now(&self) -> UnixMillis {
        let (server_time, received_at) = self.server_time.expect("the worker was let in");
        server_time.plus(u64::try_from(received_at.elapsed().as_millis()).unwrap())
    }

    pub(crate) fn session(&self) -> WorkerSessionId {
        self.welcome().session
    }

    pub(crate) async fn send_message(&mut self, message: &ToServer) {
        self.send(Message::Binary(wire::encode(message).into()))
            .await;
    }

    pub(crate) async fn send(&mut self, message: Message) {
        self.socket.send(message).await.unwrap();
    }

    /// Sends a message `times` times, or until the socket fails.
    pub(crate) async fn flood(&mut self, message: &Message, times: usize) {
        for _ in 0..times {
            if self.socket.feed(message.clone()).await.is_err() {
                return;
            }
        }
        let _ = self.socket.flush().await;
    }

    pub(crate) async fn next(&mut self) -> ToWorker {
        let message = timeout(LIMIT, self.try_next()).await;
        let early = || format!("{:?}", self.early.iter().rev().take(2).collect::<Vec<_>>());
        message
            .unwrap_or_else(|_| panic!("nothing came in time; before it {}", early()))
            .unwrap_or_else(|| panic!("the socket has ended; before it {}", early()))
    }

    async fn try_next(&mut self) -> Option<ToWorker> {
        loop {
            match self.socket.next().await? {
                Ok(Message::Binary(frame)) => {
                    return Some(wire::decode(&frame, MAX_FRAME_BYTES).unwrap());
                }
                Ok(Message::Close(_)) | Err(_) => return None,
                Ok(Message::Text(text)) => panic!("a text frame: {text}"),
                Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_)) => {}
            }
        }
    }

    /// Returns the next message that `pick` accepts, and keeps the others for later.
    async fn next_of<T>(&mut self, pick: impl Fn(&ToWorker) -> Option<T>) -> T {
        if let Some(index) = self
            .early
            .iter()
            .position(|message| pick(message).is_some())
        {
            let message = self.early.remove(index).expect("it was just found");
            return pick(&message).expect("it was just picked");
        }
        loop {
            let message = self.next().await;
            match pick(&message) {
                Some(picked) => return picked,
                None => self.early.push_back(message),
            }
        }
    }

    /// Waits for an assignment and verifies its signature.
    pub(crate) async fn assigned(&mut self) -> Assigned {
        let assign = self
            .next_of(|message| match message {
                ToWorker::Assign(assign) => Some((**assign).clone()),
                ToWorker::Welcome(_)
                | ToWorker::Time(_)
                | ToWorker::Disposed(_)
                | ToWorker::Revoke(_)
                | ToWorker::Key(_)
                | ToWorker::Briefing(_)
                | ToWorker::Pause(_)
                | ToWorker::ScriptEnded(_)
                | ToWorker::Echo(_)
                | ToWorker::Draining
                | ToWorker::Renewed(_)
                | ToWorker::Bye { .. } => None,
            })
            .await;
        let ticket = assign.signed.clone();
        let leaf = self.prove(assign.signed).ticket().unwrap().clone();
        assert_eq!(leaf.session, self.session());
        assert_eq!(leaf.worker, self.welcome().worker);
        Assigned {
            leaf,
            ticket,
            contents: assign.contents,
        }
    }

    /// Requests the time, and returns the renewed session token that comes with it.
    pub(crate) async fn renewed(&mut self) -> String {
        let challenge = Nonce::from_bytes([9; 16]);
        self.send_message(&ToServer::Sync { challenge }).await;
        self.next_of(|message| match message {
            ToWorker::Renewed(renewed) => Some(renewed.token.clone()),
            ToWorker::Welcome(_)
            | ToWorker::Key(_)
            | ToWorker::Briefing(_)
            | ToWorker::Pause(_)
            | ToWorker::ScriptEnded(_)
            | ToWorker::Echo(_)
            | ToWorker::Draining
            | ToWorker::Time(_)
            | ToWorker::Assign(_)
            | ToWorker::Disposed(_)
            | ToWorker::Revoke(_)
            | ToWorker::Bye { .. } => None,
        })
        .await
    }

    /// Verifies a signed leaf.
    pub(crate) fn prove(&self, signed: SignedLeaf) -> Envelope<Verified> {
        Envelope::new(signed).verify(&self.keys).unwrap()
    }

    /// Waits for the server's next acknowledgement of results.
    pub(crate) async fn disposed(&mut self) -> Vec<Disposed> {
        self.next_of(|message| match message {
            ToWorker::Disposed(disposed) => Some(disposed.clone()),
            ToWorker::Welcome(_)
            | ToWorker::Time(_)
            | ToWorker::Assign(_)
            | ToWorker::Revoke(_)
            | ToWorker::Key(_)
            | ToWorker::Briefing(_)
            | ToWorker::Pause(_)
            | ToWorker::ScriptEnded(_)
            | ToWorker::Echo(_)
            | ToWorker::Draining
            | ToWorker::Renewed(_)
            | ToWorker::Bye { .. } => None,
        })
        .await
    }

    /// Waits for `Bye` and for the socket to close, and returns the reason.
    pub(crate) async fn bye(&mut self) -> ByeReason {
        loop {
            if let ToWorker::Bye { reason, .. } = self.next().await {
                assert_eq!(self.try_next().await, None, "nothing comes after bye");
                return reason;
            }
        }
    }

    /// Sends a result for each attempt of an assignment.
    pub(crate) async fn finish(
        &mut self,
        assigned: &Assigned,
        result: impl Fn(AttemptId) -> ShardResult,
    ) {
        let nonce = assigned.leaf.nonce;
        let rows = (0..assigned.attempts())
            .map(|index| ResultRow {
                index,
                result: result(AttemptId { nonce, index }),
            })
            .collect();
        self.send_message(&ToServer::Results(vec![ResultBatch { nonce, rows }]))
            .await;
    }

    /// Sends [`value`] as the result of each attempt in an assignment.
    pub(crate) async fn compute(&mut self, assigned: &Assigned) {
        let shards = assigned.shards();
        let result = |attempt: AttemptId| returned(&value(shards[attempt.index as usize].1));
        self.finish(assigned, result).await;
    }

    /// Sends results like [`Self::compute`], but only for the first `count` attempts.
    pub(crate) async fn compute_first(&mut self, assigned: &Assigned, count: u32) {
        let nonce = assigned.leaf.nonce;
        let shards = assigned.leaf.jobs[0].shards.iter();
        let rows = (0..count).zip(shards).map(|(index, (shard, _))| ResultRow {
            index,
            result: returned(&value(shard.0)),
        });
        let rows = rows.collect();
        self.send_message(&ToServer::Results(vec![ResultBatch { nonce, rows }]))
            .await;
    }

    /// Completes every assignment, returning `value` for each shard, until the socket closes.
    pub(crate) async fn work(mut self, value: fn(u64) -> String) {
        loop {
            let message = match self.early.pop_front() {
                Some(message) => message,
                None => match self.try_next().await {
                    Some(message) => message,
                    None => return,
                },
            };
            let ToWorker::Assign(assign) = message else {
                continue;
            };
            let ticket = assign.signed.clone();
            let leaf = self.prove(assign.signed).ticket().unwrap().clone();
            let assigned = Assigned {
                leaf,
                ticket,
                contents: assign.contents,
            };
            let shards = assigned.shards();
            let result = |attempt: AttemptId| returned(&value(shards[attempt.index as usize].1));
            self.finish(&assigned, result).await;
        }
    }

    /// Waits until `count` results are acknowledged, and returns the acknowledgements.
    pub(crate) async fn acknowledgements(&mut self, count: u32) -> Vec<Disposed> {
        let mut received: Vec<Disposed> = Vec::new();
        while received.iter().map(|it| it.range.count).sum::<u32>() < count {
            received.extend(self.disposed().await);
        }
        received
    }

    /// Waits until `count` results are acknowledged, and counts them by disposition.
    pub(crate) async fn all_disposed(&mut self, count: u32) -> BTreeMap<Disposition, u32> {
        let mut counts = BTreeMap::new();
        for disposed in self.acknowledgements(count).await {
            *counts.entry(disposed.disposition).or_default() += disposed.range.count;
        }
        counts
    }

    /// Closes the socket without sending `Leave`.
    pub(crate) async fn vanish(mut self) -> Welcome {
        let _ = self.socket.close(None).await;
        self.welcome.expect("the worker was let in")
    }
}

/// Opens a worker socket with extra headers. An empty value removes the header.
pub(crate) async fn open(
    url: &str,
    headers: &[(&'static str, &str)],
) -> Result<Socket, tungstenite::Error> {
    let rest = url.strip_prefix("http").unwrap();
    let mut request = format!("ws{rest}/ws/worker").into_client_request().unwrap();
    let own = [("sec-websocket-protocol", SUBPROTOCOL)];
    for (name, value) in own.iter().chain(headers) {
        if value.is_empty() {
            request.headers_mut().remove(*name);
        } else {
            request.headers_mut().insert(*name, value.parse().unwrap());
        }
    }
    tokio_tungstenite::connect_async(request)
        .await
        .map(|(socket, _)| socket)
}

async fn keys(url: &str) -> KeyRing {
    let response = super::Client::new(url, "").get("/api/public-config").await;
    let spki = response.json()["jobSigningPublicKeySpkiB64"].clone();
    KeyRing::new(VerifyingKey::from_spki_b64(spki.as_str().unwrap()).unwrap())
}

/// Builds a successful result from a JSON text.
pub(crate) fn returned(value: &str) -> ShardResult {
    ShardResult {
        status: ResultStatus::Returned,
        duration_us: 1500,
        value: Some(value.into()),
        details: None,
    }
}

/// Returns the JSON text that a shard of the tests' jobs yields.
pub(crate) fn value(shard: u64) -> String {
    format!(r#"{{"hits":{shard},"samples":1}}"#)
}

/// Builds the entry by which a worker reports that it holds a whole assignment.
pub(crate) fn held(assigned: &Assigned, stage: Stage) -> Held {
    Held {
        range: assigned.range(),
        stage,
    }
}
