//! Model jobs, whose outcomes are all known in advance.

use range_set_blaze::RangeSetBlaze;
use shared::ids::JobId;
use shared::job::{CheckRule, OnShardError, Policy, Priority, Redundancy};
use shared::language::Language;
use shared::plan::{Plan, Sharding};
use shared::reduce::{Collect, First, Kept, Reducer, ReducerState, Sum, Top};
use shared::wire::{ResultStatus, ShardResult};

use super::rng::{Rng, mix};
use crate::{Environment, Group, JobEnd, JobKind, JobOutline, Owner, SchedulerConfig};

/// Maximum shards of a job in a cluster with a mute device, since each shard may time out on it.
const MUTE_SHARDS: u64 = 40;

/// A run time that no schedule reaches, in milliseconds.
const ENDLESS_MS: u64 = 1 << 40;

pub(super) const ENVIRONMENTS: u64 = 3;

/// What a job does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Nature {
    Add,
    /// One run, which may throw.
    Single,
    /// Sums a field; shards that fail for good are folded as failed.
    Sharded,
    /// Like `Sharded`, but needs the field, so that a shard that fails for good fails the job.
    Strict,
    /// Keeps every result.
    Collect,
    /// Keeps the three results with the most hits.
    Top,
    /// Looks for the first of a few hits.
    Search,
}

#[derive(Debug, Clone)]
pub(super) struct Spec {
    pub(super) job: JobId,
    pub(super) nature: Nature,
    pub(super) shards: u64,
    /// Run time of a shard in milliseconds.
    pub(super) run_ms: u64,
    /// Shards in a thousand that fail wherever they run.
    broken_permille: u64,
    /// Shards in a thousand that fail once.
    flaky_permille: u64,
    /// Shards in a thousand that kill the device that begins them, and how often they do.
    deadly_permille: u64,
    pub(super) kills: u32,
    pub(super) policy: Policy,
    pub(super) redundancy: Redundancy,
    pub(super) group: Option<Group>,
    pub(super) verifiers: Option<Group>,
    /// Time limit of a shard in milliseconds; 0 for none.
    pub(super) timeout_ms: u64,
    pub(super) owner: Owner,
    salt: u64,
}

/// Returns the shard that failed the job by losing too many workers, if that is how it ended.
pub(crate) fn lost_shard(end: &JobEnd) -> Option<u64> {
    let JobEnd::Failed(text) = end else {
        return None;
    };
    let text = text.strip_suffix("worker lost while running it")?;
    if text.is_empty() {
        return Some(0);
    }
    let text = text.strip_prefix("Shard ")?;
    let (shard, _) = text.split_once(" failed after 3/3 attempts: ")?;
    shard.parse().ok()
}

impl Spec {
    pub(super) fn random(rng: &mut Rng) -> Self {
        let nature = rng.pick(&[
            Nature::Add,
            Nature::Single,
            Nature::Sharded,
            Nature::Sharded,
            Nature::Sharded,
            Nature::Strict,
            Nature::Collect,
        ]);
        let shards = match nature {
            Nature::Add | Nature::Single => 1,
            Nature::Sharded | Nature::Strict | Nature::Collect | Nature::Top | Nature::Search => {
                let most = rng.pick(&[1, 5, 40, 200, 200, 3_000]);
                rng.in_range(1, most)
            }
        };
        let run_ms = match shards {
            0..50 => rng.pick(&[0, 0, 5, 200, 2_000, 40_000]),
            50..500 => rng.pick(&[0, 0, 5, 50]),
            _ => 0,
        };
        Self {
            job: JobId::from_random(rng.bytes16()),
            nature,
            shards,
            run_ms,
            broken_permille: rng.pick(&[0, 0, 0, 20, 500]),
            flaky_permille: rng.pick(&[0, 0, 100, 1_000]),
            deadly_permille: rng.pick(&[0, 0, 0, 5, 50]),
            kills: rng.pick(&[1, 2, 4]),
            policy: Policy {
                priority: Priority::new(rng.pick(&[1, 1, 3, 100])).unwrap(),
                on_shard_error: rng.pick(&[
                    OnShardError::Fold,
                    OnShardError::Fold,
                    OnShardError::Skip,
                    OnShardError::Fail,
                ]),
                speculation: rng.percent(80),
                max_failures: None,
            },
            redundancy: Redundancy::default(),
            group: None,
            verifiers: None,
            timeout_ms: if rng.percent(30) { run_ms + 1_000 } else { 0 },
            owner: Owner::default(),
            salt: rng.next(),
        }
    }

    /// Returns a job of an owner of its own, whose shards never end.
    pub(super) fn endless(rng: &mut Rng) -> Self {
        Self {
            nature: Nature::Sharded,
            shards: rng.pick(&[1, 6, 200]),
            run_ms: ENDLESS_MS,
            broken_permille: 0,
            flaky_permille: 0,
            deadly_permille: 0,
            timeout_ms: 0,
            owner: Owner(rng.next()),
            ..Self::random(rng)
        }
    }

    pub(super) const fn is_endless(&self) -> bool {
        self.run_ms == ENDLESS_MS
    }

    /// Turns some sums into sweeps and searches, and gives some jobs a failure limit. It draws no random numbers.
    pub(super) fn varied(mut self) -> Self {
        let draw = mix(!self.salt);
        if self.nature == Nature::Sharded {
            self.nature = [
                Nature::Sharded,
                Nature::Sharded,
                Nature::Top,
                Nature::Search,
                Nature::Search,
            ][(draw % 5) as usize];
        }
        self.policy.max_failures =
            [None, None, None, None, None, Some(1), Some(9)][(draw % 7) as usize];
        self
    }

    /// Whether the shard returns a value other than `null`.
    fn has_value(&self, shard: u64) -> bool {
        self.nature != Nature::Search || self.hits(shard).is_multiple_of(self.shards.div_ceil(3))
    }

    /// Returns the shards that a naive program would select among `completed`.
    fn naive_selection(&self, completed: impl Iterator<Item = u64>) -> Vec<u64> {
        let mut shards =
            Vec::from_iter(completed.filter(|it| !self.is_broken(*it) && self.has_value(*it)));
        if self.nature == Nature::Top {
            shards.sort_by_key(|it| std::cmp::Reverse(self.hits(*it)));
        }
        shards.truncate(if self.nature == Nature::Top { 3 } else { 1 });
        shards
    }

    pub(super) fn selects(&self) -> bool {
        matches!(self.nature, Nature::Top | Nature::Search)
    }

    pub(super) fn assert_selection(
        &self,
        state: &ReducerState,
        completed: impl Iterator<Item = u64>,
    ) {
        let selected = Vec::from_iter(state.selected().iter().map(Kept::shard));
        assert_eq!(
            selected,
            self.naive_selection(completed),
            "I3: the selection is naive"
        );
    }

    /// Returns the number of shards, from the first on, that the job's answer depends on.
    pub(super) fn needed(&self) -> u64 {
        let hit =
            (self.nature == Nature::Search).then(|| self.naive_selection(0..self.shards).pop());
        hit.flatten().map_or(self.shards, |hit| hit + 1)
    }

    /// Limits the job's size and shard time, so that it ends soon despite a mute device.
    pub(super) fn limited(mut self) -> Self {
        self.shards = self.shards.min(MUTE_SHARDS);
        self.timeout_ms = self.run_ms + 1_000;
        self
    }

    /// Adds a random check rule, except to `add` jobs.
    pub(super) fn checked(mut self, rng: &mut Rng) -> Self {
        if self.nature != Nature::Add {
            let rule = rng.pick(&[
                CheckRule::Quorum(2),
                CheckRule::Quorum(3),
                CheckRule::Adaptive(100),
                CheckRule::Adaptive(5_000),
            ]);
            self.redundancy = Redundancy { rule, digits: 0 };
        }
        self
    }

    /// Has a group check the job. An `add` job cannot be checked, so it runs in that group.
    pub(super) fn verified_on(self, group: Group, rng: &mut Rng) -> Self {
        let is_checked = self.nature != Nature::Add;
        Self {
            verifiers: is_checked.then_some(group),
            group: (!is_checked).then_some(group),
            ..self.checked(rng)
        }
    }

    /// Whether the job can finish with devices of this group alone.
    pub(super) fn relies_on(&self, group: Option<Group>) -> bool {
        self.group
            .or(self.verifiers)
            .is_none_or(|needed| group == Some(needed))
    }

    /// Asserts I9 for a device that is given the job, or access to its data.
    pub(super) fn assert_may_reach(&self, group: Option<Group>) {
        assert!(
            self.group.is_none() || self.group == group,
            "I9: {self:?} reached a device of {group:?}"
        );
    }

    /// Returns the number of willing devices that the job needs if one of them lies.
    pub(super) fn devices(&self) -> usize {
        match self.redundancy.rule {
            _ if self.verifiers.is_some() => 1,
            CheckRule::None => 1,
            CheckRule::Adaptive(_) => 3,
            CheckRule::Quorum(equal) => usize::from(equal) + 1,
        }
    }

    pub(super) const fn kind(&self) -> JobKind {
        match self.nature {
            Nature::Add => JobKind::Add,
            Nature::Single
            | Nature::Sharded
            | Nature::Strict
            | Nature::Collect
            | Nature::Top
            | Nature::Search => JobKind::RunJs,
        }
    }

    pub(super) fn plan(&self) -> Plan {
        match self.nature {
            Nature::Add | Nature::Single => Plan::Single,
            Nature::Sharded | Nature::Strict | Nature::Collect | Nature::Top | Nature::Search => {
                Plan::Sharded(Sharding::new(self.shards, 1).unwrap())
            }
        }
    }

    pub(super) fn reducer(&self) -> Option<Reducer> {
        match self.nature {
            Nature::Add | Nature::Single => None,
            Nature::Sharded => Some(Reducer::Sum(Sum::of(["*"]))),
            Nature::Strict => Some(Reducer::Sum(Sum::of(["hits"]))),
            Nature::Top => Some(Reducer::Top(Top {
                field: "hits".into(),
                count: 3,
            })),
            Nature::Search => Some(Reducer::First(First)),
            Nature::Collect => Some(Reducer::Collect(Collect {
                max_bytes: u64::MAX,
            })),
        }
    }

    /// Whether the shard fails on every attempt.
    pub(super) fn is_broken(&self, shard: u64) -> bool {
        mix(self.salt ^ shard) % 1_000 < self.broken_permille
    }

    /// Whether the shard fails on its first attempt only.
    pub(super) fn is_flaky(&self, shard: u64) -> bool {
        !self.is_broken(shard) && mix(self.salt ^ !shard) % 1_000 < self.flaky_permille
    }

    /// Whether the shard kills the device that starts it.
    pub(super) fn is_deadly(&self, shard: u64) -> bool {
        self.nature != Nature::Add
            && mix(self.salt.rotate_left(7) ^ shard) % 1_000 < self.deadly_permille
    }

    /// Returns the maximum number of devices that the job kills.
    pub(super) fn deaths(&self) -> u64 {
        let deadly = (0..self.shards).filter(|shard| self.is_deadly(*shard));
        deadly.count() as u64 * u64::from(self.kills)
    }

    /// Returns the shard's contribution to the sum.
    pub(super) fn hits(&self, shard: u64) -> u64 {
        mix(self.salt.wrapping_add(shard)) % 1_000_000
    }

    pub(super) fn result(&self, shard: u64, fails: bool) -> ShardResult {
        ShardResult {
            status: if fails {
                ResultStatus::Threw
            } else {
                ResultStatus::Returned
            },
            duration_us: self.run_ms * 1_000 + 3,
            value: (!fails).then(|| match self.has_value(shard) {
                true => format!("{{\"hits\":{}}}", self.hits(shard)),
                false => "null".into(),
            }),
            details: None,
        }
    }

    /// Whether `end` is a valid outcome if the job was not cancelled.
    pub(super) fn may_end(&self, end: &JobEnd) -> bool {
        if lost_shard(end).is_some() {
            return self.nature != Nature::Add;
        }
        if let JobEnd::Failed(text) = end
            && let Some(text) = text.strip_prefix("Shard ")
            && let Some((shard, "no message")) = text.split_once(" failed after 3/3 attempts: ")
        {
            let is_strict = self.policy.on_shard_error == OnShardError::Fail;
            return is_strict && self.is_broken(shard.parse().unwrap());
        }
        let folds = self.policy.on_shard_error == OnShardError::Fold;
        let is_broken = (0..self.needed()).any(|shard| self.is_broken(shard));
        match (self.nature, end) {
            (_, JobEnd::FailureLimit(_)) => {
                let broken = (0..self.shards).filter(|it| self.is_broken(*it)).count();
                self.policy
                    .max_failures
                    .is_some_and(|limit| broken as u64 >= limit)
            }
            (Nature::Add | Nature::Single, JobEnd::Single(result)) => {
                let may_fail = self.is_broken(0) || self.is_flaky(0);
                let may_return = !self.is_broken(0);
                (may_fail && *result == self.result(0, true))
                    || (may_return && *result == self.result(0, false))
            }
            (Nature::Strict, JobEnd::Failed(text)) => {
                let text = text
                    .strip_prefix("reducer_error:sum reducer field 'hits' must be numeric. Shard ");
                let shard = text.and_then(|text| text.split(' ').next()?.parse().ok());
                folds && shard.is_some_and(|shard| self.is_broken(shard))
            }
            (Nature::Strict, JobEnd::Reduced) if folds => !is_broken,
            (
                Nature::Strict | Nature::Sharded | Nature::Collect | Nature::Top | Nature::Search,
                JobEnd::Reduced,
            ) => self.policy.on_shard_error != OnShardError::Fail || !is_broken,
            (
                Nature::Add
                | Nature::Single
                | Nature::Sharded
                | Nature::Strict
                | Nature::Collect
                | Nature::Top
                | Nature::Search,
                JobEnd::Single(_)
                | JobEnd::Reduced
                | JobEnd::Failed(_)
                | JobEnd::Cancelled
                | JobEnd::Abandoned,
            ) => false,
        }
    }

    /// Returns one of a few environments, so that jobs share them.
    pub(super) fn environment(&self) -> Environment {
        Environment((self.salt % ENVIRONMENTS).into())
    }

    /// The job as just submitted.
    pub(super) fn outline(&self, config: &SchedulerConfig) -> JobOutline {
        JobOutline {
            job: self.job,
            kind: self.kind(),
            language: Language::Javascript,
            plan: self.plan(),
            reducer: self.reducer(),
            policy: self.policy,
            redundancy: self.redundancy,
            known: Vec::new(),
            owner: self.owner,
            timeout_ms: self.timeout_ms,
            max_held: u32::MAX,
            environment: self.environment(),
            files: (self.salt & 8 == 0).then(|| self.environment()),
            start_ms: [0, 0, 200, 5_000][(self.salt >> 4) as usize % 4],
            memory_mb: [0, 600][(self.salt >> 6) as usize % 2],
            features: Default::default(),
            group: self.group,
            verifiers: self.verifiers,
            seq: 0,
            completed: RangeSetBlaze::new(),
            failed_shards: 0,
            reducer_state: ReducerState::default(),
            high_water: config.first_high_water(self.shards),
            is_paused: false,
            reclaim: false,
            share: None,
        }
    }
}
