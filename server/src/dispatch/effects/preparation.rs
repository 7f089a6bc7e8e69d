//! Sending and ending the assignments that [prepare](crate::dispatch::preparation) new workers.

use std::sync::Arc;

use scheduler::{Environment, Scheduler};
use shared::ids::{AttemptId, Digest32, JobId, Nonce, ScriptId, WorkerSessionId};
use shared::wire::{AttemptRange, ToWorker, WorkerStatus};
use store::random;

use super::EffectRunner;
use crate::dispatch::preparation::Preparation;
use crate::dispatch::worker::Report;

impl EffectRunner {
    /// Advances a worker's preparation, and edits its report for the scheduler. Returns a status that the scheduler must
    /// get first.
    pub(in crate::dispatch) async fn prepare(
        &mut self,
        session: WorkerSessionId,
        report: &mut Report,
        scheduler: &Scheduler,
    ) -> Option<Report> {
        let preparation = self.sessions.preparation(session)?;
        if let (Preparation::Undecided, Report::Status(status)) = (&*preparation, &mut *report) {
            let started = self.start_preparation(session, status, scheduler).await;
            *self.sessions.preparation(session)? = started.unwrap_or(Preparation::Over);
            return None;
        }
        let follow_up = preparation.filter(report);
        if let Some((nonce, outbox)) = follow_up.ended.zip(self.sessions.outbox(session)) {
            tracing::debug!("a worker's preparation ended");
            // Unlike a disposition, this does not add to the volunteer's count of finished shards.
            let range = AttemptRange::one(AttemptId { nonce, index: 0 });
            outbox.send(&ToWorker::Revoke(vec![range]));
        }
        follow_up.status.map(Report::Status)
    }

    /// Only an active script's end is announced, so a client cannot flood the workers by repeating it.
    pub(in crate::dispatch) fn end_script(&mut self, script: ScriptId) {
        if self.programs.forget_script(script) {
            self.sessions.send_to_active(&ToWorker::ScriptEnded(script));
        }
    }

    pub(in crate::dispatch) fn prepares_with(
        &mut self,
        session: WorkerSessionId,
        file: Digest32,
    ) -> bool {
        let preparation = self.sessions.preparation(session);
        preparation.is_some_and(|it| it.needs_file(file))
    }

    /// Assigns the most recent program that suits the worker, and adds it to `status` as loading: the worker's credit
    /// arrives before it can report that itself.
    async fn start_preparation(
        &self,
        session: WorkerSessionId,
        status: &mut WorkerStatus,
        scheduler: &Scheduler,
    ) -> Option<Preparation> {
        let (group, now) = (self.sessions.group(session), self.parts.clock.mono());
        let program = Arc::clone(self.programs.at(now).find(|it| it.suits(group, status))?);
        let environment = program.environment;
        let has_executor = status.loading.contains(&environment)
            || status.warm.iter().any(|it| it.0 == environment);
        if has_executor || !scheduler.is_free_for(session, Environment(environment)) {
            return None;
        }
        let nonce = Nonce::from_bytes(random::bytes());
        let (job, contents) = program.assignment(JobId::from_random(random::bytes()));
        self.sign(session, nonce, vec![job], contents).await;
        let actual_status = Some(Box::new(status.clone()));
        status.loading.push(environment);
        Some(Preparation::Assigned {
            nonce,
            program,
            actual_status,
        })
    }
}
