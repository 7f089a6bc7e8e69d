//! The sandbox self-test, which must pass before this device takes work.
//!
//! The probes are in the sandbox's scripts: for the frame (`broker.js`), for an executor before it is hardened
//! (`trampoline/boundary/self-test.js`), and for job code (`self-check.js`, which returns the number of probes and the names of
//! those that got through).

use std::rc::Rc;

use shared::ids::{AttemptId, Nonce};
use shared::language::Language;
use shared::time::Millis;
use shared::wire::{ResultStatus, ShardResult};

use super::report::{ReadyReport, Report};
use super::work::{JobPayload, Shard};
use crate::messages::SelfTestOutcome;

/// Time for the frame to load before it is requested again, since the cause is likely the network. Each retry waits
/// this much longer, for slow devices.
const FRAME_MS: u64 = 10_000;
/// The test starts again, once, after this time, in milliseconds. Firefox occasionally hangs an executor that probes.
const FIRST_LIMIT_MS: u64 = 10_000;
/// The time limit of the second run.
const LIMIT_MS: u64 = 30_000;
/// The number of probes that the frame runs.
const FRAME_PROBES: usize = 4;
/// The size limit of the result of `self-check.js`, in bytes.
const BUDGET: u32 = 64 * 1024;

/// The kind of executor to start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExecutorKind {
    /// It runs the self-test, which decides the kind of all later executors.
    Probe,
    Plain,
    /// It has the guard of `sandbox/trampoline/boundary/import-guard.js`.
    ImportGuarded,
}

/// The driver's next action.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Step {
    /// Replace the frame.
    Reframe,
    /// Start an executor that probes.
    Spawn,
    /// Send this work to the probing executor.
    Post {
        payload: Rc<JobPayload>,
        rows: Vec<f64>,
    },
    /// Terminate the probing executor, and report this outcome.
    Done(SelfTestOutcome),
    Wait,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Frame,
    Probing,
    Checking,
    Over,
}

#[derive(Debug)]
pub(crate) struct SelfTest {
    stage: Stage,
    due: Millis,
    /// The number of frames requested so far.
    frames: u64,
    is_second_run: bool,
    probes: usize,
    open: Vec<String>,
    /// Probes that the browser did not block, but that job code cannot repeat. They do not fail the test, and only
    /// complete the report of a failure.
    closed: Vec<String>,
    executor_kind: ExecutorKind,
}

impl SelfTest {
    pub(crate) const fn new(now: Millis) -> Self {
        Self {
            stage: Stage::Frame,
            due: now.plus(FRAME_MS),
            frames: 1,
            is_second_run: false,
            probes: 0,
            open: Vec::new(),
            closed: Vec::new(),
            executor_kind: ExecutorKind::Plain,
        }
    }

    pub(crate) fn is_over(&self) -> bool {
        self.stage == Stage::Over
    }

    /// The kind of executor for which the test's outcome holds.
    pub(crate) const fn executor_kind(&self) -> ExecutorKind {
        self.executor_kind
    }

    /// Records that the frame has loaded. `leaks` are its probes that were not blocked.
    pub(crate) fn frame_opened(&mut self, now: Millis, leaks: &[String]) -> Step {
        if self.stage != Stage::Frame {
            return Step::Wait;
        }
        self.note(
            FRAME_PROBES,
            leaks.iter().map(|leak| format!("frame {leak}")),
        );
        self.stage = Stage::Probing;
        self.due = now.plus(if self.is_second_run {
            LIMIT_MS
        } else {
            FIRST_LIMIT_MS
        });
        Step::Spawn
    }

    /// Handles a report of the probing executor; `None` stands for a malformed one.
    pub(crate) fn reported(&mut self, report: Option<Report>) -> Step {
        match (self.stage, report) {
            (Stage::Probing, Some(Report::Ready(ready))) => self.probed(ready),
            (Stage::Checking, Some(Report::Outcomes(outcomes))) => {
                let result = outcomes.into_iter().next().map(|outcome| outcome.result);
                self.checked(result.as_ref())
            }
            (Stage::Over, _) => Step::Wait,
            (Stage::Frame | Stage::Probing | Stage::Checking, _) => {
                self.fail("the executor answered out of turn")
            }
        }
    }

    /// Fails the test, because the probing executor crashed or could not start.
    pub(crate) fn died(&mut self, reason: &str) -> Step {
        if self.is_over() {
            return Step::Wait;
        }
        self.fail(reason)
    }

    /// Handles the deadline. A test that hangs is retried once, then fails. A frame that does not load is retried for
    /// ever, since that is no evidence against the browser.
    pub(crate) fn tick(&mut self, now: Millis) -> Step {
        if self.is_over() || now < self.due {
            return Step::Wait;
        }
        if self.stage != Stage::Frame {
            if std::mem::replace(&mut self.is_second_run, true) {
                return self.fail("no answer");
            }
            // Leaks found in the first run still fail the test.
            (self.stage, self.probes) = (Stage::Frame, 0);
        }
        self.frames += 1;
        self.due = now.plus(self.frames * FRAME_MS);
        Step::Reframe
    }

    /// When [`SelfTest::tick`] is due.
    pub(crate) fn next_deadline(&self) -> Option<Millis> {
        (!self.is_over()).then_some(self.due)
    }

    fn probed(&mut self, ready: ReadyReport) -> Step {
        if ready.probes.is_empty() {
            return self.fail("the executor did not probe");
        }
        for (name, result) in &ready.probes {
            match result.as_str() {
                "blocked" => {}
                "deleted" => self.closed.push(format!("{name}: deleted")),
                "guarded" => {
                    self.executor_kind = ExecutorKind::ImportGuarded;
                    self.closed.push(format!("{name}: guarded"));
                }
                _ => self.open.push(format!("{name}: {result}")),
            }
        }
        self.note(ready.probes.len() + 1, ready.left);
        self.stage = Stage::Checking;
        let (payload, rows) = check_work();
        Step::Post { payload, rows }
    }

    fn checked(&mut self, result: Option<&ShardResult>) -> Step {
        let returned = result
            .filter(|result| result.status == ResultStatus::Returned)
            .and_then(|result| serde_json::from_str::<String>(result.value.as_deref()?).ok());
        let mut words = returned.iter().flat_map(|text| text.split(' '));
        let Some(probes) = words.next().and_then(|count| count.parse().ok()) else {
            return self.fail("the check did not run");
        };
        self.note(probes, words.map(str::to_owned));
        self.finish()
    }

    fn note(&mut self, probes: usize, open: impl IntoIterator<Item = String>) {
        self.probes += probes;
        self.open.extend(open);
    }

    fn fail(&mut self, reason: &str) -> Step {
        self.open.push(reason.to_owned());
        self.finish()
    }

    fn finish(&mut self) -> Step {
        self.stage = Stage::Over;
        Step::Done(if self.open.is_empty() {
            SelfTestOutcome::Passed {
                probes: u16::try_from(self.probes).unwrap_or(u16::MAX),
            }
        } else {
            self.open.append(&mut self.closed);
            SelfTestOutcome::Failed(std::mem::take(&mut self.open))
        })
    }
}

fn check_work() -> (Rc<JobPayload>, Vec<f64>) {
    let payload = JobPayload {
        code: include_str!("../../sandbox/self-check.js").into(),
        args: "{}".into(),
        parent_job_id: None,
        total_shards: 0,
        total_units: 0,
        seed: 0,
        is_seeded: true,
        is_seeded_by_item: false,
        hides_time: false,
        budget: BUDGET,
        is_program: false,
        language: Language::Javascript,
        files: None,
        environment_digest: None,
        memory_mb: 0,
        needs_gpu: false,
        max_output_bytes: 0,
        has_items: false,
    };
    let shard = Shard {
        attempt: AttemptId {
            nonce: Nonce::from_bytes([0; 16]),
            index: 0,
        },
        shard: 0,
        units: 0,
        offset: 0,
        number: 1,
        random: [1, 2, 3, 4],
    };
    (Rc::new(payload), shard.row(0).to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::report::Outcome;

    fn ready(probes: &[(&str, &str)], left: &[&str]) -> Option<Report> {
        let probes = probes
            .iter()
            .map(|(name, it)| ((*name).into(), (*it).into()));
        Some(Report::Ready(ReadyReport {
            left: left.iter().map(|name| (*name).into()).collect(),
            probes: probes.collect(),
        }))
    }

    fn check(json: &str) -> Option<Report> {
        Some(Report::Outcomes(vec![Outcome {
            buffers: None,
            id: 0,
            result: ShardResult {
                status: ResultStatus::Returned,
                duration_us: 1,
                value: Some(json.into()),
                details: None,
            },
        }]))
    }

    fn run(leaks: &[&str], probed: Option<Report>, checked: Option<Report>) -> Step {
        let mut test = SelfTest::new(Millis(0));
        let leaks: Vec<String> = leaks.iter().map(|leak| (*leak).into()).collect();
        assert_eq!(test.frame_opened(Millis(0), &leaks), Step::Spawn);
        match test.reported(probed) {
            Step::Post { .. } => test.reported(checked),
            over @ (Step::Reframe | Step::Spawn | Step::Done(_) | Step::Wait) => over,
        }
    }

    const CLEAN: &str = "\"20\"";

    #[test]
    fn a_sandbox_that_blocks_everything_passes() {
        let step = run(&[], ready(&[("fetch", "blocked")], &[]), check(CLEAN));
        let passed = SelfTestOutcome::Passed { probes: 26 };
        assert_eq!(step, Step::Done(passed));
    }

    #[test]
    fn open_probe_passes_only_if_its_global_is_deleted() {
        let deleted = ("eventSource", "deleted");
        let step = run(&[], ready(&[deleted], &[]), check(CLEAN));
        assert_eq!(step, Step::Done(SelfTestOutcome::Passed { probes: 26 }));
        let step = run(
            &[],
            ready(&[deleted, ("import", "open")], &[]),
            check(CLEAN),
        );
        let report = vec!["import: open".into(), "eventSource: deleted".into()];
        assert_eq!(step, Step::Done(SelfTestOutcome::Failed(report)));
    }

    #[test]
    fn later_executors_get_the_import_guard_only_if_a_probe_needed_it() {
        for (result, kind) in [
            ("blocked", ExecutorKind::Plain),
            ("guarded", ExecutorKind::ImportGuarded),
        ] {
            let mut test = SelfTest::new(Millis(0));
            test.frame_opened(Millis(0), &[]);
            test.reported(ready(&[("import", result)], &[]));
            let passed = SelfTestOutcome::Passed { probes: 26 };
            assert_eq!(test.reported(check(CLEAN)), Step::Done(passed));
            assert_eq!(test.executor_kind(), kind);
        }
    }

    #[test]
    fn failed_request_without_evidence_fails_the_self_test() {
        let step = run(&[], ready(&[("import", "unproven")], &[]), check(CLEAN));
        let report = vec!["import: unproven".into()];
        assert_eq!(step, Step::Done(SelfTestOutcome::Failed(report)));
    }

    #[test]
    fn any_leak_fails_the_self_test_and_is_named() {
        let cases = [
            (
                run(
                    &["origin"],
                    ready(&[("fetch", "blocked")], &[]),
                    check(CLEAN),
                ),
                "frame origin",
            ),
            (
                run(&[], ready(&[("fetch", "open")], &[]), check(CLEAN)),
                "fetch: open",
            ),
            (
                run(&[], ready(&[("fetch", "no answer")], &[]), check(CLEAN)),
                "fetch: no answer",
            ),
            (
                run(
                    &[],
                    ready(&[("fetch", "blocked")], &["caches"]),
                    check(CLEAN),
                ),
                "caches",
            ),
            (
                run(
                    &[],
                    ready(&[("fetch", "blocked")], &[]),
                    check("\"20 import\""),
                ),
                "import",
            ),
        ];
        for (step, name) in cases {
            let failed = SelfTestOutcome::Failed(vec![name.into()]);
            assert_eq!(step, Step::Done(failed));
        }
    }

    #[test]
    fn an_executor_that_does_not_probe_fails() {
        let unprobed = Some(Report::Ready(ReadyReport::default()));
        assert!(matches!(
            run(&[], unprobed, None),
            Step::Done(SelfTestOutcome::Failed(_))
        ));
        let malformed = run(&[], None, None);
        assert!(matches!(malformed, Step::Done(SelfTestOutcome::Failed(_))));
        let silent = run(&[], ready(&[("fetch", "blocked")], &[]), check("7"));
        assert!(matches!(silent, Step::Done(SelfTestOutcome::Failed(_))));
    }

    #[test]
    fn frame_that_does_not_load_is_retried_without_failing() {
        let mut test = SelfTest::new(Millis(0));
        for due in [1, 3, 6, 10].map(|times| Millis(times * FRAME_MS)) {
            assert_eq!(test.next_deadline(), Some(due));
            assert_eq!(test.tick(due), Step::Reframe);
        }
        assert_eq!(test.frame_opened(Millis(0), &[]), Step::Spawn);
    }

    #[test]
    fn a_second_run_can_pass_but_forgets_no_leak() {
        let second_run = |leaks: &[String]| {
            let mut test = SelfTest::new(Millis(0));
            test.frame_opened(Millis(0), leaks);
            test.tick(Millis(FIRST_LIMIT_MS));
            test.frame_opened(Millis(FIRST_LIMIT_MS), &[]);
            test.reported(ready(&[("fetch", "blocked")], &[]));
            test.reported(check(CLEAN))
        };
        assert_eq!(
            second_run(&[]),
            Step::Done(SelfTestOutcome::Passed { probes: 26 })
        );
        let failed = SelfTestOutcome::Failed(vec!["frame origin".into()]);
        assert_eq!(second_run(&["origin".into()]), Step::Done(failed));
    }

    #[test]
    fn self_test_fails_after_two_timeouts() {
        let mut test = SelfTest::new(Millis(0));
        test.frame_opened(Millis(0), &[]);
        assert_eq!(test.tick(Millis(FIRST_LIMIT_MS)), Step::Reframe);
        assert_eq!(test.frame_opened(Millis(0), &[]), Step::Spawn);
        assert_eq!(test.tick(Millis(LIMIT_MS - 1)), Step::Wait);
        assert!(matches!(
            test.tick(Millis(LIMIT_MS)),
            Step::Done(SelfTestOutcome::Failed(_))
        ));
        assert_eq!(test.died("late"), Step::Wait);
        assert_eq!(test.next_deadline(), None);
    }
}
