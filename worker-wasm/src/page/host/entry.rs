//! Requests before joining: the server's signing key, and whether it would admit this device.

use std::rc::Rc;

use js_sys::Promise;
use serde::Deserialize;
use shared::entry::WorkerEntry;
use shared::envelope::{KeyRing, VerifyingKey};
use shared::wire::Credential;
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::{JsFuture, spawn_local};
use web_sys::Response;

use super::{Host, HostEvent};
use crate::bearer::request;
use crate::messages::{FromRuntime, LinkView};
use crate::page::blocked::BlockedReason;
use crate::page::state::Event;
use crate::page::{address, invite, strings};

/// Delay before the request for the signing key is retried.
const RETRY_MS: i32 = 4_000;
const CONFIG_PATH: &str = "api/public-config";
/// The route that says whether the server would admit this worker id with the token in the request.
const ENTRY_PATH: &str = "api/worker/entry?worker=";

#[wasm_bindgen]
extern "C" {
    /// Defined in `pages/floor.js`, which also reports browsers that cannot run this module.
    #[wasm_bindgen(js_name = reportRefusal)]
    fn report_refusal(reason: &str, detail: &str, token: Option<String>);
}

/// The fields of `http_api::PublicConfig` that a worker needs.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct KeyConfig {
    job_signing_public_key_spki_b64: String,
    previous_job_signing_public_key_spki_b64: Option<String>,
    job_signing_key_announcement: Option<String>,
}

impl Host {
    /// Returns the credential (an invite or a session token) that this tab presents to the server first.
    pub(super) fn credential(&self) -> Option<Credential> {
        let worker = self.persisted.worker(&self.random16());
        self.persisted.credential(&worker)
    }

    /// Asks the server whether it would admit this device. Called before the volunteer is asked for consent, and after
    /// a failed connection, because browsers do not reveal why a WebSocket failed.
    pub(super) fn check_entry(&self) {
        if let Some(token) = self.request_token() {
            self.check_entry_with(&token);
        }
    }

    /// Returns the credential as HTTP requests carry it.
    fn request_token(&self) -> Option<String> {
        let secret = || self.persisted.secret(self.random16());
        Some(match self.credential()? {
            Credential::Session { token, .. } => shared::group::with_proof(&token, &secret()),
            Credential::Invite(invite) if invite::group(&invite).is_some() => {
                shared::group::append_proof(&invite, &secret())
            }
            Credential::Invite(invite) => invite,
        })
    }

    pub(super) fn refuse_old_browser(&mut self, missing: &'static str) {
        report_refusal(
            "too-old",
            &format!("It lacks {missing}"),
            self.request_token(),
        );
        self.state
            .apply(Event::Blocked(BlockedReason::OldBrowser(missing)));
    }

    pub(super) fn report_open_sandbox(&self, open: &[String]) {
        report_refusal("sandbox", &open.join(", "), self.request_token());
    }

    pub(super) fn check_entry_with(&self, pass: &str) {
        let worker = self.persisted.worker(&self.random16());
        let path = format!("{ENTRY_PATH}{worker}");
        if let Ok(request) = request(&path, pass) {
            let promise = self.window.fetch_with_request(&request);
            self.emit_response(promise, HostEvent::Entry);
        }
    }

    /// Handles the server's response to the question whether it would admit this device. An already working tab ignores
    /// a rejection.
    ///
    /// After a rejection, the other stored credential is tried if possible: the session token after a new invite was
    /// rejected, or the invite after the session has ended. Otherwise the page shows the reason, and does not let the
    /// volunteer start.
    pub(super) fn on_entry_response(&mut self, body: Option<&str>) {
        let entry: Option<WorkerEntry> = body.and_then(|json| serde_json::from_str(json).ok());
        let is_full = entry.as_ref().is_some_and(|entry| entry.is_full);
        let has_responded = body.is_some();
        self.state.apply(Event::EntryChecked {
            has_responded,
            is_full,
        });
        if let Some(entry) = &entry {
            self.show_group(entry.group.as_ref().map(|it| it.as_str()));
        }
        if entry.as_ref().is_none_or(|it| it.refusal.is_none()) {
            match self.credential() {
                Some(Credential::Session { .. }) => self.state.apply(Event::SessionAccepted),
                Some(Credential::Invite(_)) | None => self.require_consent(),
            }
        }
        let Some(entry) = entry.filter(|_| !self.is_working) else {
            return;
        };
        if let Some(record) = entry.device {
            self.state
                .apply(Event::Runtime(FromRuntime::Record(record)));
        }
        let Some(reason) = entry.refusal else {
            return;
        };
        // No invite lifts a ban.
        if entry.cause.as_deref() == Some(strings::BANNED) {
            return self.block_invite(strings::BANNED.into());
        }
        let worker = self.persisted.worker(&self.random16());
        if let Some(Credential::Session { .. }) = self.persisted.fallback(&worker) {
            self.persisted.mark_invite_tried();
            self.state.apply(Event::DeadLink(reason));
            return self.check_entry();
        }
        self.require_consent();
        // After an admin has disconnected the device, only opening an invite brings it back, and a reload does not.
        let may_use_invite = reason == strings::SESSION_OVER
            && (entry.cause.as_deref() != Some(strings::ENDED)
                || self.persisted.has_untried_invite());
        match self.persisted.invite() {
            Some(invite) if may_use_invite => self.check_entry_with(&invite),
            Some(_) | None => {
                let reason = self.dead_link.take().or(entry.cause).unwrap_or(reason);
                self.block_invite(reason);
            }
        }
    }

    pub(super) fn show_group(&self, group: Option<&str>) {
        self.dom.set_text("group-name", group.unwrap_or_default());
        self.dom.set_hidden("group", group.is_none());
    }

    /// Says if the followed link is invalid. A device with a session may still start, because one that runs unattended
    /// keeps its first link as its start page.
    pub(super) fn explain_link(&mut self, invite: Option<&str>, is_returning: bool) {
        if self.dead_link.is_some() {
            self.offer_correction();
        }
        // A device with a session never presents an invite that it cannot read, so the server cannot object to it.
        let is_cut = invite.is_some_and(|it| !invite::is_readable(it));
        match self.dead_link.clone() {
            Some(reason) if is_returning => self.state.apply(Event::DeadLink(reason)),
            Some(reason) => self.block_invite(reason),
            None if is_returning && is_cut => self.state.apply(Event::DeadLink(String::new())),
            None => {}
        }
    }

    /// Puts the words of a rejected link back into their field, since one of them may be mistyped.
    fn offer_correction(&self) {
        let field = self.dom.element("invite-words");
        if let Some((field, typed)) = field.zip(address::typed_invite(&self.window)) {
            // This fails only for an invalid attribute name.
            let _ = field.set_attribute("value", &typed);
        }
    }

    pub(super) fn block_invite(&mut self, reason: String) {
        let blocked_reason = BlockedReason::DeadInvite(reason);
        self.state.apply(Event::Blocked(blocked_reason));
    }

    /// Checks admission once for each wait that follows a lost connection.
    pub(super) fn note_wait(&mut self, link: &LinkView) {
        let wait_ms = match link {
            LinkView::Waiting {
                retry_in_ms,
                reason: None,
            } => *retry_in_ms,
            LinkView::Waiting { .. }
            | LinkView::Connecting
            | LinkView::Joined
            | LinkView::Left
            | LinkView::Dismissed(_) => 0,
        };
        if wait_ms > self.wait_ms {
            self.check_entry();
        }
        self.wait_ms = wait_ms;
    }

    pub(super) fn fetch_config(&self) {
        let promise = self.window.fetch_with_str(CONFIG_PATH);
        self.emit_response(promise, HostEvent::Config);
    }

    /// Emits the response's body as an event; `None` after a network error or an error status.
    pub(super) fn emit_response(
        &self,
        promise: Promise,
        host_event: fn(Option<String>) -> HostEvent,
    ) {
        let emit = Rc::clone(&self.emit);
        spawn_local(async move {
            let fetch_body = async {
                let response: Response = JsFuture::from(promise).await?.unchecked_into();
                if response.ok() {
                    JsFuture::from(response.text()?).await
                } else {
                    Err(JsValue::NULL)
                }
            };
            let text = fetch_body.await.ok().and_then(|it| it.as_string());
            emit(host_event(text));
        });
    }

    pub(super) fn on_config_response(&mut self, body: Option<&str>) {
        let Some(json) = body else {
            self.state.apply(Event::ServerUnreachable);
            return self.emit_after(RETRY_MS, HostEvent::RetryConfig);
        };
        let config: KeyConfig = serde_json::from_str(json).unwrap_or_default();
        let key = config.job_signing_public_key_spki_b64.clone();
        let event = match VerifyingKey::from_spki_b64(&key) {
            Err(_) => Event::Blocked(BlockedReason::BadKey),
            Ok(known) => {
                let fingerprint = known.kid().to_string();
                let key_mismatch = self.key_mismatch(&key, &fingerprint);
                let is_announced = self.is_announced(&known, &config) == Some(true);
                // A link can name any key, so only the device's own record counts for an automatic start.
                let predecessor = config
                    .previous_job_signing_public_key_spki_b64
                    .iter()
                    .filter(|_| is_announced);
                if predecessor
                    .chain([&key])
                    .all(|it| self.persisted.has_other_key(it))
                {
                    self.require_consent();
                }
                match key_mismatch.filter(|_| !is_announced) {
                    Some(key_mismatch) => Event::Blocked(key_mismatch),
                    None => Event::KeyKnown { fingerprint },
                }
            }
        };
        self.signing_key = Some(key);
        self.state.apply(event);
    }

    /// Whether a trusted previous key has announced `key` as its successor; `None` if the configuration has no
    /// rotation.
    fn is_announced(&self, key: &VerifyingKey, config: &KeyConfig) -> Option<bool> {
        let text = config.previous_job_signing_public_key_spki_b64.as_ref()?;
        let previous = VerifyingKey::from_spki_b64(text).ok()?;
        let is_known = self
            .key_mismatch(text, &previous.kid().to_string())
            .is_none();
        let announced =
            KeyRing::new(previous).accept(config.job_signing_key_announcement.as_ref()?);
        Some(is_known && announced == Ok(key.kid()))
    }

    /// Returns why a signing key is not trusted. It must be the key that the invite names, or one that this tab has
    /// worked for since. If no invite names a key, it must be the one that this device last worked for, if any.
    pub(super) fn key_mismatch(&self, key: &str, fingerprint: &str) -> Option<BlockedReason> {
        match self.persisted.invite().and_then(|it| invite::key_id(&it)) {
            Some(named) => (named != fingerprint && !self.persisted.has_worked_for(key))
                .then_some(BlockedReason::OtherKey),
            None => self
                .persisted
                .has_other_key(key)
                .then_some(BlockedReason::KeyChanged),
        }
    }
}
