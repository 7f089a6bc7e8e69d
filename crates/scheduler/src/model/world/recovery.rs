//! The second phase of a schedule: the faults stop, and every job must end.

use shared::ids::JobId;
use shared::limits::BEAT_INTERVAL_MS;

use super::World;
use crate::model::device::Device;
use crate::model::jobs::Spec;
use crate::{Command, Event, JobView, Owner};

/// Time allowed for jobs to end beyond their shards' run time, in milliseconds.
const SLACK_MS: u64 = 600_000;

/// Maximum delay that a killed device adds to a job, in milliseconds.
const DEATH_MS: u64 = 45_000;

/// Maximum delay that a mute device adds to a shard, in milliseconds.
const MUTE_MS: u64 = 90_000;

/// The factor by which jobs may take longer if they take turns with those of other owners.
const SHARED_SLOWDOWN: u64 = 10;

impl World {
    /// Runs without faults, and asserts that every job ends and leaves no state behind.
    pub(crate) fn settle_down(&mut self) {
        let has_mute = self.devices.iter().any(|device| device.is_mute);
        let mute_ms = if has_mute { MUTE_MS } else { 0 };
        let work_ms: u64 = self
            .to_submit
            .iter()
            .chain(self.specs.values())
            .filter(|spec| !spec.is_endless())
            .map(|spec| 3 * spec.shards * (spec.run_ms + mute_ms) + spec.deaths() * DEATH_MS)
            .sum();
        let mut all = self.to_submit.iter().chain(self.specs.values());
        let slowdown = match all.any(|spec| spec.owner != Owner::default()) {
            true => SHARED_SLOWDOWN,
            false => 1,
        };
        let deadline = self.now.plus(slowdown * (SLACK_MS + work_ms));
        let mut next_beat = self.now;
        self.everyone_returns();
        self.store.mend();
        while !self.is_settled() {
            assert!(self.now < deadline, "I5: {:#?}", self.unfinished());
            if self.now >= next_beat {
                next_beat = self.now.plus(BEAT_INTERVAL_MS);
                self.everyone_beats();
                self.cancel_endless_if_last();
            }
            if !self.everything_moves() {
                self.the_dead_return();
                let finish = self
                    .devices
                    .iter()
                    .filter_map(|it| it.next_finish(&self.specs));
                let next = finish.chain(self.scheduler.next_deadline()).min();
                let next = next.map_or(next_beat, |at| at.min(next_beat));
                self.now = next.max(self.now.plus(1));
            }
            self.tick_if_due();
        }
        self.checks.check_nothing_is_owed();
        self.scheduler.check_invariants();
        self.scheduler.check_nothing_is_left();
        for view in self.scheduler.workers() {
            assert_eq!(view.in_flight, 0);
        }
        assert!(self.devices.iter().all(Device::holds_nothing));
    }

    /// I10: endless jobs are cancelled only after all other jobs have ended beside them.
    fn cancel_endless_if_last(&mut self) {
        let jobs = self.store.unfinished();
        if jobs.iter().all(|job| self.specs[job].is_endless()) {
            for job in jobs {
                self.store.cancel(job);
                let command = Command::Cancel;
                self.step(Event::Control { job, command });
            }
        }
    }

    fn unfinished(&self) -> Vec<(&Spec, Option<JobView>)> {
        let jobs = self.store.unfinished().into_iter();
        let views = jobs.map(|job| (&self.specs[&job], self.scheduler.job(job)));
        views.collect()
    }

    fn everyone_returns(&mut self) {
        while !self.to_submit.is_empty() {
            self.submit();
        }
        let jobs: Vec<JobId> = self.specs.keys().copied().collect();
        for job in jobs {
            let devices = self.devices.iter();
            let willing = devices.filter(|device| {
                !device.is_mute
                    && !device.unwanted.contains(&job)
                    && self.specs[&job].relies_on(device.identity.group)
            });
            let command = if willing.count() >= self.specs[&job].devices() {
                Command::Resume
            } else {
                self.store.cancel(job);
                Command::Cancel
            };
            self.step(Event::Control { job, command });
        }
        for index in 0..self.devices.len() {
            self.devices[index].is_frozen = false;
            self.devices[index].credit = 4_096;
            match self.devices[index].session {
                Some(session) if self.devices[index].is_connected => {
                    let limit = 4_096;
                    let event = Event::Credit { session, limit };
                    self.devices[index].outbox.push_back(event);
                }
                Some(_) | None => self.connect(index),
            }
            if self.reporting > 0 {
                // A rise of the data limit lifts the exclusions.
                for data_left in [Some(0), None] {
                    let mut status = self.random_status();
                    status.data_left = data_left;
                    self.report(index, status);
                }
            }
        }
    }

    fn the_dead_return(&mut self) {
        for index in 0..self.devices.len() {
            if !self.devices[index].is_connected {
                self.connect(index);
            }
        }
    }

    fn everyone_beats(&mut self) {
        for device in &mut self.devices {
            if let Some(session) = device.session.filter(|_| device.is_joined) {
                let held = device.held();
                device.outbox.push_back(Event::Beat { session, held });
            }
        }
    }

    /// Delivers all messages and commits, and runs the devices. Returns whether anything was delivered or committed.
    fn everything_moves(&mut self) -> bool {
        let mut has_moved = false;
        for index in 0..self.devices.len() {
            while let Some(message) = self.devices[index].inbox.pop_front() {
                self.devices[index].receive(message);
                has_moved = true;
            }
            self.work(index, usize::MAX);
            while self.deliver_message(index) {
                has_moved = true;
            }
        }
        while self.store.is_busy() {
            self.store.work(&mut self.rng, 0);
            self.deliver_response(false);
            has_moved = true;
        }
        has_moved
    }

    fn is_settled(&self) -> bool {
        let is_quiet = |device: &Device| device.inbox.is_empty() && device.outbox.is_empty();
        let has_ended = |job: &JobId| self.scheduler.job(*job).is_none();
        self.store.unfinished().is_empty()
            && self.specs.keys().all(has_ended)
            && !self.store.is_busy()
            && self.devices.iter().all(is_quiet)
    }
}
