//! The geometry of a timeline: the visible period, the rows of the devices, and the outlines of their spans.
//!
//! Lengths are in CSS pixels, and times in milliseconds from the timeline's start.

use std::fmt::Write;

use http_api::{Span, SpanKind, Timeline, TimelineDevice};

use crate::format;

/// The greatest height of the plot at the usual font size. A larger fleet scrolls.
pub const VIEW_HEIGHT: f64 = 544.0;
const NAME_HEIGHT: f64 = 24.0;
const SHORTEST_PERIOD_MS: f64 = 10.0;

/// The visible part of the time axis.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Period {
    pub from: f64,
    pub ms: f64,
}

impl Period {
    pub fn whole(duration_ms: u64) -> Self {
        Self {
            from: 0.0,
            ms: (duration_ms as f64).max(SHORTEST_PERIOD_MS),
        }
    }

    /// Magnifies by `factor`, keeping the time at `anchor` (0 to 1) in place. Returns `None` if all of `whole` fits.
    pub fn zoomed(self, factor: f64, anchor: f64, whole: Self) -> Option<Self> {
        let ms = (self.ms / factor).max(SHORTEST_PERIOD_MS);
        let from = (self.from + anchor * (self.ms - ms))
            .min(whole.ms - ms)
            .max(0.0);
        (ms < whole.ms).then_some(Self { from, ms })
    }

    /// Returns the position of a time, from 0 to 1.
    pub fn position(self, at: f64) -> f64 {
        ((at - self.from) / self.ms).clamp(0.0, 1.0)
    }

    /// Returns round times with their labels, at most about `most` of them.
    pub fn ticks(self, most: f64) -> Vec<(f64, String)> {
        let least = self.ms / most.max(1.0);
        let units = [(3_600_000.0, "h"), (60_000.0, "min")];
        let (unit, name) = units
            .into_iter()
            .find(|it| least >= it.0 / 2.0)
            .unwrap_or((1_000.0, "s"));
        let mut power = unit / 1_000.0;
        while 10.0 * power < least {
            power *= 10.0;
        }
        let step = [1.0, 2.0, 5.0]
            .into_iter()
            .find(|it| it * power >= least)
            .unwrap_or(10.0)
            * power;
        let times = ((self.from / step).ceil() as u64..).map(|it| it as f64 * step);
        // A label at the very end would be cut off.
        let times = times.take_while(|at| at + 0.6 * least <= self.from + self.ms);
        times
            .map(|at| (at, format!("{} {name}", at / unit)))
            .collect()
    }
}

/// A device's name, and its lanes below it.
#[derive(Debug)]
pub struct Row<'a> {
    pub device: &'a TimelineDevice,
    /// Whether the verdict names the device.
    pub is_blamed: bool,
    pub top: f64,
    pub lanes_top: f64,
    pub bottom: f64,
    pub lane_height: f64,
}

/// Stacks the devices. `scale` is the font size relative to the usual one.
pub fn rows(timeline: &Timeline, scale: f64) -> Vec<Row<'_>> {
    let mut devices = Vec::from_iter(&timeline.devices);
    let is_blamed =
        |it: &TimelineDevice| Some(&it.worker_id) == timeline.verdict.worker_id.as_ref();
    let lanes: usize = devices.iter().map(|it| it.slots.len()).sum();
    let fitting = (VIEW_HEIGHT - NAME_HEIGHT * devices.len() as f64) / lanes.max(1) as f64;
    let lane_height = fitting.floor().clamp(8.0, 22.0);
    // The blamed device must be visible without scrolling.
    if lane_height > fitting
        && let Some(at) = devices.iter().position(|it| is_blamed(it))
    {
        let blamed = devices.remove(at);
        devices.insert(0, blamed);
    }
    let (lane_height, mut bottom) = (lane_height * scale, 0.0);
    let rows = devices.into_iter().map(|device| {
        let (top, lanes_top) = (bottom, bottom + NAME_HEIGHT * scale);
        bottom = lanes_top + lane_height * device.slots.len() as f64;
        Row {
            device,
            is_blamed: is_blamed(device),
            top,
            lanes_top,
            bottom,
            lane_height,
        }
    });
    rows.collect()
}

/// The rectangle of a span within its device's lanes.
#[derive(Debug)]
pub struct Bar<'a> {
    pub span: &'a Span,
    pub left: f64,
    pub top: f64,
    pub width: f64,
}

impl Row<'_> {
    /// Places the spans of `period` on a plot that is `width` wide.
    pub fn bars(&self, period: Period, width: f64) -> Vec<Bar<'_>> {
        let mut bars = Vec::new();
        for (slot, spans) in self.device.slots.iter().enumerate() {
            let first = spans.partition_point(|it| it.at + it.ms < period.from);
            for span in spans[first..]
                .iter()
                .take_while(|it| it.at <= period.from + period.ms)
            {
                let [left, right] =
                    [span.at, span.at + span.ms].map(|at| width * period.position(at));
                // A gap separates wide bars, and even the shortest failure is visible.
                let gap = if right - left > 4.0 { 1.0 } else { 0.0 };
                let least = if matches!(span.kind, SpanKind::Failed | SpanKind::Lost) {
                    3.0
                } else {
                    0.0
                };
                bars.push(Bar {
                    span,
                    left: left.min(width - least),
                    top: slot as f64 * self.lane_height,
                    width: (right - left - gap).max(least),
                });
            }
        }
        bars
    }

    /// Returns the SVG path around all bars of one [use](Span::use_name).
    pub fn outline(&self, bars: &[Bar<'_>], name: &str) -> String {
        let (mut path, height) = (String::new(), self.lane_height - 1.0);
        for Bar {
            left, top, width, ..
        } in bars.iter().filter(|it| it.span.use_name() == name)
        {
            // Writing to a string cannot fail.
            let _ = write!(
                path,
                "M{left:.2} {top:.1}h{width:.2}v{height:.1}H{left:.2}z"
            );
        }
        path
    }
}

/// Describes the span at a point of the plot.
pub fn describe(
    timeline: &Timeline,
    period: Period,
    [width, scale]: [f64; 2],
    [x, y]: [f64; 2],
    unit: &str,
) -> Option<String> {
    let row = rows(timeline, scale).into_iter().find(|it| y < it.bottom)?;
    let is_hit = |it: &Bar<'_>| {
        (0.0..row.lane_height).contains(&(y - row.lanes_top - it.top))
            && (0.0..it.width + 1.0).contains(&(x - it.left))
    };
    let span = row
        .bars(period, width)
        .into_iter()
        .filter(is_hit)
        .max_by_key(|it| it.span.kind)?
        .span;
    let shards = match span.attempts {
        0 | 1 => format!("{unit} {}", format::grouped(span.shard)),
        attempts => format!("the sum of {}", format::counted(attempts, "attempt")),
    };
    let [at, ms] = [span.at, span.ms].map(|it| format::duration(it as u64));
    Some(format!(
        "{}: {}, {ms} from {at} · {shards} · {}",
        row.device.name,
        label(span.use_name()),
        job_name(timeline, span)
    ))
}

pub fn job_name<'a>(timeline: &'a Timeline, span: &Span) -> &'a str {
    timeline
        .names
        .get(usize::from(span.name))
        .map_or("", String::as_str)
}

/// Returns the text for the name of a [use](Span::use_name).
pub fn label(name: &'static str) -> &'static str {
    match name {
        "copy" => "copy of a late attempt",
        "overtaken" => "overtaken or stopped",
        "lost" => "device lost",
        "preempted" => "preempted for another key",
        _ => name,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The verdict blames the last device.
    fn fleet(devices: usize) -> Timeline {
        let span = |at, ms, kind| json!({"at": at, "ms": ms, "kind": kind, "shard": 7, "attempts": 1, "name": 0});
        let device = |number| {
            json!({
                "workerId": format!("worker-{number}"), "name": format!("PC {number}"), "attempts": 2, "totalsMs": vec![0; 7],
                "slots": [[span(0, 600, "computing")], [span(1000, 0, "failed")]],
            })
        };
        let timeline = json!({
            "startedAt": "2026-01-01T00:00:00.000Z", "durationMs": 1000, "names": ["fit()"],
            "verdict": {"text": "", "used": 0.3, "losses": [], "workerId": format!("worker-{devices}")},
            "devices": Vec::from_iter((1..=devices).map(device)),
        });
        serde_json::from_str(&timeline.to_string()).unwrap()
    }

    #[test]
    fn zoom_keeps_its_anchor_and_stays_within_the_timeline() {
        let whole = Period::whole(1000);
        let end = whole.zoomed(4.0, 1.0, whole).unwrap();
        assert_eq!((end.from, end.ms), (750.0, 250.0));
        assert_eq!(end.zoomed(0.5, 0.0, whole).unwrap().from, 500.0);
        assert_eq!(end.zoomed(0.25, 0.5, whole), None);
        assert_eq!(end.zoomed(1e9, 0.5, whole).unwrap().ms, SHORTEST_PERIOD_MS);
    }

    #[test]
    fn ticks_are_round_and_distinct_at_any_zoom() {
        let labels =
            |from, ms| Vec::from_iter(Period { from, ms }.ticks(3.0).into_iter().map(|it| it.1));
        assert_eq!(labels(0.0, 14_000.0), ["0 s", "5 s", "10 s"]);
        assert_eq!(labels(61_001.0, 14.0), ["61.005 s", "61.01 s"]);
        assert_eq!(labels(0.0, 7_200_000.0), ["0 h", "1 h"]);
    }

    #[test]
    fn blamed_device_comes_first_only_if_the_fleet_scrolls() {
        assert!(rows(&fleet(3), 1.0)[2].is_blamed);
        assert!(rows(&fleet(1000), 1.0)[0].is_blamed);
    }

    #[test]
    fn spans_are_clipped_and_an_instant_failure_can_be_selected() {
        let (timeline, period) = (
            fleet(1),
            Period {
                from: 500.0,
                ms: 500.0,
            },
        );
        let row = &rows(&timeline, 1.0)[0];
        assert_eq!(
            row.outline(&row.bars(period, 100.0), "computing"),
            "M0.00 0.0h19.00v21.0H0.00z"
        );
        let at = |point| describe(&timeline, period, [100.0, 1.0], point, "shard");
        assert_eq!(
            at([98.0, 50.0]).unwrap(),
            "PC 1: failed, 0 ms from 1.0 s · shard 7 · fit()"
        );
        assert_eq!(at([98.0, 30.0]), None);
    }
}
