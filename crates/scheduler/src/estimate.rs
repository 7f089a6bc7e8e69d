//! Estimate of the wrong results accepted in a cross-checked job, from the number that were outvoted.
//!
//! There are two sources. *Unchecked results*: trusted devices are checked by random sample, and results
//! between two checks are wrong at the sample's rate. *Collusion*: where a device was outvoted, its checker
//! could have been one that tells the same lie, and such devices are assumed to be as many as were caught.
//!
//! Errors in a sample are rare events, so the bounds are Poisson bounds. `docs/INTEGRITY.md` compares them
//! with simulated liars.

use std::collections::BTreeSet;

use http_api::WrongResults;

use crate::event::Profile;

/// The one-sided 95 % quantile of the normal distribution.
const ONE_SIDED_95: f64 = 1.645;

/// Statistics of a job's checks so far.
#[derive(Debug, Default)]
pub(crate) struct CheckStats {
    /// Randomly sampled results of trusted devices, and those of them that were outvoted.
    samples: u64,
    outvoted_samples: u64,
    /// Results accepted without a check.
    unchecked: u64,
    /// All outvoted results.
    outvoted_results: u64,
    devices: BTreeSet<Profile>,
    outvoted_devices: BTreeSet<Profile>,
}

impl CheckStats {
    pub(crate) fn confirmed(&mut self, device: Profile, is_sample: bool) {
        self.samples += u64::from(is_sample);
        self.devices.insert(device);
    }

    pub(crate) fn outvoted(&mut self, device: Profile, is_sample: bool) {
        self.confirmed(device, is_sample);
        self.outvoted_samples += u64::from(is_sample);
        self.outvoted_results += 1;
        self.outvoted_devices.insert(device);
    }

    /// Counts results accepted without a check.
    pub(crate) const fn accepted(&mut self, results: usize) {
        self.unchecked += results as u64;
    }

    /// The estimate for a job whose shards need `needed` matching results; `None` if verifiers check them, who do not collude.
    pub(crate) fn estimate(&self, needed: Option<usize>) -> WrongResults {
        let devices = (self.devices.len() as f64).max(1.0);
        let others = needed.map(|it| i32::try_from(it).unwrap_or(i32::MAX) - 1);
        let wrong = |likely: fn(f64) -> f64| {
            let unseen = match self.samples {
                0 => self.unchecked as f64,
                samples => {
                    let share = likely(self.outvoted_samples as f64) / samples as f64;
                    share.min(1.0) * self.unchecked as f64
                }
            };
            let liars = (likely(self.outvoted_devices.len() as f64) / devices).min(1.0);
            unseen
                + others.map_or(0.0, |it| {
                    likely(self.outvoted_results as f64) * liars.powi(it)
                })
        };
        WrongResults::about(wrong(|found| found), wrong(at_most))
    }
}

/// The 95 % upper bound on a Poisson mean after `found` events (Wilson and Hilferty's approximation of the
/// chi-squared distribution, 1931; within 1 %).
fn at_most(found: f64) -> f64 {
    let next = found + 1.0;
    next * (1.0 - 1.0 / (9.0 * next) + ONE_SIDED_95 / (3.0 * next.sqrt())).powi(3)
}

#[cfg(test)]
mod tests {
    use http_api::JsNumber;

    use super::*;

    #[test]
    fn poisson_bounds_match_published_tables() {
        for (found, expected) in [(0.0, 2.996), (1.0, 4.744), (5.0, 10.513), (20.0, 29.062)] {
            let bound = at_most(found);
            assert!((bound / expected - 1.0).abs() < 0.01, "{found}: {bound}");
        }
    }

    #[test]
    fn sample_error_rate_extrapolates_to_unchecked_results() {
        let mut stats = CheckStats::default();
        for device in 0..100 {
            stats.confirmed(Profile(device), true);
        }
        stats.accepted(5_000);
        let clean = stats.estimate(Some(2));
        assert_eq!(clean.expected, JsNumber(0.0));
        // 3 % of the 5,000 unchecked results, plus 3 % of three outvoted ones for collusion.
        assert!((145.0..152.0).contains(&clean.at_most.0), "{clean:?}");
        stats.outvoted(Profile(0), true);
        let found = stats.estimate(Some(2));
        assert!((49.0..51.0).contains(&found.expected.0), "{found:?}");
        assert!(found.at_most > clean.at_most);
    }

    #[test]
    fn a_larger_quorum_leaves_fewer_wrong_results() {
        let mut stats = CheckStats::default();
        for device in 0..100 {
            stats.confirmed(Profile(device), false);
        }
        for device in 0..10 {
            stats.outvoted(Profile(device), false);
        }
        let [two, three] = [2, 3].map(|needed| stats.estimate(Some(needed)));
        assert_eq!(two.expected, JsNumber(1.0));
        assert_eq!(three.expected, JsNumber(0.1));
        assert!(three.at_most < two.at_most);
    }
}
