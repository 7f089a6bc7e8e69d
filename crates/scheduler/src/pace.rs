//! Predicts run times: a shard takes its *size* (amount of work) times its worker's *slowness* (inverse speed).
//!
//! Both factors are learned from observed run times, as logarithms. Size is the median over the latest results, so a
//! change that most workers show is attributed to the shards. The *spread* (standard deviation) of sizes is estimated
//! from consecutive results of the same worker, so errors in the estimates of slowness cannot inflate it.
//!
//! A Kalman filter estimates each worker's slowness from the part of a run time that size does not explain. The larger
//! the spread, the less weight one result gets. The filter also learns how quickly workers' speeds change. After an
//! unexpected change, it therefore becomes less certain about the workers that have not returned a result recently.

use std::collections::{BTreeMap, VecDeque};

use shared::time::Millis;

use crate::event::Environment;

/// Before its first result, a job is assumed to be like the last one, with shards of at least this many milliseconds.
const FIRST_SIZE_MS: f64 = 100.0;
/// Results from which size and spread are taken.
const MEMORY: usize = 16;
/// Standard deviations of the logarithm of a worker's slowness (inverse speed). `FLEET_SPREAD` is the variation between
/// workers. `MAX_ERROR` caps the uncertainty of one worker's estimate, which grows while it returns no results.
const FLEET_SPREAD: f64 = 0.7;
const MAX_ERROR: f64 = 1.5;
/// Minimum standard deviations of the logarithm of a worker's slowness (inverse speed). `DRIFT` is for its change in
/// the time that an average shard takes, and `MIN_NOISE` is for the error of one measurement.
const DRIFT: f64 = 0.07;
const MIN_NOISE: f64 = 0.05;
/// When one worker's speed changes, this fraction of the squared change is added to the variance that is expected of
/// all workers' speeds.
const SHARED_CHANGE: f64 = 0.6;
/// If two consecutive run times of a worker miss their prediction in the same direction, its speed may have changed.
/// That is assumed only if the squared error exceeds this multiple of the measurement variance. The value was tuned in
/// simulations.
const CHANGE_NOISE_FACTOR: f64 = 1.4;
/// Converts the median absolute difference between consecutive log run times into an estimate of the standard deviation
/// of log run times. The factor would be 1.05 for a normal distribution, and is larger because the sample is small.
const SPREAD_PER_MEDIAN_STEP: f64 = 1.35;
/// After a worker suddenly seems slower, the standard error of its estimated speed is at least this fraction of the
/// slowdown. The fraction is large because two long shards in a row look the same as a slowdown.
const SLOWDOWN_ERROR: f64 = 0.6;
/// When two workers run the same shard, the one that loses the race may be estimated to be slower than before. The
/// standard error of the new estimate grows by this fraction of that correction.
const RACE_ERROR: f64 = 0.4;
/// The number of standard errors by which an optimistic run-time estimate assumes a worker to be faster than measured.
/// `CONFIDENCE` applies until the worker has returned a result of the job, and `PROVEN_CONFIDENCE` afterwards.
const CONFIDENCE: f64 = 2.0;
const PROVEN_CONFIDENCE: f64 = 0.3;
/// Until a worker has returned a result of a job, optimistic run-time estimates assume that it is at most this many
/// times as slow as a typical worker. Otherwise two long shards in a row could make it seem too slow for all later
/// jobs.
const MAX_UNPROVEN_RATIO: f64 = 5.0;
/// Largest believed change of a worker's speed.
const MAX_RATIO: f64 = 32.0;
/// Log deviation that is ordinary even where all shards are alike.
const JITTER: f64 = 0.15;
/// Shorter run times are mostly overhead, and say nothing about a worker. In milliseconds.
const MIN_TELLING_MS: f64 = 2.0;
/// Time outside the executor from which a shard can count as mostly transfer, in milliseconds.
const MIN_TRANSFER_MS: f64 = 40.0;
/// Share of compute time that copies may waste before shards get more time.
const WASTE_SHARE: f64 = 0.01;
/// Environments without jobs whose workloads are remembered.
const MAX_DORMANT: usize = 256;

/// How fast the speeds of workers change.
#[derive(Debug, Clone, Copy, Default)]
struct Drift {
    /// The time that has passed, measured in rounds. A round is as many results as all workers together have slots.
    rounds: f64,
    /// How much the variance of each worker's speed estimate (on a log scale) grows per unit of `rounds`. It is learned
    /// from recent changes of speed.
    variance: f64,
}

/// A worker's slowness. It carries over from job to job.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pace {
    log_slowness: f64,
    /// The variance of `log_slowness` at the time of its last update.
    variance: f64,
    /// The prediction error of the worker's last log run time that remains after `log_slowness` was updated from it.
    residual: f64,
    /// The deviation of the last sample if it was an outlier, or 0. It counts until the next sample confirms or refutes it.
    outlier: f64,
    /// The time of the last result that was no outlier.
    steady_at: Millis,
    measured_in_round: Option<f64>,
    /// The `Environment` (job, or session of related jobs) of the worker's last result, and the logarithm of its run
    /// time.
    latest: Option<(Environment, f64)>,
}

impl Default for Pace {
    fn default() -> Self {
        Self {
            log_slowness: 0.0,
            variance: FLEET_SPREAD * FLEET_SPREAD,
            residual: 0.0,
            outlier: 0.0,
            steady_at: Millis(0),
            measured_in_round: None,
            latest: None,
        }
    }
}

impl Pace {
    pub(crate) const fn is_measured(&self) -> bool {
        self.measured_in_round.is_some()
    }

    fn current_variance(&self, drift: Drift) -> f64 {
        let rounds = drift.rounds - self.measured_in_round.unwrap_or(drift.rounds);
        (self.variance + (DRIFT.powi(2) + drift.variance) * rounds).min(MAX_ERROR.powi(2))
    }

    /// Whether another slot has kept the usual pace while a shard ran for `run_ms`.
    fn was_steady_within(&self, run_ms: f64, now: Millis) -> bool {
        (now.since(self.steady_at) as f64) < 0.95 * run_ms
    }

    /// Updates the estimate of a worker's slowness from one result, whose log run time missed the prediction by
    /// `deviation`.
    ///
    /// Returns the square of the change in log slowness that was detected, or 0 if there was none.
    fn note(
        &mut self,
        (deviation, run_ms): (f64, f64),
        spread: f64,
        drift: Drift,
        now: Millis,
    ) -> f64 {
        let earlier = std::mem::take(&mut self.residual);
        (self.variance, self.outlier) = (self.current_variance(drift), 0.0);
        self.measured_in_round = Some(drift.rounds);
        let is_outlier = deviation.abs() > JITTER + 3.0 * (spread.powi(2) + self.variance).sqrt();
        let is_slowdown = is_outlier && deviation > 0.0;
        if is_slowdown && self.was_steady_within(run_ms, now) {
            // The shard was long.
            return 0.0;
        }
        // Shard sizes are independent of each other. So if two consecutive run times miss their prediction in the same
        // direction, the common part of the error is attributed to a change in the worker's speed.
        let repeated = (earlier * deviation.signum()).clamp(0.0, deviation.abs());
        if is_outlier && repeated < JITTER {
            (self.outlier, self.residual) = (deviation, deviation);
            return 0.0;
        }
        let noise = spread.powi(2) + MIN_NOISE.powi(2);
        let change = (repeated.powi(2) - CHANGE_NOISE_FACTOR * noise).max(0.0);
        let variance = self.variance + change;
        let gain = variance / (variance + noise);
        self.log_slowness += gain * deviation;
        (self.variance, self.residual) = ((1.0 - gain) * variance, (1.0 - gain) * deviation);
        if is_slowdown {
            self.variance = self.variance.max((SLOWDOWN_ERROR * deviation).powi(2));
        } else if !is_outlier {
            self.steady_at = now;
        }
        change
    }
}

/// The shards of one environment: a job, or all jobs of a session.
#[derive(Debug, Clone)]
pub(crate) struct Workload {
    /// Log sizes of the latest results since the environment last had no job. Earlier ones may be of another function.
    samples: VecDeque<f64>,
    /// The latest differences between the log run times of two consecutive results of one worker, without their signs.
    steps: VecDeque<f64>,
    log_size: f64,
    /// The model's clock (`Drift::rounds`) when `samples` was last cleared.
    since_round: f64,
    /// The size is from results, if only of earlier jobs.
    pub(crate) has_history: bool,
    /// Standard deviation of log run times that slowness does not explain.
    spread: f64,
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
        !self.samples.is_empty()
    }

    /// Whether links limit the rate, and not slots. Results then come in bursts, of which only the first look slow.
    pub(crate) fn is_transfer_bound(&self) -> bool {
        self.transfer_bound > 0.3
    }

    /// Largest log deviation of an ordinary sample.
    fn tolerance(&self) -> f64 {
        JITTER + 1.75 * self.spread
    }

    /// Returns the run time beyond which a shard that should take `run_ms` is more likely stuck than long. Earlier long
    /// shards are no excuse if the worker `is_suspect`.
    pub(crate) fn overdue_ms(&self, run_ms: f64, is_suspect: bool) -> f64 {
        let backoff_ms = if is_suspect { 0.0 } else { self.backoff_ms() };
        match self.is_measured() {
            true => (run_ms * self.tolerance().exp()).max(backoff_ms),
            false => f64::INFINITY,
        }
    }

    /// Returns how long a shard must run before it is duplicated on another worker for being late. The time grows with
    /// the longest shard whose duplicate turned out to be useless.
    pub(crate) fn backoff_ms(&self) -> f64 {
        4.0 * self.longest_ms
    }

    /// Returns how much earlier a duplicate of a running shard must be predicted to finish for it to be started, as a
    /// fraction of the duplicate's run time.
    ///
    /// If shard sizes vary a little, even a predicted tie is worth a duplicate. If they vary widely, the estimates of
    /// workers' speeds are too uncertain for that.
    pub(crate) fn copy_margin(&self) -> f64 {
        0.15 - self.spread + 1.3 * self.spread.powi(2)
    }

    /// Returns the logarithm of the ratio of the mean shard size to the median, assuming that sizes are log-normal.
    fn skew(&self) -> f64 {
        self.spread.powi(2).min(2.0) / 2.0
    }

    fn note_size(&mut self, log_size: f64, step: Option<f64>) {
        self.has_history = true;
        for (latest, value) in [(&mut self.samples, Some(log_size)), (&mut self.steps, step)] {
            if let Some(value) = value {
                latest.truncate(MEMORY - 1);
                latest.push_front(value);
            }
        }
        self.log_size = median(self.samples.iter().copied());
        // The factor gives the standard deviation of a normal distribution.
        let deviations = self.samples.iter().map(|size| (size - self.log_size).abs());
        self.spread = 1.48 * median(deviations);
        if self.steps.len() >= 2 {
            let median_step = median(self.steps.iter().copied());
            self.spread = self.spread.min(SPREAD_PER_MEDIAN_STEP * median_step);
        }
    }
}

/// Returns the median of 1 to `MEMORY` values.
fn median(values: impl ExactSizeIterator<Item = f64>) -> f64 {
    let mut buffer = [0.0; MEMORY];
    let sorted = &mut buffer[..values.len()];
    for (place, value) in sorted.iter_mut().zip(values) {
        *place = value;
    }
    sorted.sort_unstable_by(f64::total_cmp);
    sorted[(sorted.len() - 1) / 2].midpoint(sorted[sorted.len() / 2])
}

/// Approximates the mean of a standard normal variable that is known to exceed `bound`, to within 0.1.
fn mean_beyond(bound: f64) -> f64 {
    bound.midpoint((bound * bound + 2.55).sqrt()) * (bound.min(0.0) / 2.0).exp()
}

/// The workloads of all environments.
#[derive(Debug, Default)]
pub(crate) struct RunModel {
    workloads: BTreeMap<Environment, Workload>,
    /// Environments without jobs, oldest first.
    dormant: VecDeque<Environment>,
    /// Mean log slowness of recent results, which an unmeasured worker is assumed to have.
    typical: f64,
    drift: Drift,
    /// The total number of slots of all workers.
    slots: u64,
}

impl RunModel {
    pub(crate) const fn set_slots(&mut self, slots: u64) {
        self.slots = slots;
    }

    pub(crate) fn add_job(&mut self, environment: Environment) {
        let latest = self.dormant.back().map(|it| self.workloads[it].log_size);
        let workload = self.workloads.entry(environment).or_insert(Workload {
            samples: VecDeque::new(),
            steps: VecDeque::new(),
            log_size: latest
                .unwrap_or(f64::MIN)
                .max(FIRST_SIZE_MS.ln() - self.typical),
            since_round: 0.0,
            has_history: false,
            spread: 0.0,
            waste_ms: 0.0,
            longest_ms: 0.0,
            transfer_bound: 0.0,
            jobs: 0,
        });
        workload.jobs += 1;
        if workload.jobs == 1 {
            workload.samples.clear();
            workload.since_round = self.drift.rounds;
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
        // If the worker seems faster than a typical one, shrink its estimate towards the typical speed (James-Stein
        // shrinkage). Otherwise measurement noise could make shards queue for this worker while others are idle.
        let lead = self.typical - self.log_slowness(pace);
        let chance = pace.current_variance(self.drift);
        let doubt = if lead > 0.0 {
            lead.min(chance / lead)
        } else {
            0.0
        };
        let log_slowness = self.log_slowness(pace) + doubt + pace.outlier;
        self.mean_ms(
            environment,
            log_slowness.min(self.most_log_slowness(environment, pace)),
        )
    }

    /// Returns an optimistic estimate of a shard's run time on a worker. Unlike [`RunModel::run_ms`], it ignores a
    /// single unusually slow result, and discounts the worker's slowness by the uncertainty of that estimate.
    pub(crate) fn optimistic_ms(
        &self,
        environment: Environment,
        pace: &Pace,
        is_proven: bool,
    ) -> f64 {
        self.mean_ms(environment, self.least_log_slowness(pace, is_proven))
    }

    fn mean_ms(&self, environment: Environment, log_slowness: f64) -> f64 {
        let workload = self.workload(environment);
        (workload.log_size + log_slowness + workload.skew()).exp()
    }

    /// Returns the expected total run time of a shard that has run for `elapsed_ms`, and its estimated amount of work
    /// as a multiple of the mean.
    ///
    /// A long run may be due to a large shard or to a slow worker, and is split between the two in proportion to their
    /// variances. Only a large shard would also take long on another worker.
    pub(crate) fn total_and_size(
        &self,
        environment: Environment,
        pace: &Pace,
        is_proven: bool,
        elapsed_ms: f64,
    ) -> (f64, f64) {
        let workload = self.workload(environment);
        let of_shard = workload.spread.powi(2) + MIN_NOISE.powi(2);
        // Cap the variance of the worker's speed. If all shards are about the same size, a long run is then handled by
        // the separate check for overdue shards, which limits the time wasted on running shards twice.
        let of_worker = (1.25 * pace.current_variance(self.drift)).min(1.6 * of_shard);
        let log_usual = workload.log_size + self.least_log_slowness(pace, is_proven);
        let deviation = (of_shard + of_worker).sqrt();
        let bound = (elapsed_ms.max(0.001).ln() - log_usual) / deviation;
        let excess = deviation * mean_beyond(bound);
        let total_ms = (log_usual + excess + 0.5 * workload.skew()).exp();
        let log_size = excess * of_shard / (of_shard + of_worker) - 0.3 * workload.skew();
        (total_ms, log_size.exp())
    }

    fn least_log_slowness(&self, pace: &Pace, is_proven: bool) -> f64 {
        let log_slowness = self.log_slowness(pace);
        let error = pace.current_variance(self.drift).sqrt();
        let at_least = match is_proven {
            true => log_slowness - PROVEN_CONFIDENCE * error,
            false => log_slowness.min(self.typical + MAX_UNPROVEN_RATIO.ln()) - CONFIDENCE * error,
        };
        (log_slowness + pace.outlier.min(0.0)).min(at_least.max(self.typical))
    }

    /// Returns an upper limit on the logarithm of a worker's slowness: about twice the slowness that its latest run
    /// time implies at the current estimate of the shard size.
    ///
    /// When a job's shards become longer, the first workers to finish one seem slow. This limit corrects their
    /// estimates once the estimate of the size has caught up.
    fn most_log_slowness(&self, environment: Environment, pace: &Pace) -> f64 {
        let workload = self.workload(environment);
        let is_current = pace.measured_in_round > Some(workload.since_round);
        match pace.latest {
            Some((earlier, log_time)) if earlier == environment && is_current => {
                (log_time - workload.log_size + workload.tolerance()).max(self.typical) + 0.7
            }
            Some(_) | None => f64::INFINITY,
        }
    }

    pub(crate) fn typical_ms(&self, environment: Environment) -> f64 {
        self.mean_ms(environment, self.typical)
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
        pace.log_slowness = self
            .log_slowness(pace)
            .min(self.most_log_slowness(environment, pace));
        let least = self.least_log_slowness(
            &Pace {
                outlier: 0.0,
                ..*pace
            },
            false,
        );
        let workload = self.workload_mut(environment);
        workload.waste_ms -= WASTE_SHARE * shards as f64 * run_ms;
        if workload.waste_ms <= 0.0 {
            (workload.waste_ms, workload.longest_ms) = (0.0, 0.0);
        }
        let is_transfer = run_ms - compute_ms > compute_ms.max(MIN_TRANSFER_MS);
        workload.transfer_bound +=
            (f64::from(is_transfer) - workload.transfer_bound) / MEMORY as f64;
        let log_time = run_ms.max(0.001).ln();
        let previous = pace.latest.replace((environment, log_time));
        let previous = previous.filter(|(earlier, _)| *earlier == environment);
        let step = previous.map(|(_, earlier)| (log_time - earlier).abs());
        workload.note_size(log_time - least, step);
        if run_ms >= MIN_TELLING_MS {
            let deviation = (log_time - pace.log_slowness - workload.log_size)
                .clamp(-MAX_RATIO.ln(), MAX_RATIO.ln());
            let spread = workload.spread;
            let change = pace.note((deviation, run_ms), spread, self.drift, now);
            let share = 1.0 / self.slots.max(1) as f64;
            self.drift.rounds += share;
            self.drift.variance += share * (SHARED_CHANGE * change - self.drift.variance);
            if pace.steady_at == now {
                self.typical += (pace.log_slowness - self.typical) / MEMORY as f64;
            }
        }
    }

    /// Learns from a shard that `winner` ran in `winner_ms`, while `loser` has been at it for `loser_ms`. A slow worker
    /// that is always overtaken returns no results, so this is all that is known of it.
    pub(crate) fn note_race(
        &mut self,
        environment: Environment,
        (winner, winner_ms): (&Pace, f64),
        (loser, loser_ms, is_proven): (&mut Pace, f64, bool),
    ) {
        let (workload, before) = (self.workload(environment), self.log_slowness(loser));
        let lead = (loser_ms / winner_ms.max(MIN_TELLING_MS)).ln();
        if lead > JITTER {
            let at_least = self.log_slowness(winner) + lead.min(MAX_RATIO.ln());
            // If the worker that lost the race is slower than estimated, assume that it was about halfway through the
            // shard.
            loser.log_slowness = if at_least > before {
                at_least + 0.8
            } else {
                before
            };
            loser.variance = JITTER.powi(2) + (RACE_ERROR * (at_least - before).max(0.0)).powi(2);
            (loser.outlier, loser.residual, loser.latest) = (0.0, 0.0, None);
            loser.measured_in_round = Some(self.drift.rounds);
            let change = (loser.log_slowness - before).powi(2);
            self.drift.variance += SHARED_CHANGE * change / self.slots.max(1) as f64;
            return;
        }
        // If both were late, the shard is long or the loser slow too. A loser with other results shows which.
        let deviation = loser_ms.ln() - workload.log_size - before;
        let is_late = deviation > workload.tolerance();
        if is_late && !is_proven {
            loser.outlier = deviation.min(MAX_RATIO.ln());
            loser.residual = loser.outlier;
        }
        let shard_ms = if is_late && is_proven { winner_ms } else { 0.0 };
        self.note_waste(environment, loser_ms, shard_ms);
    }

    /// Records that a copy ran for `copy_ms` in vain, because its shard takes `shard_ms` or more anywhere.
    pub(crate) fn note_waste(&mut self, environment: Environment, copy_ms: f64, shard_ms: f64) {
        let workload = self.workload_mut(environment);
        workload.waste_ms += copy_ms;
        workload.longest_ms = workload.longest_ms.max(shard_ms);
    }
}
