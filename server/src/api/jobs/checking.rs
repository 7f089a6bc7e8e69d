//! The `JOB_REDUNDANCY` policy, which adds a note or result verification to a job.
//!
//! It never rejects a job. A job that cannot be verified runs unverified, and its owner gets a note. Jobs for a
//! group are exempt, since not anyone can join one.

use serde_json::Value;
use shared::job::{Access, CheckRule, Program, Redundancy};
use shared::plan::RandomMode;

use crate::app::App;
use crate::app::settings::Checking;

const ADVICE: &str = "Anyone can join this cluster: set redundancy 'adaptive' to have other devices verify a sample of the results.";
const CHECKED: &str = "Anyone can join this cluster, so other devices verify a sample of the results (redundancy 'adaptive').";
const RANDOM: &str = "The results are not checked, although this server requires it: with random 'system' they are not reproducible.";
const SCRIPT: &str = "The results are not checked, although this server requires it: only jobs from POST /api/jobs/run can be verified.";

/// Enables result verification for a program if this server requires it. Returns a note for its owner.
pub(super) fn of_program(app: &App, body: &Value, program: &mut Program) -> Option<&'static str> {
    if program.redundancy.rule != CheckRule::None || program.run.access.group.is_some() {
        return None;
    }
    match app.jobs.checking {
        Checking::Require if !app.invites.are_unlimited() => None,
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

/// Returns the note for the owner of a script, whose results cannot be verified.
pub(super) fn of_script(app: &App, access: &Access) -> Option<&'static str> {
    let is_required = app.jobs.checking == Checking::Require && app.invites.are_unlimited();
    (is_required && access.group.is_none()).then_some(SCRIPT)
}
