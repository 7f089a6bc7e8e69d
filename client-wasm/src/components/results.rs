//! The tables of a job's results, which fill while it runs: all items page by page, or the best ones.

use std::sync::Arc;

use http_api::{ResultLine, ShardCounts};
use leptos::prelude::*;
use shared::ids::JobId;

use crate::api::{self, CallError};
use crate::browser;
use crate::components::elements::{
    Element, alert, block, button, card, el, keyed, labelled, scrolling,
};
use crate::components::field::{FormErrors, dynamic, flag, text, truth};
use crate::components::figures::figures;
use crate::components::part::part_with_id;
use crate::components::polled::{OFTEN, ON_DEMAND, Polled};
use crate::download;
use crate::format::{capitalized, counted, grouped};
use crate::headline::BestRow;
use crate::results::{Cell, Entry, ResultTable};
use crate::state::{Key, State};
use crate::status_text;
use crate::store::Store;

const PAGE_ROWS: usize = 20;
const INPUT_COLUMNS: usize = 4;
const BEST_ROWS: usize = 10;
/// The parameters of the best items are the answer, so more of them are shown.
const BEST_INPUT_COLUMNS: usize = 30;

struct Page {
    table: Arc<ResultTable>,
    /// Whether the job had ended before the page was fetched.
    is_final: bool,
    /// The reason why the table has no columns of the input.
    input_note: Option<String>,
}

/// Renders the results of a job that keeps them all.
pub(crate) fn all_results(id: JobId) -> Element {
    let store = expect_context::<Store>();
    let dataset = store.select(|state| state.job.as_ref()?.task()?.items.clone());
    let shards = store.select(|state| state.job.as_ref()?.shards());
    let is_over = store.select(|state| state.job.as_ref()?.is_over().then(String::new));
    // The first index of each page after the first, up to the one that is shown.
    let starts = RwSignal::new(Vec::<u64>::new());
    let from = move || starts.with(|it| it.last().copied().unwrap_or(0));
    let is_full = RwSignal::new(false);
    let polled = Polled::with(
        move |key, earlier| {
            page(
                key,
                id,
                dataset.get(),
                from(),
                is_over.get().is_some(),
                earlier,
            )
        },
        move || {
            if is_full.get() || is_over.get().is_some() {
                ON_DEMAND
            } else {
                OFTEN
            }
        },
    );
    let polled = polled.following(text(move || {
        Some(format!("{} {}", from(), is_over.get().is_some()))
    }));
    let table = Memo::new(move |_| Some(Arc::clone(&polled.get()?.table)));
    let is_final = move || polled.get().is_some_and(|it| it.is_final);
    let next = move || {
        table
            .get()?
            .entries
            .get(PAGE_ROWS - 1)
            .map(|it| it.index + 1)
            .filter(|it| *it > from())
    };
    Effect::new(move |_| is_full.set(next().is_some()));
    let table_id = text(move || {
        dataset.get().map(|_| {
            if is_final() {
                "result"
            } else {
                "results-so-far"
            }
            .into()
        })
    });
    let turn = move |start: Option<u64>| {
        starts.update(|it| match start {
            Some(start) => it.push(start),
            None => _ = it.pop(),
        });
        browser::focus(&table_id.get().unwrap_or_default());
    };
    let total = move || shards.get().map_or(1, |it| it.total);
    let paging = el("div.actions")
        .set("data-repeats", "")
        .shown_if(move || total() > PAGE_ROWS as u64)
        .child(
            button("button", "Earlier", move || turn(None))
                .live("disabled", flag(move || from() == 0)),
        )
        .child(button("button", "Later", move || turn(next())).live(
            "disabled",
            flag(move || next().is_none_or(|it| it >= total())),
        ));
    let has_archive = move || {
        is_final()
            && table.get().is_some_and(|it| it.has_files)
            && shards.get().is_none_or(|it| it.failed < it.total)
    };
    card("item-results", "Results", None)
        .set("class", "results")
        .shown_if(move || from() > 0 || table.get().is_some_and(|it| !it.entries.is_empty()))
        .child(el("p.hint").live_text(text(move || {
            Some(summary(shards.get()?, is_over.get().is_some()))
        })))
        .child(
            el("p#result-notes.notice")
                .live_text(text(move || status_text::notes(&table.get()?.notes))),
        )
        .child(el("p#input-note.notice").live_text(text(move || polled.get()?.input_note.clone())))
        .child(alert(polled.error()))
        .child(archive_form(store, id).shown_if(has_archive))
        .child(
            scrolling("div.scroll", "Results of the items")
                .live("id", table_id)
                .child(table_view(table)),
        )
        .child(
            el("p#more-columns.hint")
                .shown_if(move || table.get().is_some_and(|it| it.hides_columns))
                .text("Only the first columns are shown. The downloads have all of them."),
        )
        .child(paging)
}

/// Renders the first of the results that the reducer `top`, `bottom` or `first` has selected.
pub(crate) fn best_result() -> Element {
    let store = expect_context::<Store>();
    let best = store.select(best_row);
    let id = store.select(|state| {
        let is_final = state.job.as_ref()?.outcome.is_some();
        Some(if is_final { "result" } else { "partial" }.to_owned())
    });
    let title = store.select(|state| status_text::selection(state.job.as_ref()?));
    el("div.selected")
        .live("id", id)
        .child(el("h3").live_text(title))
        .child(dynamic(move || Some(figures(&best.get()?.figures).view())))
        .child(el("p.hint").live_text(text(move || Some(best.get()?.origin))))
}

/// Renders the table of all selected results, unless [`best_result`] has everything.
pub(crate) fn selected_results() -> Element {
    let store = expect_context::<Store>();
    let best = store.select(selection);
    let has_more = store.select(|state| best_row(state)?.has_more.then(String::new));
    let limit = RwSignal::new(BEST_ROWS);
    let table = Memo::new(move |_| {
        let mut table = Arc::unwrap_or_clone(best.get()?);
        table.entries.truncate(limit.get());
        Some(Arc::new(table))
    });
    let count = move || best.get().map_or(0, |it| it.entries.len());
    card("kept", "Kept results", None)
        .set("class", "results")
        .shown_if(move || has_more.with(Option::is_some))
        .child(scrolling("div#best.scroll", "Selected results").child(table_view(table)))
        .child(
            button("button#more-best.below", "More rows", move || {
                limit.update(|it| *it *= 10)
            })
            .shown_if(move || count() > limit.get()),
        )
}

fn best_row(state: &State) -> Option<BestRow> {
    BestRow::of(&*selection(state)?, state.job.as_ref()?.ranked_field())
}

fn selection(state: &State) -> Option<Arc<ResultTable>> {
    let job = state.job.as_ref()?;
    let unit = &capitalized(job.unit());
    Some(Arc::new(ResultTable::of(
        &job.selected(),
        unit,
        BEST_INPUT_COLUMNS,
    )))
}

async fn page(
    key: Key,
    id: JobId,
    dataset: Option<String>,
    from: u64,
    is_final: bool,
    earlier: Option<Arc<Page>>,
) -> Result<Page, CallError> {
    let range = format!("from={from}&limit={PAGE_ROWS}");
    let lines: Vec<ResultLine> =
        api::lines(&key, &format!("api/jobs/{id}/results?{range}")).await?;
    let (mut items, mut input_note) = (Vec::new(), None);
    if let Some(dataset) = dataset.filter(|_| !lines.is_empty()) {
        match api::items(&key, &dataset, id, from, PAGE_ROWS).await {
            Ok(page) => items = page.items,
            Err(error) => {
                input_note = Some(format!(
                    "The job's input cannot be shown, so each result has only its item's number. {}",
                    error.message()
                ));
            }
        }
    }
    let pairs = lines.into_iter().map(|line| {
        let item = line
            .index
            .and_then(|index| items.get(usize::try_from(index.checked_sub(from)?).ok()?));
        (line, item.cloned())
    });
    let mut table = ResultTable::of(&Vec::from_iter(pairs), "Item", INPUT_COLUMNS);
    table.has_files |= earlier.is_some_and(|it| it.table.has_files);
    Ok(Page {
        table: Arc::new(table),
        is_final,
        input_note,
    })
}

fn summary(shards: ShardCounts, is_over: bool) -> String {
    let failed = if shards.failed > 0 {
        format!("; {} failed", grouped(shards.failed))
    } else {
        String::new()
    };
    let results = counted(shards.completed.saturating_sub(shards.failed), "result");
    format!(
        "{results}{}, in the order of the items{failed}.",
        if is_over { "" } else { " so far" }
    )
}

/// Keeps the rows that have not changed, so that their previews are not downloaded again.
fn table_view(table: Memo<Option<Arc<ResultTable>>>) -> Element {
    let heads = dynamic(move || {
        let heads = table.get()?.heads.clone().into_iter();
        Some(
            el("tr")
                .children(
                    heads
                        .map(|it| el("th").set("scope", "col").set("dir", "auto").text(it))
                        .collect(),
                )
                .view(),
        )
    });
    let rows = keyed(
        move || {
            Some(
                table
                    .get()?
                    .entries
                    .iter()
                    .map(|it| it.index.to_string())
                    .collect(),
            )
        },
        move |index| {
            let index: u64 = index.parse().ok()?;
            let entry = Memo::new(move |_| {
                let table = table.get()?;
                Some((
                    table.entries.iter().find(|it| it.index == index)?.clone(),
                    table.heads.len(),
                ))
            });
            Some(dynamic(move || {
                entry
                    .get()
                    .map(|(entry, columns)| entry_rows(&entry, columns))
            }))
        },
    );
    el("table")
        .child(el("thead").child(heads))
        .child(el("tbody").child(rows))
}

fn entry_rows(entry: &Entry, columns: usize) -> AnyView {
    let cell = |selector| el(selector).set("dir", "auto");
    let rows = entry.rows.iter().enumerate().map(|(row, cells)| {
        let span = if cells.len() == 1 {
            columns - 1 - entry.inputs.len()
        } else {
            1
        };
        let results = cells
            .iter()
            .enumerate()
            .map(|(column, content)| match content {
                Cell::Value(value) => cell("td.mono").text(value),
                Cell::Text(text) => cell("td").child(block("pre.output", "Output text").text(text)),
                Cell::Output(json) => {
                    let about = format!("[{json},{}]", serde_json::Value::from(&*entry.label));
                    cell("td.mono").child(part_with_id(
                        format!("preview-{}-{row}-{column}", entry.index),
                        "preview",
                        about,
                    ))
                }
                Cell::Remark(remark) => cell("td.hint").text(remark),
                Cell::Failed => cell("td.failed").text("failed"),
            });
        el("tr")
            .child(cell("td.hint").text(&entry.label))
            .children(
                entry
                    .inputs
                    .iter()
                    .map(|it| cell("td.input").text(it))
                    .collect(),
            )
            .children(
                results
                    .map(|it| it.set("colspan", span.to_string()))
                    .collect(),
            )
    });
    // An error has a row of its own, so that it is in view however wide the table is.
    let error = entry.error.as_ref().map(|it| {
        el("tr").child(
            el("td")
                .set("colspan", columns.to_string())
                .child(cell("p.mono.error").text(it)),
        )
    });
    Vec::from_iter(rows.chain(error).map(Element::view)).into_any()
}

fn archive_form(store: Store, id: JobId) -> Element {
    let (errors, is_busy) = (FormErrors::default(), RwSignal::new(false));
    let error = errors.text();
    let name = el("input.mono")
        .set("placeholder", "as the input")
        .set("spellcheck", "false")
        .set("autocomplete", "off");
    let save = el("button#download-zip")
        .live("aria-disabled", truth(move || is_busy.get()))
        .text("Download all as ZIP");
    let state = text(move || {
        is_busy
            .get()
            .then(|| "Downloading …".into())
            .or(error.get())
    });
    el("form#archive")
        .child(
            el("div.row")
                .child(labelled(
                    "output-name",
                    "File names, such as {stem}.png or {stem}.txt",
                    name,
                ))
                .child(el("div").child(save)),
        )
        .child(
            el("p#archive-state.hint")
                .set("role", "status")
                .live_text(state),
        )
        .on("submit", move |event| {
            event.prevent_default();
            let name = store.peek(|state| Some(state.job.as_ref()?.file_name("results", "zip")));
            let Some((key, name)) = store.key().zip(name) else {
                return;
            };
            let format = format!(
                "zip&name={}",
                browser::encoded(browser::value_of("output-name").trim())
            );
            errors.attempt(store, is_busy, async move {
                let is_saved = download::save(&name, api::results(&key, id, &format)).await?;
                errors.set_general((!is_saved).then(|| browser::UNSAVED.into()));
                Ok(())
            });
        })
}
