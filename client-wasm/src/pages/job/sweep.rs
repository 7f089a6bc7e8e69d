//! The chart of a finished grid: a line for one parameter, and a heat map for two.
//!
//! A parameter's values are spaced evenly in their given order, which also suits names and powers of ten.

use std::sync::Arc;

use http_api::{DataFormat, JobStatus, ResultLine};
use leptos::prelude::*;
use shared::ids::JobId;

use crate::api::{self, CallError};
use crate::browser;
use crate::chart::{self, Scale};
use crate::components::charts::{axis, cursor, drawing, explorable, line_plot};
use crate::components::elements::{Element, card, el, option};
use crate::components::field::{dynamic, text};
use crate::components::polled::{ON_DEMAND, Polled};
use crate::format::grouped;
use crate::state::{FollowedJob, Key};
use crate::store::Store;
use crate::sweep::{Axis, Coverage, MAX_ITEMS, Series, Sweep};

const SHADES: usize = 48;
const MAX_RESULT_BYTES: usize = 32 * 1024 * 1024;
const MOST_MARKED_POINTS: usize = 60;

const KEPT_ONLY: &str = "The job kept only these results. To chart the whole grid, keep more of them, or collect them all.";
const ENDED_EARLY: &str = "The job ended before it had all results.";
const TOO_LARGE: &str =
    "The results are too large for this page, so only the first ones are charted.";

#[derive(Default)]
struct Loaded {
    sweep: Option<Arc<Sweep>>,
    /// The reason why the chart is missing or incomplete.
    note: Option<String>,
}

pub(super) fn section() -> Element {
    let store = expect_context::<Store>();
    let loaded = Polled::with(
        move |key, _| load(key, store.peek(|state| state.job.clone())),
        || ON_DEMAND,
    );
    let ranked = store.peek(|state| Some(state.job.as_ref()?.ranked_field()?.to_owned()));
    el("div#sweep-place").child(dynamic(move || {
        let loaded = loaded
            .get()
            .filter(|it| it.sweep.is_some() || it.note.is_some())?;
        let card = loaded.sweep.clone().map_or_else(
            || card("sweep", "Grid", None),
            |it| charted(it, ranked.as_deref()),
        );
        Some(
            card.optional(
                loaded
                    .note
                    .as_ref()
                    .map(|it| el("p#sweep-note.hint.below").text(it)),
            )
            .view(),
        )
    }))
}

async fn load(key: Key, job: Option<FollowedJob>) -> Result<Loaded, CallError> {
    let Some((job, dataset)) = job
        .as_ref()
        .and_then(|job| Some((job, job.task()?.items.as_ref()?)))
    else {
        return Ok(Loaded::default());
    };
    let dataset = api::dataset(&key, dataset, Some(job.id)).await?;
    let without_chart = |note: &str| {
        Ok(Loaded {
            sweep: None,
            note: Some(note.into()),
        })
    };
    if dataset.format != DataFormat::Grid {
        return Ok(Loaded::default());
    }
    if dataset.items > MAX_ITEMS {
        return without_chart(&format!(
            "Only grids of up to {} items are charted.",
            grouped(MAX_ITEMS)
        ));
    }
    let Some(mut sweep) = Sweep::new(api::grid_axes(&key, &dataset, job.id).await?) else {
        return without_chart("Only grids in which one or two parameters vary are charted.");
    };
    let is_done = job
        .state
        .as_ref()
        .is_some_and(|it| it.status == JobStatus::Done);
    let (coverage, note) = match job.ranked_field() {
        Some(field) => {
            let selected = job.selected();
            let is_whole = selected.len() as u64 + job.failures() >= dataset.items;
            selected.into_iter().for_each(|(line, _)| sweep.add(line));
            match job.reducer_name() {
                _ if is_whole => (Coverage::Whole, None),
                _ if !is_done => (Coverage::Part, Some(ENDED_EARLY)),
                Some("top") => (Coverage::Top(field.into()), Some(KEPT_ONLY)),
                _ => (Coverage::Bottom(field.into()), Some(KEPT_ONLY)),
            }
        }
        None if !add_results(&key, job.id, &mut sweep).await? => (Coverage::Part, Some(TOO_LARGE)),
        None if !is_done => (Coverage::Part, Some(ENDED_EARLY)),
        None => (Coverage::Whole, None),
    };
    sweep.coverage = coverage;
    match sweep.series.is_empty() {
        true => without_chart("The results have no numbers to chart."),
        false => Ok(Loaded {
            sweep: Some(Arc::new(sweep)),
            note: note.map(String::from),
        }),
    }
}

/// Returns whether all results were read.
async fn add_results(key: &Key, id: JobId, sweep: &mut Sweep) -> Result<bool, CallError> {
    let body = api::beginning(
        key.into(),
        &format!("api/jobs/{id}/results"),
        MAX_RESULT_BYTES,
    )
    .await?;
    let text = String::from_utf8_lossy(&body);
    text.lines()
        .filter_map(|it| serde_json::from_str::<ResultLine>(it).ok())
        .for_each(|line| sweep.add(line));
    Ok(body.len() <= MAX_RESULT_BYTES)
}

/// Starts with the field by which the results are `ranked`, or else the first one.
fn charted(sweep: Arc<Sweep>, ranked: Option<&str>) -> Element {
    let first = ranked.and_then(|it| sweep.ranked(it)).unwrap_or(0);
    let chosen = RwSignal::new(first);
    let options = sweep.series.iter().enumerate().map(|(at, it)| {
        option(&at.to_string(), &it.name).live_switch("selected", move || at == first)
    });
    let choice = el("select#sweep-field")
        .set("aria-label", "Charted field")
        .children(options.collect())
        .on("change", move |_| {
            chosen.set(browser::value_of("sweep-field").parse().unwrap_or(0))
        });
    let choice = (sweep.series.len() > 1).then_some(choice);
    card("sweep", "Grid", choice).child(dynamic(move || {
        figure(Arc::clone(&sweep), chosen.get()).map(Element::view)
    }))
}

fn figure(sweep: Arc<Sweep>, chosen: usize) -> Option<Element> {
    let (series, cells, selected) = (
        sweep.series.get(chosen)?,
        sweep.cells(),
        RwSignal::new(None),
    );
    let scale = Scale::of(series.values.iter().copied())?;
    let (title, up, plot, legend) = match &sweep.up {
        Some(up) => (
            &up.name,
            ticks("div.up", up, 12),
            heat_map(&sweep, series, scale).child(cursor(cells, 1.0, selected)),
            Some(axis("div.shades", scale.labels())),
        ),
        None => (
            &series.name,
            axis("div.up", scale.rounded().labels()),
            line(series, scale.rounded(), selected),
            None,
        ),
    };
    let extremes = sweep.extremes(series);
    let chart = el("div.chart")
        .child(el("bdi.up-title").text(title))
        .child(up)
        .child(
            explorable("sweep-chart", cells, selected)
                .set(
                    "aria-label",
                    format!("{extremes} Use the arrow keys to inspect each value."),
                )
                .child(plot),
        )
        .child(ticks("div.across", &sweep.across, 6))
        .child(el("bdi.across-title").text(&sweep.across.name))
        .optional(legend);
    let description = text(move || {
        Some(selected.get().map_or_else(
            || extremes.clone(),
            |cell| sweep.describe(&sweep.series[chosen], cell),
        ))
    });
    Some(
        el("div").child(chart).child(
            el("p#sweep-told")
                .set("role", "status")
                .live_text(description),
        ),
    )
}

/// Labels at most `most` values of a parameter, each at the middle of its cells.
fn ticks(selector: &str, parameter: &Axis, most: usize) -> Element {
    let count = parameter.values.len();
    let step = count.div_ceil(most);
    let labels = (0..count).step_by(step).map(|at| {
        el("bdi")
            .style(format!(
                "--at:{};--room:{}",
                (at as f64 + 0.5) / count as f64,
                step as f64 / count as f64
            ))
            .text(parameter.label(at))
    });
    el(&format!("{selector}.ticks"))
        .set("aria-hidden", "true")
        .children(labels.collect())
}

fn line(series: &Series, up: Scale, selected: RwSignal<Option<usize>>) -> Element {
    let points = Vec::from_iter(
        series
            .values
            .iter()
            .enumerate()
            .map(|(at, value)| [at as f64 + 0.5, *value]),
    );
    let scales = [
        Scale {
            low: 0.0,
            high: points.len() as f64,
        },
        up,
    ];
    let known = || points.iter().filter(|it| it[1].is_finite());
    let marks = (known().count() <= MOST_MARKED_POINTS)
        .then(|| String::from_iter(known().map(|it| chart::line(&[*it], scales))));
    line_plot(&points, scales)
        .optional(marks.map(|it| el("path.line.marks").set("d", it)))
        .child(el("path.cursor").live(
            "d",
            text(move || {
                Some(format!(
                    "M{} 0v100",
                    100.0 * scales[0].position(selected.get()? as f64 + 0.5)
                ))
            }),
        ))
}

/// Draws one path for each shade, so that the number of elements does not grow with the grid.
fn heat_map(sweep: &Sweep, series: &Series, scale: Scale) -> Element {
    let (cells, mut paths) = (sweep.cells(), vec![String::new(); SHADES + 1]);
    for (cell, &value) in series
        .values
        .iter()
        .enumerate()
        .filter(|it| it.1.is_finite())
    {
        cells.draw(
            &mut paths[(scale.position(value) * SHADES as f64).round() as usize],
            cell,
            [1.0; 2],
        );
    }
    let used = paths.into_iter().enumerate().filter(|it| !it.1.is_empty());
    let paths = used.map(|(shade, path)| {
        el("path.shade")
            .style(format!("--shade:{}%", 100 * shade / SHADES))
            .set("d", path)
    });
    drawing("svg.heat", [cells.columns, cells.rows()]).children(paths.collect())
}
