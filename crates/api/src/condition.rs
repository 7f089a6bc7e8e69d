//! The condition of a job or script: what it is doing, or how it ended.
//!
//! The server derives it in `dispatch/job_status`. Views decide by these types and never by the sentences beside them.
//! The short wording of lists is here too, so that the command and the dashboard agree.

use serde::{Deserialize, Serialize};

use super::verdict::VerdictState;

/// What a job or script is doing, or how it ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct JobCondition {
    /// Whether devices run or load it now. They may do so while some of its shards wait, or while it is paused.
    pub working: bool,
    /// Why it cannot go on, or cannot finish; omitted if nothing holds it up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<WaitReason>,
    /// Attempts that were stopped to give other keys their share, since the server started. Omitted if 0, and after
    /// the end.
    #[serde(skip_serializing_if = "super::job::is_zero")]
    pub preempted: u64,
    /// Whether it looks like an endless loop: a shard without a time limit has run for minutes, and there has been no
    /// result or progress meanwhile. Omitted if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stalled: bool,
    /// Whether a device has given up loading it, because that took too long. A note has the details. Omitted if false,
    /// and after the end.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub load_abandoned: bool,
    /// Whether the key that submitted it has been removed; omitted if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub key_removed: bool,
    /// How it ended; omitted until then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outcome: Option<JobOutcome>,
    /// Whether its results await or have failed their submitter's verdict; omitted if they count, and until the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verdict: Option<VerdictState>,
}

/// The reason why a job waits. Later releases may add reasons.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum WaitReason {
    /// The job is paused.
    Resume,
    /// Other jobs use the slots, and this one has not had its turn.
    Slot,
    /// Jobs of other keys hold the slots beyond their share.
    OtherKeys,
    /// Devices load the runtime, packages and files.
    Loading,
    /// No device is connected.
    Device,
    /// The connected devices are paused or leaving.
    AvailableDevice,
    /// The connected devices lack memory, a feature or data allowance.
    SuitableDevice,
    /// The connected devices refuse the job, or were lost while running it.
    OtherDevice,
    /// No device of the job's group is available.
    Group,
    /// The program has failed on the browsers that are free.
    OtherBrowser,
    /// A device is silent while it tries a shard that has failed on others.
    Retry,
    /// The server has restarted, and devices may bring back their shards.
    Reconnection,
    /// No device of the group that checks the results is available.
    Verifiers,
    /// Too few devices are connected to confirm the results.
    Confirmation,
    /// The results of a shard differ, and every connected device has voted.
    Agreement,
    /// The storage quota is reached.
    Storage,
    /// The database rejects the job's writes.
    Database,
    /// A reason that this release does not know.
    #[serde(other)]
    #[cfg_attr(feature = "schema", schemars(skip))]
    Unknown,
}

/// How a job or script ended. Later releases may add outcomes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum JobOutcome {
    /// It has a result, and nothing failed.
    Result,
    /// A search found a hit.
    Hit,
    /// A search went through all its shards without a hit or a failure.
    NoHit,
    /// Some shards, items or calls failed, and the others succeeded.
    PartlyFailed,
    /// The job failed as a whole, its single run threw, or every shard, item or call failed.
    Error,
    /// The job ran to its end, but its submitter has rejected the results, because the program lacked or lost something.
    Doubted,
    /// It was cancelled.
    Cancelled,
    /// An outcome that this release does not know.
    #[serde(other)]
    #[cfg_attr(feature = "schema", schemars(skip))]
    Unknown,
}

impl JobCondition {
    /// The note of a job that is [`stalled`](Self::stalled).
    pub const STALLED: &str = "the program has run for minutes without a result or progress; if it may be in an endless loop, cancel the job, and give the next one a time limit with --timeout-ms";

    /// The start of the note of a job whose [load was abandoned](Self::load_abandoned).
    pub const LOAD_ABANDONED: &str = "a device gave up loading the job";

    /// Returns the reason why no device computes the job, if none does.
    pub fn held_up_by(self) -> Option<WaitReason> {
        self.waits_for
            .filter(|reason| !self.working || *reason == WaitReason::Loading)
    }

    /// Whether the job has results on which its submitter has yet to give a verdict.
    pub fn is_unjudged(self) -> bool {
        self.verdict == Some(VerdictState::Pending) && self.outcome != Some(JobOutcome::Error)
    }

    /// Whether the work stands still until somebody connects or resumes a device.
    pub fn lacks_device(self) -> bool {
        self.held_up_by().is_some_and(WaitReason::needs_device)
    }

    /// Returns the state that lists show, or `None` if the plain status says all that is known.
    pub fn word(self) -> Option<&'static str> {
        match (self.outcome, self.held_up_by()) {
            (Some(outcome), _) => outcome.word(),
            _ if self.waits_for == Some(WaitReason::Resume) => Some("paused"),
            _ if self.stalled => Some("no progress"),
            (None, Some(WaitReason::Loading)) => Some("loading"),
            (None, Some(_)) => Some("waiting"),
            (None, None) => None,
        }
    }

    /// Lists, for a list or a progress line, the reason for waiting and the [`warnings`](Self::warnings).
    pub fn remarks(self) -> Vec<String> {
        let reason = self.waits_for.filter(|it| *it != WaitReason::Resume);
        let reason = reason.map(|it| format!("waits for {}", it.object()));
        reason.into_iter().chain(self.warnings()).collect()
    }

    /// Lists what is unusual about the work, apart from its reason for waiting.
    pub fn warnings(self) -> Vec<String> {
        let preempted = match self.preempted {
            0 => None,
            1 => Some("preempted once".to_owned()),
            times => Some(format!("preempted {times} times")),
        };
        let stalled = self.stalled.then(|| "may be in an endless loop".to_owned());
        let removed = self.key_removed.then(|| "its key was removed".to_owned());
        let abandoned = self
            .load_abandoned
            .then(|| "a device gave up loading it".to_owned());
        let unjudged = self.is_unjudged().then(|| "not judged yet".to_owned());
        [stalled, abandoned, preempted, removed, unjudged]
            .into_iter()
            .flatten()
            .collect()
    }
}

impl WaitReason {
    /// The field `waiting` for [`Self::Device`]. Programs compare it.
    pub const NO_WORKER: &str = "no worker";

    /// Completes "waits for …" briefly. The field `waiting` has the details and the remedy.
    pub const fn object(self) -> &'static str {
        match self {
            Self::Resume => "somebody to resume it",
            Self::Slot => "a free slot",
            Self::OtherKeys => "a slot that other keys hold",
            Self::Loading => "devices to load it",
            Self::Device => "a device: none is connected",
            Self::AvailableDevice => "a device that is not paused",
            Self::SuitableDevice => "a suitable device",
            Self::OtherDevice => "another device",
            Self::Group => "a device of its group",
            Self::OtherBrowser => "a device with another browser",
            Self::Retry => "a device that retries failed work",
            Self::Reconnection => "devices to reconnect after a restart of the server",
            Self::Verifiers => "a device of the group that checks its results",
            Self::Confirmation => "another device to confirm results",
            Self::Agreement => "another device to decide between results that differ",
            Self::Storage => "storage space",
            Self::Database => "the server's database",
            Self::Unknown => "something that `cluster watch` names",
        }
    }

    /// Completes "waits for …" with the `details` of the field `waiting`, if those describe this reason for people.
    pub fn detailed_object(self, details: Option<&str>) -> &str {
        let has_details = !matches!(self, Self::Resume | Self::Slot | Self::Device);
        details.filter(|_| has_details).unwrap_or(self.object())
    }

    const fn needs_device(self) -> bool {
        match self {
            Self::Device
            | Self::AvailableDevice
            | Self::SuitableDevice
            | Self::OtherDevice
            | Self::Group
            | Self::OtherBrowser
            | Self::Retry
            | Self::Verifiers
            | Self::Confirmation
            | Self::Agreement => true,
            Self::Resume
            | Self::Slot
            | Self::OtherKeys
            | Self::Loading
            | Self::Reconnection
            | Self::Storage
            | Self::Database
            | Self::Unknown => false,
        }
    }
}

impl JobOutcome {
    /// Returns the outcome of work that has run to its end, by the numbers of its shards or calls.
    pub const fn of_counts(succeeded: u64, failed: u64) -> Self {
        match (succeeded, failed) {
            (_, 0) => Self::Result,
            (0, _) => Self::Error,
            _ => Self::PartlyFailed,
        }
    }

    /// Returns the state that lists show; `None` for an unknown outcome.
    pub const fn word(self) -> Option<&'static str> {
        match self {
            Self::Result => Some("done"),
            Self::Hit => Some("found"),
            Self::NoHit => Some("nothing found"),
            Self::PartlyFailed => Some("partly failed"),
            Self::Error => Some("failed"),
            Self::Doubted => Some("in doubt"),
            Self::Cancelled => Some("cancelled"),
            Self::Unknown => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json, to_value};

    use super::*;

    fn read(fields: serde_json::Value) -> JobCondition {
        from_value(fields).unwrap()
    }

    #[test]
    fn condition_serialises_as_documented() {
        let all = json!({
            "working": true, "waitsFor": "other-keys", "preempted": 2, "stalled": true, "keyRemoved": true,
            "loadAbandoned": true, "outcome": "no-hit",
        });
        assert_eq!(to_value(read(all.clone())).unwrap(), all);
        let nothing = to_value(JobCondition::default()).unwrap();
        assert_eq!(nothing, json!({"working": false}));
    }

    #[test]
    fn values_of_a_later_release_are_tolerated() {
        let waiting = read(json!({"waitsFor": "moonrise", "mood": "fine"}));
        assert_eq!(waiting.word(), Some("waiting"));
        assert_eq!(read(json!({"outcome": "draw"})).word(), None);
    }

    #[test]
    fn job_lacks_a_device_only_while_none_works_on_it() {
        let lacks =
            |reason, working| read(json!({"waitsFor": reason, "working": working})).lacks_device();
        assert!(lacks("agreement", false) && lacks("device", false));
        assert!(!lacks("agreement", true) && !lacks("resume", false) && !lacks("storage", false));
    }

    #[test]
    fn word_prefers_a_pause_to_a_stall_and_a_stall_to_a_wait() {
        for (fields, word) in [
            (json!({"working": true}), None),
            (json!({"working": true, "waitsFor": "agreement"}), None),
            (json!({"waitsFor": "agreement"}), Some("waiting")),
            (
                json!({"working": true, "waitsFor": "loading"}),
                Some("loading"),
            ),
            (
                json!({"stalled": true, "waitsFor": "slot"}),
                Some("no progress"),
            ),
            (
                json!({"stalled": true, "waitsFor": "resume"}),
                Some("paused"),
            ),
        ] {
            assert_eq!(read(fields.clone()).word(), word, "{fields}");
        }
    }
}
