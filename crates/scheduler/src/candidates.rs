//! Workers eligible for a job, and whether a shard should go to a different worker.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use shared::ids::WorkerId;
use shared::limits::MAX_SHARD_ATTEMPTS;

use crate::browsers::{BrowserKind, Prospect, generation, might_succeed};
use crate::config::MAX_REFUSERS;
use crate::event::{BlockedReason, DeviceIdentity, Network, Profile};
use crate::group::Group;
use crate::refusal::Refusal;
use crate::resources::Resources;

/// Number of devices among which one will respond, whatever happens to the others.
pub(crate) const PLENTY: usize = 5;

/// The limits that a worker has reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Limits {
    pub(crate) resources: Resources,
    pub(crate) data_left: Option<u64>,
}

#[cfg(test)]
impl Limits {
    pub(crate) const NONE: Self = Self {
        resources: Resources {
            group: None,
            memory_mb: u32::MAX,
            features: shared::features::FeatureSet::NONE,
            language: shared::language::Language::Javascript,
        },
        data_left: None,
    };
}

/// A worker of which results can be expected, although it may be inactive at the moment.
pub(crate) type Present = (DeviceIdentity, Resources);

/// The workers that may be given work.
#[derive(Debug, Default)]
pub(crate) struct Active {
    workers: BTreeMap<WorkerId, (DeviceIdentity, Limits)>,
    /// Number of workers per network.
    networks: BTreeMap<Network, usize>,
    /// Number of workers per set of resources.
    by_resources: BTreeMap<Resources, usize>,
    /// The workers of each group.
    groups: BTreeMap<Group, BTreeSet<WorkerId>>,
    /// The present workers of each browser.
    browsers: BTreeMap<BrowserKind, BTreeMap<WorkerId, Present>>,
    /// The newest browser on the other nodes.
    pub(crate) remote_browser: BrowserKind,
    /// Number of workers with a data limit, and the bytes that they have left.
    limited: usize,
    data_left: u128,
    /// Workers that are inactive because they have reached their data limit.
    pub(crate) out_of_data: usize,
}

impl Active {
    pub(crate) fn insert(&mut self, worker: WorkerId, device: DeviceIdentity, limits: Limits) {
        self.remove(&worker);
        if let Some(group) = device.group {
            self.groups.entry(group).or_default().insert(worker.clone());
        }
        self.workers.insert(worker, (device, limits));
        *self.networks.entry(device.network).or_default() += 1;
        *self.by_resources.entry(limits.resources).or_default() += 1;
        self.limited += usize::from(limits.data_left.is_some());
        self.data_left += u128::from(limits.data_left.unwrap_or(0));
    }

    pub(crate) fn remove(&mut self, worker: &WorkerId) {
        if let Some((device, limits)) = self.workers.remove(worker) {
            decrement(&mut self.networks, device.network);
            decrement(&mut self.by_resources, limits.resources);
            if let Some(Entry::Occupied(mut members)) = device.group.map(|it| self.groups.entry(it))
            {
                members.get_mut().remove(worker);
                if members.get().is_empty() {
                    members.remove();
                }
            }
            self.limited -= usize::from(limits.data_left.is_some());
            self.data_left -= u128::from(limits.data_left.unwrap_or(0));
        }
    }

    pub(crate) fn replace_present(
        &mut self,
        worker: &WorkerId,
        old: Option<Present>,
        new: Option<Present>,
    ) {
        if old == new {
            return;
        }
        if let Some(Entry::Occupied(mut workers)) =
            old.map(|(it, _)| self.browsers.entry(it.browser))
        {
            workers.get_mut().remove(worker);
            if workers.get().is_empty() {
                workers.remove();
            }
        }
        if let Some(new @ (device, _)) = new {
            self.browsers
                .entry(device.browser)
                .or_default()
                .insert(worker.clone(), new);
        }
    }

    pub(crate) fn newest_browser(&self) -> BrowserKind {
        *self.browsers.keys().max_by_key(|it| generation(**it))?
    }

    /// Whether the present workers have different browsers.
    pub(crate) fn is_mixed(&self) -> bool {
        self.browsers.len() > 1
    }

    pub(crate) fn len(&self) -> usize {
        self.workers.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.workers.is_empty()
    }

    /// See [`crate::Scheduler::data_left`].
    pub(crate) fn data_left(&self) -> Option<(usize, u64)> {
        let devices = self.len() + self.out_of_data;
        let bytes = u64::try_from(self.data_left).unwrap_or(u64::MAX);
        (devices > 0 && self.limited == self.len()).then_some((devices, bytes))
    }

    /// Returns the number of workers in `group`, or of all for `None`.
    fn len_of(&self, group: Option<Group>) -> usize {
        group.map_or(self.len(), |it| {
            self.groups.get(&it).map_or(0, BTreeSet::len)
        })
    }

    /// Iterates over the workers in `group`, or over all for `None`.
    fn iter_of(
        &self,
        group: Option<Group>,
    ) -> impl Iterator<Item = (&WorkerId, &(DeviceIdentity, Limits))> {
        let all = group.is_none().then(|| self.workers.iter());
        let members = group
            .and_then(|it| self.groups.get(&it))
            .into_iter()
            .flatten();
        let members = members.filter_map(|it| self.workers.get_key_value(it));
        all.into_iter().flatten().chain(members)
    }
}

/// Lowers a count, and removes its entry at zero.
pub(crate) fn decrement<K: Ord>(counts: &mut BTreeMap<K, usize>, key: K) {
    if let Some(count) = counts.get_mut(&key) {
        *count -= 1;
        if *count == 0 {
            counts.remove(&key);
        }
    }
}

/// The workers that must not be given a job.
#[derive(Debug, Default)]
pub(crate) struct Exclusions {
    /// Workers that have declined the job.
    refusers: BTreeSet<WorkerId>,
    /// Other workers, whose data limit does not allow it. Each has a session, which bounds their number.
    lacking_data: BTreeSet<WorkerId>,
    /// See [`Refusal::SetAside`].
    pub(crate) set_aside: BTreeSet<WorkerId>,
    /// The first browsers that have rescued a shard. They are asked about every later failure.
    pub(crate) rescuers: Vec<BrowserKind>,
    /// Resources that a worker needs for the job.
    pub(crate) required: Resources,
    /// The only group that may check results.
    pub(crate) verifiers: Option<Group>,
}

impl Exclusions {
    pub(crate) fn new(required: Resources, verifiers: Option<Group>) -> Self {
        Self {
            required,
            verifiers,
            ..Self::default()
        }
    }

    /// Returns the resources that a worker needs to check the job's results.
    pub(crate) fn required_for_checks(&self) -> Resources {
        Resources {
            group: self.required.group.or(self.verifiers),
            ..self.required
        }
    }

    /// Whether the job has verifiers, and the device is none of them.
    pub(crate) fn needs_verifier(&self, device: DeviceIdentity) -> bool {
        self.verifiers.is_some() && self.verifiers != device.group
    }

    pub(crate) fn add_refuser(&mut self, worker: &WorkerId) {
        if self.refusers.len() < MAX_REFUSERS {
            self.lacking_data.remove(worker);
            self.refusers.insert(worker.clone());
        }
    }

    pub(crate) fn remove_refuser(&mut self, worker: &WorkerId) {
        self.refusers.remove(worker);
    }

    pub(crate) fn lacks_data(&self, worker: &WorkerId) -> bool {
        self.lacking_data.contains(worker)
    }

    pub(crate) fn set_lacks_data(&mut self, worker: &WorkerId, lacks_data: bool) {
        if lacks_data && !self.refusers.contains(worker) {
            self.lacking_data.insert(worker.clone());
        } else {
            self.lacking_data.remove(worker);
        }
    }

    /// Returns the workers that are excluded by name, with the reason. A worker may be in several lists.
    const fn lists(&self) -> [(&BTreeSet<WorkerId>, Refusal); 3] {
        [
            (&self.refusers, Refusal::Declined),
            (&self.lacking_data, Refusal::DataLimit),
            (&self.set_aside, Refusal::SetAside),
        ]
    }
}

impl DeviceIdentity {
    /// Whether this device is none of `others`.
    pub(crate) fn is_new_to(self, others: &[Self]) -> bool {
        others.iter().all(|other| other.profile != self.profile)
    }

    /// Whether both devices claim to compute identical results. Votes from other nodes name no browser.
    pub(crate) fn is_like(self, other: Self) -> bool {
        let browsers = self.browser.zip(other.browser);
        self.class == other.class && browsers.is_none_or(|(own, other)| own == other)
    }

    /// Whether this device shares its network with none of `others`.
    pub(crate) fn is_apart_from(self, others: &[Self]) -> bool {
        others.iter().all(|other| other.network != self.network)
    }
}

/// The devices that have run a shard that failed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Opinions<'a> {
    pub(crate) failed: &'a [DeviceIdentity],
    pub(crate) voted: &'a [DeviceIdentity],
    /// The job is sharded, so no single device may fail a shard.
    pub(crate) needs_two: bool,
    /// If the shard has run out of memory, a device that offers more than this many MB might finish it.
    pub(crate) too_little_mb: Option<u32>,
}

/// The workers that may be given a job: the active ones that are not excluded.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Candidates<'a> {
    active: &'a Active,
    exclusions: &'a Exclusions,
    required: Resources,
}

impl<'a> Candidates<'a> {
    pub(crate) const fn new(active: &'a Active, exclusions: &'a Exclusions) -> Self {
        Self {
            active,
            exclusions,
            required: exclusions.required,
        }
    }

    /// The candidates that may check a result or a failure: the job's verifiers, if it has any.
    pub(crate) fn for_checks(self) -> Self {
        Self {
            required: self.exclusions.required_for_checks(),
            ..self
        }
    }

    /// Whether the job is for a group of which no worker is active.
    pub(crate) fn lack_group(self) -> bool {
        self.required.group.is_some() && self.active.len_of(self.required.group) == 0
    }

    /// See [`Exclusions::needs_verifier`].
    pub(crate) fn needs_verifier(self, device: DeviceIdentity) -> bool {
        self.exclusions.needs_verifier(device)
    }

    /// Whether a device may vote after `others`. A verifier always may, even after its own vote as a volunteer.
    pub(crate) fn may_vote(self, device: DeviceIdentity, others: &[DeviceIdentity]) -> bool {
        match self.exclusions.verifiers {
            Some(group) => device.group == Some(group),
            None => device.is_new_to(others),
        }
    }

    /// Returns the reason why a worker with these resources is no candidate, if it is none.
    pub(crate) fn refusal(self, worker: &WorkerId, resources: Resources) -> Option<Refusal> {
        let lists = self.exclusions.lists().into_iter();
        let named = lists.filter_map(|(list, refusal)| list.contains(worker).then_some(refusal));
        named.chain(resources.shortfall(self.required)).min()
    }

    /// Whether any candidate, however busy, is not in `tried`.
    pub(crate) fn has_other(self, tried: &[WorkerId]) -> bool {
        let fitting: usize = self.required.find_in(&self.active.by_resources).sum();
        let lists = self.exclusions.lists();
        let named: usize = lists.iter().map(|(list, _)| list.len()).sum();
        let is_fitting = |(_, it): &(&WorkerId, Resources)| it.cover(self.required);
        fitting > named + tried.len() || fitting > self.named(tried).filter(is_fitting).count()
    }

    /// Returns the active workers that are excluded by name or are among `others`, each once.
    fn named(self, others: &'a [WorkerId]) -> impl Iterator<Item = (&'a WorkerId, Resources)> {
        let lists = self.exclusions.lists().into_iter();
        let named: BTreeSet<_> = lists.flat_map(|(list, _)| list).chain(others).collect();
        let with_resources = move |it| Some((it, self.active.workers.get(it)?.1.resources));
        named.into_iter().filter_map(with_resources)
    }

    /// Counts the active workers by their [refusal](Self::refusal), without visiting each of them.
    fn count_refusals(self) -> BTreeMap<Option<Refusal>, usize> {
        let mut counts = BTreeMap::new();
        for (resources, workers) in &self.active.by_resources {
            *counts
                .entry(resources.shortfall(self.required))
                .or_default() += workers;
        }
        for (worker, resources) in self.named(&[]) {
            decrement(&mut counts, resources.shortfall(self.required));
            *counts.entry(self.refusal(worker, resources)).or_default() += 1;
        }
        counts
    }

    /// Summarises the refusals of a job without candidates, unless all workers have declined it.
    pub(crate) fn unfit(self) -> Option<BlockedReason> {
        let counts = self.count_refusals();
        let count = |refusal| counts.get(&Some(refusal)).copied().unwrap_or(0);
        // Workers at their data limit are inactive, and are not counted by group.
        let out_of_data = self.required.group.map_or(self.active.out_of_data, |_| 0);
        let devices = self.active.len_of(self.required.group) + out_of_data;
        (devices > count(Refusal::Declined)).then(|| BlockedReason::Unfit {
            devices,
            data_limit: out_of_data + count(Refusal::DataLimit),
            language: (self.required.language, count(Refusal::Language)),
            gpu: count(Refusal::NoGpu),
            features: count(Refusal::Features),
            memory: count(Refusal::Memory),
            refused: count(Refusal::Declined),
        })
    }

    /// Whether `worker` may run a shard that the workers in `tried` failed: it is not one of them, or there
    /// is no other.
    pub(crate) fn may_run(self, worker: &WorkerId, tried: &[WorkerId]) -> bool {
        !tried.contains(worker) || !self.has_other(tried)
    }

    /// Whether a worker may run a shard that `tried` failed and `others` voted on. It must be a different
    /// device from the voters, and on a different network if possible, since one network may be one person.
    pub(crate) fn may_get(
        self,
        (worker, device): (&WorkerId, DeviceIdentity),
        tried: &[WorkerId],
        others: &[DeviceIdentity],
    ) -> bool {
        if others.is_empty() || self.exclusions.verifiers.is_some() {
            return self.required.admits(device.group) && self.may_run(worker, tried);
        }
        device.is_new_to(others)
            && !(tried.contains(worker) && self.has_untried(tried, others))
            && !self.is_too_near(device, (tried, others), |_| true)
    }

    /// Whether an eligible device that `is_wanted` shares its network with fewer of `others` than `device`
    /// does.
    pub(crate) fn is_too_near(
        self,
        device: DeviceIdentity,
        (tried, others): (&[WorkerId], &[DeviceIdentity]),
        is_wanted: impl Fn(DeviceIdentity) -> bool,
    ) -> bool {
        let near = |of: DeviceIdentity| others.iter().filter(|it| it.network == of.network).count();
        let own = near(device);
        let is_better =
            |it: DeviceIdentity| near(it) < own && it.is_new_to(others) && is_wanted(it);
        self.exclusions.verifiers.is_none()
            && self.active.networks.len() > 1
            && own > 0
            && self.untried(tried).any(is_better)
    }

    /// Whether to accept a failure reported by `witnesses`: they cannot all be one Sybil attacker, or no
    /// other device can be asked. `others` have already voted.
    pub(crate) fn believe(self, witnesses: &[DeviceIdentity], others: &[DeviceIdentity]) -> bool {
        let networks: BTreeSet<_> = witnesses.iter().map(|it| it.network).collect();
        let devices: BTreeSet<_> = witnesses.iter().map(|it| it.profile).collect();
        let is_worth_asking = |(_, it): (_, DeviceIdentity)| {
            it.is_new_to(witnesses)
                && it.is_new_to(others)
                && (devices.len() < MAX_SHARD_ATTEMPTS || it.is_apart_from(witnesses))
        };
        networks.len() >= MAX_SHARD_ATTEMPTS || !self.willing().any(is_worth_asking)
    }

    /// Returns the browsers of the devices whose failures count.
    pub(crate) fn failed_browsers(
        self,
        opinions: Opinions<'_>,
    ) -> impl Iterator<Item = BrowserKind> + Clone {
        let counted = opinions
            .failed
            .iter()
            .filter(move |it| !self.needs_verifier(**it));
        counted.map(|it| it.browser)
    }

    /// Returns the prospect of a second opinion from `browser`; `None` if it would add nothing.
    pub(crate) fn prospect_on(
        self,
        browser: BrowserKind,
        opinions: Opinions<'_>,
    ) -> Option<Prospect> {
        let failed = self.failed_browsers(opinions);
        let newest_failed = failed.clone().map(generation).max()?;
        let has_rescued = self.exclusions.rescuers.contains(&browser);
        let is_useful = (has_rescued && failed.clone().all(|it| it != browser))
            || might_succeed(browser, failed, opinions.needs_two);
        is_useful.then(|| Prospect::of(browser, has_rescued, newest_failed))
    }

    /// Returns the prospect of a second opinion from a device that offers `memory_mb`.
    fn prospect_of(
        self,
        device: DeviceIdentity,
        memory_mb: u32,
        opinions: Opinions<'_>,
    ) -> Option<Prospect> {
        if !device.is_new_to(opinions.failed) || !self.may_vote(device, opinions.voted) {
            return None;
        }
        match opinions.too_little_mb.is_some_and(|it| memory_mb > it) {
            true => Some(Prospect::Good),
            false => self.prospect_on(device.browser, opinions),
        }
    }

    pub(crate) fn may_give_opinion(
        self,
        (worker, device): (&WorkerId, DeviceIdentity),
        opinions: Opinions<'_>,
    ) -> bool {
        let limits = self.active.workers.get(worker);
        let memory_mb = limits.map_or(0, |(_, it)| it.resources.memory_mb);
        self.prospect_of(device, memory_mb, opinions).is_some()
    }

    /// Returns the best prospect of a second opinion from a present worker.
    pub(crate) fn best_prospect(self, opinions: Opinions<'_>) -> Option<Prospect> {
        let prospect = |(worker, (device, resources)): (&WorkerId, &Present)| {
            let is_eligible = self.refusal(worker, *resources).is_none();
            is_eligible.then(|| self.prospect_of(*device, resources.memory_mb, opinions))?
        };
        let browsers = self.active.browsers.iter();
        let prospects = browsers.filter_map(|(browser, workers)| match opinions.too_little_mb {
            Some(_) => workers.iter().filter_map(prospect).max(),
            // All workers with one browser have the same prospect.
            None => self
                .prospect_on(*browser, opinions)
                .and_then(|_| workers.iter().find_map(prospect)),
        });
        prospects.max()
    }

    /// Whether any candidate is neither in `tried` nor among `devices`.
    pub(crate) fn has_untried(self, tried: &[WorkerId], devices: &[DeviceIdentity]) -> bool {
        match devices.is_empty() || self.exclusions.verifiers.is_some() {
            true => self.has_other(tried),
            false => self.untried(tried).any(|it| it.is_new_to(devices)),
        }
    }

    pub(crate) fn untried(self, tried: &[WorkerId]) -> impl Iterator<Item = DeviceIdentity> {
        let untried = self.willing().filter(|(it, _)| !tried.contains(it));
        untried.map(|(_, device)| device)
    }

    /// Whether any candidate may vote on a shard that `others` voted on.
    pub(crate) fn has_other_device(self, others: &[DeviceIdentity]) -> bool {
        self.willing().any(|(_, device)| device.is_new_to(others))
    }

    /// Returns the number of distinct devices among the candidates.
    pub(crate) fn devices(self) -> usize {
        self.profiles().len()
    }

    pub(crate) fn profiles(self) -> BTreeSet<Profile> {
        self.willing().map(|(_, device)| device.profile).collect()
    }

    /// Whether enough candidates may vote that another vote will come soon.
    pub(crate) fn has_plenty(self, others: &[DeviceIdentity]) -> bool {
        let new = self
            .willing()
            .filter(|(_, device)| device.is_new_to(others));
        new.take(PLENTY).count() == PLENTY
    }

    fn willing(self) -> impl Iterator<Item = (&'a WorkerId, DeviceIdentity)> {
        let workers = self.active.iter_of(self.required.group);
        let willing =
            workers.filter(move |(it, (_, limits))| self.refusal(it, limits.resources).is_none());
        willing.map(|(worker, (device, _))| (worker, *device))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn workers(names: &str) -> BTreeSet<WorkerId> {
        names.split(' ').map(|name| name.parse().unwrap()).collect()
    }

    fn device(profile: u128, network: u128) -> DeviceIdentity {
        DeviceIdentity {
            profile: Profile(profile),
            network: Network(network),
            class: 0,
            group: None,
            browser: None,
        }
    }

    fn active(names: &str) -> Active {
        let mut active = Active::default();
        for (name, number) in workers(names).into_iter().zip(1..) {
            active.insert(name, device(number, number), Limits::NONE);
        }
        active
    }

    #[test]
    fn retry_on_same_worker_only_without_alternative() {
        let (active, mut exclusions) = (active("a b c"), Exclusions::default());
        exclusions.refusers = workers("c d");
        let candidates = Candidates::new(&active, &exclusions);
        let tried: Vec<WorkerId> = workers("a c").into_iter().collect();
        assert!(!candidates.may_run(&tried[0], &tried), "b is there");
        let tried: Vec<WorkerId> = workers("a b e").into_iter().collect();
        assert!(
            candidates.may_run(&tried[0], &tried),
            "c refuses, e is gone"
        );
    }

    #[test]
    fn votes_need_another_device_and_prefer_another_network() {
        let (mut active, exclusions) = (active("a b"), Exclusions::default());
        let may_vote = |active: &Active, it: DeviceIdentity| {
            let candidates = Candidates::new(active, &exclusions);
            candidates.may_get((&"c".parse().unwrap(), it), &[], &[device(1, 1)])
        };
        assert!(!may_vote(&active, device(1, 7)), "the same device");
        assert!(may_vote(&active, device(2, 2)));
        assert!(!may_vote(&active, device(3, 1)), "b is there");
        active.remove(&"b".parse().unwrap());
        assert!(may_vote(&active, device(3, 1)));
    }
}
