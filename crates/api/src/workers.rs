//! Connected workers, and admin actions on them.

use serde::{Deserialize, Serialize};
use shared::browser::Browser;
use shared::caption::{DeviceName, KeyName};
use shared::features::Feature;
use shared::group::GroupName;
use shared::ids::{JobId, WorkerId};
use shared::language::Language;
use shared::pause::PauseCause;
use shared::wire::DeviceFacts;

use super::{AwayDevice, DeviceSummary, IsoTime, JsNumber, Refusal};

/// `GET /api/workers`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct WorkerList {
    /// Number of workers.
    pub count: usize,
    /// Total slots of these workers.
    pub total_slots: u64,
    /// The connected workers.
    pub workers: Vec<WorkerRow>,
    /// Banned devices, most recently banned first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub banned: Vec<BannedWorker>,
    /// With `all=1`: up to 1,000 members that are away, most recently seen first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub away: Option<Vec<AwayDevice>>,
    /// With `all=1`: up to 1,000 devices that need an invite to return, because an admin has drained or disconnected them, or
    /// revoked their invite. The most recently seen is first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dismissed: Option<Vec<AwayDevice>>,
    /// With `all=1`: the refusals of the last seven days, newest first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusals: Option<Vec<Refusal>>,
}

/// A banned device.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct BannedWorker {
    /// The device's last worker id.
    pub worker_id: WorkerId,
    /// An admin's name for the device, or else the volunteer's; omitted if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device_name: Option<DeviceName>,
    /// Time of the ban.
    pub banned_at: IsoTime,
    /// Jobs in which it was outvoted; omitted if 0.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub refuted: u32,
}

const fn is_zero(count: &u32) -> bool {
    *count == 0
}

impl From<Vec<WorkerRow>> for WorkerList {
    fn from(workers: Vec<WorkerRow>) -> Self {
        Self {
            count: workers.len(),
            total_slots: workers.iter().map(|row| u64::from(row.max_slots)).sum(),
            workers,
            banned: Vec::new(),
            away: None,
            dismissed: None,
            refusals: None,
        }
    }
}

/// Whether a worker has work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum WorkerActivity {
    /// The worker holds no attempt.
    Idle,
    /// The worker holds at least one attempt.
    Busy,
}

/// A worker's status and reputation. Fields that are false, zero or unknown are omitted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct WorkerCondition {
    /// Whether the worker gets no new shards.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub draining: bool,
    /// Whether the worker has stopped responding, and gets no shards until it does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub silent: bool,
    /// Whether an admin has paused its device.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    /// The name of that admin's key; omitted for `CLIENT_API_KEY`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused_by: Option<KeyName>,
    /// The reason why the device has paused itself, as it reports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_pause: Option<PauseCause>,
    /// The group of its invite.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    /// The job of which it holds the most shards.
    #[serde(
        default,
        with = "super::text::optional",
        skip_serializing_if = "Option::is_none"
    )]
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub current_job_id: Option<JobId>,
    /// Round-trip time of the last ping, in milliseconds. The first ping is sent within 30 seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round_trip_ms: Option<u32>,
    /// Jobs in which its device was outvoted, and which count as strikes.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub refuted: u32,
    /// Confirmed results that count towards its device's trust.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub confirmed: u32,
}

impl WorkerCondition {
    /// Returns the word that lists show instead of `idle` or `busy`, if the worker gets no new shards.
    pub const fn word(&self) -> Option<&'static str> {
        match self {
            Self { draining: true, .. } => Some("draining"),
            Self { silent: true, .. } => Some("silent"),
            Self { paused: true, .. }
            | Self {
                own_pause: Some(_), ..
            } => Some("paused"),
            _ => None,
        }
    }

    /// Completes "paused …" with each pause that the device has.
    pub fn pause_description(&self) -> Option<String> {
        let admin = self
            .paused_by
            .as_ref()
            .map_or("the operator", KeyName::as_str);
        match (self.paused, self.own_pause.map(PauseCause::description)) {
            (true, Some(own)) => Some(format!("by {admin}, and {own}")),
            (true, None) => Some(format!("by {admin}")),
            (false, own) => own.map(Into::into),
        }
    }
}

/// A connected worker.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct WorkerRow {
    /// The worker's id.
    pub worker_id: WorkerId,
    /// Whether it has work.
    pub state: WorkerActivity,
    /// Milliseconds since it was last seen.
    pub last_seen_ms: u64,
    /// Status and reputation.
    #[serde(flatten)]
    pub condition: WorkerCondition,
    /// Assigned attempts without a result yet.
    pub in_flight_count: u32,
    /// Shards that it can run concurrently.
    pub max_slots: u16,
    /// Slots without an attempt.
    pub available_slots: u16,
    /// True: every worker takes batches.
    pub supports_assign_batch: bool,
    /// Higher values get more work.
    pub dispatch_score: JsNumber,
    /// Logical CPU cores, if known.
    pub hardware_concurrency: Option<u32>,
    /// GiB of memory, if known.
    #[serde(rename = "deviceMemoryGB")]
    pub device_memory_gb: Option<JsNumber>,
    /// `4g`, `3g`, …, if known.
    pub effective_type: Option<String>,
    /// The most memory that a job may require of it, in MB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_mb: Option<u32>,
    /// Whether the volunteer offers the GPU.
    #[serde(default)]
    pub gpu: bool,
    /// Supported WebAssembly features.
    #[serde(default)]
    pub features: Vec<Feature>,
    /// The browser that it claims to have, if that is a known one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub browser: Option<Browser>,
    /// The languages that it can run. A language is listed until the device finds that its runtime does not start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub languages: Vec<Language>,
    /// Whether the device has used up its daily data limit.
    #[serde(default)]
    pub data_limit_reached: bool,
    /// Name, totals and unused cores.
    #[serde(flatten)]
    pub device: DeviceSummary,
}

impl WorkerRow {
    /// Builds the row of a worker that holds `in_flight` attempts without a result.
    pub fn new(
        worker_id: WorkerId,
        last_seen_ms: u64,
        slots: u16,
        in_flight: u32,
        dispatch_score: f64,
        device: &DeviceFacts,
    ) -> Self {
        let available = u32::from(slots).saturating_sub(in_flight);
        let available_slots = u16::try_from(available).unwrap_or(u16::MAX);
        Self {
            worker_id,
            state: if in_flight == 0 {
                WorkerActivity::Idle
            } else {
                WorkerActivity::Busy
            },
            last_seen_ms,
            condition: WorkerCondition::default(),
            in_flight_count: in_flight,
            max_slots: slots,
            available_slots,
            supports_assign_batch: true,
            dispatch_score: JsNumber(dispatch_score),
            hardware_concurrency: device.hardware_concurrency,
            device_memory_gb: device.device_memory_gb.map(JsNumber),
            effective_type: device.effective_type.clone(),
            memory_mb: None,
            gpu: false,
            features: Vec::new(),
            browser: None,
            languages: Vec::new(),
            data_limit_reached: false,
            device: DeviceSummary::default(),
        }
    }
}

/// A worker's state after an admin action.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum WorkerState {
    /// It gets no new shards; its session ends when the running ones finish.
    Draining,
    /// Its session has ended.
    Disconnected,
    /// Its session has ended, and no worker of its device may join again.
    Banned,
    /// It is not banned.
    Allowed,
}

/// `POST /api/workers/:id/drain`, `disconnect`, `ban` and `unban`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[cfg_attr(feature = "schema", schemars(rename = "WorkerOrdered"))]
pub struct WorkerControlled {
    /// Always true.
    pub ok: bool,
    /// The worker's id.
    pub worker_id: WorkerId,
    /// The worker's new state.
    pub state: WorkerState,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn admin_action_response_serialises_as_documented() {
        let controlled = WorkerControlled {
            ok: true,
            worker_id: "worker-ab12cd".parse().unwrap(),
            state: WorkerState::Disconnected,
        };
        assert_eq!(
            serde_json::to_string(&controlled).unwrap(),
            r#"{"ok":true,"workerId":"worker-ab12cd","state":"disconnected"}"#
        );
    }

    fn row(in_flight: u32) -> WorkerRow {
        let device = DeviceFacts {
            hardware_concurrency: Some(4),
            device_memory_gb: Some(8.0),
            effective_type: Some("4g".into()),
            ..DeviceFacts::default()
        };
        WorkerRow::new(
            "worker-ab12cd".parse().unwrap(),
            120,
            4,
            in_flight,
            1.8,
            &device,
        )
    }

    #[test]
    fn worker_list_serialises_as_documented() {
        assert_eq!(
            serde_json::to_string(&WorkerList::from(vec![row(0)])).unwrap(),
            concat!(
                r#"{"count":1,"totalSlots":4,"workers":[{"workerId":"worker-ab12cd","#,
                r#""state":"idle","lastSeenMs":120,"inFlightCount":0,"maxSlots":4,"#,
                r#""availableSlots":4,"supportsAssignBatch":true,"dispatchScore":1.8,"#,
                r#""hardwareConcurrency":4,"deviceMemoryGB":8,"effectiveType":"4g","#,
                r#""gpu":false,"features":[],"dataLimitReached":false}]}"#
            )
        );
        assert_eq!(
            serde_json::to_string(&WorkerList::from(vec![])).unwrap(),
            r#"{"count":0,"totalSlots":0,"workers":[]}"#
        );
    }

    #[test]
    fn worker_row_includes_status_and_reputation() {
        let mut row = row(0);
        row.condition = WorkerCondition {
            draining: true,
            silent: false,
            paused: false,
            paused_by: None,
            own_pause: None,
            group: None,
            current_job_id: Some(JobId::from_random([1; 16])),
            round_trip_ms: Some(12),
            refuted: 1,
            confirmed: 30,
        };
        let text = serde_json::to_string(&row).unwrap();
        let expected = concat!(
            r#""draining":true,"currentJobId":"01010101-0101-4101-8101-010101010101","#,
            r#""roundTripMs":12,"refuted":1,"confirmed":30,"#
        );
        assert!(text.contains(expected), "{text}");
        assert_eq!(serde_json::from_str::<WorkerRow>(&text).unwrap(), row);
    }

    #[test]
    fn a_worker_is_busy_once_it_has_an_attempt() {
        assert_eq!(row(0).state, WorkerActivity::Idle);
        assert_eq!(
            (row(3).state, row(3).available_slots),
            (WorkerActivity::Busy, 1)
        );
        assert_eq!(
            (row(4).state, row(4).available_slots),
            (WorkerActivity::Busy, 0)
        );
        assert_eq!(row(400).available_slots, 0);
    }

    #[test]
    fn unknown_device_properties_are_null() {
        let unknown = WorkerRow::new("w".parse().unwrap(), 0, 1, 0, 1.0, &DeviceFacts::default());
        let text = serde_json::to_string(&unknown).unwrap();
        assert!(text.ends_with(concat!(
            r#""hardwareConcurrency":null,"deviceMemoryGB":null,"effectiveType":null,"#,
            r#""gpu":false,"features":[],"dataLimitReached":false}"#
        )));
        assert_eq!(serde_json::from_str::<WorkerRow>(&text).unwrap(), unknown);
    }
}
