//! Stops the shards after a search's hit, so that devices are free while earlier shards still run.

use shared::ids::JobId;

use super::Scheduler;
use crate::assignment_batch::attempt;
use crate::job::Job;
use crate::pending_shards::Holder;

impl Scheduler {
    pub(super) fn stop_after_hit(&mut self, id: JobId) {
        let hit = self.jobs.get(&id).and_then(Job::new_hit);
        let Some((hit, job)) = hit.and_then(|hit| Some((hit, self.jobs.change(id)?))) else {
            return;
        };
        for &session in &job.members {
            for (nonce, batch) in self
                .sessions
                .get(&session)
                .iter()
                .flat_map(|it| &it.batches)
            {
                for index in batch.segments_of(id).into_iter().flatten() {
                    if let Some(slot) = batch
                        .slot(index)
                        .filter(|it| it.is_held() && it.shard > hit)
                    {
                        let attempt = attempt(*nonce, index);
                        job.pending_shards.track(
                            slot.shard,
                            slot.is_tracked,
                            Holder { session, attempt },
                        );
                    }
                }
            }
        }
        for holder in job.pending_shards.drop_after(hit) {
            self.withdraw(holder);
        }
    }
}
