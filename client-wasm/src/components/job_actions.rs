//! The buttons of a job: pause, stop, retry, edit and download.
//!
//! The row keeps its height whatever it contains, so the content below it does not move.

use http_api::KeyRole;
use leptos::prelude::*;
use leptos::task::spawn_local;

use crate::api::{self, CallError};
use crate::browser::{self, UNSAVED};
use crate::components::field::{FormErrors, Text, error_message, flag, text};
use crate::download;
use crate::lazy::call_lazy;
use crate::navigation;
use crate::route::Route;
use crate::state::{FollowedJob, JobAction, Key, Outcome, State};
use crate::store::Store;

const CANCEL: &str = "Cancel";
const CONFIRM_CANCEL: &str = "Really cancel?";
const CSV_HINT: &str = "In CSV, text that a spreadsheet would calculate gets a leading apostrophe.";
const NOT_COPIED: &str = "It could not be copied. Reload the page.";

#[derive(Debug, Clone, Copy)]
enum Action {
    Job(JobAction),
    Save,
    /// Copy the result to the clipboard.
    Copy,
    /// Download the per-item or per-shard results in this format.
    SaveResults(&'static str),
}

#[component]
pub(crate) fn JobActions() -> impl IntoView {
    let store = expect_context::<Store>();
    let is_confirming_stop = RwSignal::new(false);
    let is_copied = RwSignal::new(false);
    let errors = FormErrors::default();
    // Each button has its own `is_busy`. A download may be offered and pressed before the response to Cancel arrives.
    let act = move |action, is_busy: RwSignal<bool>| {
        let job = store.peek(|state| state.job.clone());
        let Some((key, job)) = store.key().zip(job).filter(|_| !is_busy.get_untracked()) else {
            return;
        };
        is_busy.set(true);
        errors.clear();
        spawn_local(async move {
            let error_text = perform(store, key, job, action).await;
            if matches!(action, Action::Copy) {
                is_copied.try_set(error_text.is_none());
            }
            if error_text.is_some() {
                errors.set_general(error_text);
            }
            is_busy.try_set(false);
        });
    };
    let cancel = move |is_busy| {
        if is_confirming_stop.get_untracked() {
            act(Action::Job(JobAction::Cancel), is_busy);
        }
        is_confirming_stop.update(|it| *it = !*it);
    };
    let cancel_label = text(move || {
        let label = if is_confirming_stop.get() {
            CONFIRM_CANCEL
        } else {
            CANCEL
        };
        Some(label.to_owned())
    });
    let copied = store.select(|state| {
        let job = state.job.as_ref()?;
        let part = if job.lacks_entries() { "partial " } else { "" };
        let what = if job.has_results() { "table" } else { "result" };
        Some(format!("Copy {part}{what}"))
    });
    let copy_label = text(move || {
        is_copied
            .get()
            .then(|| "Copied".to_owned())
            .or_else(|| copied.get())
    });
    let retry_label = store.select(|state| {
        let job = state.job.as_ref()?;
        let action = match (job.can_continue(), job.failures()) {
            (false, _) => "Retry failed",
            (true, 0) => "Run remaining",
            (true, _) => "Retry failed and remaining",
        };
        Some(format!("{action} {}s", job.unit()))
    });
    let label = |label: &'static str| text(move || Some(label.to_owned()));
    let buttons: Vec<AnyView> = [
        ("pause", label("Pause"), Action::Job(JobAction::Pause)),
        ("resume", label("Resume"), Action::Job(JobAction::Resume)),
        ("stop", cancel_label, Action::Job(JobAction::Cancel)),
        (
            "retry",
            retry_label,
            Action::Job(JobAction::Retry),
        ),
        ("copy", copy_label, Action::Copy),
        ("download", label("Download as JSON"), Action::Save),
        (
            "download-csv",
            label("Download as CSV"),
            Action::SaveResults("csv"),
        ),
        ("download-xlsx", label("XLSX"), Action::SaveResults("xlsx")),
        ("download-json", label("JSON"), Action::SaveResults("json")),
        (
            "download-ndjson",
            label("NDJSON"),
            Action::SaveResults("ndjson"),
        ),
    ]
    .into_iter()
    .map(|(id, label, action)| {
        let is_busy = RwSignal::new(false);
        let press = move |_| match action {
            Action::Job(JobAction::Cancel) => cancel(is_busy),
            Action::Job(JobAction::Pause | JobAction::Resume | JobAction::Retry)
            | Action::Save | Action::Copy | Action::SaveResults(_) => {
                act(action, is_busy);
            }
        };
        let hidden = hidden_unless_available(store, action);
        let forget = move |_| {
            is_confirming_stop.set(false);
            is_copied.set(false);
        };
        // The style sheet keeps the button this wide while it says "Copied", so that its neighbours do not move.
        let widest = if id == "copy" { copied } else { label };
        view! {
            <button type="button" id=id hidden=hidden data-widest=widest on:click=press on:blur=forget prop:textContent=label></button>
        }
        .into_any()
    })
    .collect();
    let clone = store.select(|state| {
        let job = state
            .job
            .as_ref()
            .filter(|job| job.is_script() && !job.is_calls())?;
        state
            .may(KeyRole::Submit)
            .then(|| browser::address(Route::CloneJob(job.id)))
    });
    let cannot_clone = flag(move || clone.with(Option::is_none));
    view! {
        <div class="actions" id="job-actions">
            <a class="button" id="clone" hidden=cannot_clone href=clone>"Change and run"</a>
            {buttons}
        </div>
        <p class="hint" id="csv-hint" hidden=hidden_unless_available(store, Action::SaveResults("csv")) prop:textContent=CSV_HINT></p>
        {error_message("job-actions-error", errors.text())}
    }
}

/// Returns the `hidden` attribute of the action's button: set while the action does not apply.
fn hidden_unless_available(store: Store, action: Action) -> Text {
    let can: fn(&State) -> Option<String> = match action {
        Action::Job(JobAction::Pause) => |state| can(state, JobAction::Pause),
        Action::Job(JobAction::Resume) => |state| can(state, JobAction::Resume),
        Action::Job(JobAction::Cancel) => |state| can(state, JobAction::Cancel),
        Action::Job(JobAction::Retry) => |state| can(state, JobAction::Retry),
        Action::Save => |state| state.job.as_ref()?.has_file().then(String::new),
        Action::Copy => |state| {
            let job = state.job.as_ref()?;
            (job.has_answer() || job.has_results()).then(String::new)
        },
        // Collected results need no JSON button: the job's own JSON download has them.
        Action::SaveResults("json") => |state| state.job.as_ref()?.has_results().then(String::new),
        Action::SaveResults("ndjson") => |state| has_rows(state.job.as_ref()?).then(String::new),
        Action::SaveResults(_) => |state| {
            let job = state.job.as_ref()?;
            let has_selected = job
                .reduced()
                .is_some_and(|it| !it.aggregate.selected().is_empty());
            (has_rows(job) || has_selected).then(String::new)
        },
    };
    let can = store.select(can);
    flag(move || can.with(Option::is_none))
}

fn has_rows(job: &FollowedJob) -> bool {
    job.has_results() || matches!(job.outcome.as_deref(), Some(Outcome::Collected(_)))
}

fn can(state: &State, job_action: JobAction) -> Option<String> {
    let job = state.job.as_ref()?;
    let is_allowed = state.may_control(job.state.as_ref()?.key.as_ref());
    (is_allowed && job.actions().contains(&job_action)).then(String::new)
}

/// Performs the action. Returns the error message, if there is one to show.
async fn perform(store: Store, key: Key, job: FollowedJob, action: Action) -> Option<String> {
    let id = job.id;
    let failed = match action {
        Action::Job(job_action) => {
            let done = api::post_job_action(&key, id, job_action).await;
            if job_action == JobAction::Retry && done.is_ok() {
                navigation::job_resumed(store, id);
            }
            done.err()
        }
        Action::Save => match api::file(&key, &format!("api/jobs/{id}")).await {
            Ok(blob) => {
                let saved = browser::save(&blob, &job.file_name("job", "json"));
                return saved.is_err().then(|| UNSAVED.to_owned());
            }
            Err(error) => Some(error),
        },
        Action::Copy => {
            let is_table = job.has_results();
            let arguments = [id.to_string().into(), (&*key.0).into(), is_table.into()];
            let error_text = call_lazy("copyResult", &arguments).await;
            let error_text = error_text.and_then(|error_text| error_text.as_string());
            return Some(error_text.unwrap_or_else(|| NOT_COPIED.to_owned()))
                .filter(|it| !it.is_empty());
        }
        Action::SaveResults(format) => {
            let name = job.file_name("results", format);
            let saved = download::save(&name, api::results(&key, id, format)).await;
            match saved {
                Ok(is_saved) => return (!is_saved).then(|| UNSAVED.to_owned()),
                Err(error) => Some(error),
            }
        }
    };
    let error = failed?;
    // The job has ended meanwhile, which the next update shows.
    if matches!(
        (action, &error),
        (Action::Job(_), CallError::Rejected { status: 400, .. })
    ) {
        return None;
    }
    store.failed(error)
}
