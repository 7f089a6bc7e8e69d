//! Handling of the connection to the server.

use shared::envelope::{KeyRing, VerifyingKey};
use shared::ids::Digest32;
use shared::session::{Action, Input, Notice, Session, SessionConfig};
use shared::time::Reading;
use shared::wire::SelfTest as SelfTestFact;

use super::Runtime;
use crate::messages::{FromRuntime, JoinRequest, SelfTestOutcome};
use crate::runtime::account;
use crate::runtime::contents::{Download, FileOptions};
use crate::runtime::event::SocketEvent;
use crate::runtime::numeric_class::arithmetic;
use crate::runtime::socket::Socket;

impl Runtime {
    /// Starts the session. The request is ignored unless the self-test has passed.
    pub(super) fn join(&mut self, now: Reading, join_request: Box<JoinRequest>) {
        let Some(SelfTestOutcome::Passed { probes }) = self.tested else {
            return;
        };
        let Ok(key) = VerifyingKey::from_spki_b64(&join_request.signing_key) else {
            return;
        };
        self.device = join_request.device.clone();
        self.pool.set_stops_wasm(!join_request.is_webkit);
        self.joined_at = now.mono;
        self.next_second = Some(now.mono);
        let slots = self.contention.left_of(self.allowed_slots());
        self.pool.set_slots(slots);
        let config = SessionConfig {
            worker: join_request.worker.clone(),
            secret: join_request.secret.clone(),
            credential: join_request.credential.clone(),
            fallback: join_request.fallback.clone(),
            slots,
            device: join_request.device.clone(),
            arithmetic: arithmetic(),
            self_test: SelfTestFact::Passed { probes },
        };
        self.session = Some(Session::new(config, KeyRing::new(key)).with_flow_control());
        self.worker_status = None;
        self.join_request = Some(join_request);
    }

    pub(super) fn on_socket_event(&mut self, now: Reading, event: SocketEvent) {
        match event {
            SocketEvent::Opened => {
                self.uses_fallback = false;
                self.input(now, Input::Opened);
            }
            SocketEvent::Frame(frame) => {
                account::charge_frame(&frame);
                if self.is_data_spent() {
                    self.govern(now);
                }
                self.input(now, Input::Frame(frame));
            }
            SocketEvent::Closed => {
                self.socket = None;
                self.input(now, Input::Closed);
            }
        }
    }

    pub(super) fn input(&mut self, now: Reading, input: Input) {
        let platform = &self.platform;
        if let Some(session) = &mut self.session {
            session.set_data_left(account::left());
            session.handle(now, input, &mut || platform.random16());
        }
    }

    pub(super) fn act(&mut self, now: Reading, action: Action) {
        match action {
            Action::Connect => self.connect(now),
            Action::Disconnect => {
                if self.socket.take().is_some() {
                    self.input(now, Input::Closed);
                }
            }
            Action::Send(frame) => {
                if let Some(socket) = &self.socket {
                    account::charge_frame(&frame);
                    socket.send(&frame);
                }
            }
            Action::Fetch(hash) => {
                if let Some(download) = self.download(hash) {
                    download.text(&self.emit);
                }
            }
            Action::FetchFile(hash) => self.fetch_file(hash),
            Action::ForgetFile(hash) => self.sandbox.forget_file(hash),
            Action::Stop(attempts) => {
                self.uploads.cancel(&attempts);
                self.forget_live(&|it| attempts.contains(&it));
                self.pool.stop(now.mono, &attempts);
            }
            Action::Notice(notice) => self.noticed(now, notice),
        }
    }

    pub(super) fn connect(&mut self, now: Reading) {
        let Some(join_request) = &self.join_request else {
            return;
        };
        account::charge_connection();
        // Alternates between WebSocket and the HTTP fallback until one opens, since a proxy may block WebSockets.
        self.socket = Socket::open(&join_request.socket_url, self.uses_fallback, &self.emit);
        self.uses_fallback = !self.uses_fallback;
        if self.socket.is_none() {
            self.input(now, Input::Closed);
        }
    }

    fn download(&self, hash: Digest32) -> Option<Download> {
        let (url, token) = (
            &self.join_request.as_ref()?.contents_url,
            self.session.as_ref()?.http_token(),
        );
        Some(Download::new(url, token, hash))
    }

    fn fetch_file(&self, hash: Digest32) {
        let options = FileOptions {
            as_buffer: self.needs_buffers(),
            is_persistent: self.session.as_ref().is_some_and(|it| it.is_job_file(hash)),
        };
        if let Some(download) = self.download(hash) {
            download.file(options, &self.emit);
        }
    }

    pub(super) fn noticed(&mut self, now: Reading, notice: Notice) {
        match notice {
            Notice::Joined => {
                self.joined();
                self.briefings.reconnected();
                self.request_briefing(now);
            }
            Notice::Renewed => self.joined(),
            Notice::Briefing(briefing) => self.briefed(now, *briefing),
            Notice::Pause(pause) => {
                self.is_paused_by_admin = pause.is_some();
                self.notify(&FromRuntime::AdminPause(pause));
            }
            Notice::Draining => self.notify(&FromRuntime::Draining),
            Notice::ScriptEnded(script) => self.pool.drop_idle(script),
            Notice::Rejected { reason, detail } => {
                self.notify(&FromRuntime::Rejected { reason, detail });
            }
            Notice::Dismissed(reason) => self.bye = Some(reason),
            Notice::OverDataLimit => self.note_binding_limit(),
            // The next status shows the effects of these.
            Notice::TimeRejected(_) | Notice::BadFrame(_) => {}
        }
    }

    pub(super) fn joined(&mut self) {
        let Some(session) = &self.session else {
            return;
        };
        let now = self.platform.now();
        self.bye = None;
        let worker = session.status(now).worker;
        let token = session.token().unwrap_or_default().to_owned();
        let signing_key = session.signing_key().to_spki_b64();
        self.set_slots(now);
        self.notify(&FromRuntime::Joined {
            worker,
            token,
            signing_key,
        });
    }
}
