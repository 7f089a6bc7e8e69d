//! The run-time model: a shard takes its workload's *size* times its worker's *slowness*.
//!
//! Both factors are learned from observed times, as logarithms. The workload's *spread* decides how much of a surprise
//! is the worker's doing: all of it where shards are alike, and little where they differ widely.

use std::collections::{BTreeMap, VecDeque};

use shared::time::Millis;

use crate::event::Environment;

/// Assumed size before an environment's first result, in milliseconds.
const FIRST_SIZE_MS: f64 = 100.0;
const FIRST_SPREAD: f64 = 0.05;
/// Samples over which size, spread and the typical slowness are averaged.
const MEMORY: f64 = 16.0;
/// Standard deviations of log slowness: between workers, and of one worker from a shard to the next.
const FLEET_SPREAD: f64 = 0.5;
const DRIFT: f64 = 0.04;
/// Largest believed factor between a worker and a typical one.
const MAX_RATIO: f64 = 32.0;
/// Log deviation that is ordinary even where all shards are alike.
const JITTER: f64 = 0.12;
/// Shorter run times are mostly overhead, and say nothing about a worker. In milliseconds.
const MIN_TELLING_MS: f64 = 2.0;
/// Time outside the executor from which a shard can count as mostly transfer, in milliseconds.
const MIN_TRANSFER_MS: f64 = 40.0;
/// A measurement expires after at most this many of the worker's run times, so a retest costs a fifth of one slot.
const VALID_RUNS: f64 = 4.0;
/// Share of compute time that copies may waste before shards get more time.
const WASTE_SHARE: f64 = 0.01;
/// Environments without jobs whose workloads are remembered.
const MAX_DORMANT: usize = 256;

/// A worker's slowness. It carries over from job to job.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Pace {
    log_slowness: f64,
    /// Effective number of samples; 0 if the worker is unmeasured.
    samples: f64,
    /// The deviation of the last sample if it was an outlier, or 0. A second one shows that the speed has changed.
    outlier: f64,
    changed_at: Millis,
    measured_at: Millis,
}

impl Pace {
    const fn new(log_slowness: f64, changed_at: Millis, now: Millis) -> Self {
        Self {
            log_slowness,
            samples: 1.0,
            outlier: 0.0,
            changed_at,
            measured_at: now,
        }
    }

    pub(crate) fn is_measured(&self) -> bool {
        self.samples > 0.0
    }

    /// Whether the measurement is due for a retest. The longer it has held, the longer it lasts.
    pub(crate) fn is_stale(&self, run_ms: f64, now: Millis) -> bool {
        let held_ms = self.measured_at.since(self.changed_at) as f64;
        now.since(self.measured_at) as f64 >= VALID_RUNS * held_ms.min(run_ms)
    }
}

/// The shards of one environment: a job, or all jobs of a session.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Workload {
    log_size: f64,
    /// Samples since the environment last had no job. Earlier ones may be of another function.
    samples: f64,
    /// Standard deviation of log run times that slowness does not explain.
    spread: f64,
    spread_samples: f64,
    /// Mean recent deviation. A job's short shards end first, so without it every worker would seem to get ever slower.
    bias: f64,
    /// Time of losing copies that `WASTE_SHARE` has not covered yet, in milliseconds.
    waste_ms: f64,
    /// The longest shard that was copied in vain, while there is such waste.
    longest_ms: f64,
    /// Share of recent results that took longer to transfer than to compute.
    transfer_bound: f64,
    jobs: usize,
}

impl Workload {
    /// Whether the size is from the current jobs.
    pub(crate) fn is_measured(&self) -> bool {
        self.samples > 0.0
    }

    /// Whether links limit the rate, and not slots. Results then come in bursts, of which only the first look slow.
    pub(crate) fn is_transfer_bound(&self) -> bool {
        self.transfer_bound > 0.3
    }

    /// Largest log deviation of an ordinary sample.
    fn tolerance(&self) -> f64 {
        JITTER + 3.0 * self.spread
    }

    /// Returns the run time beyond which a shard that should take `run_ms` is more likely stuck than long.
    pub(crate) fn overdue_ms(&self, run_ms: f64) -> f64 {
        match self.is_measured() {
            true => (run_ms * self.tolerance().exp()).max(4.0 * self.longest_ms),
            false => f64::INFINITY,
        }
    }

    /// Returns the expected total time of a shard that should take `run_ms` and has run for `elapsed_ms`.
    pub(crate) fn total_ms(&self, run_ms: f64, elapsed_ms: f64) -> f64 {
        let spread = if self.is_measured() { self.spread } else { 1.0 };
        let overrun_ms = elapsed_ms - run_ms;
        run_ms.max(elapsed_ms + overrun_ms.max(spread * elapsed_ms))
    }

    fn note_size(&mut self, log_size: f64) {
        self.samples = MEMORY.min(self.samples + 1.0);
        self.log_size += (log_size - self.log_size) / self.samples;
    }

    fn note_deviation(&mut self, deviation: f64) {
        // A normal distribution's standard deviation is 1.25 times its mean absolute deviation.
        let sample = 1.25 * deviation.abs().min(self.tolerance());
        self.spread_samples = MEMORY.min(self.spread_samples + 1.0);
        self.spread += (sample - self.spread) / self.spread_samples;
    }
}

/// The workloads of all environments, and the scale that they share with the workers' paces.
#[derive(Debug, Default)]
pub(crate) struct RunModel {
    workloads: BTreeMap<Environment, Workload>,
    /// Environments without jobs, oldest first.
    dormant: VecDeque<Environment>,
    /// Mean log slowness of recent results, which an unmeasured worker is assumed to have.
    typical: f64,
}

impl RunModel {
    pub(crate) fn add_job(&mut self, environment: Environment) {
        let workload = self.workloads.entry(environment).or_insert(Workload {
            log_size: FIRST_SIZE_MS.ln() - self.typical,
            samples: 0.0,
            spread: FIRST_SPREAD,
            spread_samples: 1.0,
            bias: 0.0,
            waste_ms: 0.0,
            longest_ms: 0.0,
            transfer_bound: 0.0,
            jobs: 0,
        });
        workload.jobs += 1;
        if workload.jobs == 1 {
            workload.samples = 0.0;
            self.dormant.retain(|it| *it != environment);
        }
    }

    pub(crate) fn remove_job(&mut self, environment: Environment) {
        let workload = self.workload_mut(environment);
        workload.jobs -= 1;
        if workload.jobs == 0 {
            self.dormant.push_back(environment);
        }
        if self.dormant.len() > MAX_DORMANT
            && let Some(oldest) = self.dormant.pop_front()
        {
            self.workloads.remove(&oldest);
        }
    }

    /// Returns the workload of a running job's environment.
    pub(crate) fn workload(&self, environment: Environment) -> &Workload {
        &self.workloads[&environment]
    }

    fn workload_mut(&mut self, environment: Environment) -> &mut Workload {
        let found = self.workloads.get_mut(&environment);
        found.expect("every running job has a workload")
    }

    /// Returns the mean time that a shard takes a slot of a worker, in milliseconds.
    pub(crate) fn run_ms(&self, environment: Environment, pace: &Pace) -> f64 {
        let workload = self.workload(environment);
        let variance = workload.spread.powi(2);
        // Few samples of widely differing shards leave a worker close to typical.
        let evidence = FLEET_SPREAD.powi(2) * pace.samples;
        let weight = evidence / (evidence + variance).max(f64::MIN_POSITIVE);
        let log_slowness = self.typical + weight * (pace.log_slowness - self.typical);
        (workload.log_size + log_slowness + variance.min(2.0) / 2.0).exp()
    }

    pub(crate) fn typical_ms(&self, environment: Environment) -> f64 {
        self.run_ms(environment, &Pace::default())
    }

    /// Whether shards are so short that the number in a batch matters, and not the choice of worker.
    pub(crate) fn is_tiny(&self, environment: Environment) -> bool {
        self.workload(environment).is_measured() && self.typical_ms(environment) < MIN_TELLING_MS
    }

    fn log_slowness(&self, pace: &Pace) -> f64 {
        match pace.is_measured() {
            true => pace.log_slowness,
            false => self.typical,
        }
    }

    /// Learns from `shards` results that took a worker `run_ms` each, of which it computed for `compute_ms`.
    pub(crate) fn note_results(
        &mut self,
        environment: Environment,
        pace: &mut Pace,
        (shards, run_ms, compute_ms): (u64, f64, f64),
        now: Millis,
    ) {
        let (typical, before) = (self.typical, self.log_slowness(pace));
        let workload = self.workload_mut(environment);
        workload.waste_ms -= WASTE_SHARE * shards as f64 * run_ms;
        if workload.waste_ms <= 0.0 {
            (workload.waste_ms, workload.longest_ms) = (0.0, 0.0);
        }
        let is_transfer = run_ms - compute_ms > compute_ms.max(MIN_TRANSFER_MS);
        workload.transfer_bound += (f64::from(is_transfer) - workload.transfer_bound) / MEMORY;
        let log_time = run_ms.max(0.001).ln();
        let observed = log_time - workload.log_size;
        if !workload.is_measured() || run_ms < MIN_TELLING_MS {
            return workload.note_size(log_time - before);
        }
        let (deviation, tolerance) = (observed - before, workload.tolerance());
        if pace.is_measured() {
            workload.note_deviation(deviation);
        }
        if (observed - typical).abs() > MAX_RATIO.ln() {
            // No device is that different, so the shard is, and its neighbours should not be copied either.
            workload.note_size(log_time - before);
            return self.note_waste(environment, 2.0 * WASTE_SHARE * run_ms, run_ms);
        }
        let earlier = std::mem::take(&mut pace.outlier);
        let is_back_to_typical = (observed - typical).abs() <= tolerance;
        if !pace.is_measured() {
            *pace = Pace::new(observed, Millis(now.0.saturating_sub(run_ms as u64)), now);
        } else if deviation.abs() <= tolerance {
            pace.samples = (pace.samples + 1.0).min(1.0 + workload.spread / DRIFT);
            workload.bias += (deviation - workload.bias) / MEMORY;
            pace.log_slowness += (deviation - workload.bias) / pace.samples;
            pace.measured_at = now;
        } else if is_back_to_typical || earlier * deviation > 0.0 {
            *pace = Pace::new(observed, now, now);
        } else {
            pace.outlier = deviation;
            return;
        }
        workload.note_size(log_time - pace.log_slowness);
        self.typical += (pace.log_slowness - typical) / MEMORY;
    }

    /// Learns from a shard that `winner` ran in `winner_ms`, while `loser` has been at it for `loser_ms`. A slow worker
    /// that is always overtaken returns no results, so this is all that is known of it.
    pub(crate) fn note_race(
        &mut self,
        environment: Environment,
        (winner, winner_ms): (&Pace, f64),
        (loser, loser_ms): (&mut Pace, f64),
        now: Millis,
    ) {
        let lead = (loser_ms / winner_ms.max(MIN_TELLING_MS)).ln();
        if lead <= JITTER {
            return self.note_waste(environment, loser_ms, winner_ms);
        }
        let at_least = self.log_slowness(winner) + lead;
        if at_least > self.log_slowness(loser) {
            // The loser is assumed to be halfway.
            let guess = (at_least + 2_f64.ln()).min(self.typical + MAX_RATIO.ln());
            *loser = Pace::new(guess, Millis(now.0.saturating_sub(loser_ms as u64)), now);
        }
        loser.measured_at = now;
    }

    /// Records that a copy ran for `copy_ms` in vain, because its shard takes `shard_ms` or more anywhere.
    pub(crate) fn note_waste(&mut self, environment: Environment, copy_ms: f64, shard_ms: f64) {
        let workload = self.workload_mut(environment);
        workload.waste_ms += copy_ms;
        workload.longest_ms = workload.longest_ms.max(shard_ms);
    }
}
