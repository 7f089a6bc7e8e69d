//! The random choice of a schedule's settings, devices and jobs.

use std::collections::{BTreeMap, BTreeSet};

use sha2::{Digest, Sha256};
use shared::time::Millis;

use super::{FaultRates, World};
use crate::model::checks::Checks;
use crate::model::device::Device;
use crate::model::jobs::Spec;
use crate::model::rng::Rng;
use crate::model::store::Store;
use crate::{DeviceIdentity, Group, Network, Owner, Profile, Scheduler, SchedulerConfig};

/// Limits the jobs of a shared cluster, since a checked one may need a preemption for each of its shards.
const MAX_SHARED_SHARDS: u64 = 100;

impl World {
    /// `has_reports` changes the schedule of a seed, so the saved seeds also run without it.
    pub(crate) fn new(seed: u64, has_reports: bool) -> Self {
        let mut rng = Rng::new(seed);
        let mut rejection_rng = Rng::new(!seed);
        let mut config = SchedulerConfig {
            reclaim_ms: rng.pick(&[0, 500, 15_000]),
            reserve_block: rng.pick(&[2, 16, 100, 1 << 18]),
            looks: rng.pick(&[1, 2, 64]),
            // Derived from the seed without `rng`, so that saved seeds keep their schedules.
            max_away: if seed % 8 == 7 { 1 } else { 32 },
            ..SchedulerConfig::default()
        };
        let fault_rates = FaultRates {
            store_mishaps: rng.pick(&[0, 5, 40]),
            losses: rng.pick(&[0, 2, 10]),
            lies: rng.pick(&[0, 3]),
            restarts: rng.pick(&[0, 0, 1, 3]),
            long_waits: rng.pick(&[0, 1, 10]),
            whims: rng.pick(&[0, 2, 10]),
        };
        let jobs = rng.in_range(1, 5);
        let mut to_submit: Vec<Spec> = (0..jobs).map(|_| Spec::random(&mut rng)).collect();
        // Kept seeds also run without reports, and then have the jobs with which they once failed.
        if has_reports {
            to_submit = to_submit.into_iter().map(Spec::varied).collect();
        }
        let devices = (0..rng.in_range(1, 6)).map(|index| {
            let slots = rng.pick(&[1, 2, 4, 16]);
            let credit = rng.pick(&[1, 8, 100, 4_096, 4_096]);
            Device::new(format!("worker-{index}").parse().unwrap(), slots, credit)
        });
        let mut devices: Vec<Device> = devices.collect();
        // A separate generator, for the same reason.
        let mut topology_rng = Rng::new(seed.rotate_left(32));
        for (device, place) in devices.iter_mut().zip(0..) {
            device.identity = DeviceIdentity {
                profile: Profile(place),
                network: Network(place * u128::from(topology_rng.below(2))),
                class: 0,
                group: None,
                browser: None,
            };
            device.is_hidden = topology_rng.percent(20);
        }
        if devices.len() > 3 && topology_rng.percent(50) {
            devices[3].is_lying = topology_rng.percent(50);
            let specs = to_submit.into_iter();
            to_submit = specs.map(|spec| spec.checked(&mut topology_rng)).collect();
        }
        if devices.len() > 1 && rng.percent(10) {
            devices[0].is_mute = true;
            to_submit = to_submit.into_iter().map(Spec::limited).collect();
        }
        if has_reports {
            to_submit = form_groups(seed, &mut devices, to_submit);
            mix_browsers(seed, &mut devices);
            share_cluster(seed, &mut config, &mut to_submit);
        }
        Self {
            devices,
            rejections: rejection_rng.pick(&[0, 0, 0, 1]),
            rejection_rng,
            reports: Rng::new(seed.rotate_left(16)),
            reporting: if has_reports && seed.is_multiple_of(2) {
                10
            } else {
                0
            },
            now: Millis(1),
            scheduler: Scheduler::new([0; 32], config),
            config,
            fault_rates,
            store: Store::default(),
            specs: BTreeMap::new(),
            to_submit,
            failed_once: BTreeSet::new(),
            kills: BTreeMap::new(),
            draining: BTreeSet::new(),
            checks: Checks::default(),
            steps: 0,
            is_logging: std::env::var_os("MODEL_LOG").is_some(),
            trace: Sha256::new(),
            rng,
        }
    }
}

/// In half of the schedules, gives the devices different browsers, so that failures need second opinions. Programs that
/// depend on the browser are in `scheduler/tests/browsers.rs`.
fn mix_browsers(seed: u64, devices: &mut [Device]) {
    let mut rng = Rng::new(seed.rotate_left(40));
    if rng.percent(50) {
        for device in devices {
            let names = [
                "unknown",
                "Chromium 90",
                "Firefox 115",
                "Safari 26",
                "Chromium 150",
            ];
            device.identity.browser = rng.pick(&names).parse().ok();
        }
    }
}

/// In one schedule of four, gives the jobs different owners, and adds up to two owners whose shards never end.
fn share_cluster(seed: u64, config: &mut SchedulerConfig, specs: &mut Vec<Spec>) {
    let mut rng = Rng::new(seed.rotate_left(56));
    if !rng.percent(25) {
        return;
    }
    config.preempt_after_ms = rng.pick(&[0, 1_000, 1_000, 5_000, 30_000]);
    for spec in &mut *specs {
        spec.owner = Owner(rng.below(4));
        spec.shards = spec.shards.min(MAX_SHARED_SHARDS);
    }
    if config.preempt_after_ms > 0 {
        let endless = (0..rng.below(3)).map(|_| Spec::endless(&mut rng));
        specs.extend(Vec::from_iter(endless));
    }
}

/// In two schedules of five, puts devices into groups. Then either jobs run in one group, or one group checks them and
/// most other devices lie.
fn form_groups(seed: u64, devices: &mut [Device], mut specs: Vec<Spec>) -> Vec<Spec> {
    let mut rng = Rng::new(seed.rotate_left(48));
    let (lab, kind) = (Group::named("lab"), rng.below(5));
    let groups = [None, Some(lab), Some(lab), Some(Group::named("office"))];
    if kind > 1 {
        return specs;
    }
    for device in &mut *devices {
        device.identity.group = rng.pick(&groups);
    }
    if kind == 0 {
        for spec in &mut specs {
            spec.group = rng.pick(&groups);
        }
        return specs;
    }
    for device in devices {
        device.is_lying = device.identity.group != Some(lab) && rng.percent(70);
    }
    specs
        .into_iter()
        .map(|it| it.verified_on(lab, &mut rng))
        .collect()
}
