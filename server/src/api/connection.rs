//! Connection diagnostics for setting up reverse proxies.
//!
//! They require a key, because addresses and headers reveal the operator's network.

use std::convert::Infallible;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use http_api::{Connection, ProxiesTrusted};

use crate::api::extract::ApiClient;
use crate::app::App;
use crate::http::problem::ApiError;
use crate::net::proxy::{Caller, ProxyTrust, forwarding_headers};

/// `GET /api/connection`
pub(crate) async fn show(
    State(app): State<App>,
    _: ApiClient,
    caller: Caller,
    headers: HeaderMap,
) -> Json<Connection> {
    let url = app.invite_base(&headers, caller);
    let network_url = app.network_urls(&headers, caller).next();
    let pinned_url = app.pinned_url(network_url.as_ref().unwrap_or(&url));
    Json(Connection {
        peer: caller.peer,
        client: caller.address,
        trust_proxy: match app.trust_proxy {
            ProxyTrust::Nobody => ProxiesTrusted::Nobody,
            ProxyTrust::OneHop => ProxiesTrusted::OneHop,
            // Loopback is a network.
            ProxyTrust::Local | ProxyTrust::Networks(_) => ProxiesTrusted::Networks,
        },
        is_peer_trusted: caller.is_proxied,
        url,
        is_public_url: app.public_url().is_some(),
        network_url,
        pinned_url: pinned_url.filter(|_| app.is_self_signed_for(&headers, caller)),
        forwarded: forwarding_headers(&headers),
    })
}

/// Delay between the two events: long enough to tell whether the first was buffered.
const SILENCE: Duration = Duration::from_secs(1);

/// `GET /api/connection/stream`: one event immediately, and another a second later. A buffering proxy delivers both
/// together.
pub(crate) async fn stream(
    State(app): State<App>,
    client: ApiClient,
) -> Result<Response, ApiError> {
    let permit = client.stream(&app)?;
    let event = stream::once(async { Event::default().event("begin").data("{}") });
    let silence = stream::once(async move {
        tokio::time::sleep(SILENCE).await;
        drop(permit);
        Event::default().event("end").data("{}")
    });
    let events = event.chain(silence).map(Ok::<_, Infallible>);
    Ok(([("x-accel-buffering", "no")], Sse::new(events)).into_response())
}
