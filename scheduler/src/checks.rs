//! Results that count only once others have confirmed them.
//!
//! Lives here: who has answered which shard, and what follows from an answer more. Not here: who is asked next
//! (`supply`), what a result does that counts (`job`), and how many wrong ones that may leave (`estimate`).
//!
//! *Quorum*: a shard counts once enough devices have given the same answer. *Adaptive*: so are the shards of devices
//! that have not proved themselves; the answers of the others wait until one that comes after them is drawn by lot and
//! confirmed. Who is refuted loses all that waits. So nothing that counts is ever taken back, whatever the reducer.
//!
//! Nothing of this is stored but what goes to other servers (`referral`). Workers keep what they were not answered for, and bring it back after a restart.

mod line;
mod referral;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use sha2::{Digest, Sha256};
use shared::api::{Checked, Language};
use shared::ids::{AttemptId, SessionId, WorkerId};
use shared::job::{CheckRule, KnownResult, Redundancy};
use shared::wire::{ResultStatus, ShardResult};

use crate::candidates::PLENTY;
use crate::estimate::Tally;
use crate::event::{Profile, Voter};
use crate::supply::Holder;
use crate::trust::{Proof, Skill, Trust};

use line::{Line, Waited, Waiting};

pub(crate) use line::Spared;

/// Results that a worker keeps for unanswered questions, and bytes of each at most. It can keep far more, and is to go on.
const MAX_KEPT: u32 = 256;
const MAX_KEPT_BYTES: u64 = 16 * 1024;
/// Answers of a device that wait without any after them that is being checked, beyond which the next one is.
const MAX_UNCOVERED: usize = 1_000;
/// Bytes of all answers of a job that wait, beyond which every one is checked.
const MAX_JOB_BYTES: u64 = 64 << 20;
/// So many more devices must have given an answer than another one before anybody is refuted for the latter, where others
/// can be asked. Of a hundred devices with ten liars, those win one in 700 disputes; with a lead of one, one in forty.
const LEAD: usize = 3;
/// Shards in dispute at a time, beyond which it is the program that is in doubt, and no device.
const MAX_DISPUTED: usize = 64;
/// Characters that are kept of an answer, to show how two differ.
const EXCERPT_CHARS: usize = 80;
/// A job whose first so many shards that were checked had more differing answers than that cannot be repeated: from
/// devices of which one in five errs, nobody could make a cluster. One that errs always is not enough for that.
const FIRST_CHECKS: u64 = 20;
const MAX_DIFFERING: u64 = 4;
const MIN_DISAGREEING: usize = 3;
/// Workers that are named for having been refuted.
const MAX_NAMED: usize = 16;

/// Who gives answers.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Giver<'a> {
    pub(crate) session: SessionId,
    pub(crate) worker: &'a WorkerId,
    pub(crate) voter: Voter,
    /// The worker may be kept waiting: it is not about to end.
    pub(crate) may_wait: bool,
}

#[derive(Debug)]
struct Vote {
    worker: WorkerId,
    voter: Voter,
    /// Who keeps the result until it has word.
    keeper: Option<Holder>,
    digest: [u8; 16],
    excerpt: String,
    /// What waits of its device and came before it counts with it.
    place: u64,
    run_us: u64,
    /// Its device was trusted, and could not know that it would be checked.
    is_sample: bool,
    /// It was given at another server, which alone knows what speaks for its device.
    is_foreign: bool,
}

/// Whose answer was refuted, and what had spoken for it.
#[derive(Debug)]
struct Refuted {
    skill: Skill,
    worker: WorkerId,
    lost: Proof,
    is_foreign: bool,
}

/// What becomes of an answer.
#[derive(Debug)]
pub(crate) enum Ruling {
    /// Others are to be asked as well.
    Ask { is_kept: bool },
    /// Its device has answered the shard before.
    Repeated,
    /// It counts, and so does what waited for it.
    Counts(ShardResult, Box<Confirmed>),
    /// There are too many different ones: what the shard has failed with.
    Hung(ShardResult, Box<Confirmed>),
}

/// What follows from an answer that was confirmed, beside that it counts.
#[derive(Debug, Default)]
pub(crate) struct Confirmed {
    /// They count, too.
    pub(crate) accepted: Vec<Waited>,
    /// They do not, and their shards are to be run again.
    pub(crate) dropped: Vec<Waited>,
    /// Workers that were refuted.
    pub(crate) refuted: Vec<WorkerId>,
    /// Their answers to other shards, which speak for nothing any more.
    pub(crate) retracted: Vec<(u64, Voter)>,
    /// Workers that were called so, and should not have been.
    pub(crate) cleared: Vec<WorkerId>,
    /// Other answers to the same shard, of which the workers wait for word.
    pub(crate) heard: Vec<Holder>,
    /// The same of answers that were retracted.
    pub(crate) unheard: Vec<Holder>,
}

/// The checks of a job.
#[derive(Debug)]
pub(crate) struct Checks {
    wanted: Redundancy,
    /// Results of shards that need no second device.
    known: BTreeMap<u64, KnownResult>,
    language: Language,
    /// What a shard of the job usually takes, in microseconds; `None` while nobody knows.
    shard_us: Option<u64>,
    ballots: BTreeMap<u64, Vec<Vote>>,
    /// Those of them in which devices differ that calculate alike.
    disputed: BTreeSet<u64>,
    lines: BTreeMap<(Profile, SessionId), Line>,
    places: u64,
    bytes: u64,
    kept: BTreeMap<SessionId, u32>,
    refuted: Vec<Refuted>,
    /// Of these so many were looked at for strikes.
    judged: usize,
    struck: BTreeSet<Profile>,
    /// Whose answers were not what others agreed on.
    disagreeing: BTreeSet<Profile>,
    tally: Tally,
    shown: Checked,
}

impl Checks {
    /// `None` where nothing is to be checked.
    pub(crate) fn new(
        wanted: Redundancy,
        known: &[KnownResult],
        language: Language,
    ) -> Option<Box<Self>> {
        (wanted.rule != CheckRule::None).then(|| {
            Box::new(Self {
                wanted,
                known: known.iter().map(|it| (it.shard, *it)).collect(),
                language,
                shard_us: None,
                ballots: BTreeMap::new(),
                disputed: BTreeSet::new(),
                lines: BTreeMap::new(),
                places: 0,
                bytes: 0,
                kept: BTreeMap::new(),
                refuted: Vec::new(),
                judged: 0,
                struck: BTreeSet::new(),
                disagreeing: BTreeSet::new(),
                tally: Tally::default(),
                shown: Checked::default(),
            })
        })
    }

    /// What clients may know.
    pub(crate) fn view(&self) -> Checked {
        let waiting: usize = self.lines.values().map(|line| line.answers.len()).sum();
        Checked {
            waiting: (waiting + self.ballots.len()) as u64,
            refuted_workers: {
                let named = self.refuted.iter().map(|it| it.worker.clone());
                named
                    .collect::<BTreeSet<_>>()
                    .into_iter()
                    .take(MAX_NAMED)
                    .collect()
            },
            wrong: (!self.shown.is_unrepeatable).then(|| self.tally.estimate(self.needed())),
            ..self.shown.clone()
        }
    }

    /// Whether devices that calculate alike differ on a shard that is not decided.
    pub(crate) fn has_dispute(&self) -> bool {
        !self.disputed.is_empty()
    }

    /// Equal answers that a shard needs.
    pub(crate) fn needed(&self) -> usize {
        match self.wanted.rule {
            CheckRule::Quorum(equal) => usize::from(equal),
            CheckRule::Adaptive(_) | CheckRule::None => 2,
        }
    }

    const fn skill(&self, voter: Voter) -> Skill {
        Skill {
            profile: voter.profile,
            class: voter.class,
            language: self.language,
        }
    }

    /// What a shard usually takes.
    pub(crate) const fn note_pace(&mut self, shard_us: Option<u64>) {
        self.shard_us = shard_us;
    }

    /// For answers of a session that wait for a later one of its device to be confirmed; `None` where the next one is checked
    /// in any case. [`Checks::hear`] takes in whatever does not find room there.
    pub(crate) fn spare(&mut self, from: Giver<'_>, trust: &mut Trust) -> Option<Spared<'_>> {
        let (CheckRule::Adaptive(share), Some(shard_us), false) =
            (self.wanted.rule, self.shard_us, self.shown.is_unrepeatable)
        else {
            return None;
        };
        let skill = self.skill(from.voter);
        let spared = trust.spared(skill, shard_us, share)?;
        let line = self.lines.entry((from.voter.profile, from.session));
        let line = line.or_insert_with(|| Line::new(from.worker.clone(), from.voter));
        line.voter = from.voter;
        let most = MAX_UNCOVERED.saturating_sub(line.uncovered());
        Some(Spared {
            line,
            known: &self.known,
            places: &mut self.places,
            bytes: &mut self.bytes,
            kept: self.kept.entry(from.session).or_default(),
            may_wait: from.may_wait,
            left: spared.min(most as u64),
        })
    }

    /// Takes in an answer of a script that returned, and that others are to confirm. `is_plain`: nobody else was given the
    /// shard. `has_others` tells whether there are many who could be asked beside those who were.
    pub(crate) fn hear(
        &mut self,
        shard: u64,
        (is_plain, has_others): (bool, impl FnOnce(&[Voter]) -> bool),
        (from, attempt): (Giver<'_>, AttemptId),
        result: ShardResult,
        trust: &mut Trust,
    ) -> Ruling {
        if self.shown.is_unrepeatable {
            let follows = Confirmed {
                heard: self.forget(shard),
                ..Confirmed::default()
            };
            return Ruling::Counts(result, Box::new(follows));
        }
        self.places += 1;
        let is_sample = match (self.wanted.rule, self.shard_us) {
            (CheckRule::Adaptive(_), Some(shard_us)) if is_plain => {
                trust.trusts(self.skill(from.voter), shard_us)
            }
            _ => false,
        };
        let known = self.known.get(&shard);
        let is_right = known.map(|it| it.is_told_by(result.value.as_deref(), self.wanted));
        let digest = self.digest(&result);
        let needed = self.needed();
        let mut ballot = self.ballots.remove(&shard).unwrap_or_default();
        let profile = from.voter.profile;
        if ballot.iter().any(|it| it.voter.profile == profile) {
            self.ballots.insert(shard, ballot);
            return Ruling::Repeated;
        }
        self.disputed.remove(&shard);
        let mut voters: Vec<Voter> = ballot.iter().map(|it| it.voter).collect();
        voters.push(from.voter);
        let equal = ballot.iter().filter(|it| it.digest == digest).count() + 1;
        let is_disputed = equal < voters.len() || is_right == Some(false);
        let wanted = match is_right {
            Some(true) => 1,
            Some(false) | None if equal < needed => needed,
            Some(false) | None if is_disputed => {
                (needed + 1).max(blamed(&ballot, digest, from.voter.class) + LEAD)
            }
            Some(false) | None => needed + usize::from(self.has_doubtful(&voters)),
        };
        let enough = if wanted <= needed || has_others(&voters) {
            wanted
        } else {
            needed
        };
        let is_clear = equal >= enough;
        let mut vote = Vote {
            worker: from.worker.clone(),
            voter: from.voter,
            keeper: None,
            digest,
            excerpt: excerpt(&result),
            place: self.places,
            run_us: result.duration_us,
            is_sample,
            is_foreign: false,
        };
        let is_odd = equal == 1 && is_contradictory(&ballot) && self.agree_on_nothing();
        if is_clear || is_exhausted(&ballot, &vote, needed) || is_odd {
            ballot.push(vote);
            let agreed = (is_clear || equal >= needed).then_some(digest);
            return self.decide(ballot, (agreed, is_clear), result, trust);
        }
        let session = from.session;
        let kept = self.kept.entry(session).or_default();
        let line = self.lines.get(&(profile, session));
        let is_kept = from.may_wait
            && line.is_none_or(Line::is_worth_keeping)
            && may_keep(kept, result.row_bytes());
        vote.keeper = is_kept.then_some(Holder { session, attempt });
        let place = vote.place;
        ballot.push(vote);
        if let Some(difference) = difference(&ballot) {
            self.disputed.insert(shard);
            self.shown.difference.get_or_insert(difference);
        }
        self.ballots.insert(shard, ballot);
        self.cover(profile, place);
        Ruling::Ask { is_kept }
    }

    /// Whether one of them has an answer in dispute: until that is decided, it may be a liar with friends.
    fn has_doubtful(&self, voters: &[Voter]) -> bool {
        let is_one = |vote: &Vote| voters.iter().any(|it| it.profile == vote.voter.profile);
        let disputed = self.disputed.iter();
        let mut ballots = disputed.filter_map(|shard| self.ballots.get(shard));
        self.disputed.len() <= MAX_DISPUTED && ballots.any(|ballot| ballot.iter().any(is_one))
    }

    /// Whether no shard has an answer that two devices gave, after so many others that the program is to blame: few devices
    /// would wait for more of them for ever.
    fn agree_on_nothing(&self) -> bool {
        let contradictory = self.ballots.values().filter(|it| is_contradictory(it));
        let is_adaptive = matches!(self.wanted.rule, CheckRule::Adaptive(_));
        is_adaptive && self.shown.checked == 0 && contradictory.count() as u64 >= MAX_DIFFERING
    }

    /// What waits of a device and came before `place` counts with an answer that is being checked; with 0, with none.
    fn cover(&mut self, profile: Profile, place: u64) {
        for (_, line) in self.lines.range_mut(sessions_of(profile)) {
            line.covered_to = place;
        }
    }

    fn digest(&self, result: &ShardResult) -> [u8; 16] {
        let value = result.value.as_deref();
        let hash = match value {
            None => Sha256::digest([0]),
            Some(value) if self.wanted.digits == 0 => Sha256::digest(value),
            Some(value) => Sha256::digest(self.wanted.comparable(value)),
        };
        let (digest, _) = hash.split_first_chunk().expect("a SHA-256 has more bytes");
        *digest
    }

    /// What follows from all answers to a shard, of which `result` came last: those `agreed` on count, if any do. Where that
    /// `is_clear`, the others are refuted.
    fn decide(
        &mut self,
        mut ballot: Vec<Vote>,
        (agreed, is_clear): (Option<[u8; 16]>, bool),
        result: ShardResult,
        trust: &mut Trust,
    ) -> Ruling {
        let mut follows = Confirmed::default();
        let is_right = |vote: &Vote| Some(vote.digest) == agreed;
        let right = || ballot.iter().filter(|vote| is_right(vote));
        let is_like_right = |class| right().any(|it| it.voter.class == class);
        let run_us = right().map(|it| it.run_us).min();
        let shard_us = self.shard_us.or(run_us).unwrap_or_default();
        self.shown.checked += 1;
        let difference = difference(&ballot);
        if let Some(difference) = &difference {
            self.shown.differing += 1;
            self.shown
                .difference
                .get_or_insert_with(|| difference.clone());
            let outvoted = ballot.iter().filter(|vote| !is_right(vote));
            let outvoted = outvoted.map(|vote| vote.voter.profile);
            self.disagreeing.extend(outvoted);
        }
        let networks = || ballot.iter().map(|it| it.voter.network);
        let has_neighbour = |(place, own)| networks().take(place).any(|it| it == own);
        self.shown.in_one_network += u64::from(networks().enumerate().any(has_neighbour));
        for vote in &ballot {
            let Voter { profile, class, .. } = vote.voter;
            let skill = self.skill(vote.voter);
            if is_right(vote) {
                if !vote.is_foreign {
                    trust.confirm(skill, shard_us);
                }
                self.tally.confirmed(profile, vote.is_sample);
                self.accept(profile, vote.place, &mut follows.accepted);
            } else if is_clear && is_like_right(class) {
                let worker = vote.worker.clone();
                self.tally.refuted(profile, vote.is_sample);
                self.shown.refuted += 1;
                follows.refuted.push(worker.clone());
                self.refuted.push(Refuted {
                    skill,
                    worker,
                    lost: trust.refute(skill),
                    is_foreign: vote.is_foreign,
                });
                self.retract(profile, &mut follows);
                let dropped = follows.dropped.len();
                self.accept(profile, u64::MAX, &mut follows.dropped);
                let lines = follows.dropped.iter().skip(dropped);
                self.shown.undone += lines.map(|it| it.count as u64).sum::<u64>();
            } else {
                self.cover(profile, 0);
            }
        }
        let accepted = follows.accepted.iter().map(|it| it.count);
        self.tally.accepted(accepted.sum());
        let answers = ballot.len();
        // The last one is answered by who has asked.
        ballot.pop();
        let heard = ballot.iter().filter_map(|vote| self.release(vote));
        follows.heard = heard.collect();
        let is_odd = self.shown.checked <= FIRST_CHECKS
            && self.shown.differing > MAX_DIFFERING
            && self.disagreeing.len() >= MIN_DISAGREEING;
        match (agreed, self.wanted.rule) {
            (None, CheckRule::Quorum(_) | CheckRule::None) => {
                let such = difference.map_or_else(String::new, |it| format!(", such as {it}"));
                let why = format!("no quorum after {answers} results{such}");
                let failed = ShardResult::failed(ResultStatus::Threw, result.duration_us, why);
                return Ruling::Hung(failed, Box::new(follows));
            }
            (None, CheckRule::Adaptive(_)) => self.stop(&mut follows, trust),
            (Some(_), CheckRule::Adaptive(_)) if is_odd => self.stop(&mut follows, trust),
            (Some(_), _) => {}
        }
        Ruling::Counts(result, Box::new(follows))
    }

    /// Gives strikes to those who were refuted, one a job, as soon as it is clear that the program is not to blame.
    /// Gives them with how many they have.
    pub(crate) fn strike(&mut self, is_over: bool, trust: &mut Trust) -> Vec<(WorkerId, u32)> {
        let is_clear = is_over || self.shown.checked > FIRST_CHECKS;
        if self.judged == self.refuted.len() || !is_clear {
            return Vec::new();
        }
        let judged = std::mem::replace(&mut self.judged, self.refuted.len());
        if self.shown.differing * FIRST_CHECKS > self.shown.checked * MAX_DIFFERING
            && self.disagreeing.len() >= MIN_DISAGREEING
        {
            return Vec::new();
        }
        let refuted = self.refuted.iter().skip(judged);
        let struck = refuted.filter(|it| !it.is_foreign && self.struck.insert(it.skill.profile));
        let strikes = struck.map(|it| {
            let strikes = trust.strike(it.skill.profile, &it.worker);
            (it.worker.clone(), strikes)
        });
        strikes.collect()
    }

    /// Takes a device's answers out of all that is not decided.
    fn retract(&mut self, profile: Profile, follows: &mut Confirmed) {
        let mut retracted = Vec::new();
        for (shard, ballot) in &mut self.ballots {
            let own = ballot.extract_if(.., |vote| vote.voter.profile == profile);
            retracted.extend(own.map(|vote| (*shard, vote)));
        }
        self.ballots.retain(|_, ballot| !ballot.is_empty());
        for (shard, vote) in retracted {
            follows.retracted.push((shard, vote.voter));
            follows.unheard.extend(self.release(&vote));
        }
    }

    /// Ends the checks of a job that gives other results each time. It was nobody's fault.
    fn stop(&mut self, follows: &mut Confirmed, trust: &mut Trust) {
        self.shown.is_unrepeatable = true;
        self.shown.refuted = 0;
        self.judged = 0;
        for Refuted {
            skill,
            worker,
            lost,
            ..
        } in std::mem::take(&mut self.refuted)
        {
            trust.restore(skill, lost);
            follows.cleared.push(worker);
        }
        for profile in std::mem::take(&mut self.struck) {
            trust.take_back_strike(profile);
        }
        follows.refuted.clear();
        // Their results are not here: the next answer to each counts, whoever gives it.
        self.disputed.clear();
        for (shard, ballot) in std::mem::take(&mut self.ballots) {
            for vote in ballot {
                follows.retracted.push((shard, vote.voter));
                follows.unheard.extend(self.release(&vote));
            }
        }
        let profiles: BTreeSet<Profile> = self.lines.keys().map(|(profile, _)| *profile).collect();
        for profile in profiles {
            self.accept(profile, u64::MAX, &mut follows.accepted);
        }
    }

    /// What waits of a device and came before `place` waits no longer.
    fn accept(&mut self, profile: Profile, place: u64, taken: &mut Vec<Waited>) {
        for (key, line) in self.lines.range_mut(sessions_of(profile)) {
            let count = line.rule(place);
            if count > 0 {
                taken.push(Waited { line: *key, count });
            }
        }
    }

    /// Hands over answers that wait no longer, each with who gave it. All have to be, in the order of [`Confirmed`].
    pub(crate) fn take(
        &mut self,
        waited: &Waited,
        mut each: impl FnMut(&WorkerId, SessionId, Waiting),
    ) {
        let Some(line) = self.lines.get_mut(&waited.line) else {
            return;
        };
        let (session, bytes, mut kept) = (waited.line.1, line.bytes, 0);
        line.take(waited.count, |worker, answer| {
            kept += u32::from(answer.is_kept);
            each(worker, session, answer);
        });
        self.bytes -= bytes - line.bytes;
        self.forget_kept(session, kept);
    }

    /// Nothing new is left to hand out: of each device the last answer that waits is checked, with all before it. Gives
    /// the shards, and who has answered them.
    pub(crate) fn close(&mut self) -> Vec<(u64, Voter)> {
        self.ask_after_all(|line| line.uncovered().min(1))
    }

    /// The same of all answers that wait of devices which are alone here: no check would come back to count for them.
    pub(crate) fn close_for(&mut self, is_alone: impl Fn(Voter) -> bool) -> Vec<(u64, Voter)> {
        self.ask_after_all(|line| {
            if is_alone(line.voter) {
                line.answers.len()
            } else {
                0
            }
        })
    }

    /// Has the newest answers of each line checked, so many as `count` says.
    fn ask_after_all(&mut self, count: impl Fn(&Line) -> usize) -> Vec<(u64, Voter)> {
        let mut taken = Vec::new();
        for ((_, session), line) in &mut self.lines {
            for _ in 0..count(line) {
                let Some(last) = line.pop() else { break };
                self.bytes -= last.result.row_bytes();
                line.covered_to = last.place;
                taken.push((last, *session, line.worker.clone(), line.voter));
            }
        }
        let asked = taken.into_iter().map(|(last, session, worker, voter)| {
            let attempt = last.attempt;
            let vote = Vote {
                worker,
                voter,
                keeper: last.is_kept.then_some(Holder { session, attempt }),
                digest: self.digest(&last.result),
                excerpt: excerpt(&last.result),
                place: last.place,
                run_us: last.result.duration_us,
                is_sample: true,
                is_foreign: false,
            };
            self.ballots.entry(last.shard).or_default().push(vote);
            (last.shard, voter)
        });
        let asked = asked.collect();
        self.lines.retain(|_, line| !line.answers.is_empty());
        asked
    }

    /// A vote is over; who has to be told, if anybody waits for it.
    fn release(&mut self, vote: &Vote) -> Option<Holder> {
        vote.keeper.inspect(|it| self.forget_kept(it.session, 1))
    }

    /// So many answers of which a worker waited for word are over.
    fn forget_kept(&mut self, session: SessionId, answers: u32) {
        if let Some(count) = self.kept.get_mut(&session).filter(|_| answers > 0) {
            *count -= answers;
            if *count == 0 {
                self.kept.remove(&session);
            }
        }
    }

    /// The shard has failed for good, whatever was answered. Gives who waits for word.
    pub(crate) fn forget(&mut self, shard: u64) -> Vec<Holder> {
        let ballot = self.ballots.remove(&shard).unwrap_or_default();
        self.disputed.remove(&shard);
        for vote in &ballot {
            self.cover(vote.voter.profile, 0);
        }
        let heard = ballot.iter().filter_map(|vote| self.release(vote));
        heard.collect()
    }

    /// Nobody waits for word any more: the worker of `session`, or all where it is `None`. Gives what has to be answered.
    pub(crate) fn let_go(&mut self, session: Option<SessionId>) -> Vec<Holder> {
        let is_meant = |it: SessionId| session.is_none_or(|session| it == session);
        let mut holders = Vec::new();
        for vote in self.ballots.values_mut().flatten() {
            holders.extend(vote.keeper.take_if(|it| is_meant(it.session)));
        }
        for ((_, session), line) in &mut self.lines {
            let session = *session;
            for answer in line.answers.iter_mut().filter(|_| is_meant(session)) {
                if std::mem::take(&mut answer.is_kept) {
                    let attempt = answer.attempt;
                    holders.push(Holder { session, attempt });
                }
            }
        }
        match session {
            Some(session) => drop(self.kept.remove(&session)),
            None => self.kept.clear(),
        }
        holders
    }
}

/// The lines of a device.
fn sessions_of(profile: Profile) -> RangeInclusive<(Profile, SessionId)> {
    let [first, last] = [0, u8::MAX].map(|byte| SessionId::from_bytes([byte; 16]));
    (profile, first)..=(profile, last)
}

/// Whether enough devices that calculate alike have answered, and each in its own way.
fn is_contradictory(ballot: &[Vote]) -> bool {
    if ballot.len() < MIN_DISAGREEING - 1 {
        return false;
    }
    let digests: BTreeSet<_> = ballot.iter().map(|vote| vote.digest).collect();
    let classes: BTreeSet<_> = ballot.iter().map(|it| it.voter.class).collect();
    digests.len() == ballot.len() && classes.len() == 1
}

/// Of how many devices the answer would be refuted, if that with this digest was right: those that calculate like one
/// who gave it.
fn blamed(ballot: &[Vote], digest: [u8; 16], class: u64) -> usize {
    let (right, wrong): (Vec<_>, Vec<_>) = ballot.iter().partition(|it| it.digest == digest);
    let classes: BTreeSet<u64> = right.iter().map(|it| it.voter.class).collect();
    let is_alike = |vote: &&&Vote| {
        let own = vote.voter.class;
        own == class || classes.contains(&own)
    };
    wrong.iter().filter(is_alike).count()
}

/// Whether nobody else is asked, with this vote: too many gave answers of their own, or there may be nobody left.
fn is_exhausted(ballot: &[Vote], last: &Vote, needed: usize) -> bool {
    let answers = ballot.len() + 1;
    if answers <= 2 * needed {
        return false;
    }
    let mut equal: BTreeMap<[u8; 16], usize> = BTreeMap::new();
    for vote in ballot.iter().chain([last]) {
        *equal.entry(vote.digest).or_default() += 1;
    }
    answers > needed + PLENTY || equal.values().all(|equal| *equal < needed)
}

/// Two answers of devices that calculate alike, where they differ.
fn difference(ballot: &[Vote]) -> Option<String> {
    if ballot
        .windows(2)
        .all(|pair| pair[0].digest == pair[1].digest)
    {
        return None;
    }
    let mut classes: BTreeMap<u64, &Vote> = BTreeMap::new();
    ballot.iter().find_map(|vote| {
        let first = *classes.entry(vote.voter.class).or_insert(vote);
        (first.digest != vote.digest).then(|| format!("{} and {}", first.excerpt, vote.excerpt))
    })
}

/// Whether a worker that keeps so many results for unanswered questions keeps one more, of so many bytes.
fn may_keep(kept: &mut u32, bytes: u64) -> bool {
    let may = *kept < MAX_KEPT && bytes <= MAX_KEPT_BYTES;
    *kept += u32::from(may);
    may
}

fn excerpt(result: &ShardResult) -> String {
    let value = result.value.as_deref().unwrap_or("undefined");
    match value.char_indices().nth(EXCERPT_CHARS) {
        Some((end, _)) => format!("{}…", &value[..end]),
        None => value.to_owned(),
    }
}
