//! Health, readiness, public configuration and key check routes.

use std::time::Duration;

use axum::Json;
use axum::extract::State;
use http_api::{API_REVISION, AuthCheck, CustomJobLimits, Health, IsoTime, PublicConfig};
use shared::ids::JobId;
use store::StoreError;

use crate::api::extract::ApiClient;
use crate::app::App;
use crate::dispatch::Overloaded;
use crate::http::problem::ApiError;

/// Timeout for the database in a readiness check. SQLite waits two seconds for a lock, and the check may queue behind
/// another such wait, so a shorter timeout would call a locked database slow.
const STORE_TIMEOUT: Duration = Duration::from_secs(6);

/// `GET /health`, `GET /healthz`: whether the process responds.
pub(crate) async fn health(State(app): State<App>) -> Json<Health> {
    Json(Health {
        ok: true,
        now: IsoTime(app.clock.wall()),
    })
}

/// `GET /readyz`: whether the server accepts jobs, which needs a readable and writable database.
pub(crate) async fn ready(State(app): State<App>) -> Result<Json<Health>, ApiError> {
    let check = async {
        // Any read by an index will do.
        app.store.owner(JobId::from_bytes([0; 16])).await?;
        app.store.check_writable().await
    };
    let outcome = tokio::time::timeout(STORE_TIMEOUT, check).await;
    outcome.unwrap_or(Err(StoreError::Slow))?;
    if app.gateway.is_leaving() {
        return Err(Overloaded::Leaving.into());
    }
    if app.dispatch.is_stuck() {
        return Err(StoreError::Rejected.into());
    }
    Ok(health(State(app)).await)
}

/// `GET /api/public-config`
pub(crate) async fn public_config(State(app): State<App>) -> Json<PublicConfig> {
    let jobs = &app.jobs;
    Json(PublicConfig {
        api_revision: API_REVISION,
        job_signing_public_key_spki_b64: app.signing_key.spki_b64.clone(),
        job_signing_key_id: app.signing_key.kid,
        previous_job_signing_public_key_spki_b64: app.signing_key.previous_spki_b64.clone(),
        job_signing_key_announcement: app.gateway.announcement.clone(),
        signed_job_ttl_sec: app.signed_job_ttl_sec,
        max_file_bytes: app.storage.max_file_bytes(),
        max_storage_bytes: app.storage.max_total_bytes(),
        custom_job_limits: CustomJobLimits {
            max_code_bytes: jobs.max_code_bytes,
            max_args_bytes: jobs.max_args_bytes,
            max_result_bytes: jobs.max_result_bytes,
            min_timeout_ms: jobs.min_timeout_ms,
            max_timeout_ms: jobs.max_timeout_ms,
            default_timeout_ms: jobs.default_timeout_ms,
        },
    })
}

/// `GET /api/auth/check`
pub(crate) async fn auth_check(client: ApiClient) -> Json<AuthCheck> {
    let name = store::key_name(&client.owner());
    Json(AuthCheck {
        ok: true,
        role: name.as_ref().map(|_| client.role()),
        key: name,
    })
}
