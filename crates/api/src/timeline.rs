//! The timeline of a job or session: the use of each device's slots, and the verdict on it.

use serde::{Deserialize, Serialize};
use shared::ids::WorkerId;

use super::IsoTime;

const PREEMPTED: &str = "preempted";

/// A use of a slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum SpanKind {
    /// Starting the runtime, with its packages and files.
    Loading,
    /// Sending inputs and results.
    Transfer,
    /// Running the program.
    Computing,
    /// Running a copy of a shard that was late on another device.
    Copy,
    /// An attempt that was stopped, mostly because another device finished its shard first, or by preemption.
    Overtaken,
    /// An attempt whose device fell silent or left.
    Lost,
    /// An attempt that ended with an error or a timeout.
    Failed,
}

impl SpanKind {
    /// Stored timelines depend on this order.
    pub const ALL: [Self; 7] = [
        Self::Loading,
        Self::Transfer,
        Self::Computing,
        Self::Copy,
        Self::Overtaken,
        Self::Lost,
        Self::Failed,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Loading => "loading",
            Self::Transfer => "transfer",
            Self::Computing => "computing",
            Self::Copy => "copy",
            Self::Overtaken => "overtaken",
            Self::Lost => "lost",
            Self::Failed => "failed",
        }
    }
}

/// A period of one slot.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Span {
    /// Milliseconds after `startedAt`.
    pub at: f64,
    /// Duration in milliseconds.
    pub ms: f64,
    /// The slot's use.
    pub kind: SpanKind,
    /// Only with `overtaken`: the attempt was stopped to give its slot to another API key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub preempted: bool,
    /// The index of the first shard in its job.
    pub shard: u64,
    /// Above 1, the span is the sum over this many consecutive attempts.
    pub attempts: u64,
    /// The name of the first shard's job, as an index into `names`.
    pub name: u8,
}

impl Span {
    /// Returns the name of its kind, or "preempted".
    pub const fn use_name(&self) -> &'static str {
        match self.preempted {
            true => PREEMPTED,
            false => self.kind.name(),
        }
    }
}

/// One device's part.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct TimelineDevice {
    /// The worker's id.
    pub worker_id: WorkerId,
    /// The device's name, or else that id.
    pub name: String,
    /// Attempts of any outcome.
    pub attempts: u64,
    /// Total milliseconds of loading, transfer, computing, copy, overtaken, lost and failed, in this order.
    pub totals_ms: [f64; 7],
    /// The part of the overtaken milliseconds that preempted attempts took.
    #[serde(default)]
    pub preempted_ms: f64,
    /// The spans of each slot, in order and without overlap; empty with `spans=0`.
    pub slots: Vec<Vec<Span>>,
}

impl TimelineDevice {
    /// Returns `totals_ms` with the preempted time taken out of the overtaken, and appended.
    pub fn split_totals_ms(&self) -> [f64; 8] {
        let mut totals = [self.preempted_ms; 8];
        totals[..7].copy_from_slice(&self.totals_ms);
        totals[SpanKind::Overtaken as usize] -= self.preempted_ms;
        totals
    }

    /// Returns the text that identifies this device to users, as formatted by [`device_label`].
    pub fn label(&self) -> String {
        device_label(&self.worker_id, &self.name)
    }
}

/// Formats a device's label for messages: its worker id, and then its name in quotes. The id comes first because a
/// volunteer can choose any name, including that of another device.
pub fn device_label(worker: &WorkerId, name: &str) -> String {
    match name == worker.as_str() {
        true => name.to_owned(),
        false => format!("{worker} \"{}\"", name.replace('"', "'")),
    }
}

/// A reason why slots did not compute results.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum LossCause {
    /// There were fewer calls or shards than slots.
    TooFewCalls,
    /// The script had submitted nothing.
    Caller,
    /// Devices loaded the runtime, packages or files.
    Loading,
    /// Inputs and results were on their way.
    Transfer,
    /// Slots waited for one long call or shard.
    LongCall,
    /// Slots waited for a slow device.
    SlowDevice,
    /// Devices had too little memory.
    Memory,
    /// Devices fell silent or left.
    LostDevices,
    /// Attempts failed.
    Failures,
    /// Other jobs ran.
    OtherJobs,
    /// The job was paused.
    Paused,
    /// No device was connected.
    NoDevices,
    /// Devices took no work although there was some.
    Unassigned,
}

/// A part of the fleet's time.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Loss {
    /// The reason why the slots computed no result.
    pub cause: LossCause,
    /// From 0 to 1.
    pub share: f64,
}

/// The fleet's slot time, divided into use and losses.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Verdict {
    /// One or two sentences: the share of the fleet that was used, the largest loss, and its remedy.
    pub text: String,
    /// The share of the fleet's slot time that computed results, from 0 to 1.
    pub used: f64,
    /// The rest, largest first.
    pub losses: Vec<Loss>,
    /// The device that the text names.
    pub worker_id: Option<WorkerId>,
}

/// Response to `GET /api/jobs/:id/timeline` and `GET /api/sessions/:id/timeline`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Timeline {
    /// Time of the first submission.
    pub started_at: IsoTime,
    /// Milliseconds until the last job ended, or until now.
    pub duration_ms: u64,
    /// The part of the duration in which no device loaded or ran anything of it, in milliseconds.
    #[serde(default)]
    pub waited_ms: u64,
    /// The fleet's slot time, divided into use and losses.
    pub verdict: Verdict,
    /// Says what is summarised or left out; null if nothing is.
    pub note: Option<String>,
    /// The names of the jobs, which for calls are those of their functions.
    pub names: Vec<String>,
    /// Sorted by name.
    pub devices: Vec<TimelineDevice>,
}

impl Timeline {
    /// Returns the names of the uses that its spans may have, in the order of [`TimelineDevice::split_totals_ms`].
    /// Preemption is listed only if there was any.
    pub fn use_names(&self) -> Vec<&'static str> {
        let has_preempted = self.devices.iter().any(|it| it.preempted_ms > 0.0);
        let kinds = SpanKind::ALL.into_iter().map(SpanKind::name);
        kinds.chain(has_preempted.then_some(PREEMPTED)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn label_names_the_worker_even_if_its_name_imitates_another() {
        let worker = "worker-a".parse().unwrap();
        for (name, label) in [
            ("worker-a", "worker-a"),
            ("worker-b", r#"worker-a "worker-b""#),
            (r#"x" or worker-b "y"#, r#"worker-a "x' or worker-b 'y""#),
        ] {
            assert_eq!(device_label(&worker, name), label);
        }
    }
}
