//! Sign-in, navigation, and the choice of the job to track.

use std::sync::Arc;
use std::time::Duration;

use leptos::prelude::{GetUntracked, Set};
use leptos::task::spawn_local;
use shared::api::{AuthCheck, DataFormat};
use shared::ids::JobId;

use crate::api::{self, CallError};
use crate::backoff::Backoff;
use crate::browser;
use crate::follow::follow;
use crate::form::{Field, Source};
use crate::inputs::Inputs;
use crate::route::Route;
use crate::state::{Access, Event, Key};
use crate::storage;
use crate::store::Store;
use crate::sweep::{Axis, MAX_ITEMS};
use crate::table::Table;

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
    storage::save_key(&key);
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
        typed.is_cloned.set(false);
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
    } else if let Route::CloneJob(id) = route {
        let is_wanted =
            || store.peek(|state| state.route == route) && !typed.is_cloned.get_untracked();
        fill(store, typed, id, is_wanted).await;
        // After a rejected key, the next sign-in fills them.
        if !is_wanted() || store.key().is_none() {
            return;
        }
        typed.is_cloned.set(true);
    }
    // Yields, so that the view is rendered first.
    browser::sleep(Duration::ZERO).await;
    match route {
        Route::New | Route::CloneJob(_) => browser::focus("new-job"),
        Route::Job(_) => browser::focus("job-title"),
        Route::Devices | Route::Groups | Route::Keys | Route::Script(_) => {
            browser::focus("view-title")
        }
        Route::Jobs => browser::focus("jobs-title"),
        Route::Invites => browser::focus("invites-heading"),
        Route::Room => browser::focus("room-title"),
        Route::Home => {}
    }
}

/// Follows a job unless it is already being followed. Signing in again ends the subscription, so it is renewed here.
fn show(store: Store, id: JobId) {
    let is_known = store.peek(|state| state.job.as_ref().is_some_and(|job| job.id == id));
    if !is_known {
        store.apply(Event::JobReopened(id));
    }
    if !is_known || !store.is_subscribed() {
        follow(store, id);
    }
}

/// Puts what was submitted as job `id` into the forms, with the file that it ran over. A response that arrives
/// after the user has moved on is dropped.
async fn fill(store: Store, typed: Inputs, id: JobId, is_wanted: impl Fn() -> bool) {
    let Some(key) = store.key() else { return };
    let request = api::job_request(&key, id).await;
    let missing_inputs = api::missing_inputs(&key, id).await;
    if !is_wanted() {
        return;
    }
    typed.clone_error.set(None);
    let request = match request {
        Ok(request) => request,
        Err(error) => return typed.clone_error.set(store.failed(error)),
    };
    let source = typed.load_request(&request);
    typed.missing_inputs.set(missing_inputs);
    let Some(Source { dataset, file }) = source else {
        return;
    };
    let table = stored_input(&key, id, &dataset, &file).await;
    if !is_wanted() {
        return;
    }
    match table {
        Ok(table) => {
            if let Some(grid) = table.grid() {
                typed.field(Field::Grid).set(grid);
                typed.field(Field::ItemName).set(file);
            }
            typed.table.set(Some(Arc::new(table)));
        }
        Err(CallError::Rejected { status: 404, .. }) => {
            let gone = "The dataset of that job is gone. Choose it again.";
            typed.upload_status.set(gone.to_owned());
        }
        Err(error) => typed
            .upload_status
            .set(store.failed(error).unwrap_or_default()),
    }
}

async fn stored_input(
    key: &Key,
    job: JobId,
    dataset: &str,
    name: &str,
) -> Result<Table, CallError> {
    let view = api::dataset(key, dataset, job).await?;
    if view.format != DataFormat::Grid {
        return Ok(Table::of(view, name));
    }
    let definitions = match view.items <= MAX_ITEMS {
        true => api::grid_axes(key, &view, job)
            .await?
            .iter()
            .map(Axis::definition)
            .collect(),
        // The dataset can still be used, but the user must type the values to change them.
        false => view
            .columns
            .iter()
            .map(|it| format!("{}=", it.name))
            .collect(),
    };
    Ok(Table::of_grid(view, definitions))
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
