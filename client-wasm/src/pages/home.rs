//! The "Home" view: the cluster's totals and its latest jobs.

use http_api::{Activity, ClusterMetrics, KeyRole, StorageMetrics};
use leptos::prelude::*;
use leptos::task::spawn_local;

use super::invites;
use crate::api;
use crate::browser;
use crate::components::charts::sparkline;
use crate::components::elements::{Element, alert, button, el, link, when};
use crate::components::field::{FormErrors, text};
use crate::components::job_row::{self, LiveRow};
use crate::components::polled::{OFTEN, Polled};
use crate::format::{ago, brief, bytes, counted, grouped, joined};
use crate::jobs::Page;
use crate::route::Route;
use crate::store::Store;

const ROWS: usize = 8;
const ANY_DEVICE: &str = "Any device with a browser can compute: a laptop, a phone, a TV. Open the link there and press Start.";

pub(crate) fn page() -> Element {
    let (store, errors) = (expect_context::<Store>(), FormErrors::default());
    let [may_submit, is_admin] =
        [KeyRole::Submit, KeyRole::Admin].map(|role| store.peek(|state| state.may(role)));
    let metrics = Polled::<ClusterMetrics>::new("api/metrics/cluster?limit=1".into(), || OFTEN);
    let jobs = Polled::with(
        |key, _| api::job_page(key, ROWS, String::new()),
        || OFTEN * 3 / 2,
    );
    // Only the first response decides, so that the layout does not shift later.
    let started_empty = Memo::new(move |first: Option<&Option<bool>>| {
        first
            .copied()
            .flatten()
            .or_else(|| Some(metrics.get()?.workers.totals.workers_connected == 0))
    });
    let join = move || {
        spawn_local(async move {
            errors.set_general(
                invites::join_here(store)
                    .await
                    .err()
                    .and_then(|it| store.failed(it)),
            )
        })
    };
    let starts = el("div.starts")
        .child(link("a.button.primary", browser::address(Route::New)).text("New job"))
        .optional(
            is_admin
                .then(|| link("a.button", browser::address(Route::Invites)).text("Add devices")),
        )
        .optional(is_admin.then(|| button("button#join-here", "Join this computer", join)));
    el("div#part-home.part")
        .live("data-stale", metrics.error())
        .child(
            el("p#storage-full.notice.error")
                .set("role", "status")
                .live_text(text(move || {
                    storage_warning(store, metrics.get()?.storage.as_ref()?)
                })),
        )
        .child(when(
            move || is_admin && started_empty.get() == Some(true),
            first_device,
        ))
        .optional(may_submit.then_some(starts))
        .child(alert(errors.text()).set("id", "join-error"))
        .child(tiles(metrics, jobs))
        .child(latest(store, jobs, may_submit))
}

/// Says for whom the storage is full: for this key, or else, to an admin, for which others.
fn storage_warning(store: Store, storage: &StorageMetrics) -> Option<String> {
    let (holder, is_admin) = store.peek(|state| (state.holder.clone(), state.may(KeyRole::Admin)));
    let name = holder.map(|it| it.0).filter(|it| !it.is_empty());
    let usage = format!(
        "All keys use {} of {}.",
        bytes(storage.used_bytes),
        bytes(storage.quota_bytes)
    );
    if let Some((problem, fix)) = storage.problem_of(name.as_deref()) {
        return Some(format!(
            "Uploads and jobs are rejected or wait: {problem}. {usage} To make room, {fix}."
        ));
    }
    (is_admin && !storage.full_keys.is_empty()).then(|| {
        let keys = counted(storage.full_keys.len() as u64, "key");
        format!("The storage is full for {keys}. {usage} “Keys” shows each key's share.")
    })
}

fn first_device() -> Element {
    el("section#first-devices")
        .set("aria-labelledby", "first-devices-title")
        .child(el("h2#first-devices-title").text("Add the first device"))
        .child(el("p.hint").text(ANY_DEVICE))
        .child(invites::automatic())
}

fn tiles(metrics: Polled<ClusterMetrics>, jobs: Polled<Page>) -> Element {
    let tile = |id: &str, title: &str, lines: fn(&ClusterMetrics) -> [String; 2]| {
        let line = |at: usize| text(move || lines(&*metrics.get()?).into_iter().nth(at));
        el("div.tile")
            .child(el("h2").text(title))
            .child(el("p.big").set("id", id).live_text(line(0)))
            .child(el("p.hint").live_text(line(1)))
    };
    let devices = tile("connected", "Devices", |it| {
        let totals = it.workers.totals;
        let hint = match (totals.workers_connected, totals.workers_paused) {
            (0, _) => "None is connected.".into(),
            (_, 0) => counted(totals.workers_tracked as u64, "device") + " so far",
            (_, paused) => grouped(paused as u64) + " paused",
        };
        [grouped(totals.workers_connected as u64), hint]
    });
    let slots = tile("slots", "Busy slots", |it| {
        let totals = it.workers.totals;
        let paused = match totals.slots_paused {
            0 => String::new(),
            slots => grouped(slots) + " paused, ",
        };
        [
            format!(
                "{} of {}",
                grouped(totals.slots_busy),
                grouped(totals.slots)
            ),
            paused + &counted(it.runtime.queue_depth, "shard") + " waiting",
        ]
    });
    let busy = text(move || {
        let totals = metrics.get().map_or_default(|it| it.workers.totals);
        Some((totals.slots_busy as f64 / totals.slots.max(1) as f64).to_string())
    });
    let speed = tile("speed", "Shards/s", |it| {
        let minutes = (it.activity.completed.len() as u64 * it.activity.every_ms + 30_000) / 60_000;
        [
            brief(rates(&it.activity).pop().unwrap_or_default()),
            format!("Last {} min", minutes.max(1)),
        ]
    });
    let active = tile("jobs-going", "Jobs", |it| {
        let counters = it.runtime.counters;
        [
            grouped(counters.running + counters.queued) + " active",
            // `done` includes jobs whose shards all failed, so only the list can tell the outcomes apart.
            grouped(counters.done + counters.failed) + " ended",
        ]
    });
    let raised = text(move || {
        let raised = jobs
            .get()?
            .rows
            .iter()
            .map(|it| it.raised)
            .fold(0, u64::saturating_add);
        (raised > 0).then(|| counted(raised, "recent call") + " raised")
    });
    el("div.tiles")
        .child(devices)
        .child(
            slots.child(
                el("progress")
                    .set("aria-label", "Busy slots")
                    .live("value", busy),
            ),
        )
        .child(speed.child(sparkline(move || Some(rates(&metrics.get()?.activity)))))
        .child(active.child(el("p#calls-raised.hint.error").live_text(raised)))
}

/// Returns the shards per second of each interval but the last, which is incomplete.
fn rates(activity: &Activity) -> Vec<f64> {
    let complete = activity
        .completed
        .iter()
        .take(activity.completed.len().saturating_sub(1));
    complete
        .map(|&count| 1000.0 * count as f64 / activity.every_ms.max(1) as f64)
        .collect()
}

fn latest(store: Store, jobs: Polled<Page>, may_submit: bool) -> Element {
    let first_step = el("span")
        .child(link("a", browser::address(Route::New)).text("Run the first one"))
        .child(el("span").text(": an example is ready."));
    let none = el("p.hint")
        .shown_if(move || jobs.get().is_some_and(|it| it.rows.is_empty()))
        .child(el("span").text("No job yet. "))
        .optional(may_submit.then_some(first_step));
    el("section")
        .set("aria-labelledby", "recent-title")
        .child(
            el("div.heading")
                .child(el("h2#recent-title").text("Latest jobs"))
                .child(link("a", browser::address(Route::Jobs)).text("All jobs")),
        )
        .child(none)
        .child(el("ul#recent.jobs").child(job_row::rows(jobs, move |it| {
            row(it, move || job_row::shows_keys(store, jobs))
        })))
}

fn row(row: LiveRow, shows_key: impl Fn() -> bool + Send + Sync + 'static) -> Element {
    let key = row.key();
    let submitter = text(move || Some(format!("by {}", key.get().filter(|_| shows_key())?)));
    let summary = row.text(|it| match it.outlook.as_str() {
        "" => joined(&[&it.counts, &ago(it.unchanged_ms)]),
        outlook => joined(&[&it.counts, outlook]),
    });
    let class = row.text(|it| {
        if it.has_failures {
            "hint error"
        } else {
            "hint"
        }
        .into()
    });
    el("li")
        .child(el("span.first").child(row.name()).child(row.state()))
        .child(el("span.hint.key").live_text(submitter))
        .child(row.progress())
        .child(el("span.summary").child(el("span").live("class", class).live_text(summary)))
}
