//! Slot time used by owners and their costly environments, and the rule for moving a worker between them.
//!
//! The fair queue alternates between jobs several times a second, which is too often if each change starts an executor.
//! So a worker keeps to one costly environment, its *primary*, and fairness is restored by moving workers: at once if
//! that brings the slots closer to the fair shares, and otherwise (with more environments than workers, say) when the
//! other side has fallen behind by several start times.

use std::collections::BTreeMap;

use shared::time::Millis;

use crate::event::{Environment, Owner};

/// Fixed-point scale of slots per weight.
const SCALE: u64 = 1 << 16;

/// The lag, in start times of the worker's slots, at which a worker moves although the slots get no closer to
/// the fair shares.
const LAG_STARTS: u64 = 10;

/// The largest lag that is remembered, in start times of all slots, so that neither a newcomer nor a former
/// heavy user carries a long history.
const MAX_LAG_STARTS: u64 = 35;

/// The start times after which a worker moves on although the shares are fair. Devices differ in speed, so
/// equal slot time is only fair if everyone gets each device in turn.
const ROTATION_STARTS: u64 = 30;

/// The owner and environment that slot time is charged to, with the job's weight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct UsageKey {
    pub(crate) owner: Owner,
    pub(crate) environment: Environment,
    pub(crate) weight: u64,
}

impl UsageKey {
    const fn rate(self, slots: u32) -> u64 {
        slots as u64 * SCALE / self.weight
    }
}

/// A worker that could move to another environment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Move {
    pub(crate) from: UsageKey,
    pub(crate) to: UsageKey,
    pub(crate) slots: u32,
    /// The worker's slots that are now charged to `from`.
    pub(crate) charged_slots: u32,
    pub(crate) cluster_slots: u64,
    /// The cost of the move on an average worker, and on this one.
    pub(crate) start_ms: u64,
    pub(crate) own_start_ms: u64,
    /// Time since the worker last loaded an executor; 0 if it serves several environments already.
    pub(crate) settled_ms: u64,
}

#[derive(Debug, Clone, Copy, Default)]
struct Meter {
    /// Slots in use, divided by their weight.
    rate: u64,
    /// The integral of `rate` over milliseconds, up to `since`.
    used: i128,
    since: Millis,
    /// Running jobs of an environment.
    jobs: usize,
}

impl Meter {
    fn advance(&mut self, now: Millis) -> &mut Self {
        self.used += i128::from(self.rate) * i128::from(now.since(self.since));
        self.since = now;
        self
    }
}

#[derive(Debug, Default)]
pub(crate) struct Usage {
    /// Meters of environments, and of whole owners (`None`). The latter are kept, like the fair queue's
    /// accounts.
    meters: BTreeMap<(Owner, Option<Environment>), Meter>,
    now: Millis,
}

impl Usage {
    pub(crate) const fn set_time(&mut self, now: Millis) {
        self.now = now;
    }

    pub(crate) fn add_job(&mut self, key: UsageKey) {
        self.change(key, |meter| meter.jobs += 1);
    }

    pub(crate) fn remove_job(&mut self, key: UsageKey) {
        self.change(key, |meter| meter.jobs -= 1);
    }

    /// Moves the charge for a worker's busy slots from one key to another.
    pub(crate) fn replace(&mut self, old: Option<(UsageKey, u32)>, new: Option<(UsageKey, u32)>) {
        if old == new {
            return;
        }
        if let Some((key, slots)) = new {
            self.meter((key.owner, None)).rate += key.rate(slots);
            self.change(key, |meter| meter.rate += key.rate(slots));
        }
        if let Some((key, slots)) = old {
            self.meter((key.owner, None)).rate -= key.rate(slots);
            self.change(key, |meter| meter.rate -= key.rate(slots));
        }
    }

    /// The approximate number of slots that work in an environment.
    pub(crate) fn slots(&self, key: UsageKey) -> u64 {
        let meter = self.meters.get(&(key.owner, Some(key.environment)));
        meter.map_or(0, |meter| (meter.rate * key.weight).div_ceil(SCALE))
    }

    /// Returns how far the move's target lags in weighted slot time, if fairness requires the move. Owners are compared
    /// if they differ, else the environments.
    pub(crate) fn lag_if_due(&mut self, it: Move) -> Option<i128> {
        let is_same_owner = it.from.owner == it.to.owner;
        let meter_key = |key: UsageKey| (key.owner, is_same_owner.then_some(key.environment));
        let weight = it.from.weight.min(it.to.weight);
        let used = |ms: u64, slots: u64| i128::from(ms * SCALE / weight) * i128::from(slots);
        let max_lag = used(MAX_LAG_STARTS * it.start_ms, it.cluster_slots);
        let ahead = self
            .meter(meter_key(it.from))
            .used
            .max(self.meter(meter_key(it.to)).used);
        let [from, to] = [it.from, it.to].map(|key| {
            let meter = self.meter(meter_key(key));
            meter.used = meter.used.max(ahead - max_lag);
            *meter
        });
        let others = from.rate.saturating_sub(it.from.rate(it.charged_slots));
        let (leaving, arriving) = (it.from.rate(it.slots), it.to.rate(it.slots));
        let is_fairer = 2 * to.rate + arriving < 2 * others + leaving;
        let lag = from.used - to.used;
        let limit = used(
            LAG_STARTS * it.own_start_ms.min(it.start_ms),
            it.slots.into(),
        );
        let is_behind = lag >= limit && to.rate < others + leaving;
        let is_rotation = it.settled_ms >= ROTATION_STARTS * it.own_start_ms
            && lag > -limit
            && to.rate <= others + leaving;
        (is_fairer || is_behind || is_rotation).then_some(lag)
    }

    fn meter(&mut self, meter_key: (Owner, Option<Environment>)) -> &mut Meter {
        self.meters.entry(meter_key).or_default().advance(self.now)
    }

    fn change(&mut self, key: UsageKey, change: impl FnOnce(&mut Meter)) {
        let meter_key = (key.owner, Some(key.environment));
        let meter = self.meter(meter_key);
        change(meter);
        if meter.jobs == 0 && meter.rate == 0 {
            self.meters.remove(&meter_key);
        }
    }
}

#[cfg(test)]
impl Usage {
    /// Whether nothing is charged, and no environment is remembered.
    pub(crate) fn is_empty(&self) -> bool {
        let mut meters = self.meters.iter();
        meters.all(|((_, environment), meter)| environment.is_none() && meter.rate == 0)
    }
}
