//! The plan of which slots should pass from one owner to another, so that all have their fair share.
//!
//! Shares are max-min fair: the owner with the fewest slots for its weight takes one from the owner with the most, as
//! long as that owner stays at least as well off. No share is computed in advance, so the plan is also right when jobs
//! can run only on some devices. An owner without any slot may take one from anybody, which makes owners take turns if
//! there are more of them than slots.

use std::cmp::Reverse;
use std::collections::VecDeque;

use shared::ids::JobId;

use crate::event::Owner;
use crate::pending_shards::{Holder, TimeSlice};

/// A waiting time that does not end.
pub(crate) const NEVER: u64 = u64::MAX;

/// Fixed-point scale of slots per weight.
const SCALE: u64 = 1 << 16;

/// An owner leaves the plan once this many of its jobs have found no slot, so that it cannot use up the budget.
const MAX_MISSES: u32 = 8;

/// The longest delay of a preemption for an attempt that is about to finish, in milliseconds. Job code can lie about that.
const GRACE_MS: u64 = 15_000;

/// A running attempt. Times are in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RunningAttempt {
    pub(crate) holder: Holder,
    pub(crate) job: JobId,
    pub(crate) shard: u64,
    /// The time since it got its slot.
    pub(crate) age_ms: u64,
    /// The part of that time in which it did not load or upload.
    pub(crate) run_ms: u64,
    /// The work that is lost if it is stopped.
    pub(crate) loss_ms: u64,
    /// The run time before which it is not stopped for anybody, or [`NEVER`].
    pub(crate) min_run_ms: u64,
    /// The time slice that follows. Only an owner's longest-running attempt has one.
    pub(crate) slice: Option<TimeSlice>,
    /// Others need not wait for this slot if it is above its owner's share, because its job may be an endless loop.
    pub(crate) is_unproductive: bool,
    /// Its progress says that it is about to finish.
    pub(crate) is_finishing: bool,
}

impl RunningAttempt {
    /// Returns the time until the attempt may be stopped for the first request of `taker`, who must have waited for
    /// `patience_ms` by then.
    fn wait_ms(&self, taker: &OwnerSlots, patience_ms: u64) -> u64 {
        if self.min_run_ms == NEVER || patience_ms == NEVER {
            return NEVER;
        }
        let slice_ms = self
            .slice
            .map_or(0, |it| it.length_against(taker.requests[0].slice));
        let wait_ms = |extra_ms: u64| {
            let protected_ms = (self.min_run_ms + slice_ms + extra_ms).saturating_sub(self.run_ms);
            protected_ms.max((patience_ms + extra_ms).saturating_sub(taker.waited_ms))
        };
        let grace_ms = if self.is_finishing { GRACE_MS } else { 0 };
        // The grace is not announced in advance, since an honest attempt will have ended by then.
        wait_ms(0).max(wait_ms(grace_ms).min(1))
    }
}

/// A job's need for more slots.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Request {
    pub(crate) job: JobId,
    pub(crate) slots: u64,
    /// The time slice of its next shard.
    pub(crate) slice: TimeSlice,
}

/// An owner's slots and needs. Attempts without a share have an entry of their own, with a weight of 0.
#[derive(Debug, Default)]
pub(crate) struct OwnerSlots {
    pub(crate) owner: Owner,
    pub(crate) weight: u64,
    pub(crate) slots: u64,
    /// In the order in which they should be stopped.
    pub(crate) attempts: VecDeque<RunningAttempt>,
    /// In the order in which they should be served.
    pub(crate) requests: VecDeque<Request>,
    /// The time for which the owner has been below its share, in milliseconds.
    pub(crate) waited_ms: u64,
    has_given: bool,
    misses: u32,
}

impl OwnerSlots {
    pub(crate) fn new(owner: Owner) -> Self {
        Self {
            owner,
            ..Self::default()
        }
    }

    fn level(&self) -> u64 {
        let level = (self.slots * SCALE).checked_div(self.weight);
        level.unwrap_or(u64::MAX)
    }

    const fn has_none(&self) -> bool {
        self.slots == 0 && !self.has_given
    }

    fn may_take_from(&self, giver: &Self) -> bool {
        let stays_ahead = || (giver.slots - 1) * self.weight >= (self.slots + 1) * giver.weight;
        giver.owner != self.owner && giver.slots > 0 && (self.has_none() || stays_ahead())
    }
}

/// A slot that should pass to another owner's job.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Transfer {
    pub(crate) from: RunningAttempt,
    pub(crate) owner: Owner,
    pub(crate) job: JobId,
    /// The time until the transfer is due, in milliseconds, or [`NEVER`].
    pub(crate) wait_ms: u64,
}

/// Plans transfers, and changes `owners` as if they had happened. An owner must wait for `patience_ms` before any is
/// due, except for the excess slots of unproductive jobs. `may_replace` says whether a job could run in an attempt's
/// slot.
///
/// Each owner and attempt that is examined uses up one unit of `budget`. The plan is incomplete if none is left.
pub(crate) fn plan(
    owners: &mut [OwnerSlots],
    patience_ms: u64,
    budget: &mut usize,
    may_replace: impl Fn(JobId, &RunningAttempt) -> bool,
) -> Vec<Transfer> {
    let mut transfers = Vec::new();
    while *budget > 0
        && let Some(taker) = neediest(owners)
    {
        *budget = budget.saturating_sub(owners.len());
        let job = owners[taker].requests[0].job;
        let is_suitable = |running: &RunningAttempt| {
            *budget = budget.saturating_sub(1);
            may_replace(job, running)
        };
        let Some((giver, position, wait_ms)) = choose(owners, taker, patience_ms, is_suitable)
        else {
            give_up_request(&mut owners[taker]);
            continue;
        };
        let giver = &mut owners[giver];
        let from = giver.attempts.remove(position).expect("just chosen");
        giver.slots -= 1;
        giver.has_given = true;

        let taker = &mut owners[taker];
        let transfer = Transfer {
            from,
            owner: taker.owner,
            job,
            wait_ms,
        };
        receive(taker, transfer);
        transfers.push(transfer);
    }
    transfers
}

fn neediest(owners: &[OwnerSlots]) -> Option<usize> {
    let ranks = owners.iter().enumerate().filter_map(|(index, usage)| {
        let slice_ms = usage.requests.front()?.slice.length_ms;
        Some((usage.level(), slice_ms, Reverse(usage.waited_ms), index))
    });
    ranks.min().map(|(.., index)| index)
}

/// Returns the owner that gives `taker` a slot, the position of its attempt, and the time until that is due.
fn choose(
    owners: &[OwnerSlots],
    taker: usize,
    patience_ms: u64,
    mut is_suitable: impl FnMut(&RunningAttempt) -> bool,
) -> Option<(usize, usize, u64)> {
    let taker = &owners[taker];
    let busy = owners
        .iter()
        .filter(|it| it.slots > 0 || !it.requests.is_empty());
    let (slots, weights) = busy.fold((0, 0), |sum, it| (sum.0 + it.slots, sum.1 + it.weight));
    let givers = owners.iter().enumerate();
    let givers = givers.filter(|(_, giver)| taker.may_take_from(giver));
    let offers = givers.filter_map(|(index, giver)| {
        let position = giver.attempts.iter().position(&mut is_suitable)?;
        let running = giver.attempts[position];
        let is_above_share = giver.slots * weights > slots * giver.weight;
        let is_free = running.is_unproductive && is_above_share;
        let wait_ms = running.wait_ms(taker, if is_free { 0 } else { patience_ms });
        // An owner without any slot takes the first that it can get. Others wait for the owner that has the most.
        let is_urgent = taker.has_none() || wait_ms == NEVER;
        let urgent_ms = if is_urgent { wait_ms } else { 0 };
        let rank = (urgent_ms, Reverse(giver.level()), wait_ms, running.loss_ms);
        Some((rank, (index, position, wait_ms)))
    });
    offers.min().map(|(_, choice)| choice)
}

fn give_up_request(usage: &mut OwnerSlots) {
    usage.requests.pop_front();
    usage.misses += 1;
    if usage.misses == MAX_MISSES {
        usage.requests.clear();
    }
}

/// Gives a slot to the owner's first request, whose further needs then wait behind its other requests.
fn receive(usage: &mut OwnerSlots, transfer: Transfer) {
    let mut request = usage.requests.pop_front().expect("a taker has a request");
    request.slots -= 1;
    if request.slots > 0 {
        usage.requests.push_back(request);
    }
    // Later owners may have to wait for this slot in turn, which tells them for how long.
    if usage.slots == 0 {
        usage.attempts.push_back(RunningAttempt {
            run_ms: 0,
            min_run_ms: transfer.wait_ms,
            slice: Some(request.slice),
            ..transfer.from
        });
    }
    usage.slots += 1;
}
