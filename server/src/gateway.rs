//! The worker gateway: WebSocket upgrade, and one task per connection.
//!
//! See `gateway/admission` for authentication, `gateway/connection` for the protocol and `dispatch` for assigning work.
//! A worker's protocol error closes its own connection and affects nothing else.

mod admission;
mod bye;
mod checks;
mod connection;
mod device;
mod frame_stream;
pub(crate) mod frames;
mod heartbeat;
mod missing_features;
mod presence;
mod results;
pub(crate) mod settings;
mod sockets;
mod tickets;
mod transport;
mod well_formed;

use std::sync::Arc;

use axum::extract::ws::WebSocketUpgrade;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::{Extension, State};
use axum::http::{HeaderMap, header};
use axum::response::Response;
use shared::wire::{self, SUBPROTOCOL, ToServer};

use crate::dispatch::Overloaded;
use crate::gateway::missing_features::BrowserFacts;
use crate::gateway::transport::Transport;
use crate::http::problem::ApiError;
use crate::limits::sockets::READ_BYTES;
use crate::limits::{Greeting, ReadBudget};
use crate::net::proxy::{Authority, Caller};
use crate::net::reach;
use crate::net::user_agent::claimed_browser;
pub(crate) use presence::Presence;
pub(crate) use sockets::{Gateway, GatewayParts, GatewaySettings};

/// `GET <BASE_PATH>/ws/worker`.
pub(crate) async fn open(
    State(gateway): State<Arc<Gateway>>,
    caller: Caller,
    read_budget: Option<Extension<ReadBudget>>,
    headers: HeaderMap,
    upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
) -> Result<Response, ApiError> {
    check_origin(&gateway, caller, &headers)?;
    let upgrade = upgrade.map_err(|_| ApiError::NotAWorkerSocket)?;
    let most = gateway.settings.limits.max_frame_bytes as usize;
    let upgrade = upgrade
        .protocols([SUBPROTOCOL])
        .read_buffer_size(READ_BYTES)
        .write_buffer_size(0)
        .max_frame_size(most)
        .max_message_size(most);
    if upgrade.selected_protocol().is_none() {
        return Err(ApiError::NotAWorkerSocket);
    }
    let Extension(read_budget) = read_budget.unwrap_or_default();
    let socket_permit = socket_permit_for(&gateway, caller, read_budget.clone()).await?;
    let browser = claimed_browser(&headers);
    Ok(upgrade.on_upgrade(move |socket| {
        let tasks = gateway.tasks.clone();
        let transport = Transport::Socket(socket, read_budget);
        tasks.track_future(connection::serve(
            gateway,
            transport,
            caller,
            browser,
            socket_permit,
        ))
    }))
}

async fn socket_permit_for(
    gateway: &Gateway,
    caller: Caller,
    read_budget: ReadBudget,
) -> Result<Greeting, ApiError> {
    if gateway.is_leaving() {
        return Err(Overloaded::Leaving.into());
    }
    let socket_permit = gateway
        .socket_limits
        .enter_soon(caller.address, read_budget)
        .await;
    socket_permit.ok_or(ApiError::TooManySockets)
}

/// Decodes and validates a hello, or a frame from a joined worker. Returns `None` if it would close the connection.
pub(crate) fn read_frame(
    frame: &[u8],
    max_frame_bytes: usize,
    max_result_bytes: usize,
) -> Option<ToServer> {
    let mut message = wire::decode(frame, max_frame_bytes).ok()?;
    if let ToServer::Hello(hello) = &message {
        checks::hello(hello).ok()?;
    } else {
        checks::message(&mut message, BrowserFacts::default(), max_result_bytes).ok()?;
    }
    Some(message)
}

fn check_origin(gateway: &Gateway, caller: Caller, headers: &HeaderMap) -> Result<(), ApiError> {
    let allowed = &gateway.settings.allowed_origins;
    let is_allowed = allows_origin(allowed, headers, caller);
    is_allowed.ok_or(ApiError::ForeignOrigin)
}

/// Whether a page of this origin may open a socket here. A native client sends none.
fn allows_origin(allowed: &[String], headers: &HeaderMap, caller: Caller) -> bool {
    let mut lines = headers.get_all(header::ORIGIN).iter();
    let Some(origin) = lines.next() else {
        return true;
    };
    let (Ok(origin), None) = (origin.to_str(), lines.next()) else {
        return false;
    };
    let origin = origin.to_ascii_lowercase();
    let own = Authority::of(headers, caller);
    // A page over plain HTTP must not use TLS, except on loopback, where the relay of `cluster join` adds that.
    let parts = origin.split_once("://");
    let needs_https = caller.is_tls && !reach::is_this_computer(&own);
    let parts = parts.filter(|(scheme, _)| !needs_https || *scheme == "https");
    parts.is_some_and(|(scheme, authority)| own.is(scheme, authority)) || allowed.contains(&origin)
}
