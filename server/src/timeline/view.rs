//! The API's form of a timeline.

use http_api::{IsoTime, Span, SpanKind, Timeline, TimelineDevice};

use super::bar::Bar;
use super::part::Part;
use super::verdict::{Present, duration, verdict};

/// Loading and transfer get no span if they take less than a bar divided by this.
const MIN_FRACTION: u64 = 200;

/// See [`verdict`] for `present`.
pub(crate) fn view(part: &Part, has_spans: bool, present: Option<Present>) -> Timeline {
    let devices = part.devices.iter().map(|(worker, device)| TimelineDevice {
        worker_id: worker.clone(),
        name: device.name.clone().unwrap_or_else(|| worker.to_string()),
        attempts: device.attempts,
        totals_ms: device.times.by_kind.map(ms),
        preempted_ms: ms(device.times.preempted),
        slots: device
            .lanes
            .iter()
            .filter(|_| has_spans)
            .map(|it| spans(it))
            .collect(),
    });
    let mut devices: Vec<_> = devices.collect();
    // "Laptop 2" comes before "Laptop 10".
    devices.sort_by_cached_key(|it| {
        let stem = it.name.trim_end_matches(|it: char| it.is_ascii_digit());
        (
            stem.to_lowercase(),
            it.name.len(),
            it.name.clone(),
            it.worker_id.clone(),
        )
    });
    Timeline {
        started_at: IsoTime(part.started_at()),
        duration_ms: part.duration_us / 1000,
        waited_ms: waited_us(part) / 1000,
        verdict: verdict(part, present),
        note: note(part),
        names: part.names.clone(),
        devices,
    }
}

/// Returns the time that no bar covers.
fn waited_us(part: &Part) -> u64 {
    let lanes = part.devices.values().flat_map(|it| &it.lanes);
    let mut bars: Vec<_> = lanes.flatten().map(|it| (it.start, it.end())).collect();
    bars.sort_unstable();
    let (mut waited, mut covered_until) = (0, 0);
    for (start, end) in bars {
        waited += start.saturating_sub(covered_until);
        covered_until = end.max(covered_until);
    }
    waited + part.duration_us.saturating_sub(covered_until)
}

fn note(part: &Part) -> Option<String> {
    let mut bars = part.devices.values().flat_map(|it| &it.lanes).flatten();
    let summary = match part.resolution_us {
        0 => bars
            .any(|it| it.attempts > 1)
            .then(|| "Attempts whose results arrived together are summarised.".into()),
        us => Some(format!(
            "Attempts shorter than {} are summarised.",
            duration(us)
        )),
    };
    let omission = part
        .omits_lanes
        .then(|| "Some devices or slots are left out, but count in the verdict.".to_owned());
    summary
        .into_iter()
        .chain(omission)
        .reduce(|a, b| format!("{a} {b}"))
}

fn spans(lane: &[Bar]) -> Vec<Span> {
    let (mut spans, mut at) = (Vec::new(), 0);
    for bar in lane {
        at = bar.start.max(at);
        let total = bar.times.total();
        let scale = (bar.end().saturating_sub(at) as f64 / total.max(1) as f64).min(1.0);
        for (kind, us) in SpanKind::ALL.into_iter().zip(bar.times.by_kind) {
            let length = (us as f64 * scale) as u64;
            if us > 0 && (kind >= SpanKind::Computing || us >= total / MIN_FRACTION) {
                let Bar {
                    shard,
                    attempts,
                    name,
                    ..
                } = *bar;
                spans.push(Span {
                    at: ms(at),
                    ms: ms(length),
                    kind,
                    preempted: kind == SpanKind::Overtaken && 2 * bar.times.preempted > us,
                    shard,
                    attempts,
                    name,
                });
            }
            at += length;
        }
    }
    spans
}

fn ms(us: u64) -> f64 {
    us as f64 / 1000.0
}
