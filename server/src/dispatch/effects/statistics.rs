//! Keeps the statistics and event logs of jobs and workers up to date.

use std::sync::Arc;

use scheduler::{Contribution, Delta, Ending, Scheduler, ShardResults};
use shared::ids::{JobId, WorkerId};
use shared::wire::Totals;
use store::{EndedJob, StoredJob};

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

    /// Records the final reducer state in the shard statistics, if this is the job's last delta.
    pub(super) fn note_end(&mut self, delta: &Delta) {
        let running = self.jobs.get_mut(delta.job);
        let running = running.filter(|_| delta.end.is_some());
        if let Some(running) = running
            && let Some(shard_stats) = &mut running.shard_stats
            && let Some(state) = &delta.reducer_state
        {
            shard_stats.note_end(running.spec.reducer(), state);
        }
    }

    /// Records the other nodes' worker count, and the jobs that recently ended at any node.
    pub(in crate::dispatch) fn note_others(&mut self, workers: u64, ended: Vec<EndedJob>) {
        if (self.workers_elsewhere > 0) != (workers > 0) {
            self.jobs.all_changed();
        }
        self.workers_elsewhere = workers;
        for job in ended {
            if self.jobs.get(job.job).is_none() && !self.stats.jobs.lists(job.job) {
                self.stats.jobs.ended(job, None);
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
            job.contributed(&contribution.worker);
            let shards = contribution.completed;
            if shards > 0 {
                // Whatever a device claims, no shard has run for longer than its job exists.
                let age_us = (now.wall.since(job.created_at) + 1000).saturating_mul(1000);
                let compute_us = contribution.run_us.min(age_us.saturating_mul(shards));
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
