//! The `JOB_REDUNDANCY` policy, which adds a note or result verification to a job.
//!
//! It never rejects a job. A job that cannot be verified runs unverified, and its owner gets a note. Jobs for a
//! group are exempt, since no public device runs them.

use serde_json::Value;
use shared::job::{CheckRule, JobSpec, Program, Redundancy};
use shared::plan::RandomMode;

use crate::app::App;
use crate::app::settings::Checking;

const ADVICE: &str = "Anyone can join this cluster: set redundancy 'adaptive' to have other devices verify a sample of the results.";
const CHECKED: &str = "This server requires verification, so other devices verify a sample of the results (redundancy 'adaptive').";
const RANDOM: &str = "The results are not checked, although this server requires it: with random 'system' they are not reproducible.";
const SCRIPT: &str = "The results are not checked, although this server requires it: only jobs from POST /api/jobs/run can be verified.";
const EARLIER: &str = "The results are not checked, although this server requires it: the job was submitted before that. Submit it again to have them verified.";

/// Enables result verification for a program if this server requires it. Returns a note for its owner.
pub(super) fn of_program(app: &App, body: &Value, program: &mut Program) -> Option<&'static str> {
    if program.redundancy.rule != CheckRule::None || program.run.access.group.is_some() {
        return None;
    }
    match app.jobs.checking {
        Checking::Require if program.run.random == RandomMode::System => Some(RANDOM),
        Checking::Require => {
            program.redundancy = Redundancy {
                rule: CheckRule::USUAL,
                ..program.redundancy
            };
            Some(CHECKED)
        }
        Checking::Recommend => {
            let is_explicit = body.get("redundancy").is_some_and(|value| !value.is_null());
            (!is_explicit && app.invites.admit_public_workers()).then_some(ADVICE)
        }
        Checking::Off => None,
    }
}

/// Returns the note for a job that this server would verify if it could: a `run-js` job, or one that is retried.
pub(super) fn of_unchanged(app: &App, spec: &JobSpec) -> Option<&'static str> {
    if app.jobs.checking != Checking::Require || spec.access().group.is_some() {
        return None;
    }
    match spec {
        // The server computes the sum that clients get.
        JobSpec::Add(_) => None,
        JobSpec::RunJs(_) => Some(SCRIPT),
        JobSpec::Program(program) if program.redundancy.rule != CheckRule::None => None,
        JobSpec::Program(program) if program.run.random == RandomMode::System => Some(RANDOM),
        JobSpec::Program(_) => Some(EARLIER),
    }
}
