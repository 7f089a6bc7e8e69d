//! Authentication extractors.

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use http_api::KeyRole;
use quota::QuotaError;
use setup::mnemonic;
use shared::ids::{WorkerId, WorkerSessionId};
use store::Viewer;
use store::blobs::{Account, BlobError, Reader};
use tokio::sync::OwnedSemaphorePermit;

use crate::api::response_budget::Requester;
use crate::api::revision;
use crate::api::stream_permit::StreamPermit;
use crate::app::App;
use crate::auth::client_keys::Holder;
use crate::dispatch::Overloaded;
use crate::http::problem::ApiError;
use crate::limits::RequestPermit;
use crate::net::proxy::Caller;

/// A client with a valid key. [`Self::viewer`] decides which jobs it can read.
#[derive(Debug, Clone)]
pub(crate) struct ApiClient {
    holder: Holder,
    /// The permit from the key's request queue.
    _permit: Option<Arc<RequestPermit>>,
}

impl FromRequestParts<App> for ApiClient {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, ApiError> {
        let given =
            bearer(&parts.headers).or_else(|| header_text(&parts.headers, "x-client-token"));
        let key = given.ok_or(ApiError::UnauthorizedClient)?;
        let attempt = app
            .limits
            .attempt_key(Caller::noted(&parts.extensions).address)?;
        let Some(holder) = app.client_keys.holder(key, app.clock.wall()) else {
            // The fail2ban filter that `cluster-server deploy` installs matches this message.
            let address = Caller::noted(&parts.extensions).address;
            tracing::warn!("wrong client key from {address}");
            let slip = mnemonic::slip(key);
            return Err(slip.map_or(ApiError::UnauthorizedClient, ApiError::MistypedKey));
        };
        attempt.forgive();
        revision::check(parts)?;
        let claim = app.client_keys.claim_to_read(holder.owner.clone());
        Requester::Key(claim.clone()).note(parts);
        let permit = app.client_keys.queues.take(claim).await;
        Ok(Self {
            holder,
            _permit: permit.map(Arc::new),
        })
    }
}

impl ApiClient {
    /// Returns the owner of the client's files, datasets, jobs and sessions; empty for `CLIENT_API_KEY`. Users of one
    /// key share them.
    pub(crate) fn owner(&self) -> String {
        self.holder.owner.clone()
    }

    pub(crate) fn viewer(&self) -> Viewer {
        match self.role() {
            KeyRole::Admin => Viewer::Admin,
            KeyRole::Read => Viewer::Reader,
            KeyRole::Submit => Viewer::Owner(self.owner()),
        }
    }

    /// Returns the right to download files: the key's uploads, and those in the results that it may see.
    pub(crate) fn reader(&self) -> Reader {
        Reader::Viewer(self.owner(), self.viewer())
    }

    pub(crate) const fn role(&self) -> KeyRole {
        self.holder.role
    }

    /// Takes a stream permit from the key's quota.
    pub(crate) fn stream(&self, app: &App) -> Result<StreamPermit, Overloaded> {
        let claim = app.client_keys.claim_to_read(self.owner());
        let permit = app.streams.open(&claim).map_err(|lack| match lack {
            QuotaError::All => Overloaded::Streams,
            QuotaError::Share => Overloaded::OwnStreams,
        })?;
        Ok(StreamPermit {
            _permit: permit,
            removal: app.client_keys.removal_of(&self.holder.owner),
            ends_in: self
                .holder
                .until
                .map(|until| Duration::from_millis(until.since(app.clock.wall()))),
        })
    }

    /// Takes a permit for a new cluster metrics feed.
    pub(crate) fn list(&self, app: &App) -> Result<OwnedSemaphorePermit, Overloaded> {
        let claim = app.client_keys.claim_to_read(self.owner());
        app.streams.open_list(&claim).map_err(|_| Overloaded::Lists)
    }

    /// Returns the account that the client's files and datasets are charged to.
    pub(crate) async fn account(&self, app: &App) -> Result<Account, BlobError> {
        let claim = app.client_keys.claim_to_submit(self.owner());
        app.storage.account(claim).await
    }
}

/// A client that may create resources and manage its own.
#[derive(Debug, Clone)]
pub(crate) struct Submitter(ApiClient);

impl FromRequestParts<App> for Submitter {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, ApiError> {
        let client = ApiClient::from_request_parts(parts, app).await?;
        match client.role() {
            KeyRole::Submit | KeyRole::Admin => Ok(Self(client)),
            KeyRole::Read => Err(ApiError::Forbidden(
                "This key is read-only; ask for one with the role 'submit'.",
            )),
        }
    }
}

impl Submitter {
    /// Returns whether the client may also manage the resources of other keys.
    pub(crate) fn is_admin(&self) -> bool {
        self.role() == KeyRole::Admin
    }
}

impl Deref for Submitter {
    type Target = ApiClient;

    fn deref(&self) -> &ApiClient {
        &self.0
    }
}

/// A client that may do everything.
#[derive(Debug, Clone)]
pub(crate) struct Admin {
    /// `None` for `CLIENT_API_KEY`.
    pub(super) key_name: Option<String>,
}

impl FromRequestParts<App> for Admin {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, ApiError> {
        let client = ApiClient::from_request_parts(parts, app).await?;
        match client.role() {
            KeyRole::Admin => Ok(Self {
                key_name: store::key_name(&client.holder.owner),
            }),
            KeyRole::Read | KeyRole::Submit => Err(ApiError::Forbidden(
                "Managing invites, workers and keys requires a key with the role 'admin'.",
            )),
        }
    }
}

/// A worker that has a session, or had one within `DEVICE_ABSENCE_DAYS`.
#[derive(Debug, Clone)]
pub(crate) struct SessionWorker {
    pub worker: WorkerId,
    pub session: WorkerSessionId,
}

impl FromRequestParts<App> for SessionWorker {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, ApiError> {
        worker_token(&parts.headers)
            .map(shared::group::split_proof)
            .and_then(|(token, secret)| app.tokens.check(token, secret, app.clock.running()))
            .filter(|claims| app.admin_actions.allow(claims))
            .inspect(|_| Requester::Worker.note(parts))
            .map(|claims| Self {
                worker: claims.worker,
                session: claims.session,
            })
            .ok_or(ApiError::UnauthorizedWorker)
    }
}

/// Returns a worker's invite or session token. The page sends it in its own header, because a proxy may use
/// `Authorization` itself.
pub(crate) fn worker_token(headers: &HeaderMap) -> Option<&str> {
    header_text(headers, "x-worker-token").or_else(|| bearer(headers))
}

/// Returns the token in `Authorization: Bearer`.
pub(crate) fn bearer(headers: &HeaderMap) -> Option<&str> {
    let value = header_text(headers, header::AUTHORIZATION.as_str())?;
    let (scheme, token) = value.trim().split_once(' ')?;
    let token = token.trim();
    (scheme.eq_ignore_ascii_case("bearer") && !token.is_empty()).then_some(token)
}

fn header_text<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers.get(name)?.to_str().ok()
}
