//! Middleware that redirects plain HTTP to HTTPS, on a server that speaks HTTPS itself.

use std::net::SocketAddr;

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};

use crate::app::App;
use crate::net::https_site::HttpsSite;
use crate::net::proxy::{self, Authority, Caller};
use crate::net::reach;

/// Health checks cannot wait for a certificate, and reveal nothing.
const HEALTH_PATHS: [&str; 3] = ["/health", "/healthz", "/readyz"];

/// Redirects to HTTPS, except for health checks and requests that never leave this machine.
pub(crate) async fn to_https(
    State(site): State<HttpsSite>,
    caller: Caller,
    request: Request,
    next: Next,
) -> Response {
    let headers = request.headers();
    if proxy::scheme(headers, caller) == "https"
        || HEALTH_PATHS.contains(&request.uri().path())
        || reach::is_local_request(headers, caller)
    {
        return next.run(request).await;
    }
    let origin = site.origin_for(reach::host_of(&Authority::of(headers, caller)));
    let target = request.uri().path_and_query().map(|it| it.as_str());
    let target = target.filter(|it| it.starts_with('/')).unwrap_or("/");
    let location = format!("{origin}{target}");
    match site.is_self_signed {
        // Browsers remember a permanent redirect, but the next `cluster up` may speak only plain HTTP.
        true => Redirect::temporary(&location).into_response(),
        false => Redirect::permanent(&location).into_response(),
    }
}

/// Redirects the dashboard, which asks for a key, to the HTTPS that the listener speaks beside plain HTTP. Only a
/// request for one of the listener's own addresses is redirected: any other may have passed a proxy that ends TLS.
pub(crate) async fn dashboard_to_https(
    State(app): State<App>,
    caller: Caller,
    request: Request,
    next: Next,
) -> Response {
    let asked = Authority::of(request.headers(), caller);
    let is_on_network = |it: SocketAddr| {
        it.port() == app.listener.port() && !it.ip().is_loopback() && reach::is_own(it.ip())
    };
    if caller.is_tls
        || !app.is_self_signed_for(request.headers(), caller)
        || !asked.as_str().parse().is_ok_and(is_on_network)
    {
        return next.run(request).await;
    }
    let location = format!("https://{}{}/client", asked.as_str(), app.base_path);
    Redirect::temporary(&location).into_response()
}
