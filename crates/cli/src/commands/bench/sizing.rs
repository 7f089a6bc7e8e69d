//! Calibration of job and shard sizes.

use shared::limits::MAX_SAFE_INTEGER;

use super::job::{Job, Outcome, Side, Size};
use super::presets::Preset;
use crate::terminal::failure::Failure;
use crate::terminal::progress::Progress;

/// Minimum duration of a usable calibration run. Shorter runs are dominated by engine warm-up and noise.
const SIGNIFICANT_SECONDS: f64 = 0.1;
/// Minimum duration of a usable calibration run, as a fraction of the duration that it is to predict.
const SIGNIFICANT_FRACTION: f64 = 0.1;
/// A calibration run this long is enough by itself, because startup time is a small part of it.
const LONG_SECONDS: f64 = 1.0;
/// Factor by which the units grow after a calibration run that was too short.
const GROWTH: u64 = 4;
/// Minimum fraction of a benchmark's time budget that remains for measuring after calibration.
const MIN_REMAINING_FRACTION: f64 = 0.5;
/// Minimum shards per thread or slot, so that all stay busy until the end.
const SHARDS_PER_SLOT: u64 = 8;

/// The parameters for choosing job sizes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Calibration {
    /// Target duration of all jobs on all sides together, including calibration.
    pub(super) seconds: f64,
    /// Fraction of a preset's units in the first calibration run.
    pub(super) fraction: f64,
    /// Minimum units in the first calibration run.
    pub(super) min_units: u64,
}

/// The first calibration run, which has the same size on every side.
#[derive(Debug)]
pub(super) struct Trial {
    pub(super) units: u64,
    /// One outcome per side, in order.
    pub(super) outcomes: Vec<Outcome>,
}

impl Size {
    /// Returns the preset's size times `scale`. The number of shards stays the same.
    pub(super) fn of_preset(preset: &Preset, scale: f64) -> Self {
        Self {
            units: scaled(preset.total_units, scale),
            units_per_shard: scaled(preset.units_per_shard, scale),
        }
    }

    /// Splits `units` into as many shards as the preset has, or more if there are many `slots`.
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
    /// Finds the size at which one run of `preset` on all `sides` uses up the `seconds` left after calibration.
    pub(super) fn size(
        &self,
        preset: &Preset,
        seconds: f64,
        code: &str,
        sides: &mut [Box<dyn Side>],
        progress: &Progress,
    ) -> Result<(Size, Trial), Failure> {
        let slots = sides.iter().map(|side| side.slots()).max().unwrap_or(1);
        let min_seconds =
            SIGNIFICANT_SECONDS.max(SIGNIFICANT_FRACTION * seconds / sides.len() as f64);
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
                let is_enough = taken >= min_seconds && (before.is_some() || taken >= LONG_SECONDS);
                if is_enough || units >= MAX_SAFE_INTEGER / GROWTH {
                    break seconds_per_unit_of(before, (units, taken));
                }
                before = Some((units, taken));
                units *= GROWTH;
            };
        }
        let left = (seconds - spent).max(MIN_REMAINING_FRACTION * seconds);
        let units = scaled(1, left / seconds_per_unit);
        let trial = Trial {
            units: first,
            outcomes,
        };
        Ok((Size::in_shards(units, preset, slots), trial))
    }

    /// Returns the units of the first calibration run, rounded up to a size with recorded sums if one is close.
    fn first_units(&self, preset: &Preset) -> u64 {
        let units = scaled(preset.total_units, self.fraction).max(self.min_units);
        let mut known = preset.recorded.range(units..=units.saturating_mul(GROWTH));
        known.next().map_or(units, |(units, _)| *units)
    }
}

/// Returns the slope between the last two calibration runs, each (units, seconds), which cancels out startup time.
fn seconds_per_unit_of(before: Option<(u64, f64)>, last: (u64, f64)) -> f64 {
    let (units, taken) = last;
    let (fewer, shorter) = before.unwrap_or_default();
    let slope = (taken - shorter) / (units - fewer) as f64;
    // Bound the slope from below, since other load may have delayed the smaller run.
    slope.max(taken / units as f64 / GROWTH as f64)
}

#[cfg(test)]
mod tests {
    use super::super::presets;
    use super::*;

    /// A fake side with a constant rate: (units per second, slots).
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
    fn scaling_a_preset_keeps_its_shard_count() {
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
    fn calibrated_size_fills_the_remaining_time_budget() {
        // A million units take 3 s on one side and 2 s on the other. Calibration runs 800,000.
        let sides = || vec![Steady(1e6 / 3.0, 2), Steady(5e5, 4)];
        let size = calibrated(14.0, sides());
        assert_eq!((size.units, size.units_per_shard), (2_000_000, 20_000));
        assert_eq!(
            calibrated(4.0, sides()).units,
            400_000,
            "at least half of the time budget remains"
        );
    }

    #[test]
    fn calibration_excludes_startup_time() {
        let per_unit = |before, last| (1e9 * seconds_per_unit_of(before, last)).round();
        // 0.1 s of startup time, and 100 ns per unit.
        let trials = (Some((1_000_000, 0.2)), (4_000_000, 0.5));
        assert_eq!(per_unit(trials.0, trials.1), 100.0);
        assert_eq!(per_unit(None, (10_000_000, 1.1)), 110.0);
        let disturbed = Some((1_000_000, 9.0));
        assert_eq!(per_unit(disturbed, (4_000_000, 0.4)), 25.0);
    }

    #[test]
    fn calibration_prefers_sizes_with_recorded_sums() {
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
        assert_eq!(
            first("primes", 0.01),
            18_000,
            "the recorded size is too much larger"
        );
        assert_eq!(first("pi", 0.02), 800_000, "pi has no recorded size here");
    }

    #[test]
    fn shard_count_grows_with_slots() {
        let size = calibrated(1.0, vec![Steady(1e9, 500)]);
        assert_eq!(size.units.div_ceil(size.units_per_shard), 500 * 8);
    }
}
