//! Keeps the statistics and event logs of jobs and workers up to date.

use std::sync::Arc;

use http_api::SpanKind;
use scheduler::{Contribution, Delta, Ending, Scheduler, ShardResults, SlotUse};
use shared::ids::{JobId, WorkerId};
use shared::wire::Totals;
use store::{EndedJob, EndedJobs, StoredJob};

use super::EffectRunner;
use crate::dispatch::running::Brief;
use crate::dispatch::shard_stats::Sample;

impl EffectRunner {
    pub(in crate::dispatch) fn forget(&mut self, ended: &StoredJob) {
        self.ended_shard_stats.forget(ended.job);
        if let Some(outcome) = &ended.outcome {
            let plan = ended.spec.plan();
            let completed = ended.progress.completed;
            self.stats
                .jobs
                .forget(ended.job, outcome.ending(), plan, completed);
        }
    }

    pub(in crate::dispatch) fn recount(&mut self, ended: &EndedJobs) -> bool {
        self.stats.jobs.recount(ended)
    }

    pub(in crate::dispatch) fn drop_events(&mut self, job: JobId) {
        self.event_log.remove(job);
    }

    /// Samples a job's progress history, if a sample is due. Called when results were stored.
    pub(in crate::dispatch) fn note_progress(&mut self, job: JobId, scheduler: &Scheduler) {
        let now = self.parts.clock.wall();
        let Some(running) = self.jobs.get_mut(job) else {
            return;
        };
        let shard_stats = running
            .shard_stats
            .as_mut()
            .filter(|it| it.wants_sample(now));
        if let Some((shard_stats, view)) = shard_stats.zip(scheduler.job(job)) {
            let completed = view.progress.completed;
            let sample = Sample::of(running.spec.reducer(), &view.reducer_state, completed);
            shard_stats.note(now, sample);
        }
    }

    /// Records a search's hit, and the final reducer state in the shard statistics if this is the job's last delta.
    pub(super) fn note_delta(&mut self, delta: &Delta) {
        let Some((running, state)) = self
            .jobs
            .get_mut(delta.job)
            .zip(delta.reducer_state.as_ref())
        else {
            return;
        };
        running.note_state(state);
        if let Some(shard_stats) = running.shard_stats.as_mut().filter(|_| delta.end.is_some()) {
            shard_stats.note_end(running.spec.reducer(), state);
        }
    }

    /// Counts the preempted attempts among those that have just ended.
    pub(in crate::dispatch) fn count_preempted(&mut self, uses: &[SlotUse]) {
        let is_preempted = |it: &&SlotUse| it.is_preempted && it.kind == SpanKind::Overtaken;
        for used in uses.iter().filter(is_preempted) {
            if let Some(job) = self.jobs.get_mut(used.job) {
                job.preempted += 1;
            }
        }
    }

    /// Records the other nodes' worker count, and the jobs that recently ended at any node.
    pub(in crate::dispatch) fn note_others(&mut self, workers: u64, ended: Vec<EndedJob>) {
        if (self.workers_elsewhere > 0) != (workers > 0) {
            self.jobs.all_changed();
        }
        self.workers_elsewhere = workers;
        for job in ended {
            // Only the store is sure to know of a hit on another node.
            match self.jobs.get_mut(job.job) {
                Some(running) => running.has_hit = running.has_hit.max(job.has_hit),
                None => self.stats.jobs.ended_elsewhere(job),
            }
        }
    }

    pub(super) fn contributed(
        &mut self,
        id: JobId,
        contributions: &[Contribution],
        results: ShardResults,
    ) {
        let now = self.now();
        if contributions.iter().any(|it| it.completed > 0) {
            self.programs.note_result(id, &self.jobs, now.mono);
        }
        let Some(job) = self.jobs.get_mut(id) else {
            return;
        };
        let (task, plan) = ((&*job.spec).into(), job.spec.plan());
        for contribution in contributions {
            self.stats
                .workers
                .contributed(task, plan, contribution, now);
            self.stats.activity.add(contribution.completed, now.mono);
            job.contributed(&contribution.worker, now.mono);
            let (completed, shards) = (contribution.completed, contribution.succeeded);
            if completed > 0 {
                // Whatever a device claims, no shard has run for longer than its job exists.
                let age_us = (now.wall.since(job.created_at) + 1000).saturating_mul(1000);
                let compute_us = contribution.run_us.min(age_us.saturating_mul(completed));
                self.parts
                    .devices
                    .credit(&contribution.worker, Totals { shards, compute_us });
            }
        }
        if let Some(shard_stats) = &mut job.shard_stats {
            let slots = |worker: &WorkerId| self.stats.workers.slots(worker);
            shard_stats.add(contributions, &results, now.mono, slots);
        }
        if let Some(events) = &mut job.events {
            self.event_log
                .contributed(events, now.wall, contributions, results);
        }
    }

    pub(super) fn ended(&mut self, id: JobId, completed: u64, failed_shards: u64, ending: Ending) {
        let now = self.now();
        let Some(mut job) = self.jobs.remove(id) else {
            return;
        };
        if matches!(ending, Ending::Cancelled) {
            self.programs.forget(id);
        }
        if let Some(events) = &mut job.events {
            self.event_log.ended(events, now.wall, ending);
        }
        if let Some(shard_stats) = job.shard_stats.take() {
            self.store_contributors(id, shard_stats.worker_count(), job.spec.is_calls());
            self.ended_shard_stats
                .add(id, shard_stats, completed, now.wall);
        }
        let Brief {
            name,
            task,
            plan,
            created_at,
            ..
        } = job.brief();
        let ended = EndedJob {
            job: id,
            created_at,
            ended_at: now.wall,
            kept_from: now.running,
            name,
            owner: job.owner.to_string(),
            is_private: job.spec.access().is_private,
            task,
            plan,
            completed,
            failed_shards,
            has_hit: job
                .has_hit
                .map(|known| known || completed < plan.total_shards()),
            ending,
        };
        self.stats.jobs.ended(ended, job.last_worker);
    }

    /// The count of a call job is deferred, because its client's next job would wait for this commit.
    fn store_contributors(&self, job: JobId, count: u64, is_deferred: bool) {
        let (store, clock) = (Arc::clone(&self.parts.store), self.parts.clock);
        let queued = (!is_deferred).then(|| store.note_workers(job, count));
        tokio::spawn(async move {
            let stored = match queued {
                Some(stored) => stored.await,
                None => {
                    clock.next_tick().await;
                    store.note_workers(job, count).await
                }
            };
            if let Err(error) = stored {
                tracing::debug!(job.id = %job, "cannot store a job's contributors: {error}");
            }
        });
    }
}
