//! Status and control state of a job, as the API and the metrics show them.

use scheduler::{BlockedReason, Ending, JobProgress, JobView};
use shared::api::{Checked, ControlState, JobStatus, Language};
use shared::job::Access;
use shared::plan::Plan;

/// Returns the status of an unfinished job. It counts as running while its result awaits a commit, as long as there is
/// a worker.
pub(crate) const fn of_running(
    plan: Plan,
    progress: &JobProgress,
    has_workers: bool,
) -> (JobStatus, ControlState) {
    let is_abandoned = progress.in_flight == 0 && !has_workers;
    let status = JobStatus::unfinished(plan, progress.started && !is_abandoned);
    (status, control_state(progress.is_paused))
}

/// Blocked reason of a job whose writes all fail.
const STUCK: &str = "the server's database, which rejects all writes for this job";

/// Blocked reason of a job whose results exceed the storage quota.
const FULL: &str = "storage space for more results; delete jobs, files or datasets that you do not need, or ask the operator to raise STORAGE_MAX_BYTES";

/// Blocked reasons of a job that no connected device will run, each with its remedy.
const REFUSED: &str = "a worker that does not refuse the job; connect another device, or cancel the job and check whether it runs out of memory";
const LOST: &str = "another worker: those connected were lost while running it; connect another device, or cancel the job and check whether it runs out of memory";
const BROWSER: &str = "a device with another browser: the program has failed on those that are free; connect one with a current browser, or cancel the job";
const ATTEMPT: &str = "a device that has not answered yet: it is trying a shard that has failed on others; disconnect it if it is stuck, or cancel the job";
const UNAVAILABLE: &str = "an available worker: those connected have paused, or are leaving; resume one, or connect another device";

/// The reason why an unfinished job is blocked, as shown to clients. Its `view` adds the results or the error.
pub(crate) fn waiting_for(
    progress: &JobProgress,
    view: Option<&JobView>,
    access: &Access,
    has_workers: bool,
) -> Option<String> {
    let Some(group) = access.needed_group() else {
        return general_reason(progress, view, has_workers);
    };
    let remedy = format!("resume one, or add one with `cluster invite --group {group}`");
    match progress.blocked_reason {
        Some(BlockedReason::Group) => Some(format!(
            "a device of the group '{group}': none is connected and available; {remedy}"
        )),
        Some(BlockedReason::Verifiers) => Some(format!(
            "a device of the group '{group}' to check results: none is connected and accepts the job; {remedy}"
        )),
        None | Some(BlockedReason::Store | BlockedReason::StorageQuota) => {
            general_reason(progress, view, has_workers)
        }
        Some(_) => general_reason(progress, view, has_workers)
            .map(|reason| format!("{reason} (in the group '{group}')")),
    }
}

fn general_reason(
    progress: &JobProgress,
    view: Option<&JobView>,
    has_workers: bool,
) -> Option<String> {
    let checked = view.and_then(|it| it.checked.as_deref());
    if progress.blocked_reason == Some(BlockedReason::Disagreement) {
        return Some(disagreement("another device", checked));
    }
    if let Some(BlockedReason::OtherKeys { seconds }) = progress.blocked_reason {
        return Some(other_keys(seconds));
    }
    if let Some(BlockedReason::Devices(missing)) = progress.blocked_reason {
        let devices = match missing {
            1 => "another device".to_owned(),
            missing => format!("{missing} other devices"),
        };
        let has_example = |it: &Checked| it.difference.is_some() || it.browser_difference.is_some();
        return Some(match checked.is_some_and(has_example) {
            true => disagreement(&devices, checked),
            false => {
                format!("{devices} to confirm results: tabs of one browser count as one device")
            }
        });
    }
    if let Some(BlockedReason::Unfit {
        devices,
        data_limit,
        language: (language, unable),
        gpu,
        features,
        memory,
        refused,
    }) = progress.blocked_reason
    {
        return Some(unfit(
            devices,
            language,
            [unable, data_limit, gpu, features, memory, refused],
        ));
    }
    match loading(progress, has_workers) {
        Some(count) => Some(format!(
            "{} to load the runtime, packages and files",
            devices(count)
        )),
        None => blocked_reason(progress, has_workers).map(|reason| {
            let view = view.filter(|_| [BROWSER, ATTEMPT].contains(&reason));
            let open_error = view.and_then(|it| it.open_error.as_ref());
            match (open_error, view.and_then(|it| it.incompatible.first())) {
                (Some(error), _) => format!("{reason}. The error is: {error}"),
                (None, Some(incompatible)) => format!("{reason}. {incompatible}"),
                (None, None) => reason.to_owned(),
            }
        }),
    }
}

fn other_keys(seconds: Option<u64>) -> String {
    let when = match seconds {
        Some(seconds @ ..=60) => format!("in about {seconds} seconds"),
        Some(seconds) => format!("in about {} minutes", seconds / 60),
        None => "when one of their shards ends".to_owned(),
    };
    format!("a slot: jobs of other API keys hold them, and this key gets one {when}")
}

/// The reason of a job that needs more `devices` because results differ.
fn disagreement(devices: &str, checked: Option<&Checked>) -> String {
    const CLOCK: &str = "a program that reads the time needs the option `deterministic`";
    let reason = format!("{devices} to decide between results that differ");
    match checked.map(|it| (&it.browser_difference, &it.difference)) {
        Some((Some(example), _)) => format!(
            "{reason}, such as {example}. The devices have different browser engines or settings: {}. Also, {CLOCK}",
            Checked::REMEDY
        ),
        Some((None, Some(example))) => format!("{reason}, such as {example}; {CLOCK}"),
        Some((None, None)) | None => reason,
    }
}

/// Whether a job can make progress now: it is not paused, nothing such as a lack of workers blocks it, and it is not
/// waiting for workers to load its code.
pub(super) fn is_working(progress: &JobProgress, has_workers: bool) -> bool {
    !is_blocked(progress, has_workers) && progress.loading == 0
}

fn is_blocked(progress: &JobProgress, has_workers: bool) -> bool {
    progress.is_paused
        || progress.blocked_reason.is_some()
        || blocked_reason(progress, has_workers).is_some()
}

/// Returns the number of devices that are loading a job, if that is all it waits for.
pub(crate) fn loading(progress: &JobProgress, has_workers: bool) -> Option<usize> {
    Some(progress.loading).filter(|count| *count > 0 && !is_blocked(progress, has_workers))
}

fn devices(count: usize) -> String {
    format!("{count} device{}", if count == 1 { "" } else { "s" })
}

/// For example "a suitable device (3 devices: 2 have reached their daily data limit, 1 has too little memory); …".
fn unfit(all: usize, language: Language, counts: [usize; 6]) -> String {
    let [unable, data_limit, gpu, features, memory, refused] = counts;
    let cannot_run = format!("cannot run {} without a newer browser", language.title());
    let causes = [
        (unable, &*cannot_run, &*cannot_run),
        (
            data_limit,
            "has reached its daily data limit",
            "have reached their daily data limit",
        ),
        (gpu, "does not offer a GPU", "do not offer a GPU"),
        (
            features,
            "lacks a required WebAssembly feature",
            "lack a required WebAssembly feature",
        ),
        (memory, "has too little memory", "have too little memory"),
        (refused, "refuses the job", "refuse the job"),
        (
            all.saturating_sub(counts.iter().sum()),
            "is paused or leaving",
            "are paused or leaving",
        ),
    ];
    let causes = causes.into_iter().filter(|(count, ..)| *count > 0);
    let causes: Vec<_> = causes
        .map(|(count, one, many)| format!("{count} {}", if count == 1 { one } else { many }))
        .collect();
    format!(
        "a suitable device ({}: {}); connect one, or cancel the job",
        devices(all),
        causes.join(", ")
    )
}

fn blocked_reason(progress: &JobProgress, has_workers: bool) -> Option<&'static str> {
    if progress.blocked_reason == Some(BlockedReason::Store) {
        return Some(STUCK);
    }
    if progress.blocked_reason == Some(BlockedReason::StorageQuota) {
        return Some(FULL);
    }
    let is_withheld = progress.withheld > 0 && progress.withheld == progress.waiting;
    if !has_workers {
        return Some("no worker");
    }
    if is_withheld && progress.in_flight == 0 && !progress.is_paused {
        return Some("devices to bring back their work");
    }
    match progress.blocked_reason {
        Some(BlockedReason::Store) => Some(STUCK),
        Some(BlockedReason::StorageQuota) => Some(FULL),
        Some(BlockedReason::NoWorkers) => Some(UNAVAILABLE),
        Some(BlockedReason::Rejections) => Some(REFUSED),
        Some(BlockedReason::Browser) => Some(BROWSER),
        Some(BlockedReason::Attempt) => Some(ATTEMPT),
        Some(BlockedReason::Losses) => Some(LOST),
        Some(
            BlockedReason::Devices(_)
            | BlockedReason::Disagreement
            | BlockedReason::OtherKeys { .. }
            | BlockedReason::Unfit { .. }
            | BlockedReason::Group
            | BlockedReason::Verifiers,
        )
        | None => None,
    }
}

pub(crate) const fn of_ended(ending: Ending) -> (JobStatus, ControlState) {
    match ending {
        Ending::Done => (JobStatus::Done, ControlState::Running),
        Ending::Failed => (JobStatus::Failed, ControlState::Running),
        Ending::Cancelled => (JobStatus::Failed, ControlState::Cancelled),
    }
}

pub(crate) const fn control_state(is_paused: bool) -> ControlState {
    if is_paused {
        ControlState::Paused
    } else {
        ControlState::Running
    }
}
