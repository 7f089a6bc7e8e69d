//! Sign-in, navigation, and the choice of the job to track.

use http_api::AuthCheck;
use leptos::prelude::{GetUntracked, Set};
use leptos::task::spawn_local;
use shared::ids::JobId;

use crate::api::{self, CallError};
use crate::backoff::Backoff;
use crate::browser;
use crate::drafts;
use crate::follow::follow;
use crate::form::Field;
use crate::inputs::Inputs;
use crate::lazy::call_lazy;
use crate::route::Route;
use crate::state::{Access, Event, Key};
use crate::storage;
use crate::store::Store;

/// Checks a key with the server and signs in with it, or shows why that failed.
pub(crate) async fn sign_in(store: Store, typed: Inputs, key: Key, is_remembered: bool) {
    match api::check_key(&key).await {
        Ok(check) => {
            if is_remembered {
                storage::remember_key(&key);
            }
            complete_sign_in(store, typed, key, check).await;
        }
        Err(error) => store.reject(error.message()),
    }
}

/// Signs in with the key of a `#key=KEY` fragment, which it removes from the address. Returns whether there was one.
pub(crate) fn sign_in_from_address(store: Store, typed: Inputs) -> bool {
    let fragment = browser::fragment();
    let Some(encoded) = fragment.strip_prefix("#key=") else {
        return false;
    };
    browser::replace_url(&browser::address(store.peek(|state| state.route)));
    let key = js_sys::decode_uri_component(encoded).map_or(encoded.to_owned(), String::from);
    store.suspend();
    spawn_local(sign_in(store, typed, Key(key), false));
    true
}

/// Signs in with the stored key, retrying with backoff. The key is discarded only if the server rejects it.
pub(crate) async fn resume_with(store: Store, typed: Inputs, key: Key) {
    let mut backoff = Backoff::default();
    store.suspend();
    while store.peek(|state| state.access == Access::Returning) {
        match api::check_key(&key).await {
            Ok(check) => return complete_sign_in(store, typed, key, check).await,
            Err(error @ CallError::Unauthorized(_)) => return store.discard_key(error.message()),
            Err(error) => store.apply(Event::BackgroundFailed(error.message())),
        }
        browser::sleep(backoff.delay(browser::random())).await;
    }
}

async fn complete_sign_in(store: Store, typed: Inputs, key: Key, check: AuthCheck) {
    let is_adopted = call_lazy("adoptKey", &[key.0.as_str().into()]).await;
    if !is_adopted.is_some_and(|it| it.is_truthy()) {
        // The page is reloading, because it has the data of another key.
        return;
    }
    store.apply(Event::Identified(check.key.zip(check.role)));
    store.apply(Event::Recovered);
    store.apply(Event::SignedIn(key));
    prepare_view(store, typed).await;
}

/// Shows the view that the address names.
pub(crate) fn on_navigation(store: Store, typed: Inputs) {
    if sign_in_from_address(store, typed) {
        return;
    }
    let route = Route::of(&browser::fragment());
    if store.peek(|state| state.route != route) {
        // A copy is loaded on each visit, because the job's inputs may have expired. "New job" goes on uploading.
        if typed.route.get_untracked() != Some(Route::New) {
            typed.close();
        }
        store.apply(Event::Navigated(route));
        if store.key().is_some() {
            browser::scroll_up();
            spawn_local(prepare_view(store, typed));
        }
    }
}

/// Prepares the current view: starts following its job or fills its forms, then moves the focus.
async fn prepare_view(store: Store, typed: Inputs) {
    let route = store.peek(|state| state.route);
    if let Route::Job(id) = route {
        show(store, id);
    } else if route.main() == Route::New {
        drafts::open(store, typed, route).await;
        if typed.route.get_untracked() != Some(route) {
            return;
        }
        // The link of a group chooses it once, so that a reload keeps the user's later choice.
        if let Some(group) = browser::named_group() {
            typed.field(Field::Group).set(group.into());
            browser::replace_url(&browser::address(route));
        }
    }
    let heading = match route {
        Route::New | Route::CloneJob(_) => "new-job",
        Route::Job(_) => "job-title",
        Route::Devices | Route::Groups | Route::Keys | Route::Script(_) => "view-title",
        Route::Jobs => "jobs-title",
        Route::Invites => "invites-heading",
        Route::Room => "room-title",
        Route::Home => return,
    };
    browser::focus_when_rendered(heading).await;
}

/// Follows a job unless it is already being followed. One that has ended is fetched again, because it may have been
/// deleted or retried since. Signing in again ends the subscription, so it is renewed here.
fn show(store: Store, id: JobId) {
    let is_known = store.peek(|state| state.awaited(id).is_some());
    if !is_known {
        store.apply(Event::JobReopened(id));
    }
    if !is_known || !store.is_subscribed() {
        follow(store, id);
    }
}

/// Follows a job that the server has accepted, and navigates to it.
pub(crate) fn job_submitted(store: Store, id: JobId, note: Option<String>) {
    let at = browser::now();
    store.apply(Event::JobSubmitted { id, note, at });
    follow(store, id);
    browser::go(Route::Job(id));
}

/// Follows a finished job again after a retry.
pub(crate) fn job_resumed(store: Store, id: JobId) {
    store.apply(Event::JobReopened(id));
    follow(store, id);
}
