//! The page of a job: its state and result, its timeline, and its shards.

use leptos::prelude::*;
use leptos::task::spawn_local;
use serde::Deserialize;
use shared::api::IsoTime;
use shared::ids::JobId;

use crate::api;
use crate::browser;
use crate::components::elements::el;
use crate::components::field::dynamic;
use crate::components::job_panel::JobPanel;
use crate::components::part::part;
use crate::components::timeline;
use crate::state::{Event, JobEvent};
use crate::store::Store;

pub(super) fn page(id: JobId) -> AnyView {
    let store = expect_context::<Store>();
    let has_shards = store.select(|state| state.job.as_ref()?.shards().map(|_| String::new()));
    let has_program = store.select(|state| state.job.as_ref()?.is_script().then(String::new));
    el("main#job")
        .child(view! { <JobPanel/> }.into_any())
        .child(dynamic(move || {
            has_program.get().map(|_| job_timeline(store, id))
        }))
        .child(dynamic(move || {
            has_shards.get().map(|_| part("shards", id.to_string()))
        }))
        .view()
}

fn job_timeline(store: Store, id: JobId) -> AnyView {
    let subject = format!("jobs/{id}");
    let is_over = store.select(|state| state.job.as_ref()?.is_over().then(String::new));
    let polled = timeline::poll(&subject, is_over);
    Effect::new(move |_| {
        let has_ended = is_over.with(Option::is_some);
        if has_ended && store.peek(|state| state.job.as_ref()?.shards()).is_some() {
            spawn_local(async move { timed(store, id, stored_duration(store, id).await) });
        } else {
            timed(store, id, polled.get().map(|it| it.duration_ms));
        }
    });
    timeline::section(subject, polled).view()
}

/// Fetches the duration that the job list shows. A job's timeline may be shorter or missing.
async fn stored_duration(store: Store, id: JobId) -> Option<u64> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Times {
        created_at: IsoTime,
        ended_at: IsoTime,
    }
    let body = api::text(&store.key()?, &format!("api/jobs/{id}/shards"))
        .await
        .ok()?;
    let times: Times = serde_json::from_str(&body).ok()?;
    Some(times.ended_at.0.since(times.created_at.0))
}

fn timed(store: Store, id: JobId, elapsed_ms: Option<u64>) {
    if let Some(elapsed_ms @ 1..) = elapsed_ms {
        let (at, event) = (browser::now(), JobEvent::Timed { elapsed_ms });
        store.apply(Event::Job { id, at, event });
    }
}
