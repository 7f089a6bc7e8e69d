//! Charts in SVG, which stretch with their container. Their labels are HTML, so they keep the page's font size.

use leptos::ev::{KeyboardEvent, MouseEvent};
use leptos::prelude::*;
use wasm_bindgen::JsCast;

use crate::browser;
use crate::chart::{self, Cells, Scale};
use crate::components::elements::{Element, el};
use crate::components::field::text;

/// Starts a drawing of this width and height in its own units.
pub(crate) fn drawing(selector: &str, [width, height]: [usize; 2]) -> Element {
    el(selector)
        .set("viewBox", format!("0 0 {width} {height}"))
        .set("preserveAspectRatio", "none")
        .set("aria-hidden", "true")
}

/// Renders a small chart of recent values, without axes.
pub(crate) fn sparkline(values: impl Fn() -> Option<Vec<f64>> + Send + Sync + 'static) -> Element {
    let line = text(move || {
        let values = values().filter(|it| it.len() > 1)?;
        let top = Scale::of(values.iter().copied())?.high.max(1e-9);
        let across = Scale {
            low: 0.0,
            high: (values.len() - 1) as f64,
        };
        let points = Vec::from_iter(
            values
                .into_iter()
                .enumerate()
                .map(|(at, value)| [at as f64, value]),
        );
        Some(chart::line(
            &points,
            [
                across,
                Scale {
                    low: -0.04 * top,
                    high: 1.08 * top,
                },
            ],
        ))
    });
    drawing("svg.sparkline", [100, 100])
        .child(el("path.area").live("d", text(move || Some(line.get()? + "V100H0z"))))
        .child(el("path.line").live("d", line))
}

pub(crate) fn line_plot(points: &[[f64; 2]], scales: [Scale; 2]) -> Element {
    drawing("svg.lines", [100, 100])
        .child(el("path.rules").set("d", "M0 0h100M0 50h100M0 100h100"))
        .child(el("path.line").set("d", chart::line(points, scales)))
}

/// Renders labels that are spread evenly along an axis.
pub(crate) fn axis(selector: &str, labels: Vec<String>) -> Element {
    el(selector)
        .set("aria-hidden", "true")
        .children(labels.into_iter().map(|it| el("bdi").text(it)).collect())
}

/// Starts an image whose cells are selected with the pointer or the arrow keys.
pub(crate) fn explorable(
    id: &'static str,
    cells: Cells,
    selected: RwSignal<Option<usize>>,
) -> Element {
    let point = move |event: web_sys::Event| {
        let Some(area) = browser::html_element(id).map(|it| it.get_bounding_client_rect()) else {
            return;
        };
        let event: &MouseEvent = event.unchecked_ref();
        let (x, y) = (
            f64::from(event.client_x()) - area.left(),
            f64::from(event.client_y()) - area.top(),
        );
        selected.set(cells.at([x / area.width(), y / area.height()]));
    };
    el("div.explorable")
        .set("id", id)
        .set("tabindex", "0")
        .set("role", "img")
        .on("pointermove", point)
        .on("pointerdown", point)
        .on("mouseleave", move |_| _ = selected.try_set(None))
        .on("keydown", move |event| {
            if let Some(cell) = cells.after_key(
                selected.get(),
                &event.unchecked_ref::<KeyboardEvent>().key(),
            ) {
                event.prevent_default();
                selected.set(Some(cell));
            }
        })
}

/// Renders the outline of the selected cell.
pub(crate) fn cursor(cells: Cells, side: f64, selected: RwSignal<Option<usize>>) -> Element {
    el("path.cursor").live(
        "d",
        text(move || {
            let mut outline = String::new();
            cells.draw(&mut outline, selected.get()?, [side; 2]);
            Some(outline)
        }),
    )
}
