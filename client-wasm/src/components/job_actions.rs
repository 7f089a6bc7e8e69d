//! What can be done with the job that is shown: hold it, stop it, try again what failed, change it, save it.
//!
//! The row keeps its place whatever is in it, so that nothing below it jumps.

use leptos::prelude::*;
use leptos::task::spawn_local;
use shared::ids::JobId;

use crate::api::{self, CallError};
use crate::browser;
use crate::components::field::{Text, Wrong, answer, flag, text};
use crate::late::late;
use crate::place::Place;
use crate::saving;
use crate::session;
use crate::state::{FollowedJob, Key, Order, Outcome, State};
use crate::store::Store;

const STOP: &str = "Stop";
const STOP_FOR_GOOD: &str = "Stop for good?";
const NOT_COPIED: &str = "It could not be copied. Reload the page.";
const UNSAVED: &str = "The browser could not save the file.";

/// What a button does.
#[derive(Debug, Clone, Copy)]
enum Deed {
    Order(Order),
    Save,
    /// Into the clipboard.
    Copy,
    /// What came of each item or shard, in this format.
    SaveResults(&'static str),
}

/// The buttons of the job.
#[component]
pub(crate) fn JobActions() -> impl IntoView {
    let store = expect_context::<Store>();
    let is_busy = RwSignal::new(false);
    let is_asked = RwSignal::new(false);
    let is_copied = RwSignal::new(false);
    let wrong = Wrong::default();
    let act = move |deed| {
        let job = store.peek(|state| state.job.as_ref().map(|job| job.id));
        let Some((key, id)) = store.key().zip(job).filter(|_| !is_busy.get_untracked()) else {
            return;
        };
        is_busy.set(true);
        wrong.nothing();
        spawn_local(async move {
            let why_not = done(store, key, id, deed).await;
            is_copied.try_set(matches!(deed, Deed::Copy) && why_not.is_none());
            wrong.refused(why_not);
            is_busy.try_set(false);
        });
    };
    let stop = move || {
        if is_asked.get_untracked() {
            act(Deed::Order(Order::Stop));
        }
        is_asked.update(|it| *it = !*it);
    };
    let stop_label = text(move || {
        let label = if is_asked.get() { STOP_FOR_GOOD } else { STOP };
        Some(label.to_owned())
    });
    let copy_label = text(move || {
        let label = if is_copied.get() { "Copied" } else { "Copy" };
        Some(label.to_owned())
    });
    let label = |label: &'static str| text(move || Some(label.to_owned()));
    let buttons: Vec<AnyView> = [
        ("pause", label("Pause"), Deed::Order(Order::Pause)),
        ("resume", label("Resume"), Deed::Order(Order::Resume)),
        ("stop", stop_label, Deed::Order(Order::Stop)),
        (
            "retry",
            label("Try failed again"),
            Deed::Order(Order::Retry),
        ),
        ("copy", copy_label, Deed::Copy),
        ("download", label("Download as JSON"), Deed::Save),
        (
            "download-csv",
            label("Download as CSV"),
            Deed::SaveResults("csv"),
        ),
        ("download-json", label("JSON"), Deed::SaveResults("json")),
        (
            "download-ndjson",
            label("NDJSON"),
            Deed::SaveResults("ndjson"),
        ),
    ]
    .into_iter()
    .map(|(id, label, deed)| {
        let press = move |_| match deed {
            Deed::Order(Order::Stop) => stop(),
            Deed::Order(Order::Pause | Order::Resume | Order::Retry)
            | Deed::Save | Deed::Copy | Deed::SaveResults(_) => {
                act(deed);
            }
        };
        let hidden = nothing_to(store, deed);
        let forget = move |_| {
            is_asked.set(false);
            is_copied.set(false);
        };
        view! {
            <button type="button" id=id hidden=hidden on:click=press on:blur=forget prop:textContent=label></button>
        }
        .into_any()
    })
    .collect();
    let clone = store.select(|state| {
        let id = state.job.as_ref()?.id;
        Some(browser::address(Place::Like(id)))
    });
    let script = store.select(|state| state.job.as_ref()?.is_script().then(String::new));
    let is_addition = flag(move || script.with(Option::is_none));
    view! {
        <div class="actions" id="job-actions">
            <a class="button" id="clone" hidden=is_addition href=clone>"Change and run"</a>
            {buttons}
        </div>
        {answer("job-actions-error", wrong.text())}
    }
}

/// Whether there is nothing to do it to.
fn nothing_to(store: Store, deed: Deed) -> Text {
    let can: fn(&State) -> Option<String> = match deed {
        Deed::Order(Order::Pause) => |state| can(state, Order::Pause),
        Deed::Order(Order::Resume) => |state| can(state, Order::Resume),
        Deed::Order(Order::Stop) => |state| can(state, Order::Stop),
        Deed::Order(Order::Retry) => |state| can(state, Order::Retry),
        Deed::Save => |state| state.job.as_ref()?.has_file().then(String::new),
        Deed::Copy => |state| {
            let job = state.job.as_ref()?;
            (job.has_file() || job.has_results()).then(String::new)
        },
        // What shards have returned is in the job's own file, too.
        Deed::SaveResults("json") => |state| state.job.as_ref()?.has_results().then(String::new),
        Deed::SaveResults(_) => |state| {
            let job = state.job.as_ref()?;
            let is_collected = matches!(job.outcome.as_deref(), Some(Outcome::Collected(_)));
            (job.has_results() || is_collected).then(String::new)
        },
    };
    let can = store.select(can);
    flag(move || can.with(Option::is_none))
}

fn can(state: &State, order: Order) -> Option<String> {
    let orders = state.job.as_ref()?.orders();
    orders.contains(&order).then(String::new)
}

/// Does it; what to tell where it failed.
async fn done(store: Store, key: Key, id: JobId, deed: Deed) -> Option<String> {
    let failed = match deed {
        Deed::Order(order) => {
            let done = api::order(&key, id, order).await;
            if order == Order::Retry && done.is_ok() {
                session::job_resumed(store, id);
            }
            done.err()
        }
        Deed::Save => match api::job_file(&key, id).await {
            Ok(blob) => {
                let saved = browser::save(&blob, &format!("job-{id}.json"));
                return saved.is_err().then(|| UNSAVED.to_owned());
            }
            Err(error) => Some(error),
        },
        Deed::Copy => {
            let job = |state: &State| state.job.as_ref().map(FollowedJob::has_results);
            let is_table = store.peek(job).unwrap_or_default();
            let given = [id.to_string().into(), (&*key.0).into(), is_table.into()];
            let why_not = late("copyResult", &given).await;
            let why_not = why_not.and_then(|why_not| why_not.as_string());
            return Some(why_not.unwrap_or_else(|| NOT_COPIED.to_owned()))
                .filter(|it| !it.is_empty());
        }
        Deed::SaveResults(format) => {
            let name = format!("results-{id}.{format}");
            let saved = saving::save(&name, api::results(&key, id, format)).await;
            match saved {
                Ok(is_saved) => return (!is_saved).then(|| UNSAVED.to_owned()),
                Err(error) => Some(error),
            }
        }
    };
    let error = failed?;
    // An order that comes too late harms nobody: how the job ended is on its way.
    if matches!(error, CallError::Refused { status: 400, .. }) {
        return None;
    }
    store.failed(error)
}
