//! The router: API (`api::routes`), pages, invite links and worker endpoints.

use std::sync::Arc;

use axum::extract::DefaultBodyLimit;
use axum::http::{StatusCode, header};
use axum::middleware::{from_fn, from_fn_with_state, map_response_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use tower_http::catch_panic::CatchPanicLayer;

use crate::api;
use crate::api::resumable::UnfinishedUploads;
use crate::api::{
    checkpoints, contents, entry, health, links, metrics, prometheus, refusals, response_budget,
    result_files, retention, throttle,
};
use crate::app::App;
use crate::gateway;
use crate::http::{middleware, pages, probe, problem};

/// Suffix of the routes whose last segment is a credential.
const INVITE_LINK_PARAMETER: &str = "/{invite}";

/// Builds the router with its middleware. Paths must be normalised first ([`middleware::normalise`]).
pub(crate) fn router(app: App) -> Router {
    let base = app.base_path.to_ascii_lowercase();
    let at = |path: &str| format!("{base}{path}");
    let secret = |path: &str| at(path) + INVITE_LINK_PARAMETER;
    let client = format!("{}/client", app.base_path);
    let root = app.base_path.clone();

    let encrypted = from_fn_with_state(app.clone(), super::redirect::dashboard_to_https);
    let dashboard = get(pages::client).route_layer(encrypted);

    let mut routes = Router::new()
        .route(&at(&app.metrics_path), get(prometheus::read))
        .route(&at("/client"), dashboard.clone())
        .route(&at("/worker"), get(pages::worker))
        .route(&at("/metrics"), get(pages::metrics))
        .route(&at("/metrics.html"), get(pages::metrics))
        .route(&at("/raytrace-viewer"), get(pages::raytrace_viewer))
        .route(&at("/raytrace-viewer.html"), get(pages::raytrace_viewer))
        .route(&at("/parallel-guide"), get(pages::parallel_guide))
        .route(&at("/parallel-guide.html"), get(pages::parallel_guide))
        .route(&at("/licences"), get(pages::licences))
        .route(&at("/sandbox"), get(pages::sandbox))
        .route(&at("/screen"), get(pages::screen))
        .route(&at("/probe"), get(probe::respond))
        .route(&at("/ws/probe"), get(probe::upgrade))
        .route(&at("/assets/{*name}"), get(pages::asset))
        .route(&secret("/j"), get(links::open))
        .route(&secret("/p"), get(links::open))
        .route(&at("/ws/worker"), get(gateway::open))
        .route(&at("/frames"), post(gateway::frames::open))
        .route(&at("/frames/{name}"), post(gateway::frames::receive))
        // These two ignore the base path.
        .route("/client.html", dashboard)
        .route("/worker.html", get(pages::worker));
    let mut calls = Router::new()
        .route(&at("/api/worker/metrics"), get(metrics::worker))
        .route(&at("/api/worker/entry"), get(entry::show))
        .route(&at("/api/refusals"), post(refusals::report))
        .route(&at("/api/content/{hash}"), get(contents::show))
        .route(
            &at("/api/content/results/{job}"),
            post(result_files::upload),
        )
        .route(
            &at("/api/content/checkpoints/{job}/{shard}"),
            get(checkpoints::download).put(checkpoints::upload),
        );
    for route in api::routes() {
        calls = calls.route(&at(route.path), route.handlers);
    }
    let counted = from_fn_with_state(Arc::default(), response_budget::count);
    let hinted = map_response_with_state(app.clone(), retention::add_hint);
    let calls = calls.route_layer(Extension(Arc::<UnfinishedUploads>::default()));
    routes = routes.merge(calls.route_layer(hinted).route_layer(counted));
    routes = if base.is_empty() {
        routes.route("/", get(move || async move { found(&client) }))
    } else {
        routes
            .route("/", get(move || async move { found(&root) }))
            .route(&base, get(move || async move { found(&client) }))
            .route("/health", get(health::health))
            .route("/healthz", get(health::health))
            .route("/readyz", get(health::ready))
    };
    routes = routes
        .fallback(pages::not_found)
        .method_not_allowed_fallback(api::method_not_allowed)
        .layer(DefaultBodyLimit::disable())
        .layer(from_fn_with_state(app.clone(), throttle::throttle))
        .layer(CatchPanicLayer::custom(api::panicked));
    if let Some(site) = app.https.clone() {
        routes = routes.layer(from_fn_with_state(site, super::redirect::to_https));
    }
    routes
        .layer(from_fn(middleware::require_host))
        .layer(from_fn(problem::choose_media_type))
        .layer(from_fn_with_state(app.clone(), super::secure::secure))
        .layer(from_fn_with_state(
            Arc::clone(&app.metrics),
            middleware::log,
        ))
        .with_state(app)
}

fn found(location: &str) -> Response {
    (StatusCode::FOUND, [(header::LOCATION, location)]).into_response()
}
