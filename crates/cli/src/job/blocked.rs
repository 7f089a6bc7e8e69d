//! Notes about why a job is blocked, and about other changes of its condition.

use http_api::{JobCondition, WaitReason};

use crate::terminal::output;
use crate::terminal::progress::Progress;

const PREEMPTED: &str = "a shard was stopped to give another key its share of the slots; it starts again, from its checkpoint if it has one";
const KEY_REMOVED: &str =
    "the key that submitted the job was removed, so it gets only slots that nobody else wants";

/// Reports each reason for waiting, also one that returns, and each warning once.
#[derive(Debug, Default)]
pub(crate) struct BlockedNotice {
    reported: Option<WaitReason>,
    /// Whether loading has been reported. It recurs for each device that joins the job, but is reported once.
    has_reported_loading: bool,
    warnings: Vec<&'static str>,
}

impl BlockedNotice {
    /// Returns whether the job was blocked at the last call of `report`.
    pub(crate) fn is_blocked(&self) -> bool {
        self.reported.is_some()
    }

    /// Prints what is new about a job's condition. `waiting` is the server's wording of the reason for waiting, and
    /// `notes` are the job's.
    pub(crate) fn report(
        &mut self,
        progress: &Progress,
        condition: JobCondition,
        waiting: Option<&str>,
        notes: &[String],
    ) {
        let print = |note: &str| progress.suspend(|| output::err(note));
        if let Some(note) = self.new_reason(condition, waiting) {
            print(&note);
        }
        for (applies, warning) in [
            (condition.stalled, JobCondition::STALLED),
            (condition.load_abandoned, JobCondition::LOAD_ABANDONED),
            (condition.preempted > 0, PREEMPTED),
            (
                condition.key_removed && condition.outcome.is_none(),
                KEY_REMOVED,
            ),
        ] {
            if applies && !self.warnings.contains(&warning) {
                self.warnings.push(warning);
                let detailed = notes.iter().find(|it| it.starts_with(warning));
                let text = output::one_line(detailed.map_or(warning, String::as_str));
                print(&format!("Note: {text}"));
            }
        }
    }

    fn new_reason(&mut self, condition: JobCondition, waiting: Option<&str>) -> Option<String> {
        // Taking turns with other jobs is normal, and the progress line shows it.
        let reason = condition.waits_for.filter(|it| *it != WaitReason::Slot);
        if std::mem::replace(&mut self.reported, reason) == reason {
            return None;
        }
        let reason = reason?;
        let was_loading = std::mem::replace(
            &mut self.has_reported_loading,
            reason == WaitReason::Loading,
        );
        if reason == WaitReason::Loading {
            let note = "Devices are loading the program, its packages and its files";
            return (!was_loading).then(|| note.into());
        }
        Some(if reason == WaitReason::Device {
            "Note: the job is waiting because no device is connected; an admin adds some with `cluster invite --qr`".into()
        } else if reason == WaitReason::Resume {
            "Note: the job waits for `cluster resume`, because it is paused".into()
        } else {
            let object = output::one_line(reason.detailed_object(waiting));
            format!("Note: the job waits for {object}")
        })
    }
}
