//! Loading and saving of the forms. "New job" and each job's copy keep their own contents for as long as the tab lives.

use http_api::DataFormat;
use leptos::prelude::*;
use shared::ids::JobId;

use crate::api::{self, CallError, Submission};
use crate::browser;
use crate::form::{Draft, Field, Source};
use crate::inputs::{Forms, Inputs};
use crate::route::Route;
use crate::state::Key;
use crate::storage;
use crate::store::Store;
use crate::sweep::{Axis, MAX_ITEMS};
use crate::table::Table;

const GONE: &str = "The dataset is gone. Choose it again.";

/// Stores the forms whenever anything changes them.
pub(crate) fn save_changes(typed: Inputs) {
    Effect::new(move |_| {
        if let Some((route, forms)) = typed.changes() {
            storage::save_forms(route, &forms);
        }
    });
}

/// Fills the forms of `route`: as the user has left them, or else from the job that it copies. Responses that arrive
/// after the user has moved on are dropped.
pub(crate) async fn open(store: Store, typed: Inputs, route: Route) {
    let is_wanted =
        || store.peek(|state| state.route == route) && typed.route.get_untracked() != Some(route);
    let Some(key) = store.key().filter(|_| is_wanted()) else {
        return;
    };
    typed.close();
    let job = route.copied_job();
    let (forms, missing_inputs) = match (storage::load_forms(route), job) {
        (None, Some(job)) => (
            copy_of(&key, job).await,
            api::missing_inputs(&key, job).await,
        ),
        (stored, _) => (Ok(stored.unwrap_or_default()), None),
    };
    let mut forms = match forms {
        Ok(forms) => forms,
        Err(error) if is_wanted() => return typed.clone_error.set(store.failed(error)),
        Err(_) => return,
    };
    let table = match forms.source.clone() {
        Some(source) => Some(input(&key, &source, job, forms.draft_mut(Submission::Items)).await),
        None => None,
    };
    if !is_wanted() {
        return;
    }
    let (table, problem) = match table.transpose() {
        Ok(table) => (table, None),
        Err(CallError::Rejected { status: 404, .. }) => (None, Some(GONE.to_owned())),
        Err(error) => (None, store.failed(error)),
    };
    // After a rejected key, the next sign-in fills the forms.
    if store.key().is_some() {
        typed.upload_status.set(problem.unwrap_or_default());
        typed.missing_inputs.set(missing_inputs);
        typed.open(route, &forms, table);
    }
}

/// Discards the user's changes to the copy of a job.
pub(crate) async fn start_again(store: Store, typed: Inputs, route: Route) {
    typed.close();
    storage::forget_forms(route);
    open(store, typed, route).await;
    browser::focus_when_rendered("new-job").await;
}

/// Notes that the forms of `route` have become `job`. The earlier job can then be copied afresh, and "Back" leads to
/// the new job's copy, which has the user's changes.
pub(crate) fn submitted(store: Store, route: Route, job: JobId) {
    if route.copied_job().is_some() && store.peek(|state| state.route == route) {
        storage::forget_forms(route);
        browser::replace_url(&browser::address(Route::CloneJob(job)));
    }
}

async fn copy_of(key: &Key, job: JobId) -> Result<Forms, CallError> {
    Forms::of_request(&api::job_request(key, job).await?).ok_or(CallError::InvalidResponse)
}

/// Fetches the preview of a form's dataset. A copied job has no definition of its grid, so `draft` gets one.
async fn input(
    key: &Key,
    source: &Source,
    job: Option<JobId>,
    draft: &mut Draft,
) -> Result<Table, CallError> {
    let view = api::dataset(key, &source.dataset, job).await?;
    if view.format != DataFormat::Grid {
        let mut table = Table::of(view, &source.file);
        table.options.extend(draft.reading_options());
        return Ok(table);
    }
    if let Some(job) = job.filter(|_| draft.grid().is_empty()) {
        let definitions: Vec<String> = match view.items <= MAX_ITEMS {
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
        draft[Field::Grid] = definitions.join("\n");
        draft[Field::ItemName].clone_from(&source.file);
    }
    Ok(Table::of_grid(view, draft.grid()))
}
