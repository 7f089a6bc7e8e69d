//! One node's record of a job or session. It stays within a number of bars by merging ever longer ones.

use std::collections::HashMap;
use std::iter::once;

use http_api::SpanKind;
use scheduler::SlotUse;
use serde::{Deserialize, Serialize};
use shared::handicap::Handicap;
use shared::ids::WorkerId;
use shared::time::UnixMillis;

use super::bar::{Bar, Times};
use super::fleet_time::{FleetTime, Load};

/// A bar takes 20 to 50 bytes in the database, and a device up to 350, so a part stays below 2 MB.
pub(crate) const MAX_BARS: usize = 24_000;
const BARS_PER_LANE: usize = 3;
const BARS_PER_DEVICE: usize = 12;
const MAX_NAMES: usize = 50;
/// The first byte of a stored part. The rest is postcard, so any change to the fields needs a new number.
const FORMAT: u8 = 1;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Part {
    /// Milliseconds since the Unix epoch.
    pub(super) started_at: u64,
    pub(super) duration_us: u64,
    /// A job was unfinished at the end of this part.
    pub is_running: bool,
    /// The shards hold a client's calls.
    pub(super) is_calls: bool,
    /// The shards are the items of a dataset. The job says so when the timeline is read.
    #[serde(skip)]
    pub has_items: bool,
    pub(super) fleet: FleetTime,
    /// The sums over all devices, including those that did not fit.
    pub(super) times: Times,
    pub(super) results: u64,
    /// Run time beyond the elapsed time. It overlapped an earlier transfer, which therefore cost nothing.
    pub(super) overlap_us: u64,
    pub(super) names: Vec<String>,
    pub(super) devices: HashMap<WorkerId, Device>,
    pub(super) resolution_us: u64,
    pub(super) omits_lanes: bool,
    bars: usize,
    lanes: usize,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Device {
    pub(super) name: Option<String>,
    pub(super) lanes: Vec<Vec<Bar>>,
    pub(super) times: Times,
    pub(super) attempts: u64,
    /// Attempts that returned, and the run time of the shortest.
    pub(super) results: u64,
    pub(super) shortest_us: Option<u64>,
    pub(super) longest: Option<Attempt>,
    /// Present if its browser only interprets. It is not stored, but looked up for each verdict.
    #[serde(skip)]
    pub(super) no_jit: Option<Handicap>,
}

/// Ordered by run time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Attempt {
    pub(super) run_us: u64,
    pub(super) kind: SpanKind,
    pub(super) shard: u64,
    pub(super) name: u8,
}

impl Part {
    pub(crate) fn new(started_at: UnixMillis, is_calls: bool) -> Self {
        Self {
            started_at: started_at.0,
            is_calls,
            ..Self::default()
        }
    }

    pub(crate) const fn started_at(&self) -> UnixMillis {
        UnixMillis(self.started_at)
    }

    pub(crate) const fn bars(&self) -> usize {
        self.bars
    }

    /// Extends the part to `duration_us`, under the circumstances that have held since its previous end.
    pub(crate) fn extend(&mut self, duration_us: u64, load: &Load) {
        self.fleet
            .pass(duration_us.saturating_sub(self.duration_us), load);
        self.duration_us = duration_us;
    }

    /// Returns the index of a job's name.
    pub(crate) fn intern(&mut self, name: &str) -> u8 {
        let known = self.names.iter().position(|it| it == name);
        if known.is_none() && self.names.len() <= MAX_NAMES {
            let is_last = self.names.len() == MAX_NAMES;
            self.names.push(if is_last { "other" } else { name }.into());
        }
        known.unwrap_or(self.names.len() - 1) as u8
    }

    /// Records attempts that end where the part does. `fitting` is the number of slots that the device's memory allows,
    /// if that limits it.
    pub(crate) fn add(&mut self, used: &SlotUse, name: u8, fitting: Option<u32>, max_bars: usize) {
        let mut times = Times::default();
        times.by_kind[SpanKind::Loading as usize] = used.loading_us;
        times.by_kind[used.kind as usize] = used.run_us;
        if used.is_preempted && used.kind == SpanKind::Overtaken {
            times.preempted = used.run_us;
        }
        let slots = fitting.unwrap_or(used.slots).clamp(1, used.slots);
        if slots < used.slots {
            // The rest of the elapsed time was a wait for an executor.
            self.fleet.memory += used.run_us * u64::from(used.slots - slots) / u64::from(slots);
        } else {
            times.by_kind[SpanKind::Transfer as usize] =
                used.elapsed_us.saturating_sub(times.total());
            self.overlap_us += used.run_us.saturating_sub(used.elapsed_us);
        }
        let has_returned = matches!(used.kind, SpanKind::Computing | SpanKind::Copy);
        let results = if has_returned { used.attempts } else { 0 };
        self.times.add(&times);
        self.results += results;
        let Some(device) = admit(&mut self.devices, &used.worker, max_bars) else {
            self.omits_lanes = true;
            return;
        };
        let (shard, run_us) = (used.first_shard, used.run_us / used.attempts);
        device.add_totals(&Device {
            times,
            attempts: used.attempts,
            results,
            shortest_us: has_returned.then_some(run_us),
            // The length of a preempted attempt says nothing about its shard or its device.
            longest: (!used.is_preempted).then_some(Attempt {
                run_us,
                kind: used.kind,
                shard,
                name,
            }),
            ..Device::default()
        });
        let start = self.duration_us.saturating_sub(times.total());
        let index = device.lane_for(start, times.total(), slots as usize);
        if index == device.lanes.len() {
            if self.lanes >= max_bars / BARS_PER_LANE {
                self.omits_lanes = true;
                return;
            }
            self.lanes += 1;
            device.lanes.push(Vec::new());
        }
        let lane = &mut device.lanes[index];
        let start = start.max(end_of(lane));
        let bar = Bar {
            start,
            length: self.duration_us - start,
            times,
            attempts: used.attempts,
            shard,
            name,
        };
        if !lane
            .last_mut()
            .is_some_and(|it| it.absorb(&bar, self.resolution_us))
        {
            lane.push(bar);
            self.bars += 1;
            self.shrink(max_bars);
        }
    }

    /// Frees a quarter of the bars once there are too many, so that the cost per bar is constant.
    pub(crate) fn shrink(&mut self, max_bars: usize) {
        let max_bars = max_bars.max(2 * self.lanes);
        if self.bars <= max_bars {
            return;
        }
        while self.bars > max_bars * 3 / 4 {
            self.resolution_us = (2 * self.resolution_us).max(1000);
            self.bars = 0;
            for lane in self.devices.values_mut().flat_map(|it| &mut it.lanes) {
                lane.dedup_by(|next, last| last.absorb(next, self.resolution_us));
                lane.shrink_to(4 * lane.len());
                self.bars += lane.len();
            }
        }
    }

    pub(crate) fn device_count(&self) -> usize {
        self.devices.len()
    }

    pub(crate) fn name_device(&mut self, worker: &WorkerId, name: Option<String>) {
        if let Some(device) = self.devices.get_mut(worker) {
            device.name = name;
        }
    }

    /// Updates the names of the devices that `name_of` still knows.
    pub(crate) fn name_devices(&mut self, name_of: impl Fn(&WorkerId) -> Option<String>) {
        for (worker, device) in &mut self.devices {
            device.name = name_of(worker).or_else(|| device.name.take());
        }
    }

    /// Marks the devices whose browser only interprets.
    pub(crate) fn note_interpreters(&mut self, no_jit: impl Fn(&WorkerId) -> Option<Handicap>) {
        for (worker, device) in &mut self.devices {
            device.no_jit = no_jit(worker);
        }
    }

    /// Combines the parts of all nodes and periods. In a session, the time between two parts is the caller's.
    pub(crate) fn merged(mut parts: Vec<Self>, is_session: bool) -> Option<Self> {
        parts.sort_by_key(|it| it.started_at);
        parts.into_iter().reduce(|mut all, next| {
            let offset = (next.started_at - all.started_at) * 1000;
            if is_session && !all.is_running && offset > all.duration_us {
                let mut idle = Load::default();
                idle.demand.slots = all.fleet.mean_slots().round() as u64;
                all.extend(offset, &idle);
            }
            all.append(next, offset);
            all
        })
    }

    fn append(&mut self, next: Self, offset: u64) {
        self.fleet.add(&next.fleet, offset < self.duration_us);
        if offset + next.duration_us >= self.duration_us {
            (self.duration_us, self.is_running) = (offset + next.duration_us, next.is_running);
        }
        self.times.add(&next.times);
        self.results += next.results;
        self.overlap_us += next.overlap_us;
        self.resolution_us = self.resolution_us.max(next.resolution_us);
        self.omits_lanes |= next.omits_lanes;
        let names: Vec<u8> = next.names.iter().map(|it| self.intern(it)).collect();
        let renamed = |name: u8| names.get(usize::from(name)).copied().unwrap_or(0);
        for (worker, mut other) in next.devices {
            let Some(device) = admit(&mut self.devices, &worker, MAX_BARS) else {
                self.omits_lanes = true;
                continue;
            };
            other.longest = other.longest.map(|it| Attempt {
                name: renamed(it.name),
                ..it
            });
            device.add_totals(&other);
            device.name = other.name.or_else(|| device.name.take());
            let wanted = other.lanes.len().saturating_sub(device.lanes.len());
            let added = wanted.min((MAX_BARS / BARS_PER_LANE).saturating_sub(self.lanes));
            self.omits_lanes |= added < wanted;
            self.lanes += added;
            device.lanes.resize(device.lanes.len() + added, Vec::new());
            for (lane, bars) in device.lanes.iter_mut().zip(other.lanes) {
                self.bars += bars.len();
                lane.extend(bars.into_iter().map(|it| Bar {
                    start: it.start + offset,
                    name: renamed(it.name),
                    ..it
                }));
                lane.sort_by_key(|it| it.start);
            }
        }
        self.shrink(MAX_BARS);
    }

    /// Returns all sums of time, in an order that does not depend on the process.
    fn all_times(&mut self) -> impl Iterator<Item = &mut Times> {
        let mut devices: Vec<_> = self.devices.iter_mut().collect();
        devices.sort_unstable_by_key(|(worker, _)| *worker);
        let of_devices = devices.into_iter().flat_map(|(_, device)| {
            let bars = device.lanes.iter_mut().flatten();
            once(&mut device.times).chain(bars.map(|bar| &mut bar.times))
        });
        once(&mut self.times).chain(of_devices)
    }

    /// If any attempt was preempted, those times follow the part as a list, which earlier releases ignore.
    pub(crate) fn encode(mut self) -> Vec<u8> {
        let mut bytes = vec![FORMAT];
        let written = match self.times.preempted {
            0 => postcard::to_extend(&self, &mut bytes),
            _ => {
                let preempted: Vec<u64> = self.all_times().map(|it| it.preempted).collect();
                postcard::to_extend(&(&self, preempted), &mut bytes)
            }
        };
        written.expect("a part has only numbers, strings and lists");
        bytes
    }

    /// Returns `None` for a damaged part, or one of a later release.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let bytes = bytes.strip_prefix(&[FORMAT])?;
        let (mut part, rest): (Self, _) = postcard::take_from_bytes(bytes).ok()?;
        let preempted: Vec<u64> = postcard::from_bytes(rest).unwrap_or_default();
        for (times, us) in part.all_times().zip(preempted) {
            times.preempted = us.min(times.of(SpanKind::Overtaken));
        }
        Some(part)
    }
}

impl Device {
    fn add_totals(&mut self, other: &Self) {
        self.times.add(&other.times);
        self.attempts += other.attempts;
        self.results += other.results;
        self.shortest_us = self.shortest_us.into_iter().chain(other.shortest_us).min();
        self.longest = self.longest.max(other.longest);
    }

    /// Returns the lane that became free closest to `start`, or the index of a new one. Workers do not say which slot
    /// ran an attempt, and the delays of results vary, so a small overlap counts as free.
    fn lane_for(&self, start: u64, length: u64, slots: usize) -> usize {
        let ends = self.lanes.iter().map(|it| end_of(it)).enumerate();
        let free = ends.clone().filter(|(_, end)| *end <= start + length / 8);
        let closest = free.min_by_key(|(_, end)| end.abs_diff(start));
        let earliest = || {
            ends.filter(|_| self.lanes.len() >= slots)
                .min_by_key(|(_, end)| *end)
        };
        closest
            .or_else(earliest)
            .map_or(self.lanes.len(), |(index, _)| index)
    }
}

fn admit<'d>(
    devices: &'d mut HashMap<WorkerId, Device>,
    worker: &WorkerId,
    max_bars: usize,
) -> Option<&'d mut Device> {
    match devices.len() < max_bars / BARS_PER_DEVICE {
        true => Some(devices.entry(worker.clone()).or_default()),
        false => devices.get_mut(worker),
    }
}

fn end_of(lane: &[Bar]) -> u64 {
    lane.last().map_or(0, Bar::end)
}
