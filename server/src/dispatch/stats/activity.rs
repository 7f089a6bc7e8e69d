//! Recently completed shards per time interval.

use std::collections::VecDeque;

use http_api::Activity;
use shared::time::Millis;

/// Length of one interval in milliseconds, and the number kept: five minutes in total.
const SPAN_MS: u64 = 2_500;
const KEPT_SPANS: u64 = 120;

#[derive(Debug, Default)]
pub(in crate::dispatch) struct RecentActivity {
    /// Interval number and completed shards, for the intervals that had any.
    spans: VecDeque<(u64, u64)>,
}

impl RecentActivity {
    pub(in crate::dispatch) fn add(&mut self, completed: u64, now: Millis) {
        let span = now.0 / SPAN_MS;
        match self.spans.back_mut().filter(|(last, _)| *last == span) {
            Some((_, count)) => *count += completed,
            None => self.spans.push_back((span, completed)),
        }
        while let Some((first, _)) = self.spans.front()
            && first + KEPT_SPANS <= span
        {
            self.spans.pop_front();
        }
    }

    pub(super) fn view(&self, now: Millis) -> Activity {
        let last = now.0 / SPAN_MS;
        let first = (last + 1).saturating_sub(KEPT_SPANS);
        let mut completed = vec![0; usize::try_from(last + 1 - first).unwrap_or_default()];
        for (span, count) in &self.spans {
            let index = span.checked_sub(first).map(usize::try_from);
            if let Some(Ok(index)) = index
                && let Some(cell) = completed.get_mut(index)
            {
                *cell = *count;
            }
        }
        Activity {
            every_ms: SPAN_MS,
            completed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn activity_keeps_idle_intervals_and_drops_old_ones() {
        let mut activity = RecentActivity::default();
        activity.add(9, Millis(0));
        activity.add(1, Millis(10 * SPAN_MS));
        activity.add(2, Millis(12 * SPAN_MS));
        activity.add(3, Millis(12 * SPAN_MS + 1));
        let seen = activity.view(Millis(13 * SPAN_MS));
        assert_eq!(seen.completed[9..], [0, 1, 0, 5, 0]);
        let later = activity.view(Millis(130 * SPAN_MS));
        assert_eq!(later.completed.len(), 120);
        assert_eq!(later.completed[..3], [0, 5, 0]);
    }
}
