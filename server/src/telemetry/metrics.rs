//! Registry of all Prometheus metrics, and their OpenMetrics encoding.
//!
//! Counters are updated where events occur, and gauges are measured at scrape time. See `api/prometheus` for access
//! control and `api/metrics` for the client API. Labels come from closed sets: never a worker or job name, or a path
//! that a client chooses.

use std::fmt::Debug;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use http_api::{ClusterMetrics, StorageMetrics};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::encoding::text::{encode_eof, encode_registry};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Metric, Registry, Unit};
use shared::wire::{ByeReason, RejectionReason};
use store::nodes::Node;

/// Media type of the output of [`Metrics::read`].
pub(crate) const MEDIA_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Route label of a request that matches no route.
const NO_ROUTE: &str = "none";

type Level = Gauge<u64, AtomicU64>;

/// Metrics that are updated as events occur.
#[derive(Debug)]
pub(crate) struct Metrics {
    registry: Registry,
    frames_in: Counter,
    frames_out: Counter,
    requests: Family<RequestLabels, Counter>,
    byes: Family<ReasonLabels, Counter>,
    rejections: Family<ReasonLabels, Counter>,
    returned: Counter,
    commits: Histogram,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    /// From a worker.
    In,
    /// To a worker.
    Out,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct FrameLabels {
    direction: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    route: String,
    status: u16,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ReasonLabels {
    reason: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StateLabels {
    state: &'static str,
}

/// Values that are measured at scrape time.
#[derive(Debug)]
pub(crate) struct Measured<'m> {
    /// Workers and jobs.
    pub(crate) cluster: &'m ClusterMetrics,
    /// The other nodes.
    pub(crate) others: &'m [Node],
    pub(crate) storage: &'m StorageMetrics,
    /// Bytes of changes that are not stored yet.
    pub(crate) uncommitted_bytes: u64,
    /// Resident memory of the process, if known.
    pub(crate) resident_bytes: Option<u64>,
}

impl Default for Metrics {
    fn default() -> Self {
        let mut registry = Registry::with_prefix("cluster");
        let frames = Family::<FrameLabels, Counter>::default();
        registry.register(
            "frames",
            "Frames sent and received on worker connections",
            frames.clone(),
        );
        let frames = |direction| frames.get_or_create(&FrameLabels { direction }).clone();
        let requests = Family::default();
        registry.register("http_requests", "HTTP requests served", requests.clone());
        let byes = Family::default();
        registry.register("socket_closes", "Worker connections closed", byes.clone());
        let rejections = Family::default();
        let help = "Assignments rejected by workers, counted in attempts";
        registry.register("refusals", help, rejections.clone());
        let returned = Counter::default();
        let help = "Attempts that workers gave back because they waited behind slow ones";
        registry.register("returned_attempts", help, returned.clone());
        // Buckets from half a millisecond to eight seconds: from an idle SSD to an overloaded disk.
        let commits = Histogram::new(exponential_buckets(0.0005, 2.0, 15));
        let help = "Latency from a change to its database commit";
        registry.register_with_unit("commit", help, Unit::Seconds, commits.clone());
        Self {
            registry,
            frames_in: frames("in"),
            frames_out: frames("out"),
            requests,
            byes,
            rejections,
            returned,
            commits,
        }
    }
}

impl Metrics {
    /// Counts a received or sent frame.
    pub(crate) fn frame(&self, direction: Direction) {
        match direction {
            Direction::In => self.frames_in.inc(),
            Direction::Out => self.frames_out.inc(),
        };
    }

    /// Counts a response. `route` is the matched route template, if any.
    pub(crate) fn request(&self, route: Option<&str>, status: u16) {
        let route = route.unwrap_or(NO_ROUTE).to_owned();
        let labels = RequestLabels { route, status };
        self.requests.get_or_create(&labels).inc();
    }

    /// Counts a worker connection that the server closed.
    pub(crate) fn bye(&self, reason: &ByeReason) {
        let reason = name_of(reason);
        self.byes.get_or_create(&ReasonLabels { reason }).inc();
    }

    /// Counts attempts that a worker rejected.
    pub(crate) fn rejection(&self, reason: RejectionReason, attempts: u32) {
        // This happens in healthy jobs, so it must not trigger alerts.
        if reason == RejectionReason::ExpiredInQueue {
            self.returned.inc_by(attempts.into());
            return;
        }
        let labels = ReasonLabels {
            reason: name_of(&reason),
        };
        let counter = self.rejections.get_or_create(&labels);
        counter.inc_by(attempts.max(1).into());
    }

    /// Records the latency of a commit.
    pub(crate) fn commit(&self, took: Duration) {
        self.commits.observe(took.as_secs_f64());
    }

    /// Encodes all metrics as text.
    pub(crate) fn read(&self, measured: &Measured<'_>) -> String {
        let mut text = String::new();
        let written = encode_registry(&mut text, &self.registry)
            .and_then(|()| encode_registry(&mut text, &levels(measured)))
            .and_then(|()| encode_eof(&mut text));
        written.expect("writing to a String cannot fail");
        text
    }
}

/// Returns an enum variant's name in snake case, without its payload.
fn name_of(variant: &impl Debug) -> String {
    let text = format!("{variant:?}");
    let word = text.split(|c: char| !c.is_ascii_alphanumeric()).next();
    let mut name = String::new();
    for (index, letter) in word.unwrap_or_default().char_indices() {
        if letter.is_ascii_uppercase() && index > 0 {
            name.push('_');
        }
        name.push(letter.to_ascii_lowercase());
    }
    name
}

fn levels(measured: &Measured<'_>) -> Registry {
    let mut registry = Registry::with_prefix("cluster");
    let Measured {
        cluster,
        others,
        storage,
        uncommitted_bytes,
        resident_bytes,
    } = measured;
    let (workers, runtime) = (&cluster.workers, &cluster.runtime);
    let jobs = &runtime.counters;
    let by_state = [
        ("queued", jobs.queued),
        ("running", jobs.running),
        ("paused", jobs.paused_parents),
        ("done", jobs.done),
        ("failed", jobs.failed - jobs.cancelled_parents),
        ("cancelled", jobs.cancelled_parents),
    ];
    let family = Family::<StateLabels, Level>::default();
    for (state, count) in by_state {
        family.get_or_create(&StateLabels { state }).set(count);
    }
    let help = "Jobs by state; paused jobs also count as queued or running";
    registry.register("jobs", help, family);
    let counter = |value| {
        let counter = Counter::<u64>::default();
        counter.inc_by(value);
        counter
    };
    let totals = &workers.totals;
    registry.register(
        "shards_completed",
        "Shards completed and stored",
        counter(totals.completed_shards),
    );
    registry.register(
        "shards_failed",
        "Failed shard attempts",
        counter(totals.failed_shards),
    );
    registry.register(
        "units",
        "Units in completed shards",
        counter(totals.contributed_units),
    );
    let (slots, busy) = slots(cluster);
    level(
        &mut registry,
        "workers",
        "Workers connected",
        totals.workers_connected as u64,
    );
    level(&mut registry, "slots", "Slots of connected workers", slots);
    level(
        &mut registry,
        "slots_busy",
        "Slots that are running a shard",
        busy,
    );
    level(
        &mut registry,
        "queue_depth",
        "Shards waiting for a worker",
        runtime.queue_depth,
    );
    let help = "Shards assigned to a worker";
    level(
        &mut registry,
        "assignments",
        help,
        runtime.active_assignments,
    );
    let help = "Nodes that share the database, including this one";
    level(&mut registry, "nodes", help, 1 + others.len() as u64);
    let help = "Workers connected to other nodes";
    let elsewhere = others.iter().map(|node| node.figures.workers).sum();
    level(&mut registry, "workers_elsewhere", help, elsewhere);
    let help = "Storage that jobs, results, files and datasets take";
    bytes(&mut registry, "storage_used", help, storage.used_bytes);
    let help = "The storage quota, STORAGE_MAX_BYTES";
    bytes(&mut registry, "storage_quota", help, storage.quota_bytes);
    let help = "1 while the storage quota or the disk is full";
    level(
        &mut registry,
        "storage_full",
        help,
        storage.full.is_some().into(),
    );
    let help = "Keys that have used up their share of the storage while others have room";
    level(
        &mut registry,
        "storage_full_keys",
        help,
        storage.full_keys.len() as u64,
    );
    let help = "Changes not yet committed to the database";
    bytes(&mut registry, "uncommitted", help, *uncommitted_bytes);
    if let Some(resident) = resident_bytes {
        bytes(
            &mut registry,
            "resident_memory",
            "Resident memory of the process",
            *resident,
        );
    }
    registry
}

fn slots(cluster: &ClusterMetrics) -> (u64, u64) {
    let connected = cluster.workers.workers.iter().filter(|it| it.connected);
    connected.fold((0, 0), |(slots, busy), worker| {
        let own = u64::from(worker.max_slots);
        (slots + own, busy + own - u64::from(worker.available_slots))
    })
}

fn level(registry: &mut Registry, name: &str, help: &str, value: u64) {
    registry.register(name, help, gauge(value));
}

fn bytes(registry: &mut Registry, name: &str, help: &str, value: u64) {
    registry.register_with_unit(name, help, Unit::Bytes, gauge(value));
}

fn gauge(value: u64) -> impl Metric {
    let gauge = Level::default();
    gauge.set(value);
    gauge
}

/// Returns this process's resident memory, on systems that have `VmRSS` in `/proc/self/status`.
pub(crate) fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kib * 1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variant_labels_omit_the_payload() {
        let secret = ByeReason::Unauthorized("stale_token".into());
        assert_eq!(name_of(&secret), "unauthorized");
        assert_eq!(name_of(&RejectionReason::NotInTree), "not_in_tree");
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn resident_memory_is_reported() {
        assert!(resident_bytes().unwrap() > 100_000);
    }
}
