//! The chart of shards completed per interval, and its text alternative.

use crate::page::format::grouped;
use crate::page::language::{fill, tr};

const INTERVAL_S: u32 = 5;
/// The number of intervals shown: five minutes.
const SHOWN: usize = 60;
/// The width of an interval, in SVG units.
const STEP: u64 = 2;
/// The height of the peak, and the margin above it, in SVG units.
const HEIGHT: u64 = 30;
const MARGIN: u64 = 1;

#[derive(Debug, Default)]
pub(super) struct Chart {
    counts: Vec<u64>,
    interval: u32,
    done: u64,
    /// Shards have finished in the interval that has not ended yet.
    has_more: bool,
}

impl Chart {
    /// Records the total of finished shards at this uptime.
    pub(super) fn observe(&mut self, uptime_s: u32, done: u64) {
        let interval = uptime_s / INTERVAL_S;
        let passed = interval.saturating_sub(self.interval) as usize;
        for _ in 0..passed.min(SHOWN) {
            self.counts.push(done.saturating_sub(self.done));
            self.done = done;
        }
        self.interval = interval;
        self.has_more = done > self.done;
        let surplus = self.counts.len().saturating_sub(SHOWN);
        self.counts.drain(..surplus);
    }

    /// Returns the `points` attribute of the SVG polyline, with the latest interval at the right.
    pub(super) fn points(&self) -> String {
        let most = self.most().max(1);
        let first = (SHOWN - self.counts.len()) as u64;
        let mut points = String::new();
        for (index, count) in (first..).zip(&self.counts) {
            let height = MARGIN + HEIGHT - count * HEIGHT / most;
            points += &(index * STEP).to_string();
            points += ",";
            points += &height.to_string();
            points += " ";
        }
        points
    }

    /// Returns the chart's text alternative; empty until the first interval has ended.
    pub(super) fn words(&self) -> String {
        match self.counts.last() {
            None => String::new(),
            Some(_) if self.most() == 0 && self.has_more => String::new(),
            Some(_) if self.most() == 0 => tr("Nothing finished recently").into(),
            Some(last) => fill(
                tr("{} done in the last 5 seconds (peak: {})"),
                &[&grouped(*last), &grouped(self.most())],
            ),
        }
    }

    fn most(&self) -> u64 {
        self.counts.iter().copied().max().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chart_is_right_aligned_and_scaled_to_its_peak() {
        let mut chart = Chart::default();
        chart.observe(4, 9);
        assert_eq!((chart.points(), chart.words()), Default::default());
        chart.observe(5, 10);
        chart.observe(10, 15);
        assert_eq!(chart.points(), "116,1 118,16 ");
        assert_eq!(chart.words(), "5 done in the last 5 seconds (peak: 10)");
    }

    #[test]
    fn chart_fills_gaps_with_zeros_and_keeps_five_minutes() {
        let mut chart = Chart::default();
        chart.observe(16, 7);
        assert_eq!(chart.counts, [7, 0, 0]);
        chart.observe(1_000_000, 7);
        assert_eq!(chart.counts.len(), SHOWN);
        assert_eq!(chart.words(), "Nothing finished recently");
        chart.observe(1_000_001, 28);
        assert_eq!(chart.words(), "", "the counter has just risen");
    }
}
