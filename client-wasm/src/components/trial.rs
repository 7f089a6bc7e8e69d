//! The trial run of the script form's first shard in this tab.

use http_api::{RunEnvelope, WorkerList};
use leptos::prelude::*;
use shared::language::Language;

use crate::advice::advice;
use crate::api;
use crate::browser;
use crate::components::elements::{Element, button, el};
use crate::components::envelope::{Position, run_view};
use crate::components::field::{Fields, dynamic, truth};
use crate::form::{Field, FieldError};
use crate::format::{duration, grouped};
use crate::local_run::run_shard;
use crate::store::Store;

#[derive(Clone)]
struct Report {
    run: RunEnvelope,
    estimate: String,
    better_units: Option<u64>,
}

/// Returns the button that starts a trial, and the element that reports it.
pub(crate) fn trial(store: Store, fields: Fields) -> [Element; 2] {
    let (is_busy, report) = (RwSignal::new(false), RwSignal::new(None));
    let start = move || {
        let (draft, Some(key)) = (fields.typed.peek(), store.key()) else {
            return;
        };
        let request = match draft.program() {
            Ok(request) => draft.to_json(&request),
            Err(error) => return fields.errors.set_field(error),
        };
        report.set(None);
        fields.errors.attempt(store, is_busy, async move {
            match run_shard(request.into(), 0, None, &key).await {
                Ok(run) => {
                    let slots = api::get::<WorkerList>(&key, "api/workers")
                        .await?
                        .total_slots;
                    let (estimate, better_units) = draft
                        .sharding()
                        .ok()
                        .filter(|_| run.ok)
                        .map_or_default(|it| advice(it, run.duration_ms, slots));
                    if let Some(error) = &run.error {
                        fields.errors.set_field(FieldError {
                            field: Field::Code,
                            text: error.message.clone(),
                        });
                    }
                    report.try_set(Some(Report {
                        run,
                        estimate,
                        better_units,
                    }));
                    // The button may be far above, in the sticky bar.
                    browser::reveal("tried");
                }
                Err(reason) => fields.errors.set_general(Some(reason)),
            }
            Ok(())
        });
    };
    let content = dynamic(move || {
        match (
            is_busy.get(),
            fields.typed.peek().language() == Language::Python,
        ) {
            (true, true) => Some(
                el("span")
                    .text("Running it here. Python loads first, once …")
                    .view(),
            ),
            (true, false) => Some(el("span").text("Running it here …").view()),
            (false, _) => Some(report_view(report.get()?, fields).view()),
        }
    });
    [
        button("button#try-shard", "Try one shard here", start)
            .live("aria-disabled", truth(move || is_busy.get())),
        el("div#tried").set("aria-live", "polite").child(content),
    ]
}

fn report_view(
    Report {
        run,
        estimate,
        better_units,
    }: Report,
    fields: Fields,
) -> Element {
    let summary = match run.ok {
        true => format!(
            "The first shard took {} here. {estimate}",
            duration(run.duration_ms)
        ),
        false => "It failed here:".into(),
    };
    let accept = better_units.map(|units| {
        button(
            "button#take-advice",
            &format!("Use {} units per shard", grouped(units)),
            move || {
                fields
                    .typed
                    .field(Field::UnitsPerShard)
                    .set(units.to_string());
            },
        )
    });
    el("div")
        .child(el("p#first-shard").text(summary))
        .optional(accept)
        .child(run_view(&run, Position::Row))
}
