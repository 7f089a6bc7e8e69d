//! Calibration of job and shard sizes.

use shared::limits::MAX_SAFE_INTEGER;

use super::job::{Job, Outcome, Side, Size};
use super::presets::Preset;
use crate::failure::Failure;
use crate::progress::Progress;

/// A job that ends sooner says little about the speed of a side: an engine begins slowly, and other programs
/// come between.
const SIGNIFICANT_SECONDS: f64 = 0.1;
/// Nor does one that takes a smaller part of what it is to foretell.
const SIGNIFICANT_FRACTION: f64 = 0.1;
/// A single job that takes so long tells enough: what it takes to begin is little of that.
const LONG_SECONDS: f64 = 1.0;
/// How much larger the next one is then.
const GROWTH: u64 = 4;
/// The part of its time that a benchmark has left at least when its size is found.
const LEAST_REST: f64 = 0.5;
/// Shards for each thread or slot at least, so that all are busy until the end.
const SHARDS_PER_SLOT: u64 = 8;

/// How to find out how large a job must be.
#[derive(Debug, Clone, Copy)]
pub(super) struct Calibration {
    /// What all jobs shall take on all sides together, with those that find out how large they must be.
    pub(super) seconds: f64,
    /// The part of a preset's units that is tried first.
    pub(super) fraction: f64,
    /// Units that are tried first at least.
    pub(super) min_units: u64,
}

/// The first job of a size that was tried on every side.
#[derive(Debug)]
pub(super) struct Trial {
    pub(super) units: u64,
    /// How it went, in the order of the sides.
    pub(super) outcomes: Vec<Outcome>,
}

impl Size {
    /// As the preset says, `scale` times: as many shards, each of them larger or smaller.
    pub(super) fn of_preset(preset: &Preset, scale: f64) -> Self {
        Self {
            units: scaled(preset.total_units, scale),
            units_per_shard: scaled(preset.units_per_shard, scale),
        }
    }

    /// `units` in as many shards as the preset has, or more where there are many to work on them.
    fn in_shards(units: u64, preset: &Preset, slots: u64) -> Self {
        let shards = preset.total_units.div_ceil(preset.units_per_shard);
        let shards = shards.max(slots * SHARDS_PER_SLOT);
        Self {
            units,
            units_per_shard: units.div_ceil(shards),
        }
    }
}

fn scaled(units: u64, scale: f64) -> u64 {
    ((units as f64 * scale).round() as u64).clamp(1, MAX_SAFE_INTEGER)
}

impl Calibration {
    /// The size with which one run of `preset` takes what its trials leave of `seconds` on all `sides` together.
    pub(super) fn size(
        &self,
        preset: &Preset,
        seconds: f64,
        code: &str,
        sides: &mut [Box<dyn Side>],
        progress: &Progress,
    ) -> Result<(Size, Trial), Failure> {
        let slots = sides.iter().map(|side| side.slots()).max().unwrap_or(1);
        let telling = SIGNIFICANT_SECONDS.max(SIGNIFICANT_FRACTION * seconds / sides.len() as f64);
        let first = self.first_units(preset);
        let mut outcomes = Vec::new();
        let (mut spent, mut seconds_per_unit) = (0.0, 0.0);
        for side in sides {
            let mut units = first;
            let mut before = None;
            seconds_per_unit += loop {
                let size = Size::in_shards(units, preset, slots);
                let job = Job { code, preset, size };
                progress.say(&format!("{} {}: how fast?", side.name(), preset.name));
                let outcome = side.run(&job, progress)?;
                let taken = outcome.seconds;
                spent += taken;
                if units == first {
                    outcomes.push(outcome);
                }
                let is_enough = taken >= telling && (before.is_some() || taken >= LONG_SECONDS);
                if is_enough || units >= MAX_SAFE_INTEGER / GROWTH {
                    break seconds_per_unit_of(before, (units, taken));
                }
                before = Some((units, taken));
                units *= GROWTH;
            };
        }
        let left = (seconds - spent).max(LEAST_REST * seconds);
        let units = scaled(1, left / seconds_per_unit);
        let trial = Trial {
            units: first,
            outcomes,
        };
        Ok((Size::in_shards(units, preset, slots), trial))
    }

    /// Rather a size of which the sums are known, if there is one that is not much larger.
    fn first_units(&self, preset: &Preset) -> u64 {
        let units = scaled(preset.total_units, self.fraction).max(self.min_units);
        let mut known = preset.recorded.range(units..=units.saturating_mul(GROWTH));
        known.next().map_or(units, |(units, _)| *units)
    }
}

/// Of the last two trials, units and seconds each, what the larger one took longer: what every job takes to begin
/// says nothing of its units.
fn seconds_per_unit_of(before: Option<(u64, f64)>, last: (u64, f64)) -> f64 {
    let (units, taken) = last;
    let (fewer, shorter) = before.unwrap_or_default();
    let slope = (taken - shorter) / (units - fewer) as f64;
    // Something else may have held up the smaller one.
    slope.max(taken / units as f64 / GROWTH as f64)
}

#[cfg(test)]
mod tests {
    use super::super::presets;
    use super::*;

    /// Does so many units a second.
    struct Steady(f64, u64);

    impl Side for Steady {
        fn name(&self) -> &'static str {
            "steady"
        }

        fn about(&self) -> String {
            String::new()
        }

        fn slots(&self) -> u64 {
            self.1
        }

        fn run(&mut self, job: &Job<'_>, _: &Progress) -> Result<Outcome, Failure> {
            Ok(Outcome {
                seconds: job.size.units as f64 / self.0,
                sums: serde_json::Map::new(),
            })
        }

        fn recover(&mut self) -> Result<(), Failure> {
            Ok(())
        }
    }

    fn preset(name: &str) -> Preset {
        presets::select(None, Some(name)).unwrap().remove(0)
    }

    fn calibrated(seconds: f64, sides: Vec<Steady>) -> Size {
        let calibration = Calibration {
            seconds: 0.0,
            fraction: 0.02,
            min_units: 1000,
        };
        let mut sides: Vec<Box<dyn Side>> = sides
            .into_iter()
            .map(|side| Box::new(side) as Box<dyn Side>)
            .collect();
        let size = calibration.size(&preset("pi"), seconds, "", &mut sides, &Progress::new());
        size.unwrap().0
    }

    #[test]
    fn without_calibration_a_scaled_job_has_as_many_shards() {
        let size = |scale| Size::of_preset(&preset("matrix"), scale);
        let units = |units, units_per_shard| Size {
            units,
            units_per_shard,
        };
        assert_eq!(size(1.0), units(12_000, 300));
        assert_eq!(size(0.05), units(600, 15));
        assert_eq!(size(1e-9), units(1, 1));
    }

    #[test]
    fn both_sides_together_take_the_time_that_their_trials_leave() {
        // 3 s for a million units here, 2 s there; 800,000 are tried.
        let sides = || vec![Steady(1e6 / 3.0, 2), Steady(5e5, 4)];
        let size = calibrated(14.0, sides());
        assert_eq!((size.units, size.units_per_shard), (2_000_000, 20_000));
        assert_eq!(
            calibrated(4.0, sides()).units,
            400_000,
            "half of it at least"
        );
    }

    #[test]
    fn what_a_job_takes_to_begin_does_not_count() {
        let per_unit = |before, last| (1e9 * seconds_per_unit_of(before, last)).round();
        // 0.1 s to begin, and 100 ns a unit.
        let trials = (Some((1_000_000, 0.2)), (4_000_000, 0.5));
        assert_eq!(per_unit(trials.0, trials.1), 100.0);
        assert_eq!(per_unit(None, (10_000_000, 1.1)), 110.0);
        let disturbed = Some((1_000_000, 9.0));
        assert_eq!(per_unit(disturbed, (4_000_000, 0.4)), 25.0);
    }

    #[test]
    fn sizes_are_tried_whose_sums_are_known() {
        let first = |name: &str, fraction| {
            let calibration = Calibration {
                seconds: 0.0,
                fraction,
                min_units: 1000,
            };
            calibration.first_units(&preset(name))
        };
        assert_eq!(first("primes", 0.02), 90_000);
        assert_eq!(first("sha256_pow", 0.02), 25_000);
        assert_eq!(first("mandelbrot", 0.02), 400_000);
        assert_eq!(first("primes", 0.01), 18_000, "much less was asked for");
        assert_eq!(first("pi", 0.02), 800_000, "nothing is known");
    }

    #[test]
    fn many_devices_get_many_shards() {
        let size = calibrated(1.0, vec![Steady(1e9, 500)]);
        assert_eq!(size.units.div_ceil(size.units_per_shard), 500 * 8);
    }
}
