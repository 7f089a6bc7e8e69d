//! The statistics of a job's shards: their errors, their map, and the aggregate over time.

use std::f64::consts::PI;

use http_api::{JobShards, ShardError, ShardHistory, ShardStatistics, Timeline};
use leptos::prelude::*;
use shared::ids::{JobId, WorkerId};

use crate::browser;
use crate::chart::{self, Scale};
use crate::components::charts::{axis, cursor, drawing, explorable, line_plot};
use crate::components::elements::{Element, alert, block, button, card, el, keyed, option, when};
use crate::components::field::{FormErrors, dynamic, text, truth};
use crate::components::polled::Polled;
use crate::format::{brief, capitalized, counted, duration, grouped, undirected};
use crate::local_run;
use crate::shard_map::{self, LAYERS, ShardGrid};
use crate::store::Store;

const PI_ESTIMATE: &str = "piEstimate";

#[derive(Clone, Copy)]
pub(super) struct Shards {
    pub(super) id: JobId,
    /// `shard`, or `item` for a job over a dataset.
    pub(super) unit: &'static str,
    pub(super) polled: Polled<JobShards>,
    /// The source of the devices' names.
    pub(super) timeline: Polled<Timeline>,
    pub(super) fatal: Memo<Option<ShardError>>,
}

impl Shards {
    pub(super) fn errors(self) -> Element {
        let keys = move || {
            Some(
                self.shard_errors()
                    .iter()
                    .map(|it| it.first_shard.to_string())
                    .collect(),
            )
        };
        // A script's exceptions belong to no particular shard.
        let exceptions = dynamic(move || {
            let job = self.polled.get()?;
            let messages = job.exceptions.iter().map(|it| {
                with_line(
                    &format!("{}: {}", it.kind.as_str(), it.message.as_str()),
                    it.line,
                )
            });
            Some(
                Vec::from_iter(
                    messages.map(|it| el("li").child(el("p.error.mono").text(it)).view()),
                )
                .into_any(),
            )
        });
        let others = text(move || {
            let count = self.polled.get()?.tally.as_ref()?.other_errors;
            (count > 0).then(|| format!("and {} for other reasons", counted(count, self.unit)))
        });
        card("errors", "Errors", None)
            .shown_if(move || {
                !self.shard_errors().is_empty()
                    || self
                        .polled
                        .get()
                        .is_some_and(|it| !it.exceptions.is_empty())
            })
            .child(
                el("ul#job-errors.plain")
                    .child(exceptions)
                    .child(keyed(keys, move |shard| {
                        Some(self.error(shard.parse().ok()?).view())
                    })),
            )
            .child(el("p.hint").live_text(others))
    }

    pub(super) fn drawings(self) -> Element {
        // The timeline is above the drawings, and would push them down if it arrived later.
        let timeline_error = self.timeline.error();
        let has_statistics = move || {
            self.with_grid(|_| ()).is_some()
                && (self.timeline.get().is_some() || timeline_error.get().is_some())
        };
        let drawings = when(has_statistics, move || {
            el("div.drawings")
                .optional(self.map())
                .child(self.history())
        });
        el("div#part-shards.part")
            .live("data-stale", self.polled.error())
            .child(drawings)
    }

    fn fatal(self) -> Option<ShardError> {
        self.fatal.get()
    }

    fn shard_errors(self) -> Vec<ShardError> {
        let listed = self
            .polled
            .get()
            .and_then(|job| Some(job.tally.as_ref()?.errors.clone()));
        let mut errors: Vec<ShardError> = Vec::new();
        for error in self.fatal().into_iter().chain(listed.unwrap_or_default()) {
            // A shard that was retried, or that ended the job, may be named twice.
            errors.retain(|it| it.first_shard != error.first_shard);
            errors.push(error);
        }
        errors
    }

    fn with_grid<T>(self, read: impl FnOnce(&ShardGrid<'_>) -> T) -> Option<T> {
        let job = self.polled.get()?;
        // Of a job that ended before a restart, the server knows only the errors.
        let is_known = |it: &&ShardStatistics| job.shards.completed == 0 || !it.map.done.is_empty();
        Some(read(&ShardGrid {
            job: &job,
            unit: self.unit,
            statistics: job.tally.as_ref().filter(is_known)?,
            fatal: self.fatal().map(|it| it.first_shard),
        }))
    }

    fn name_of(self, worker: &WorkerId) -> String {
        let timeline = self.timeline.get();
        let device = timeline
            .iter()
            .flat_map(|it| &it.devices)
            .find(|it| it.worker_id == *worker);
        device.map_or_else(|| worker.to_string(), |it| it.name.clone())
    }

    fn error(self, shard: u64) -> Element {
        let error = move || {
            self.shard_errors()
                .into_iter()
                .find(|it| it.first_shard == shard)
        };
        let origin = text(move || {
            let error = error()?;
            let device = error
                .worker_id
                .map_or_default(|it| format!(" on {}", self.name_of(&it)));
            Some(match error.count {
                1 => format!("{} {}{device}", capitalized(self.unit), grouped(shard)),
                count => format!(
                    "{}, the first is {}{device}",
                    counted(count, self.unit),
                    grouped(shard)
                ),
            })
        });
        let (store, errors) = (expect_context::<Store>(), FormErrors::default());
        let (is_busy, report) = (RwSignal::new(false), RwSignal::new(None));
        let run = button(
            "button",
            &format!("Run {} {} here", self.unit, grouped(shard)),
            move || {
                let Some(key) = store.key() else { return };
                errors.attempt(store, is_busy, async move {
                    report.try_set(Some(local_run::repeat_shard(&key, self.id, shard).await?));
                    Ok(())
                });
            },
        );
        el("li")
            .child(el("p.error.mono").live_text(text(move || {
                error().map(|it| with_line(&it.message, it.line))
            })))
            .child(
                el("div.row-end")
                    .child(el("span.hint").live_text(origin))
                    .child(run.live("aria-disabled", truth(move || is_busy.get()))),
            )
            .child(
                block("pre", "Result on this device")
                    .live_text(text(move || report.get()))
                    .shown_if(move || report.with(Option::is_some)),
            )
            .child(alert(errors.text()))
    }

    fn map(self) -> Option<Element> {
        let (cells, per_cell) =
            self.with_grid(|it| (it.cells(), it.statistics.map.shards_per_cell))?;
        let selected = RwSignal::new(None);
        let layers = dynamic(move || {
            let paths = LAYERS.into_iter().zip(self.with_grid(|it| it.layers())?);
            Some(
                Vec::from_iter(
                    paths.map(|(kind, path)| el("path").set("data-is", kind).set("d", path).view()),
                )
                .into_any(),
            )
        });
        let map = explorable("shard-map", cells, selected)
            .live(
                "aria-label",
                text(move || self.with_grid(|it| it.summary())),
            )
            .child(
                drawing("svg", [cells.columns, cells.rows()])
                    .child(layers)
                    .child(cursor(cells, shard_map::side(cells), selected)),
            );
        let description = text(move || match selected.get() {
            Some(cell) => self.with_grid(|it| it.describe(cell, &|worker| self.name_of(worker))),
            None => Some(format!("Select a cell to see its {}s.", self.unit)),
        });
        let entry = |kind: &str, label: Element| {
            el("span").child(el("i").set("data-is", kind)).child(label)
        };
        let legend = el("p.legend")
            .children(
                [
                    ("done", "done"),
                    ("running", "with a device"),
                    ("failed", "failed"),
                ]
                .map(|(kind, label)| entry(kind, el("span").text(label)))
                .into(),
            )
            .child(entry(
                "waiting",
                el("span").live_text(text(move || self.with_grid(|it| it.idle_word().into()))),
            ));
        let scale = (per_cell > 1).then(|| {
            el("p.hint").text(format!(
                "Each cell stands for {}.",
                counted(per_cell, self.unit)
            ))
        });
        Some(
            card("map", &(capitalized(self.unit) + "s"), None)
                .child(map)
                .child(
                    el("p#shard-told.hint")
                        .set("role", "status")
                        .live_text(description),
                )
                .child(legend)
                .optional(scale),
        )
    }

    fn history(self) -> Element {
        let history = move || self.with_grid(|it| it.statistics.history.clone());
        let chosen = RwSignal::new(String::new());
        let options = keyed(
            move || Some(history()?.names),
            |name| {
                Some(
                    option(
                        &name,
                        if name == PI_ESTIMATE {
                            "estimate of pi"
                        } else {
                            &name
                        },
                    )
                    .view(),
                )
            },
        );
        let choice = el("select#drawn")
            .set("aria-label", "Chart")
            .child(options)
            .on("change", move |_| chosen.set(browser::value_of("drawn")));
        card("history", "Result over time", Some(choice))
            .shown_if(move || {
                history().is_some_and(|it| {
                    !it.names.is_empty()
                        && it.points.iter().filter(|it| it.completed > 0).count() > 1
                })
            })
            .child(dynamic(move || {
                history_chart(&history()?, &chosen.get()).map(Element::view)
            }))
    }
}

fn with_line(message: &str, line: Option<u32>) -> String {
    undirected(message) + &line.map_or_default(|it| format!(" (line {it})"))
}

fn history_chart(history: &ShardHistory, name: &str) -> Option<Element> {
    let column = history.names.iter().position(|it| it == name).unwrap_or(0);
    let target = (history.names.get(column)? == PI_ESTIMATE).then_some(PI);
    let points = history
        .points
        .iter()
        .filter_map(|it| Some([it.at_ms as f64, it.values.get(column)?.0]));
    let points = Vec::from_iter(points.filter(|it| it[1].is_finite()));
    let ([begin, first], [end, last]) = (*points.first()?, *points.last()?);
    // The swings of the first tenth would hide how the value converges.
    let up = Scale::of(
        points[points.len() / 10..]
            .iter()
            .map(|it| it[1])
            .chain(target),
    )?
    .rounded();
    let scales = [
        Scale {
            low: begin,
            high: end,
        },
        up,
    ];
    let target =
        target.map(|it| el("path.target").set("d", chart::line(&[[begin, it], [end, it]], scales)));
    let chart = el("div.chart")
        .set("role", "img")
        .set(
            "aria-label",
            format!(
                "From {} to {} in {}",
                brief(first),
                brief(last),
                duration((end - begin) as u64)
            ),
        )
        .child(axis("div.up", up.labels()))
        .child(line_plot(&points, scales).optional(target))
        .child(axis(
            "div.across",
            [begin, end].map(|it| duration(it as u64)).into(),
        ));
    Some(chart)
}
