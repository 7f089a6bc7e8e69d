//! The page of a job: its answer and state, then its errors, its chart and tables, its timeline, and its shards.

mod shards;
mod sweep;

use http_api::JobShards;
use leptos::prelude::*;
use shared::ids::JobId;

use crate::browser;
use crate::components::console::console;
use crate::components::elements::{el, when};
use crate::components::field::dynamic;
use crate::components::job_panel::JobPanel;
use crate::components::outcome::collected_results;
use crate::components::polled::{OFTEN, Polled, SLOWLY};
use crate::components::results::{all_results, selected_results};
use crate::components::timeline;
use crate::state::{Event, FollowedJob, JobEvent, Outcome};
use crate::store::Store;
use shards::Shards;

pub(super) fn page(id: JobId) -> AnyView {
    let store = expect_context::<Store>();
    // Just after navigation, the state may still have the previous job.
    let program = store.select(|state| {
        Some(
            state
                .job
                .as_ref()
                .filter(|it| it.is_script())?
                .id
                .to_string(),
        )
    });
    let details =
        dynamic(move || (program.get()? == id.to_string()).then(|| untrack(|| details(store, id))));
    el("main#job")
        .child(view! { <JobPanel/> }.into_any())
        .child(details)
        .view()
}

fn details(store: Store, id: JobId) -> AnyView {
    let subject = format!("jobs/{id}");
    let is_over = store.select(|state| state.job.as_ref()?.is_over().then(String::new));
    let timeline = timeline::poll(&subject, is_over);
    let unit = store.peek(|state| state.job.as_ref().map_or("shard", FollowedJob::unit));
    let shards = store
        .peek(|state| state.job.as_ref()?.shards())
        .map(|_| Shards {
            id,
            unit,
            timeline,
            polled: Polled::new(format!("api/{subject}/shards"), move || {
                is_over.get().map_or(OFTEN, |_| SLOWLY)
            })
            .following(is_over),
            fatal: store.select(|state| {
                crate::shard_map::fatal_error(state.job.as_ref()?.state.as_ref()?.failure.as_ref()?)
            }),
        });
    Effect::new(move |_| {
        if let Some(timeline) = timeline.get() {
            let event = JobEvent::Measured {
                worked_ms: timeline.duration_ms.saturating_sub(timeline.waited_ms),
                waited_ms: timeline.waited_ms,
            };
            let at = browser::now();
            store.apply(Event::Job { id, at, event });
        }
    });
    Effect::new(move |_| {
        // The job list shows the stored duration. A timeline may be shorter or missing.
        let stored = |it: &JobShards| Some(it.ended_at?.0.since(it.created_at.0));
        timed(
            store,
            id,
            match is_over.get().and(shards) {
                Some(shards) => shards.polled.get().as_deref().and_then(stored),
                None => timeline.get().map(|it| it.duration_ms),
            },
        );
    });
    let has_chart = store.select(|state| state.job.as_ref()?.may_have_chart().then(String::new));
    let selects = store.select(|state| state.job.as_ref()?.selects().then(String::new));
    let is_listed = store.select(|state| {
        let job = state.job.as_ref()?;
        (job.keeps_items() || job.has_single_output()).then(String::new)
    });
    // A single run's result already includes its console output.
    let is_run = store.select(|state| {
        matches!(state.job.as_ref()?.outcome.as_deref()?, Outcome::Run(_)).then(String::new)
    });
    let sections = [
        shards.map(|it| it.errors().view()),
        Some(when(
            move || has_chart.with(Option::is_some),
            sweep::section,
        )),
        Some(when(
            move || selects.with(Option::is_some),
            selected_results,
        )),
        Some(when(
            move || is_listed.with(Option::is_some),
            move || all_results(id),
        )),
        Some(collected_results()),
        Some(when(
            move || is_run.with(Option::is_none),
            move || console(id, unit),
        )),
        Some(timeline::section(subject, timeline, unit).view()),
        shards.map(|it| it.drawings().view()),
    ];
    Vec::from_iter(sections.into_iter().flatten()).into_any()
}

fn timed(store: Store, id: JobId, elapsed_ms: Option<u64>) {
    if let Some(elapsed_ms @ 1..) = elapsed_ms {
        let (at, event) = (browser::now(), JobEvent::Timed { elapsed_ms });
        store.apply(Event::Job { id, at, event });
    }
}
