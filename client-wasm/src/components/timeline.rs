//! The timeline section of a job or script: the verdict, and the plot or its table.

mod plot;

use http_api::{Timeline, TimelineDevice};
use leptos::prelude::*;
use leptos::task::spawn_local;

use crate::api;
use crate::browser;
use crate::components::elements::{Element, alert, button, el, scrolling, table};
use crate::components::field::{FormErrors, Text, dynamic, flag, text};
use crate::components::polled::{OFTEN, Polled, SLOWLY};
use crate::format;
use crate::store::Store;

const PAGE_ROWS: usize = 50;
/// The times are in the order of [`TimelineDevice::split_totals_ms`].
const COLUMNS: [&str; 10] = [
    "Device",
    "Attempts",
    "Loading",
    "Transfer",
    "Computing",
    "Copies",
    "Overtaken",
    "Lost",
    "Failed",
    "Preempted",
];

/// Polls the timeline of `subject`, which is `jobs/ID` or `sessions/ID`.
pub(crate) fn poll(subject: &str, is_over: Text) -> Polled<Timeline> {
    let delay = move || is_over.get_untracked().map_or(OFTEN, |_| SLOWLY);
    Polled::new(format!("api/{subject}/timeline"), delay).following(is_over)
}

/// `unit` is the word for a shard.
pub(crate) fn section(subject: String, timeline: Polled<Timeline>, unit: &'static str) -> Element {
    let (store, errors) = (expect_context::<Store>(), FormErrors::default());
    let is_table = RwSignal::new(false);
    let is_empty = flag(move || timeline.get().is_none_or(|it| it.devices.is_empty()));
    let other_form = text(move || {
        Some(
            if is_table.get() {
                "Show chart"
            } else {
                "Show table"
            }
            .to_owned(),
        )
    });
    let tools = el("div.tools")
        .child(
            button("button#timeline-form", "", move || {
                is_table.update(|it| *it = !*it)
            })
            .live_text(other_form),
        )
        .child(button("button#export-trace", "Export trace", move || {
            spawn_local(export(store, subject.clone(), errors))
        }));
    let content = dynamic(move || match is_table.get() {
        true => Some(totals(timeline).view()),
        false => Some(plot::plot(timeline, unit).view()),
    });
    el("section#timeline")
        .set("aria-labelledby", "timeline-title")
        .live("data-empty", is_empty)
        .child(
            el("div.heading")
                .child(el("h2#timeline-title").text("Timeline"))
                .child(tools),
        )
        .child(alert(timeline.error()))
        .child(alert(errors.text()))
        .child(el("p#verdict.notice").live_text(text(move || {
            Some(
                timeline
                    .get()?
                    .verdict
                    .text
                    .replace('`', "\"")
                    .replace(" %", "\u{a0}%"),
            )
        })))
        .child(content)
        .child(
            el("p#timeline-note.hint.below").live_text(text(move || timeline.get()?.note.clone())),
        )
}

async fn export(store: Store, subject: String, errors: FormErrors) {
    let Some(key) = store.key() else { return };
    let name = format!(
        "trace-{}.json",
        subject.rsplit('/').next().unwrap_or_default()
    );
    errors.set_general(
        match api::file(&key, &format!("api/{subject}/trace")).await {
            Ok(blob) => browser::save(&blob, &name)
                .err()
                .map(|_| browser::UNSAVED.to_owned()),
            Err(error) => store.failed(error),
        },
    );
}

fn totals(timeline: Polled<Timeline>) -> Element {
    let shown = RwSignal::new(PAGE_ROWS);
    let rows = dynamic(move || {
        let timeline = timeline.get()?;
        let rows = crate::timeline::rows(&timeline, 1.0)
            .into_iter()
            .take(shown.get());
        let uses = timeline.use_names().len();
        Some(
            table(
                "timeline-table",
                &COLUMNS[..2 + uses],
                rows.map(|it| cells(it.device, uses)).collect(),
            )
            .view(),
        )
    });
    let is_complete = flag(move || {
        timeline
            .get()
            .is_none_or(|it| it.devices.len() <= shown.get())
    });
    let more = button("button.below", "More devices", move || {
        shown.update(|it| *it *= 2)
    });
    scrolling("div.scroll", "Time of each device")
        .child(rows)
        .child(more.live("hidden", is_complete))
}

fn cells(device: &TimelineDevice, uses: usize) -> Vec<Element> {
    let mut cells = vec![
        el("b").set("dir", "auto").text(&device.name),
        el("span").text(format::grouped(device.attempts)),
    ];
    for ms in device.split_totals_ms().into_iter().take(uses) {
        let time = (ms > 0.0).then(|| format::duration(ms.ceil() as u64));
        cells.push(el("span").text(time.unwrap_or_else(|| "–".to_owned())));
    }
    cells
}
