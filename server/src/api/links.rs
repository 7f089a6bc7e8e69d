//! Short links to invites.

use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use store::InviteLink;

use crate::app::App;
use crate::auth::invites::{Destination, WORKER_PAGE, links};
use crate::http::problem::ApiError;
use crate::net::proxy::Caller;

const EXPIRED: &str = "This invite has expired. Ask for a new one.\n";
const UNKNOWN: &str = "This invite link is not known. Check it, or ask for a new one.\n";

/// `GET /j/:code` and `GET /p/:phraseSlug`. Both accept either form, because people mix them up.
pub(crate) async fn open(
    State(app): State<App>,
    caller: Caller,
    headers: HeaderMap,
    typed: Result<Path<String>, PathRejection>,
) -> Response {
    let link = typed.ok().and_then(|Path(text)| links::typed(&text));
    let response = follow(&app, caller, link).await.into_response();
    for_people(&app, caller, &headers, response)
}

/// Explains an invalid link with a page for browsers; programs get the plain response.
fn for_people(app: &App, caller: Caller, headers: &HeaderMap, response: Response) -> Response {
    let why = match response.status() {
        StatusCode::GONE => "expired_token",
        StatusCode::NOT_FOUND => "unknown_link",
        StatusCode::TOO_MANY_REQUESTS => "too_many_links",
        _ => return response,
    };
    app.pages.of_dead_link(caller, headers, response, why)
}

/// Redirects a short link to the worker page. `link` is `None` if the path is not a well-formed code or phrase.
async fn follow(app: &App, caller: Caller, link: Option<InviteLink>) -> Result<Response, ApiError> {
    let attempt = app.limits.attempt_link(caller.address)?;
    let destination = match link {
        Some(link) => app.invites.follow(link, app.clock.wall()).await,
        None => Ok(Destination::Unknown),
    };
    if !matches!(destination, Ok(Destination::Unknown)) {
        attempt.forgive();
    }
    let destination = destination?;
    let no_store = [(header::CACHE_CONTROL, "no-store")];
    Ok(match destination {
        Destination::Invite(token) => {
            let location = format!("{}{WORKER_PAGE}{}", app.base_path, token.0);
            (StatusCode::FOUND, no_store, [(header::LOCATION, location)]).into_response()
        }
        Destination::Expired => (StatusCode::GONE, no_store, EXPIRED).into_response(),
        Destination::Unknown => (StatusCode::NOT_FOUND, no_store, UNKNOWN).into_response(),
    })
}
