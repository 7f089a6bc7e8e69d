//! Work stealing between nodes: a node announces its idle slots, and another releases the shards that those would
//! finish sooner.
//!
//! Only one node owns a shard, so a running attempt is revoked where `balance` would copy it.

use range_set_blaze::RangeSetBlaze;
use shared::ids::JobId;
use shared::limits::REVOKED_GRACE_MS;

use super::Scheduler;
use super::forecast::{MARGIN, MAX_SAMPLE, Outlook, Phase};
use crate::event::SpareSlots;
use crate::job::Job;
use crate::pending_shards::Holder;
use crate::timers::Timer;

/// The usual time until another node has claimed a released shard, in milliseconds.
const HANDOVER_MS: f64 = 200.0;
/// A node does not claim shards for this long after releasing some, in milliseconds.
const LENT_MS: u64 = 1_000;
/// A running shard is moved to another server node if restarting it there is predicted to save this fraction of its run
/// time on that node. The margin is large because the work done so far is lost.
const RESTART_MARGIN: f64 = 0.4;
/// Run times that differ by up to this factor count as those of similar devices.
const SIMILAR: f64 = 1.5;
/// Beyond this factor, a shard is more likely long than its device slow. It also limits the work that a wrong guess loses.
const MAX_SLOWNESS: f64 = 10.0;
/// Work that a guess may lose however short the other shards are, in milliseconds.
const MAX_GUESS_MS: u64 = 5_000;

impl Scheduler {
    /// Returns the quickest idle slots for each job whose remaining shards other nodes own.
    pub fn spare_slots(&self) -> Vec<(JobId, SpareSlots)> {
        let jobs = self.jobs.values().filter(|it| it.waits_for_other_nodes());
        let offers = jobs
            .take(self.config.looks)
            .map(|it| Some((it.id, self.spare_for(it)?)));
        offers.flatten().collect()
    }

    fn spare_for(&self, job: &Job) -> Option<SpareSlots> {
        let workload = Some(self.model.workload(job.environment)).filter(|it| it.has_history)?;
        let idle = self.queues.idle.iter().map(|(_, id)| &self.sessions[id]);
        let idle = idle.take(MAX_SAMPLE);
        let idle = idle.filter(|it| self.capacity_now(it, job).is_some());
        let offers = Vec::from_iter(idle.map(|it| {
            let ready_ms = it.latency.delay_ms() + job.start_ms_on(it);
            let finish_ms = self
                .forecast(it, drop)
                .finish_ms(ready_ms, self.run_ms(it, job));
            (finish_ms, it.slots.saturating_sub(it.held()))
        }));
        let limit_ms = SIMILAR * offers.iter().map(|it| it.0).reduce(f64::min)?;
        let quickest = offers.iter().filter(|it| it.0 <= limit_ms);
        Some(SpareSlots {
            slots: quickest.clone().map(|it| it.1).sum(),
            finish_ms: quickest.map(|it| it.0 as u64).max()?,
            is_measured: workload.is_measured(),
        })
    }

    pub(super) fn on_spare_slots(&mut self, id: JobId, spare: SpareSlots) {
        let Some(job) = self.jobs.get(&id).filter(|it| it.may_lend()) else {
            return;
        };
        let remote_ms = (1.0 + MARGIN) * spare.finish_ms as f64 + HANDOVER_MS;
        // Half of the unassigned shards may be enough. The next announcement shows that.
        let fresh = job.pending_shards.fresh();
        let is_late = fresh > 0 && self.horizon_ms(id, fresh) > remote_ms;
        let count = u64::from(is_late) * fresh.div_ceil(2).min(spare.slots.into());
        let job = &self.jobs[&id];
        let mut shards =
            RangeSetBlaze::from_iter(job.pending_shards.last_fresh().take(count as usize));
        let mut held = Vec::new();
        for &session in job.members.iter().take(MAX_SAMPLE) {
            if let Some(it) = self.sessions.get(&session) {
                self.forecast(it, |it| {
                    held.push((
                        Holder {
                            session,
                            attempt: it.run.attempt,
                        },
                        it,
                    ))
                });
            }
        }
        held.retain(|(holder, it)| {
            it.run.job == id && self.is_sooner_elsewhere(job, *holder, *it, spare)
        });
        held.sort_by(|(_, a), (_, b)| b.finish_ms.total_cmp(&a.finish_ms));
        held.truncate((u64::from(spare.slots) - count) as usize);
        for (holder, outlook) in held {
            self.give_up(holder, outlook, spare);
            shards.insert(outlook.run.slot.shard);
        }
        if !shards.is_empty()
            && let Some(job) = self.jobs.change(id)
        {
            job.give_away(&shards);
            job.set_lending(true);
            self.timers.set(Timer::Lent(id), self.now.plus(LENT_MS));
        }
    }

    /// Shards with failures or lost workers stay, because their history does not travel.
    fn is_sooner_elsewhere(
        &self,
        job: &Job,
        holder: Holder,
        outlook: Outlook,
        spare: SpareSlots,
    ) -> bool {
        let (shards, shard) = (&job.pending_shards, outlook.run.slot.shard);
        let is_plain = shards.holders(shard).len() <= 1
            && shards.tried(shard).is_empty()
            && !shards.is_suspect(shard)
            && self.sessions[&holder.session].is_connected;
        let remote_ms =
            |margin: f64, size: f64| (1.0 + margin) * size * spare.finish_ms as f64 + HANDOVER_MS;
        is_plain
            && match outlook.phase {
                Phase::Waiting => {
                    outlook.finish_ms > remote_ms(MARGIN, 1.0)
                        && self.is_revocable(job, holder, outlook)
                }
                Phase::Running { size } => {
                    let is_slower = outlook.finish_ms > remote_ms(RESTART_MARGIN, size);
                    job.may_copy() && (is_slower || self.is_outrun(job, outlook, spare))
                }
                Phase::Overdue => false,
            }
    }

    /// Whether an attempt has run for much longer than shards take elsewhere, and no local worker has done better.
    fn is_outrun(&self, job: &Job, outlook: Outlook, spare: SpareSlots) -> bool {
        let ratio = (outlook.run.run_ms as f64 - HANDOVER_MS) / spare.finish_ms as f64;
        let is_late =
            ratio > SIMILAR && (ratio < MAX_SLOWNESS || outlook.run.run_ms < MAX_GUESS_MS);
        is_late && spare.is_measured && !self.model.workload(job.environment).is_measured()
    }

    fn give_up(&mut self, holder: Holder, outlook: Outlook, spare: SpareSlots) {
        let job = &self.jobs[&outlook.run.job];
        let is_outrun = self.is_outrun(job, outlook, spare);
        if outlook.phase != Phase::Waiting
            && let Some(session) = self.sessions.get_mut_unmarked(holder.session)
        {
            session.block_slot(self.now.plus(REVOKED_GRACE_MS + job.start.ms()));
            if is_outrun {
                // Without a result, this node would keep its shards of the next job as well.
                let guess_ms = 2.0 * outlook.run.run_ms as f64;
                self.model.note_results(
                    job.environment,
                    &mut session.pace,
                    (1, guess_ms, guess_ms),
                    self.now,
                );
            }
        }
        self.take_back(holder);
        self.revoke(holder);
    }
}
