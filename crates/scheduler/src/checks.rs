//! Cross-checking: results that count only once other devices confirm them.
//!
//! This module records votes and decides what each new one implies. `pending_shards` picks the next voter,
//! `job` folds accepted results, and `estimate` bounds the wrong ones.
//!
//! *Quorum*: a shard counts once enough devices return the same result. *Adaptive*: the same holds for
//! untrusted devices, while a trusted device's results wait until a later, randomly sampled one is confirmed.
//! An outvoted device loses all its waiting results. An accepted result is therefore never retracted,
//! whatever the reducer.
//!
//! *Verifiers*: if the job names a group for its checks, a result from that group counts at once and decides the vote.
//! Other devices then confirm nothing, however many agree, and the checks are never switched off. One result against
//! another does not show whether the device or the program is at fault, so reputation suffers only when the job ends.
//!
//! A device's numeric class is only its own claim. It therefore decides who is blamed, and never which result counts.
//!
//! Only votes referred to other nodes (`referral`) are stored. Workers keep results that have no disposition
//! yet, and resend them after a restart.

mod differences;
mod dissent;
mod excused;
mod referral;
mod samples;
mod unchecked;
mod verdict;
mod vote_set;

use std::collections::{BTreeMap, BTreeSet};

use http_api::Checked;
use sha2::{Digest, Sha256};
use shared::ids::{AttemptId, WorkerId, WorkerSessionId};
use shared::job::{CheckRule, KnownResult, Redundancy};
use shared::language::Language;
use shared::wire::ShardResult;

use crate::checks::unchecked::{UncheckedQueue, Waited};
use crate::config::MAX_REFUSERS;
use crate::estimate::CheckStats;
use crate::event::{DeviceIdentity, Profile};
use crate::group::Group;
use crate::pending_shards::Holder;
use crate::trust::{Trust, TrustEvidence, TrustScope};
use differences::Differences;
use dissent::Dissent;
use excused::Excused;
use vote_set::{Vote, excerpt, is_contradictory, is_exhausted, is_unanimous};

pub(crate) use crate::checks::unchecked::UncheckedResults;

/// Maximum undecided results that a worker is asked to keep, and the maximum size of each. Both are far below
/// its capacity, so that it keeps working.
const MAX_KEPT: u32 = 256;
const MAX_KEPT_BYTES: u64 = 16 * 1024;
/// Total size of a job's unchecked results, beyond which every result is checked.
const MAX_JOB_BYTES: u64 = 64 << 20;
/// The lead in votes needed to outvote a device, if more voters are available. Ten liars among a hundred
/// devices then win one dispute in 700; with a lead of one, one in forty.
const LEAD: usize = 3;
/// Concurrent disputes beyond which the program is suspected instead of any device.
const MAX_DISPUTED: usize = 64;
/// A job is non-deterministic if more than `MAX_DIFFERING` of its first `FIRST_CHECKS` checked shards
/// disagree: no usable cluster has one result in five wrong. A single device that is always wrong does not
/// trigger this.
const FIRST_CHECKS: u64 = 20;
const MAX_DIFFERING: u64 = 4;
/// Maximum outvoted workers that are listed by name.
const MAX_NAMED: usize = 16;

/// The worker that sent a result.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ResultSource<'a> {
    pub(crate) session: WorkerSessionId,
    pub(crate) worker: &'a WorkerId,
    pub(crate) device: DeviceIdentity,
    /// The worker can wait for the disposition: its session is not about to end.
    pub(crate) may_wait: bool,
}

/// An outvoted device.
#[derive(Debug)]
struct Outvoted {
    profile: Profile,
    worker: WorkerId,
    is_foreign: bool,
    /// A device of its own numeric class was among the majority. Otherwise it is [excused](excused).
    is_blamed: bool,
}

/// The decision on a new result.
#[derive(Debug)]
pub(crate) enum Decision {
    /// More votes are needed.
    Ask { is_kept: bool },
    /// The device has already voted on this shard.
    Repeated,
    /// The result is accepted, along with the results that waited for it.
    Counts(ShardResult, Box<Confirmed>),
    /// Too many results disagree, and the shard fails with this result.
    Hung(ShardResult, Box<Confirmed>),
}

/// Side effects of a decided vote.
#[derive(Debug, Default)]
pub(crate) struct Confirmed {
    /// Waiting results that are now accepted.
    pub(crate) accepted: Vec<Waited>,
    /// Waiting results that are dropped; their shards run again.
    pub(crate) dropped: Vec<Waited>,
    /// Workers that were outvoted.
    pub(crate) outvoted_workers: Vec<WorkerId>,
    /// Their votes on other shards, now retracted.
    pub(crate) retracted: Vec<(u64, DeviceIdentity)>,
    /// Workers that were wrongly marked as outvoted.
    pub(crate) cleared: Vec<WorkerId>,
    /// Other votes on this shard whose workers await a disposition.
    pub(crate) to_settle: Vec<Holder>,
    /// Retracted votes whose workers await a disposition.
    pub(crate) to_dismiss: Vec<Holder>,
}

/// The checks of a job.
#[derive(Debug)]
pub(crate) struct Checks {
    wanted: Redundancy,
    verifiers: Option<Group>,
    /// Known-answer results, which need no second device.
    known: BTreeMap<u64, KnownResult>,
    language: Language,
    /// Typical shard run time in microseconds; `None` while unknown.
    shard_us: Option<u64>,
    shard_votes: BTreeMap<u64, Vec<Vote>>,
    /// Undecided shards on which devices disagree.
    disputed: BTreeSet<u64>,
    queues: BTreeMap<(Profile, WorkerSessionId), UncheckedQueue>,
    last_position: u64,
    /// Each device's sampled results by position, and whether each is confirmed. Its waiting results are
    /// accepted up to the first unconfirmed sample.
    samples: BTreeMap<(Profile, u64), bool>,
    /// Devices that were outvoted or are in an open dispute. All their results are checked.
    outvoted: BTreeSet<Profile>,
    /// Outvoted devices that are excluded from the job, and the worker IDs that they have used since.
    expelled: BTreeSet<Profile>,
    aliases: BTreeSet<WorkerId>,
    excused: Excused,
    bytes: u64,
    kept: BTreeMap<WorkerSessionId, u32>,
    outvoted_workers: Vec<Outvoted>,
    /// Number of outvoted entries already examined for strikes.
    judged: usize,
    struck: BTreeSet<Profile>,
    /// The trust that devices had before they first differed. They get it back if the program is at fault.
    lost: BTreeMap<TrustScope, TrustEvidence>,
    /// With verifiers: the devices that they confirmed.
    verified: BTreeSet<Profile>,
    dissent: Dissent,
    differences: Differences,
    stats: CheckStats,
    shown: Checked,
}

impl Checks {
    /// Returns `None` if the job has no check rule.
    pub(crate) fn new(
        wanted: Redundancy,
        known: &[KnownResult],
        language: Language,
        verifiers: Option<Group>,
    ) -> Option<Box<Self>> {
        (wanted.rule != CheckRule::None).then(|| {
            Box::new(Self {
                wanted,
                verifiers,
                known: known.iter().map(|it| (it.shard, *it)).collect(),
                language,
                shard_us: None,
                shard_votes: BTreeMap::new(),
                disputed: BTreeSet::new(),
                queues: BTreeMap::new(),
                last_position: 0,
                samples: BTreeMap::new(),
                outvoted: BTreeSet::new(),
                expelled: BTreeSet::new(),
                aliases: BTreeSet::new(),
                bytes: 0,
                kept: BTreeMap::new(),
                outvoted_workers: Vec::new(),
                judged: 0,
                struck: BTreeSet::new(),
                lost: BTreeMap::new(),
                verified: BTreeSet::new(),
                excused: Excused::default(),
                differences: Differences::default(),
                dissent: Dissent::default(),
                stats: CheckStats::default(),
                shown: Checked::default(),
            })
        })
    }

    /// The client-visible statistics.
    pub(crate) fn view(&self) -> Checked {
        let waiting: usize = self.queues.values().map(|queue| queue.results.len()).sum();
        let browser_difference = self.differences.across_classes();
        Checked {
            difference: self.differences.within_class().or_else(|| {
                let is_needed = self.shown.is_unrepeatable;
                browser_difference.clone().filter(|_| is_needed)
            }),
            browser_difference,
            waiting: (waiting + self.shard_votes.len()) as u64,
            refuted_workers: {
                let blamed = self.outvoted_workers.iter().filter(|it| it.is_blamed);
                blamed
                    .map(|it| it.worker.clone())
                    .collect::<BTreeSet<_>>()
                    .into_iter()
                    .take(MAX_NAMED)
                    .collect()
            },
            wrong: (!self.shown.is_unrepeatable).then(|| {
                self.stats
                    .estimate(self.verifiers.is_none().then(|| self.needed()))
            }),
            ..self.shown.clone()
        }
    }

    /// Whether devices disagree on an undecided shard.
    pub(crate) fn has_dispute(&self) -> bool {
        self.disputes().next().is_some()
    }

    /// Returns the first undecided shards whose votes differ.
    pub(crate) fn disputes(&self) -> impl Iterator<Item = u64> {
        // A retracted vote may have ended a dispute.
        let is_open = |shard: &u64| {
            self.shard_votes
                .get(shard)
                .is_some_and(|it| !is_unanimous(it))
        };
        self.disputed
            .iter()
            .copied()
            .filter(is_open)
            .take(MAX_DISPUTED)
    }

    /// Matching results that a shard needs.
    pub(crate) fn needed(&self) -> usize {
        match self.wanted.rule {
            CheckRule::Quorum(equal) => usize::from(equal),
            CheckRule::Adaptive(_) | CheckRule::None => 2,
        }
    }

    fn is_verifier(&self, device: DeviceIdentity) -> bool {
        self.verifiers.is_some() && self.verifiers == device.group
    }

    /// Whether only a sample of the device's results is checked.
    pub(crate) fn samples_only(&self, device: DeviceIdentity, trust: &Trust) -> bool {
        self.is_trusted(device, trust) && !self.outvoted.contains(&device.profile)
    }

    fn is_trusted(&self, device: DeviceIdentity, trust: &Trust) -> bool {
        match (self.wanted.rule, self.shard_us) {
            (CheckRule::Adaptive(_), Some(shard_us)) => {
                trust.trusts(self.trust_scope(device), shard_us)
            }
            _ => false,
        }
    }

    const fn trust_scope(&self, device: DeviceIdentity) -> TrustScope {
        TrustScope {
            profile: device.profile,
            class: device.class,
            language: self.language,
        }
    }

    /// Sets the typical shard run time, in microseconds.
    pub(crate) const fn note_pace(&mut self, shard_us: Option<u64>) {
        self.shard_us = shard_us;
    }

    /// Records a returned result as a vote. `is_plain` means that no other worker was given the shard.
    /// `has_others` says whether enough further voters are available.
    pub(crate) fn record_vote(
        &mut self,
        shard: u64,
        (is_plain, has_others): (bool, impl Fn(&[DeviceIdentity]) -> bool),
        (from, attempt): (ResultSource<'_>, AttemptId),
        result: ShardResult,
        trust: &mut Trust,
    ) -> Decision {
        let is_verifier = self.is_verifier(from.device);
        if self.shown.is_unrepeatable || (is_verifier && !self.shard_votes.contains_key(&shard)) {
            let follows = Confirmed {
                to_settle: self.forget(shard),
                ..Confirmed::default()
            };
            return Decision::Counts(result, Box::new(follows));
        }
        self.last_position += 1;
        let known = self.known.get(&shard);
        // With verifiers, only their confirmation releases a device's waiting results.
        let is_checked_later = self.verifiers.is_none() || (!is_verifier && known.is_none());
        let is_sample = is_plain && is_checked_later && self.is_trusted(from.device, trust);
        let is_right = known.map(|it| it.matches(result.value.as_deref(), self.wanted));
        let digest = self.digest(&result);
        let needed = self.needed();
        let mut vote_set = self.shard_votes.remove(&shard).unwrap_or_default();
        let profile = from.device.profile;
        if !is_verifier && vote_set.iter().any(|it| it.device.profile == profile) {
            self.shard_votes.insert(shard, vote_set);
            return Decision::Repeated;
        }
        self.disputed.remove(&shard);
        let mut devices: Vec<DeviceIdentity> = vote_set.iter().map(|it| it.device).collect();
        devices.push(from.device);
        let equal = vote_set.iter().filter(|it| it.digest == digest).count() + 1;
        let is_disputed = equal < devices.len() || is_right == Some(false);
        let wanted = match is_right {
            Some(true) => 1,
            Some(false) | None if equal < needed => needed,
            Some(false) | None if is_disputed => (needed + 1).max(devices.len() - equal + LEAD),
            Some(false) | None => needed + usize::from(self.has_doubtful(&devices)),
        };
        let is_clear = match self.verifiers {
            Some(_) => is_verifier || is_right == Some(true),
            None if wanted <= needed || has_others(&devices) => equal >= wanted,
            None => equal >= needed,
        };
        let mut vote = Vote {
            worker: from.worker.clone(),
            device: from.device,
            keeper: None,
            digest,
            excerpt: excerpt(&result),
            position: self.last_position,
            run_us: result.duration_us,
            is_sample,
            is_foreign: false,
        };
        if is_sample {
            self.expect(profile, vote.position);
        }
        let value = result.value.as_deref().unwrap_or_default();
        self.differences
            .note_value(shard, &vote, value, self.wanted);
        let is_odd = || equal == 1 && is_contradictory(&vote_set) && self.agree_on_nothing();
        let is_over =
            || is_exhausted(&vote_set, &vote, needed, || has_others(&devices)) || is_odd();
        if is_clear || (self.verifiers.is_none() && is_over()) {
            vote_set.push(vote);
            self.differences.note_votes(&vote_set);
            self.differences.forget(shard);
            let agreed = (is_clear || equal >= needed).then_some(digest);
            return self.decide(vote_set, (agreed, is_clear), result, trust);
        }
        let session = from.session;
        let kept = self.kept.entry(session).or_default();
        let queue = self.queues.get(&(profile, session));
        let is_kept = from.may_wait
            && queue.is_none_or(UncheckedQueue::is_worth_keeping)
            && may_keep(kept, result.row_bytes());
        vote.keeper = is_kept.then_some(Holder { session, attempt });
        vote_set.push(vote);
        self.keep_undecided(shard, vote_set);
        Decision::Ask { is_kept }
    }

    fn keep_undecided(&mut self, shard: u64, vote_set: Vec<Vote>) {
        if !is_unanimous(&vote_set) {
            self.disputed.insert(shard);
            self.differences.note_votes(&vote_set);
        }
        self.shard_votes.insert(shard, vote_set);
    }

    /// Whether the device is excluded from this job under any worker ID, so that its results are ignored.
    pub(crate) fn rejects_expelled(&mut self, from: ResultSource<'_>) -> bool {
        let is_expelled =
            self.expelled.contains(&from.device.profile) && !self.is_verifier(from.device);
        if is_expelled && self.aliases.len() < MAX_REFUSERS {
            self.aliases.insert(from.worker.clone());
        }
        is_expelled
    }

    /// Whether one of the voters has a result in dispute. Until that is decided, it may be a colluding liar.
    fn has_doubtful(&self, devices: &[DeviceIdentity]) -> bool {
        let is_one = |vote: &Vote| devices.iter().any(|it| it.profile == vote.device.profile);
        let disputed = self.disputed.iter();
        let mut shard_votes = disputed.filter_map(|shard| self.shard_votes.get(shard));
        self.disputed.len() <= MAX_DISPUTED
            && shard_votes.any(|vote_set| vote_set.iter().any(is_one))
    }

    /// Whether no two devices have agreed on any shard, after enough disagreements to blame the program. A
    /// small cluster would otherwise wait forever for more voters.
    fn agree_on_nothing(&self) -> bool {
        let contradictory = self.shard_votes.values().filter(|it| is_contradictory(it));
        let is_adaptive = matches!(self.wanted.rule, CheckRule::Adaptive(_));
        is_adaptive && self.shown.checked == 0 && contradictory.count() as u64 >= MAX_DIFFERING
    }

    fn digest(&self, result: &ShardResult) -> [u8; 16] {
        let value = result.value.as_deref();
        let hash = match value {
            None => Sha256::digest([0]),
            Some(value) if self.wanted.digits == 0 => Sha256::digest(value),
            Some(value) => Sha256::digest(self.wanted.comparable(value)),
        };
        let (digest, _) = hash.split_first_chunk().expect("a SHA-256 has 32 bytes");
        *digest
    }

    /// Closes a vote, and returns the holder that awaits its disposition, if any.
    fn release(&mut self, vote: &Vote) -> Option<Holder> {
        vote.keeper.inspect(|it| self.forget_kept(it.session, 1))
    }

    /// Reduces the count of undecided results that a session keeps.
    fn forget_kept(&mut self, session: WorkerSessionId, results: u32) {
        if let Some(count) = self.kept.get_mut(&session).filter(|_| results > 0) {
            *count -= results;
            if *count == 0 {
                self.kept.remove(&session);
            }
        }
    }

    /// Drops the votes of a permanently failed shard. Returns the holders that await a disposition.
    pub(crate) fn forget(&mut self, shard: u64) -> Vec<Holder> {
        let vote_set = self.shard_votes.remove(&shard).unwrap_or_default();
        self.disputed.remove(&shard);
        self.differences.forget(shard);
        let is_disputed = !is_unanimous(&vote_set);
        for vote in &vote_set {
            self.leave_open(vote, is_disputed);
        }
        let to_settle = vote_set.iter().filter_map(|vote| self.release(vote));
        to_settle.collect()
    }

    /// Stops holding results for `session`, or for all sessions if `None`. Returns the attempts that need a
    /// disposition.
    pub(crate) fn let_go(&mut self, session: Option<WorkerSessionId>) -> Vec<Holder> {
        let is_meant = |it: WorkerSessionId| session.is_none_or(|session| it == session);
        let mut holders = Vec::new();
        for vote in self.shard_votes.values_mut().flatten() {
            holders.extend(vote.keeper.take_if(|it| is_meant(it.session)));
        }
        for ((_, session), queue) in &mut self.queues {
            let session = *session;
            for waiting_result in queue.results.iter_mut().filter(|_| is_meant(session)) {
                holders.extend(
                    waiting_result
                        .let_go()
                        .map(|attempt| Holder { session, attempt }),
                );
            }
        }
        match session {
            Some(session) => drop(self.kept.remove(&session)),
            None => self.kept.clear(),
        }
        holders
    }
}

/// Whether a worker that keeps `kept` undecided results may keep one more of this size. Counts it if so.
fn may_keep(kept: &mut u32, bytes: u64) -> bool {
    let may = *kept < MAX_KEPT && bytes <= MAX_KEPT_BYTES;
    *kept += u32::from(may);
    may
}
