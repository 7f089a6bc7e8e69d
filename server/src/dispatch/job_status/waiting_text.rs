//! The field `waiting`: the reason why a job is blocked, with its details and its remedy, in words for people.

use http_api::{Checked, WaitReason};
use scheduler::{BlockedReason, JobProgress, JobView};
use shared::browser::is_timeout;
use shared::job::Access;
use shared::language::Language;

use super::Blocker;

/// Blocked reason of a job whose writes all fail.
const STUCK: &str = "the server's database, which rejects all writes for this job";

/// Blocked reason of a job whose results exceed the storage quota.
const FULL: &str = "storage space for more results; delete jobs, files or datasets that you do not need, or ask the operator to raise STORAGE_MAX_BYTES";

/// Blocked reason of a job whose results or other writes do not fit on the disk.
const DISK_FULL: &str = "storage space for more results: the server's disk is nearly full, and the server always leaves 1 GiB of it unused; free space on that disk, for example by deleting finished jobs";

/// Blocked reasons of a job that no connected device will run, each with its remedy.
const REFUSED: &str = "a worker that does not refuse the job; connect another device, or cancel the job and check whether it runs out of memory";
const LOST: &str = "another worker: those connected were lost while running it; connect another device, or cancel the job and check whether it runs out of memory";
const BROWSER: &str = "a device with another browser: the program has failed on those that are free; connect one with a current browser, or cancel the job";
const ATTEMPT: &str = "a device that has not answered yet: it is trying work that has failed on others; disconnect it if it is stuck, or cancel the job";
const SPEED: &str = "a faster device: the program has exceeded its time limit on those that are free; connect one, or cancel the job and raise the limit";
const UNAVAILABLE: &str = "an available worker: those connected have paused, or are leaving; resume one, or connect another device";

/// Returns the reason why an unfinished job is blocked. Its `view` adds the results or the error.
pub(crate) fn waiting_for(
    progress: &JobProgress,
    view: Option<&JobView>,
    access: &Access,
    has_workers: bool,
    is_disk_full: bool,
) -> Option<String> {
    let blocker = Blocker::of(progress, has_workers)?;
    let group = access.needed_group().map(|it| it.as_str());
    let text = match blocker {
        Blocker::NoDevice => WaitReason::NO_WORKER.to_owned(),
        Blocker::Withheld => "devices to bring back their work".to_owned(),
        Blocker::Loading(count) => {
            format!("{} to load the runtime, packages and files", devices(count))
        }
        Blocker::Scheduler(BlockedReason::StorageQuota | BlockedReason::Store) if is_disk_full => {
            DISK_FULL.to_owned()
        }
        Blocker::Scheduler(reason) => of_scheduler(reason, view, group.unwrap_or_default()),
    };
    let is_about_members = progress.blocked_reason.is_some_and(|it| {
        use BlockedReason::{Group, StorageQuota, Store, Verifiers};
        !matches!(it, Group | Verifiers | Store | StorageQuota)
    });
    Some(match group.filter(|_| is_about_members) {
        Some(group) => format!("{text} (in the group '{group}')"),
        None => text,
    })
}

fn of_scheduler(reason: BlockedReason, view: Option<&JobView>, group: &str) -> String {
    let checked = view.and_then(|it| it.checked.as_deref());
    let remedy =
        || format!("an admin can resume one, or add one with `cluster invite --group {group}`");
    match reason {
        BlockedReason::Store => STUCK.to_owned(),
        BlockedReason::StorageQuota => FULL.to_owned(),
        BlockedReason::NoWorkers => UNAVAILABLE.to_owned(),
        BlockedReason::Rejections => REFUSED.to_owned(),
        BlockedReason::Losses => LOST.to_owned(),
        BlockedReason::Browser if shown_error(view).is_some_and(is_timeout) => {
            with_error(SPEED, view)
        }
        BlockedReason::Browser => with_error(BROWSER, view),
        BlockedReason::Attempt => with_error(ATTEMPT, view),
        BlockedReason::Group => format!(
            "a device of the group '{group}': none is connected and available; {}",
            remedy()
        ),
        BlockedReason::Verifiers => format!(
            "a device of the group '{group}' to check results: none is connected and accepts the job; {}",
            remedy()
        ),
        BlockedReason::Disagreement => disagreement("another device", checked),
        BlockedReason::Devices(missing) => confirmation(missing, checked),
        BlockedReason::OtherKeys { seconds } => other_keys(seconds),
        BlockedReason::Unfit {
            devices,
            data_limit,
            language: (language, unable),
            gpu,
            features,
            memory,
            refused,
        } => unfit(
            devices,
            language,
            [unable, data_limit, gpu, features, memory, refused],
        ),
    }
}

/// Returns the error that [`with_error`] appends.
fn shown_error(view: Option<&JobView>) -> Option<&str> {
    let incompatible = view?.incompatible.first().map(|it| &*it.error);
    view?.open_error.as_deref().or(incompatible)
}

fn with_error(reason: &str, view: Option<&JobView>) -> String {
    let open_error = view.and_then(|it| it.open_error.as_ref());
    match (open_error, view.and_then(|it| it.incompatible.first())) {
        (Some(error), _) => format!("{reason}. The error is: {error}"),
        (None, Some(incompatible)) => format!("{reason}. {incompatible}"),
        (None, None) => reason.to_owned(),
    }
}

fn confirmation(missing: usize, checked: Option<&Checked>) -> String {
    let devices = match missing {
        1 => "another device".to_owned(),
        missing => format!("{missing} other devices"),
    };
    let has_example = |it: &Checked| it.difference.is_some() || it.browser_difference.is_some();
    match checked.is_some_and(has_example) {
        true => disagreement(&devices, checked),
        false => format!("{devices} to confirm results: tabs of one browser count as one device"),
    }
}

fn other_keys(seconds: Option<u64>) -> String {
    let when = match seconds {
        Some(seconds @ ..=60) => format!("in about {seconds} seconds"),
        Some(seconds) => format!("in about {} minutes", seconds / 60),
        None => "when one of them becomes free".to_owned(),
    };
    format!("a slot: jobs of other API keys hold them, and this key gets one {when}")
}

/// The reason of a job that needs more `devices` because results differ.
fn disagreement(devices: &str, checked: Option<&Checked>) -> String {
    const CLOCK: &str = "a program that reads the time needs the option `deterministic`";
    let reason = format!("{devices} to decide between results that differ");
    match checked.map(|it| (&it.browser_difference, &it.difference)) {
        Some((Some(example), _)) => format!(
            "{reason}, such as {example}. The devices have different browser engines, processors or settings: {}. Also, {CLOCK}",
            Checked::REMEDY
        ),
        Some((None, Some(example))) => format!("{reason}, such as {example}; {CLOCK}"),
        Some((None, None)) | None => reason,
    }
}

fn devices(count: usize) -> String {
    format!("{count} device{}", if count == 1 { "" } else { "s" })
}

/// For example "a suitable device (3 devices: 2 are held back by their daily data limit, 1 has too little memory); …".
fn unfit(all: usize, language: Language, counts: [usize; 6]) -> String {
    let [unable, data_limit, gpu, features, memory, refused] = counts;
    let cannot_run = format!("cannot run {} without a newer browser", language.title());
    let causes = [
        (unable, &*cannot_run, &*cannot_run),
        (
            data_limit,
            "is held back by its daily data limit",
            "are held back by their daily data limit",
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
