//! Prometheus scrape endpoint.

use axum::extract::{FromRequestParts, State};
use axum::http::header;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};

use crate::api::extract::bearer;
use crate::app::App;
use crate::http::problem::ApiError;
use crate::net::proxy::Caller;
use crate::net::reach;
use crate::telemetry::metrics;
use crate::telemetry::metrics::Measured;

/// `GET <METRICS_PATH>`
pub(crate) async fn read(State(app): State<App>, _: Monitor) -> Result<Response, ApiError> {
    let snapshot = app.dispatch.snapshot().await?;
    let text = app.metrics.read(&Measured {
        cluster: &snapshot.cluster,
        others: &app.node_client.known(),
        storage: &app.storage.metrics(),
        uncommitted_bytes: snapshot.uncommitted_bytes,
        resident_bytes: metrics::resident_bytes(),
    });
    Ok(([(header::CONTENT_TYPE, metrics::MEDIA_TYPE)], text).into_response())
}

/// An authorised scraper: the bearer of the token or, if none is set, this machine.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Monitor(());

impl FromRequestParts<App> for Monitor {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, ApiError> {
        let caller = Caller::noted(&parts.extensions);
        let Some(token) = &app.metrics_token else {
            return reach::is_local_request(&parts.headers, caller)
                .then_some(Self(()))
                .ok_or(ApiError::UnauthorizedMonitor);
        };
        let attempt = app.limits.attempt_key(caller.address)?;
        if !bearer(&parts.headers).is_some_and(|given| token.accepts(given)) {
            return Err(ApiError::UnauthorizedMonitor);
        }
        attempt.forgive();
        Ok(Self(()))
    }
}
