//! Building and sending one worker's assignment batch. All shards reach a worker in this way.

use shared::ids::{JobId, Nonce, ShardIndex, WorkerSessionId};
use shared::limits::LEASE_MS;

use super::Scheduler;
use super::eligibility::Placement;
use crate::assignment_batch::{AssignmentBatch, Slot, SlotState, attempt};
use crate::event::JobAssignment;
use crate::pending_shards::{Holder, Issued, Selection};
use crate::rounds::JobsRound;
use crate::session::FULL;

/// An assignment batch that has not been sent yet. Only one exists at a time, because it has the next nonce.
pub(super) struct Draft {
    pub(super) session: WorkerSessionId,
    pub(super) batch: AssignmentBatch,
    pub(super) jobs: Vec<JobAssignment>,
    /// The worker's load including this batch, in millionths of its capacity.
    pub(super) fill: u64,
    nonce: Nonce,
    uses_gpu: bool,
    has_suspect: bool,
}

impl Draft {
    pub(super) fn placement(&self) -> Placement<'static> {
        let (added, uses_gpu) = (self.batch.len(), self.uses_gpu);
        Placement::InBatch { added, uses_gpu }
    }

    /// Returns the attempts that the next shards of the batch will be.
    pub(super) fn holders(&self) -> impl Iterator<Item = Holder> {
        (self.batch.len()..).map(|index| Holder {
            session: self.session,
            attempt: attempt(self.nonce, index),
        })
    }
}

impl Scheduler {
    pub(super) fn draft(&self, id: WorkerSessionId) -> Draft {
        let ((nonce, serial), session) = (self.nonces.peek(), &self.sessions[&id]);
        Draft {
            session: id,
            batch: AssignmentBatch::new(serial, self.now, session.held() == 0),
            jobs: Vec::new(),
            fill: session.fill(),
            nonce,
            uses_gpu: false,
            has_suspect: false,
        }
    }

    /// Assigns up to `most` of the job's [next shards](Scheduler::next_shards) in a batch of their own, whatever the
    /// queues say. Returns their number.
    pub(super) fn assign_now(
        &mut self,
        id: WorkerSessionId,
        job_id: JobId,
        placement: Placement<'_>,
        most: u32,
    ) -> u32 {
        let (session, job) = (&self.sessions[&id], &self.jobs[&job_id]);
        let selection = self.next_shards(session, job, placement, most);
        if selection.is_empty() {
            return 0;
        }
        let (mut draft, depth) = (self.draft(id), self.queue_depth(session, job));
        self.issue(&mut draft, job_id, selection, depth);
        let count = draft.batch.len();
        self.send(draft);
        count
    }

    /// Adds the selected shards to a batch, which counts as the job's turn in the fair queue. The worker is due for a
    /// refill when it holds half of `depth`.
    pub(super) fn issue(&mut self, draft: &mut Draft, id: JobId, selection: Selection, depth: u32) {
        let job = self.jobs.change(id).expect("selected in this step");
        let worker = &self.sessions[&draft.session].worker;
        let issued = job.pending_shards.issue(selection, worker, draft.holders());
        self.queues.reposition_job(job, true);
        self.add_issued(draft, id, &issued, depth);
    }

    /// Adds shards whose attempts their job has already recorded.
    pub(super) fn add_issued(
        &mut self,
        draft: &mut Draft,
        id: JobId,
        issued: &[Issued],
        depth: u32,
    ) {
        let job = self.jobs.change(id).expect("issued in this step");
        for shard in issued {
            let slot = Slot {
                shard: shard.shard,
                lease: self.now.plus(LEASE_MS),
                state: SlotState::Held {
                    running_since: None,
                },
                is_tracked: shard.is_tracked,
            };
            draft.batch.push(id, slot);
        }
        let shards = issued.iter().map(|it| (ShardIndex(it.shard), it.attempt));
        let shards = shards.collect();
        draft.jobs.push(JobAssignment { job: id, shards });
        draft.fill += issued.len() as u64 * FULL / u64::from(depth);
        draft.uses_gpu |= job.needs_gpu();
        draft.has_suspect |= job.pending_shards.is_suspect(issued[0].shard);

        job.mark_started();
        job.members.insert(draft.session);
        self.outbox.job_changed(id);
        let session = self.sessions.change(draft.session).expect("it has a draft");
        if job.start.is_costly() {
            session.primary = Some(job.usage_key());
        }
        let state = session.jobs.entry(id).or_default();
        state.capacity = depth;
        state.owner = job.owner;
        state.needs_gpu = job.needs_gpu();
        state.environment = job.costly_environment();
    }

    pub(super) fn send(&mut self, draft: Draft) {
        self.nonces.advance();
        let session = self.sessions.change(draft.session).expect("it has a draft");
        session.add_batch(draft.nonce, draft.batch, self.now);
        session.is_alone = draft.has_suspect;
        session.is_clearing &= !draft.has_suspect;
        session.jobs_round = JobsRound::default();
        self.watch_leases(draft.session);
        self.outbox.assign(draft.session, draft.nonce, draft.jobs);
    }

    /// Moves a worker that has had its turn to the back of its queues.
    pub(super) fn mark_served(&mut self, id: WorkerSessionId) {
        if let Some(session) = self.sessions.settle(id) {
            self.queues.reposition_session(id, session, true);
        }
    }
}
