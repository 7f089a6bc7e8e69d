//! The newest lines that a job's shards have printed.

use std::cell::Cell;
use std::sync::Arc;

use http_api::LogLine;
use leptos::prelude::*;
use shared::ids::JobId;

use crate::api::{self, CallError};
use crate::browser;
use crate::components::elements::{Element, block, card, el};
use crate::components::field::text;
use crate::components::polled::{OFTEN, ON_DEMAND, Polled};
use crate::format::is_direction_control;
use crate::state::Key;
use crate::store::Store;

const ID: &str = "live-output";
const MAX_LINES: usize = 500;
/// The last lines may be stored after the job has ended.
const POLLS_AFTER_END: u8 = 3;

#[derive(Clone, Default)]
struct Log {
    lines: Vec<String>,
    last_seq: u64,
}

pub(crate) fn console(id: JobId, unit: &'static str) -> Element {
    let is_over =
        expect_context::<Store>().select(|state| state.job.as_ref()?.is_over().then(String::new));
    let late_polls = Cell::new(0_u8);
    let delay = move || {
        late_polls.set(
            is_over
                .get()
                .map_or(0, |_| late_polls.get().saturating_add(1)),
        );
        if late_polls.get() < POLLS_AFTER_END {
            OFTEN * 3 / 2
        } else {
            ON_DEMAND
        }
    };
    let log = Polled::with(move |key, earlier| extended(key, id, unit, earlier), delay)
        .following(is_over);
    let content = text(move || Some(log.get()?.lines.join("\n")));
    let is_at_end = StoredValue::new(true);
    Effect::new(move |_| {
        content.with(|_| ());
        if is_at_end.get_value()
            && let Some(lines) = browser::html_element(ID)
        {
            request_animation_frame(move || lines.set_scroll_top(lines.scroll_height()));
        }
    });
    let lines = block("pre", "Console output")
        .set("id", ID)
        .live_text(content)
        .on("scroll", move |event| {
            let lines: web_sys::Element = event_target(&event);
            is_at_end
                .set_value(lines.scroll_height() - lines.scroll_top() - lines.client_height() < 8);
        });
    let count = move || log.get().map_or(0, |it| it.lines.len());
    let more = el("p.hint").text("These are the newest lines. The command \"cluster logs\" prints all that the server has kept.");
    card("console", "Console", None)
        .shown_if(move || count() > 0)
        .child(lines)
        .child(more.shown_if(move || count() == MAX_LINES))
}

async fn extended(
    key: Key,
    id: JobId,
    unit: &str,
    earlier: Option<Arc<Log>>,
) -> Result<Log, CallError> {
    let mut log = earlier.map_or_default(Arc::unwrap_or_clone);
    for LogLine { seq, shard, line } in
        api::lines(&key, &format!("api/jobs/{id}/logs?after={}", log.last_seq)).await?
    {
        log.last_seq = seq;
        // Each part names its shard, so that a device cannot forge another's line.
        log.lines.extend(
            line.lines()
                .map(|part| format!("{unit} {shard}: {}", part.replace(is_control, "\u{fffd}"))),
        );
    }
    log.lines.drain(..log.lines.len().saturating_sub(MAX_LINES));
    Ok(log)
}

/// Whether a character could hide or reorder the text around it.
fn is_control(it: char) -> bool {
    (it.is_control() && it != '\t') || is_direction_control(it)
}
