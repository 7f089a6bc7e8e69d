//! The timeline's plot, with its axis, legend and zoom.
//!
//! Only devices near the viewport are rendered. Each has one patterned layer per kind of span, which is clipped to the
//! outline of those spans, so the number of elements does not depend on the job's size.

use http_api::{LossCause, SpanKind, Timeline};
use leptos::ev::{MouseEvent, WheelEvent};
use leptos::prelude::*;
use wasm_bindgen::JsCast;

use crate::browser;
use crate::components::elements::{Element, button, el, scrolling};
use crate::components::field::{dynamic, flag, text};
use crate::components::polled::Polled;
use crate::format;
use crate::timeline::{self, Bar, Period, Row, VIEW_HEIGHT};

/// The height that `client.css` gives the axis at the usual font size.
const AXIS_HEIGHT: f64 = 24.0;
const LABEL_WIDTH: f64 = 72.0;
const LABEL_HEIGHT: f64 = 14.0;
const HINT: &str = "Each lane is one slot, and gaps are idle time. Select a bar for details.";

#[derive(Debug, Clone, Copy, Default, PartialEq)]
struct Viewport {
    width: f64,
    /// The font size relative to the usual one.
    scale: f64,
    /// Whole screens that are scrolled past.
    screen: f64,
    /// `None` shows the whole timeline as it grows.
    zoom: Option<Period>,
}

#[derive(Clone, Copy)]
struct Plot {
    timeline: Polled<Timeline>,
    viewport: RwSignal<Viewport>,
    selected: RwSignal<String>,
    unit: &'static str,
}

pub(super) fn plot(timeline: Polled<Timeline>, unit: &'static str) -> Element {
    let plot = Plot {
        timeline,
        viewport: RwSignal::default(),
        selected: RwSignal::new(HINT.to_owned()),
        unit,
    };
    Effect::new(move |_| {
        timeline.get();
        plot.measure();
    });
    let resizing = window_event_listener_untyped("resize", move |_| plot.measure());
    on_cleanup(|| resizing.remove());
    let lanes = scrolling("div#lanes", "Slots of each device over time")
        .on("scroll", move |_| plot.measure())
        .on("mousemove", move |event| plot.select(event.unchecked_ref()))
        .on("dblclick", move |event| {
            plot.zoom_at(2.0, event.unchecked_ref())
        })
        .on("wheel", move |event| plot.on_wheel(event.unchecked_ref()))
        .child(el("div#axis").child(dynamic(move || plot.ticks())))
        .child(el("div#rows").child(dynamic(move || plot.rows())));
    let uses = Memo::new(move |_| timeline.get().map(|it| it.use_names()));
    let legend = dynamic(move || Some(legend(uses.get()?).view()));
    el("figure#plot")
        .child(el("div.row-end").child(legend).child(plot.controls()))
        .child(el("p#span-told.hint").live_text(text(move || Some(plot.selected.get()))))
        .child(lanes)
}

impl Plot {
    fn measure(self) {
        let Some(((axis, lanes), before)) = browser::html_element("axis")
            .zip(browser::html_element("lanes"))
            .zip(self.viewport.try_get_untracked())
        else {
            return;
        };
        let scale = f64::from(axis.client_height().max(1)) / AXIS_HEIGHT;
        let screen = (f64::from(lanes.scroll_top()) / (VIEW_HEIGHT * scale)).floor();
        let viewport = Viewport {
            width: axis.client_width().into(),
            scale,
            screen,
            ..before
        };
        if viewport != before {
            self.viewport.set(viewport);
        }
    }

    fn whole(self) -> Period {
        Period::whole(self.timeline.get().map_or(0, |it| it.duration_ms))
    }

    fn period(self) -> Period {
        self.viewport.get().zoom.unwrap_or_else(|| self.whole())
    }

    fn show(self, zoom: Option<Period>) {
        self.viewport.update(|it| it.zoom = zoom);
    }

    fn zoom(self, factor: f64, anchor: f64) {
        self.show(self.period().zoomed(factor, anchor, self.whole()));
    }

    fn zoom_at(self, factor: f64, event: &MouseEvent) {
        self.zoom(factor, point_of(event)[0] / self.viewport.get().width);
    }

    /// Browsers also report a pinch on a touchpad as Ctrl and the wheel.
    fn on_wheel(self, event: &WheelEvent) {
        if event.ctrl_key() {
            event.prevent_default();
            self.zoom_at(1.0 - event.delta_y().clamp(-30.0, 30.0) / 100.0, event);
        }
    }

    fn select(self, event: &MouseEvent) {
        let Viewport { width, scale, .. } = self.viewport.get();
        let found = self.timeline.get().and_then(|it| {
            timeline::describe(
                &it,
                self.period(),
                [width, scale],
                point_of(event),
                self.unit,
            )
        });
        self.selected.set(found.unwrap_or_else(|| HINT.to_owned()));
    }

    fn controls(self) -> Element {
        let hidden_ms = move || (self.whole().ms - self.period().ms).max(1.0);
        let slider = el("input#pan")
            .set("type", "range")
            .set("max", "1")
            .set("step", "any")
            .set("aria-label", "Position in time")
            .live("disabled", flag(move || self.viewport.get().zoom.is_none()))
            .live_property(
                "value",
                text(move || Some((self.period().from / hidden_ms()).to_string())),
            )
            .on("input", move |_| {
                let position: f64 =
                    serde_json::from_str(&browser::value_of("pan")).unwrap_or_default();
                self.show(Some(Period {
                    from: position * hidden_ms(),
                    ..self.period()
                }));
            });
        el("div.tools")
            .set("data-repeats", "")
            .child(button("button#zoom-in", "Zoom in", move || {
                self.zoom(2.0, 0.5)
            }))
            .child(button("button#zoom-out", "Zoom out", move || {
                self.zoom(0.5, 0.5)
            }))
            .child(button("button#zoom-all", "All", move || self.show(None)))
            .child(slider)
    }

    fn ticks(self) -> Option<AnyView> {
        let (Viewport { width, scale, .. }, period) = (self.viewport.get(), self.period());
        let ticks = period.ticks(width / (LABEL_WIDTH * scale)).into_iter();
        let ticks = ticks.map(|(at, label)| {
            el("span")
                .style(moved(width * period.position(at), 0.0))
                .text(label)
        });
        (width > 0.0).then(|| el("div").children(ticks.collect()).view())
    }

    fn rows(self) -> Option<AnyView> {
        let (Viewport { scale, screen, .. }, timeline) =
            (self.viewport.get(), self.timeline.get()?);
        let rows = timeline::rows(&timeline, scale);
        let [from, to] = [screen - 0.5, screen + 2.5].map(|it| it * VIEW_HEIGHT * scale);
        let near = rows.iter().filter(|it| it.bottom > from && it.top < to);
        let all = el("div").style(format!("height:{}px", rows.last()?.bottom));
        Some(
            all.children(near.map(|it| self.row(&timeline, it)).collect())
                .view(),
        )
    }

    fn row(self, timeline: &Timeline, row: &Row<'_>) -> Element {
        let Viewport { width, scale, .. } = self.viewport.get();
        let bars = row.bars(self.period(), width);
        let mut slots = el("div.slots").style(format!(
            "height:{}px;--lane:{}px",
            row.bottom - row.lanes_top,
            row.lane_height
        ));
        for name in timeline.use_names() {
            let outline = row.outline(&bars, name);
            if !outline.is_empty() {
                slots = slots.child(layer(name).style(format!("clip-path:path('{outline}')")));
            }
        }
        if timeline.names.len() > 1 && row.lane_height >= LABEL_HEIGHT * scale {
            let is_labelled = |it: &&Bar<'_>| {
                it.span.kind == SpanKind::Computing && it.width >= LABEL_WIDTH * scale
            };
            for bar in bars.iter().filter(is_labelled) {
                let style = format!("{};max-width:{}px", moved(bar.left, bar.top), bar.width);
                slots = slots.child(
                    el("small")
                        .style(style)
                        .text(timeline::job_name(timeline, bar.span)),
                );
            }
        }
        let mut name = el("p").child(el("bdi").text(&row.device.name));
        if row.is_blamed {
            let reason = match timeline.verdict.losses.first().map(|it| it.cause) {
                Some(LossCause::LongCall | LossCause::SlowDevice) => "longest attempt",
                _ => "lost the most time",
            };
            name = name.child(el("span#blamed.state").text(reason));
        }
        let attempts = el("span.hint").text(format::counted(row.device.attempts, "attempt"));
        el("div.device")
            .style(moved(0.0, row.top))
            .child(name.child(attempts))
            .child(slots)
    }
}

fn legend(uses: Vec<&'static str>) -> Element {
    let entries = uses.into_iter().map(|name| {
        el("span")
            .child(layer(name))
            .child(el("span").text(timeline::label(name)))
    });
    el("p.legend").children(entries.collect())
}

fn layer(name: &'static str) -> Element {
    el("i").set("data-span", name)
}

fn moved(x: f64, y: f64) -> String {
    format!("transform:translate({x:.0}px,{y:.0}px)")
}

/// Returns the pointer's position relative to the first row.
fn point_of(event: &MouseEvent) -> [f64; 2] {
    let rows = browser::html_element("rows").map(|it| it.get_bounding_client_rect());
    rows.map_or([0.0; 2], |it| {
        [
            f64::from(event.client_x()) - it.left(),
            f64::from(event.client_y()) - it.top(),
        ]
    })
}
