//! One worker connection, from hello to bye.
//!
//! All input is validated here before the dispatcher sees it: sizes, order, ranges, results and ticket signatures.
//! Invalid input closes the connection with a reason.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::ws::Message;
use scheduler::Network;
use shared::browser::Browser;
use shared::envelope::{Leaf, TimeLeaf};
use shared::features::FeatureSet;
use shared::group::LOCAL_GROUP;
use shared::handicap::Handicap;
use shared::ids::{Nonce, WorkerSessionId};
use shared::limits::{BEAT_INTERVAL_MS, MAX_TICKETS_PER_FRAME};
use shared::wire::{
    self, BriefingRequest, ByeReason, Hello, Renewed, ResultDetails, ResultRow, SignedLeaf,
    ToServer, ToWorker,
};
use tokio::time::{Instant, timeout};

use super::admission::Admitted;
use super::checks::{self, Violation};
use super::heartbeat::{Beat, Heartbeat};
use super::missing_features::BrowserFacts;
use super::sockets::Gateway;
use super::{bye, device, tickets};
use crate::dispatch::outbox::{Outbox, Outgoing, outbox};
use crate::dispatch::{Join, Report};
use crate::gateway::transport::Transport;
use crate::limits::progress::time_for;
use crate::limits::sockets::{BYE_TIMEOUT, HELLO_TIMEOUT, MAX_FRAMES_BEFORE_HELLO};
use crate::limits::{Greeting, Joined, Pace};
use crate::net::address::AddressBlock;
use crate::net::proxy::Caller;
use crate::telemetry::metrics::Direction;

/// Memory of a decoded result besides its strings; in a frame it takes only a few bytes.
const ROW_BYTES: usize = size_of::<ResultRow>() + size_of::<ResultDetails>();

/// How long arriving bytes renew a worker's leases in place of its heartbeat.
const MAX_BEAT_DELAY: Duration = Duration::from_secs(20 * 60);

/// The reason why a connection ends.
#[derive(Debug)]
enum End {
    /// The worker closed or lost the connection.
    Gone,
    /// Heartbeat timeout: its device is asleep, off or unreachable.
    Silent,
    /// The server closes the connection.
    Bye(ByeReason),
}

impl From<Violation> for End {
    fn from(Violation: Violation) -> Self {
        Self::Bye(ByeReason::ProtocolViolation)
    }
}

/// Serves one connection until it closes.
pub(super) async fn serve(
    gateway: Arc<Gateway>,
    socket: Transport,
    caller: Caller,
    browser: Option<Browser>,
    socket_permit: Greeting,
) {
    let number = gateway.number();
    let (outbox, outgoing) = outbox();
    let settings = &gateway.settings;
    let heartbeat = Heartbeat::new(settings.ping_interval, settings.ping_timeout);
    let pace = Pace::new(settings.message_rate);
    let mut connection = Connection {
        gateway,
        socket,
        number,
        network: AddressBlock::of(caller.address).network(),
        is_visitor: caller.is_visitor,
        browser,
        facts: BrowserFacts::default(),
        features: None,
        outbox,
        outgoing,
        heartbeat,
        pinged: None,
        last_beat: Instant::now(),
        tickets: 0,
        pace,
    };
    // Rarely used futures are boxed, so that an idle connection's task stays small.
    let end = match Box::pin(connection.greet(socket_permit)).await {
        Ok((joined, _socket_permit)) => {
            let end = connection.attend(&joined).await;
            connection.note_visit(&joined);
            let is_silent = matches!(end, End::Silent | End::Bye(ByeReason::TooSlow));
            let dispatch = &connection.gateway.dispatch;
            let session = joined.claims.session;
            dispatch.closed(session, number, is_silent).await;
            drop(joined);
            end
        }
        Err(end) => end,
    };
    if let End::Bye(reason) = end {
        Box::pin(connection.say_bye(reason)).await;
    }
}

struct Connection {
    gateway: Arc<Gateway>,
    socket: Transport,
    number: u64,
    network: Network,
    /// See [`Caller::is_visitor`].
    is_visitor: bool,
    browser: Option<Browser>,
    facts: BrowserFacts,
    /// The features in the worker's last status.
    features: Option<FeatureSet>,
    outbox: Outbox,
    outgoing: Outgoing,
    heartbeat: Heartbeat,
    /// Send time of the unanswered ping.
    pinged: Option<Instant>,
    /// When the worker last renewed its leases.
    last_beat: Instant,
    /// Tickets that the worker may still present; limited because each costs a signature verification.
    tickets: usize,
    pace: Pace,
}

impl Connection {
    /// Waits for the hello and admits the worker, which frees its pre-hello permit.
    async fn greet(&mut self, socket_permit: Greeting) -> Result<(Admitted, Joined), End> {
        let gateway = Arc::clone(&self.gateway);
        let first = tokio::select! {
            first = timeout(HELLO_TIMEOUT, self.first_message()) => first,
            () = gateway.stopping.cancelled() => return Err(End::Bye(ByeReason::ShuttingDown)),
        };
        let (first, bytes) = first.map_err(|_| Violation)??;
        let hello = match first {
            ToServer::Hello(hello) => hello,
            ToServer::Sync { .. }
            | ToServer::Tickets(_)
            | ToServer::Results(_)
            | ToServer::Credit { .. }
            | ToServer::Beat { .. }
            | ToServer::Rejected(_)
            | ToServer::Leave
            | ToServer::Slots { .. }
            | ToServer::Device(_)
            | ToServer::Arithmetic(_)
            | ToServer::Update(_)
            | ToServer::Brief(_)
            | ToServer::Probe(_)
            | ToServer::Status(_) => return Err(Violation.into()),
        };
        checks::hello(&hello)?;
        let admitted = self
            .gateway
            .admit(&hello, self.number, self.is_visitor)
            .await;
        let admitted = admitted.map_err(End::Bye)?;
        let joined = self.gateway.socket_limits.join(&socket_permit);
        let joined = joined.ok_or(End::Bye(ByeReason::Full))?;
        self.socket.welcome();
        self.note_visit(&admitted);
        self.join(*hello, &admitted, bytes).await?;
        Ok((admitted, joined))
    }

    /// Waits for the first message, and returns it with its frame's size.
    async fn first_message(&mut self) -> Result<(ToServer, usize), End> {
        for _ in 0..MAX_FRAMES_BEFORE_HELLO {
            let message = self.socket.recv().await;
            let bytes = message_bytes(message.as_ref());
            if let Some(message) = self.decode(message)? {
                return Ok((message, bytes));
            }
        }
        Err(End::Bye(ByeReason::Full))
    }

    async fn join(&mut self, hello: Hello, admitted: &Admitted, bytes: usize) -> Result<(), End> {
        self.facts.is_secure = hello.device.secure_context;
        self.tickets = hello.held.len() + MAX_TICKETS_PER_FRAME;
        tracing::info!(
            worker.id = %admitted.claims.worker,
            resumes = admitted.resumes,
            self_test = ?hello.self_test,
            "worker joined"
        );
        let join = Join {
            session: admitted.claims.session,
            worker: admitted.claims.worker.clone(),
            connection: self.number,
            network: self.network,
            browser: self.browser,
            resumes: admitted.resumes,
            slots: hello.slots.min(self.gateway.settings.limits.max_slots),
            credit: hello.credit,
            held: hello.held,
            device: device::tidy(hello.device).into(),
            challenge: hello.challenge,
            token: admitted.token.clone(),
            invite: admitted.claims.invite.clone(),
            group: admitted.claims.group.clone(),
            secret: admitted.secret,
            limits: self.gateway.settings.limits,
            outbox: self.outbox.clone(),
            silence_ms: self.gateway.settings.silence.as_millis() as u64,
            reads: self.socket.reads(),
        };
        if let Some(announcement) = &self.gateway.announcement {
            self.outbox.send(&ToWorker::Key(announcement.clone()));
        }
        let joined = self.gateway.dispatch.join(join, bytes).await;
        joined.map_err(|_| End::Bye(ByeReason::Full))?;
        if admitted.resumes {
            self.gateway
                .node_client
                .broadcast_arrival(admitted.claims.session);
        }
        self.gateway.invites.note_arrival(self.network);
        Ok(())
    }

    /// Sends, receives and pings until the socket ends.
    async fn attend(&mut self, me: &Admitted) -> End {
        let timer = tokio::time::sleep(self.heartbeat.first());
        tokio::pin!(timer);
        loop {
            let step = tokio::select! {
                next = self.outgoing.next() => match next {
                    Ok(frame) if frame.is_empty() => self.ping().await,
                    Ok(frame) => {
                        self.gateway.metrics.frame(Direction::Out);
                        self.send(Message::Binary(frame.into())).await
                    }
                    Err(reason) => Err(End::Bye(reason)),
                },
                message = self.socket.recv() => Box::pin(self.received(me, message)).await,
                () = &mut timer => {
                    let beaten = Box::pin(self.beat(me)).await;
                    beaten.map(|pause| timer.as_mut().reset(Instant::now() + pause))
                }
            };
            if let Err(end) = step {
                return end;
            }
        }
    }

    /// Sends a ping if one is due. Returns the delay until the next call.
    async fn beat(&mut self, me: &Admitted) -> Result<Duration, End> {
        match self.heartbeat.due(self.socket.reads().total()) {
            Beat::Dead => Err(End::Silent),
            Beat::Rest(pause) => Ok(pause),
            Beat::Receiving(pause) => self.stand_in_for_beat(me).await.map(|()| pause),
            Beat::KeepAlive(pause) => {
                self.outbox.send(&ToWorker::KEEP_ALIVE);
                Ok(pause)
            }
            Beat::Ping(pause) => {
                if self.heartbeat.is_dormant() {
                    self.outbox.send(&ToWorker::KEEP_ALIVE);
                }
                self.ping().await.map(|()| pause)
            }
        }
    }

    /// Keeps both sides from timing out while the worker's heartbeat waits behind its results.
    async fn stand_in_for_beat(&mut self, me: &Admitted) -> Result<(), End> {
        let delay = self.last_beat.elapsed();
        if delay < Duration::from_millis(BEAT_INTERVAL_MS) {
            return Ok(());
        }
        self.outbox.send(&ToWorker::KEEP_ALIVE);
        match delay < MAX_BEAT_DELAY {
            true => self.report(me.claims.session, Report::Sending, 0).await,
            false => Ok(()),
        }
    }

    async fn ping(&mut self) -> Result<(), End> {
        self.pinged.get_or_insert_with(Instant::now);
        self.send(Message::Ping(axum::body::Bytes::new())).await
    }

    async fn send(&mut self, message: Message) -> Result<(), End> {
        let bytes = match &message {
            Message::Binary(frame) => frame.len(),
            Message::Text(_) | Message::Ping(_) | Message::Pong(_) | Message::Close(_) => 0,
        };
        self.heartbeat.note_sent(bytes);
        let limit = self.gateway.settings.ping_timeout + time_for(bytes as u64);
        match timeout(limit, self.socket.send(message)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => Err(End::Gone),
            Err(_) => Err(End::Bye(ByeReason::TooSlow)),
        }
    }

    async fn received(
        &mut self,
        me: &Admitted,
        message: Option<Result<Message, axum::Error>>,
    ) -> Result<(), End> {
        let mut bytes = message_bytes(message.as_ref());
        if let Some(Ok(Message::Pong(_))) = &message {
            self.heartbeat.note_pong();
            self.note_round_trip(me);
        }
        let Some(mut message) = self.decode(message)? else {
            return Ok(());
        };
        let max_result_bytes = self.gateway.settings.limits.max_result_bytes as usize;
        checks::message(&mut message, self.facts, max_result_bytes)?;
        let report = match message {
            ToServer::Hello(_) => return Err(Violation.into()),
            ToServer::Sync { challenge } => {
                self.send_time(challenge).await;
                return self.renew_token(me).await;
            }
            ToServer::Tickets(tickets) => return self.prove(me, tickets, bytes).await,
            ToServer::Results(batches) => {
                let rows = batches.iter().flat_map(|batch| &batch.rows);
                let memory = rows.map(|row| ROW_BYTES + row.result.row_bytes() as usize);
                bytes = bytes.max(memory.sum());
                Report::Results(batches)
            }
            ToServer::Credit { limit } => Report::Credit(limit),
            ToServer::Beat { held } => {
                self.last_beat = Instant::now();
                Report::Beat(held)
            }
            ToServer::Rejected(rejected) => {
                for rejection in &rejected {
                    let attempts = rejection.range.map_or(1, |range| range.count);
                    self.gateway.metrics.rejection(rejection.reason, attempts);
                }
                Report::Rejected(rejected)
            }
            ToServer::Brief(request) => {
                self.brief(me, *request);
                return Ok(());
            }
            ToServer::Probe(number) => {
                self.outbox.send(&ToWorker::Echo(number));
                return Ok(());
            }
            ToServer::Leave => Report::Leave,
            ToServer::Slots { slots } => {
                Report::Slots(slots.min(self.gateway.settings.limits.max_slots))
            }
            ToServer::Device(device) => Report::Device(device::tidy(*device).into()),
            ToServer::Arithmetic(class) => Report::Arithmetic(class),
            ToServer::Status(mut status) => {
                self.note_features(me, status.features);
                let skipped = status.is_dormant.then(|| self.socket.dormant_keep_alives());
                self.heartbeat.replace_pings(skipped.unwrap_or(0));
                let group = me.claims.group.as_ref();
                let is_other_machine = group.is_none_or(|name| name.as_str() != LOCAL_GROUP);
                status.features = status.features.with_other_machine(is_other_machine);
                Report::Status(status)
            }
            ToServer::Update(update) => {
                bytes += update.lines.len() * size_of::<String>();
                Report::Update(update)
            }
        };
        self.report(me.claims.session, report, bytes).await
    }

    fn note_visit(&self, me: &Admitted) {
        let now = self.gateway.clock.wall();
        self.gateway
            .devices
            .note_visit(&me.claims, self.browser, now);
    }

    fn note_features(&mut self, me: &Admitted, features: FeatureSet) {
        if self.features.replace(features) == Some(features) {
            return;
        }
        self.facts.no_jit = features
            .contains(FeatureSet::NO_JIT)
            .then(|| Handicap::without_jit(self.facts.is_secure, self.browser));
        let is_memory_hidden = features.contains(FeatureSet::MEMORY_HIDDEN);
        let devices = &self.gateway.devices;
        devices.note_handicaps(&me.claims.worker, self.facts.no_jit, is_memory_hidden);
    }

    fn brief(&self, me: &Admitted, request: BriefingRequest) {
        let BriefingRequest { name, cores, jobs } = request;
        if let Some(device) = self
            .gateway
            .devices
            .introduce(&me.claims.worker, name, cores)
        {
            self.gateway.dispatch.brief(me.claims.session, device, jobs);
        }
    }

    fn note_round_trip(&mut self, me: &Admitted) {
        if let Some(pinged) = self.pinged.take() {
            let ms = u32::try_from(pinged.elapsed().as_millis()).unwrap_or(u32::MAX);
            let dispatch = &self.gateway.dispatch;
            dispatch.note_round_trip(me.claims.session, self.number, ms);
        }
    }

    async fn report(
        &mut self,
        session: WorkerSessionId,
        report: Report,
        bytes: usize,
    ) -> Result<(), End> {
        let dispatch = &self.gateway.dispatch;
        let taken = dispatch.report(session, self.number, report, bytes);
        taken.await.map_err(|_| End::Bye(ByeReason::Full))
    }

    /// Also renews the session token, since a time sync happens every ten minutes anyway.
    async fn send_time(&mut self, challenge: Nonce) {
        let leaf = Leaf::Time(TimeLeaf {
            challenge,
            now: self.gateway.clock.signing(),
        });
        self.gateway.signer.time(self.outbox.clone(), leaf).await;
    }

    /// Sends a fresh session token. Workers sync their time often enough that the token never expires while they are
    /// connected.
    async fn renew_token(&mut self, me: &Admitted) -> Result<(), End> {
        let Some(token) = self.gateway.renew(me) else {
            return Ok(());
        };
        let frame = wire::encode(&ToWorker::Renewed(Renewed { token }));
        self.send(Message::Binary(frame.into())).await
    }

    /// Restores the attempts that this process, or the one before a restart, assigned to the session. An invalid ticket
    /// is ignored, and its results are rejected when they arrive.
    async fn prove(
        &mut self,
        me: &Admitted,
        tickets: Vec<SignedLeaf>,
        bytes: usize,
    ) -> Result<(), End> {
        self.tickets = self.tickets.checked_sub(tickets.len()).ok_or(Violation)?;
        let mut idle = 0;
        for ticket in tickets {
            match tickets::prove(ticket, &self.gateway.keys, &me.claims) {
                Some(report) => self.report(me.claims.session, report, bytes).await?,
                None => idle += 1,
            }
        }
        if idle > 0 {
            tracing::warn!(worker.id = %me.claims.worker, count = idle, "ignoring an invalid ticket");
        }
        Ok(())
    }

    /// Decodes a frame. Returns `None` for a ping or pong.
    fn decode(
        &mut self,
        message: Option<Result<Message, axum::Error>>,
    ) -> Result<Option<ToServer>, End> {
        self.heartbeat.mark_seen();
        let bytes = message_bytes(message.as_ref());
        if !self.pace.allows(bytes, Instant::now()) {
            return Err(End::Bye(ByeReason::Full));
        }
        match message {
            Some(Ok(Message::Binary(frame))) => {
                self.gateway.metrics.frame(Direction::In);
                let most = self.gateway.settings.limits.max_frame_bytes as usize;
                let message = wire::decode(&frame, most).map_err(|_| Violation)?;
                Ok(Some(message))
            }
            Some(Ok(Message::Ping(_) | Message::Pong(_))) => Ok(None),
            Some(Ok(Message::Text(_))) => Err(Violation.into()),
            Some(Ok(Message::Close(_))) | None => Err(End::Gone),
            // An invalid or oversized WebSocket frame.
            Some(Err(_)) => Err(Violation.into()),
        }
    }

    async fn say_bye(&mut self, reason: ByeReason) {
        tracing::debug!(?reason, "worker connection closed");
        self.gateway.metrics.bye(&reason);
        let close = bye::close_frame(&reason);
        let bye = bye::frame(reason);
        let last_words = async {
            self.socket.send(Message::Binary(bye.into())).await?;
            self.socket.send(Message::Close(Some(close))).await?;
            while let Some(Ok(_)) = self.socket.recv().await {}
            Ok::<(), axum::Error>(())
        };
        let _ = timeout(BYE_TIMEOUT, last_words).await;
    }
}

fn message_bytes(message: Option<&Result<Message, axum::Error>>) -> usize {
    match message {
        Some(Ok(Message::Binary(frame))) => frame.len(),
        Some(_) | None => 0,
    }
}
