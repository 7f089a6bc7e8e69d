//! The page of a client's script: its calls by function, their exceptions, and its timeline.

use http_api::{CallCounts, CallException, FunctionCalls, JobCondition, SessionStatus};
use leptos::prelude::*;
use leptos::task::spawn_local;
use serde::Deserialize;
use serde::de::IgnoredAny;
use shared::ids::ClientSessionId;

use crate::api;
use crate::components::elements::{Element, alert, button, el, table};
use crate::components::field::{FormErrors, dynamic, flag, text};
use crate::components::polled::{OFTEN, Polled};
use crate::components::timeline;
use crate::format;
use crate::lazy::confirmed;
use crate::status_text;
use crate::store::Store;

const COLUMNS: [&str; 5] = ["Function", "Submitted", "Running", "Done", "Raised"];

/// The fields of [`http_api::SessionView`] that are shown. Its `flatten` would add a second deserialiser to the page.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Script {
    name: String,
    status: SessionStatus,
    #[serde(default)]
    condition: JobCondition,
    calls: CallCounts,
    time_left_ms: Option<u64>,
    key: Option<String>,
    functions: Vec<FunctionCalls>,
    exceptions: Vec<CallException>,
}

pub(super) fn page(id: ClientSessionId) -> AnyView {
    let subject = format!("sessions/{id}");
    let script = Polled::<Script>::new(format!("api/{subject}"), || OFTEN);
    let is_known = flag(move || script.get().is_some());
    // An idle script's timeline changes only together with its counts.
    let resting_at = text(move || {
        let script = script
            .get()
            .filter(|it| it.status != SessionStatus::Running)?;
        Some(script.calls.submitted.to_string())
    });
    let timeline = dynamic(move || {
        is_known.get()?;
        Some(
            timeline::section(
                subject.clone(),
                timeline::poll(&subject, resting_at),
                "shard",
            )
            .view(),
        )
    });
    el("main#script")
        .child(panel(id, script))
        .child(timeline)
        .view()
}

fn panel(id: ClientSessionId, script: Polled<Script>) -> Element {
    let (store, errors) = (expect_context::<Store>(), FormErrors::default());
    let name = text(move || {
        Some(
            script
                .get()
                .map_or_else(|| "Script".to_owned(), |it| format::undirected(&it.name)),
        )
    });
    let cannot_cancel = flag(move || {
        script.get().is_none_or(|it| {
            matches!(it.status, SessionStatus::Done | SessionStatus::Cancelled)
                || !store.peek(|state| state.may_control(it.key.as_ref()))
        })
    });
    let cancel = button("button#cancel-script", "Cancel script", move || {
        spawn_local(cancel(store, id, errors))
    });
    let heading = el("div.heading")
        .child(
            el("h2#view-title")
                .set("tabindex", "-1")
                .set("dir", "auto")
                .live_text(name),
        )
        .child(el("div.tools").child(cancel.live("hidden", cannot_cancel)));
    let status = text(move || {
        script
            .get()
            .map(|it| status_text::script(it.status, it.condition, it.calls))
    });
    let tone = text(move || {
        script
            .get()
            .filter(|it| it.calls.raised > 0 || it.status == SessionStatus::Lost)
            .map(|_| "error".to_owned())
    });
    el("section#script-panel")
        .set("aria-labelledby", "view-title")
        .child(heading)
        .child(alert(script.error()))
        .child(alert(errors.text()))
        .child(
            el("p#script-status")
                .set("role", "status")
                .live("class", tone)
                .live_text(status),
        )
        .child(dynamic(move || Some(calls(&*script.get()?).view())))
        .child(el("p#script-id.hint.below").live_text(text(move || {
            let script = script.get();
            let by = script.and_then(|it| {
                store.peek(|state| status_text::submitter(state, it.key.as_deref(), it.condition))
            });
            Some(format::joined(&[
                &format!("Script {id}"),
                &by.unwrap_or_default(),
            ]))
        })))
}

async fn cancel(store: Store, id: ClientSessionId, errors: FormErrors) {
    let detail = "Its open calls stop, and it can make no further ones.";
    if confirmed("Cancel this script?", detail, "Cancel script").await
        && let Some(key) = store.key()
    {
        let cancelled =
            api::post::<IgnoredAny>(&key, &format!("api/sessions/{id}/cancel"), "{}").await;
        errors.set_general(cancelled.err().and_then(|it| store.failed(it)));
    }
}

fn calls(script: &Script) -> Element {
    let CallCounts {
        submitted,
        running,
        done,
        raised,
        ..
    } = script.calls;
    let parts = [("done", done), ("failed", raised), ("running", running)].map(|(kind, count)| {
        el("i").set("data-is", kind).style(format!(
            "width:{}%",
            100.0 * count as f64 / submitted.max(1) as f64
        ))
    });
    let mut rows = Vec::from_iter(
        script
            .functions
            .iter()
            .map(|it| cells(it.name.as_str(), it.calls)),
    );
    if rows.len() != 1 {
        rows.push(cells("All calls", script.calls));
    }
    let calls = el("div")
        .child(el("div.parts").children(parts.into()))
        .children(Vec::from_iter(script.time_left_ms.map(|ms| {
            el("p#script-time-left.hint").text(format!("Time left: {}", format::about(ms)))
        })))
        .child(table("functions", &COLUMNS, rows));
    match script.exceptions.is_empty() {
        true => calls,
        false => calls.child(el("h3").text("Exceptions")).child(
            el("ul#exceptions.plain").children(script.exceptions.iter().map(exception).collect()),
        ),
    }
}

fn cells(name: &str, calls: CallCounts) -> Vec<Element> {
    let number = |selector, count| el(selector).text(format::grouped(count));
    let [name_selector, raised_selector] = if calls.raised > 0 {
        ["b.error", "strong.error"]
    } else {
        ["b", "span"]
    };
    vec![
        el(name_selector).set("dir", "auto").text(name),
        number("span", calls.submitted),
        number("span", calls.running),
        number("span", calls.done),
        number(raised_selector, calls.raised),
    ]
}

fn exception(it: &CallException) -> Element {
    let file = it
        .file
        .as_ref()
        .map_or_else(String::new, |file| format!(", {}", file.as_str()));
    let line = it
        .line
        .map_or_else(String::new, |line| format!(", line {line}"));
    let entry = el("li")
        .child(el("p.error.mono").text(format!("{}: {}", it.kind.as_str(), it.message.as_str())))
        .child(el("p.hint").text(format!(
            "{} of {}{file}{line}",
            format::counted(it.count, "call"),
            it.function.as_str()
        )));
    entry.children(
        it.source
            .iter()
            .map(|source| el("pre").text(source.as_str()))
            .collect(),
    )
}
