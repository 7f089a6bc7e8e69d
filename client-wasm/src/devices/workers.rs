//! The table of workers, which joins their statistics with the list of connected ones.

use http_api::{
    Capabilities, ClusterMetrics, DeviceHandicap, JobMetrics, TaskBrief, WorkerCondition,
    WorkerList, WorkerMetrics, WorkerPresence, WorkerRow,
};
use shared::caption::Caption;
use shared::ids::JobId;

use super::row::{Action, Piece, Row, age, device_row, hint, more, or_dash, piece, plain, state};
use crate::format::{ago, counted, duration, grouped, undirected};

pub const HEADS: &[&str] = &[
    "Device",
    "State",
    "Job",
    "Slots",
    "Shards",
    "Computed",
    "Reputation",
    "Round trip",
    "Joined",
    "",
];

pub fn rows(metrics: &ClusterMetrics, list: &WorkerList, shows_departed: bool) -> Vec<Row> {
    let workers = metrics.workers.workers.iter();
    workers
        .filter(|it| it.connected || shows_departed)
        .map(|it| row(it, metrics, list))
        .collect()
}

/// Explains each kind of handicap that the rows mention, with its remedy, on a line of its own.
pub fn handicap_notes(list: &WorkerList) -> String {
    let mut kinds: Vec<(&DeviceHandicap, u64)> = Vec::new();
    for handicap in list.workers.iter().flat_map(|it| &it.device.handicaps) {
        match kinds.iter_mut().find(|(it, _)| it.kind == handicap.kind) {
            Some((_, count)) => *count += 1,
            None => kinds.push((handicap, 1)),
        }
    }
    let lines = kinds.into_iter().map(|(handicap, count)| {
        let subject = match count {
            1 => "One device".to_owned(),
            _ => format!("Each of {}", counted(count, "device")),
        };
        let remedy = handicap.remedy.replace('`', "");
        format!("{subject} {}; {remedy}.", handicap.problem)
    });
    Vec::from_iter(lines).join("\n")
}

fn row(worker: &WorkerMetrics, metrics: &ClusterMetrics, list: &WorkerList) -> Row {
    let WorkerMetrics {
        worker_id,
        connected,
        condition,
        work,
        max_slots,
        ..
    } = worker;
    let listed = list.workers.iter().find(|it| it.worker_id == *worker_id);
    let mut details = vec![outline(worker, listed)];
    details.extend(worker.capabilities.as_ref().map(hardware));
    details.extend(listed.into_iter().flat_map(offer));
    let banned = list.banned.iter().find(|it| it.worker_id == *worker_id);
    let away = list
        .away
        .iter()
        .chain(&list.dismissed)
        .flatten()
        .find(|it| it.worker_id == *worker_id);
    let name = listed
        .and_then(|it| it.device.device_name.as_ref())
        .or_else(|| banned?.device_name.as_ref())
        .or_else(|| away?.device_name.as_ref());
    let mut row = device_row(worker_id, name, details);

    let word = match (condition.word(), worker.state) {
        _ if banned.is_some() => "banned",
        (_, WorkerPresence::Offline) => "offline",
        (Some(word), _) => word,
        (None, WorkerPresence::Idle) => "idle",
        (None, WorkerPresence::Busy) => "busy",
    };
    let paused_by = condition.pause_description().filter(|_| word == "paused");
    let busy_slots = max_slots.saturating_sub(worker.available_slots);
    let mean = (work.completed_jobs > 0)
        .then(|| duration(worker.avg_duration_ms.0.round() as u64) + " each");
    // A device's totals span its tabs and visits, as on its own page. A worker's statistics do not.
    let contribution = listed
        .and_then(|it| it.device.contribution)
        .or_else(|| Some(away?.contribution));
    let shards = contribution.map_or(work.completed_shards, |it| it.shards);
    row.cells.extend([
        state(word, paused_by),
        job_link(condition.current_job_id, &metrics.runtime.jobs),
        or_dash(connected.then(|| format!("{busy_slots} of {max_slots}"))),
        vec![
            piece("span", grouped(shards)),
            piece("span.hint.more", mean.unwrap_or_default()),
        ],
        or_dash(contribution.map(|it| duration((1000.0 * it.compute_seconds.0) as u64))),
        or_dash(reputation(condition)),
        or_dash(round_trip(worker).filter(|_| *connected)),
        plain(match connected {
            true => age(worker.first_seen_at, metrics.now),
            false => format!("left {}", ago(worker.last_seen_ms)),
        }),
    ]);
    if *connected {
        let pause = Action::toggle_pause(condition.paused);
        row.actions = vec![
            Action::Drain,
            Action::Disconnect,
            Action::Ban,
            Action::Rename,
            pause,
        ];
    } else if banned.is_none() {
        row.actions = vec![Action::Ban, Action::Rename];
    }
    row
}

/// Lists what may keep a device from working, and then what tells it from the others.
fn outline(worker: &WorkerMetrics, listed: Option<&WorkerRow>) -> Piece {
    let device = worker.capabilities.as_ref();
    let is_hidden = device.is_some_and(|it| it.visibility.as_deref() == Some("hidden"));
    let has_reached_limit = listed.is_some_and(|it| it.data_limit_reached);
    let handicaps = listed.iter().flat_map(|it| &it.device.handicaps);
    let handicaps = Vec::from_iter(handicaps.map(|it| it.kind.label()));
    hint(&[
        (!handicaps.is_empty()).then(|| handicaps.join(", ")),
        is_hidden.then(|| "tab hidden".into()),
        has_reached_limit.then(|| "daily data limit reached".into()),
        listed.and_then(|it| Some(format!("group {}", it.condition.group.as_ref()?))),
        listed.and_then(|it| it.browser).map(String::from),
    ])
}

fn hardware(device: &Capabilities) -> Piece {
    // The platform comes from an untrusted device, whose bidirectional controls could reorder the text after it.
    let platform = device.platform.clone().map(Caption::<120>::truncated);
    let charging = if device.charging == Some(true) {
        ", charging"
    } else {
        ""
    };
    let percent = device.battery_level.map(|it| (100.0 * it.0).round() as u64);
    more(&[
        platform
            .and_then(Caption::unless_blank)
            .map(|it| it.as_str().to_owned()),
        device
            .hardware_concurrency
            .map(|it| counted(it.into(), "core")),
        device.device_memory_gb.map(|it| format!("{} GB", it.0)),
        percent.map(|it| format!("battery {it} %{charging}")),
    ])
}

fn offer(worker: &WorkerRow) -> [Piece; 2] {
    let languages = Vec::from_iter(worker.languages.iter().map(|it| it.title()));
    let memory_mb = worker.memory_mb.filter(|it| *it > 0);
    let offer = more(&[
        (!languages.is_empty()).then(|| languages.join(", ")),
        memory_mb.map(|it| format!("{} MB for a job", grouped(it.into()))),
        worker.gpu.then(|| "GPU".into()),
    ]);
    let unused = worker.device.unused_cores.as_ref();
    let unused =
        unused.map(|it| format!("{} unused: {}", counted(it.count.into(), "core"), it.advice));
    [offer, more(&[unused])]
}

fn job_link(job: Option<JobId>, jobs: &[JobMetrics]) -> Vec<Piece> {
    let Some(id) = job else {
        return or_dash(None);
    };
    let name = jobs
        .iter()
        .find(|it| it.job_id == id)
        .and_then(|it| match it.task {
            TaskBrief::Add { a, b } => Some(format!("{a} + {b}")),
            TaskBrief::RunJs { .. } => it.name.as_deref().map(undirected),
        });
    let text = name.unwrap_or_else(|| format!("Job {:.8}", id.to_string()));
    vec![Piece {
        job,
        ..piece("a.name", text)
    }]
}

fn reputation(condition: &WorkerCondition) -> Option<String> {
    match (condition.refuted, condition.confirmed) {
        (0, 0) => None,
        (0, confirmed) => Some(format!("{} confirmed", grouped(confirmed.into()))),
        (outvoted, _) => Some(format!("outvoted in {}", counted(outvoted.into(), "job"))),
    }
}

/// Formats the measured round-trip time, or until there is one the browser's estimate, which has steps of 25 ms.
fn round_trip(worker: &WorkerMetrics) -> Option<String> {
    if let Some(measured) = worker.condition.round_trip_ms {
        return Some(format!("{} ms", grouped(measured.max(1).into())));
    }
    let estimate = worker.capabilities.as_ref()?.rtt_ms?.0 as u64;
    Some(format!("about {} ms", grouped(estimate.max(25))))
}
