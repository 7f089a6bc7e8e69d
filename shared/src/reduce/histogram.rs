//! `histogram`: counts of a field's values in equal-width bins.
//!
//! The bins match `numpy.histogram` with `range=(from, to)` exactly: each includes its lower edge only,
//! except the last, which includes both. Values outside the range are counted too.

use serde::{Deserialize, Serialize};

use super::aggregate::{Aggregate, AggregateField};
use super::error::ReduceError;
use super::number::Number;
use super::reader::Properties;
use super::request::{Parameter, ReducerRequest, ReducerRequestError};
use super::rule::Reduce;
use crate::wire::ShardResult;

/// Each commit of a job stores its whole state; this many bins take at most 32 KiB.
const MAX_BINS: u32 = 4096;

/// Counts a field's values in equal-width bins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Histogram {
    field: String,
    from: Number,
    to: Number,
    bins: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Bins {
    counts: Vec<u64>,
    below: u64,
    above: u64,
}

impl Histogram {
    /// Returns the lower edge of a bin; for `self.bins`, the upper edge of the last bin.
    fn edge(&self, bin: u32) -> f64 {
        if bin == self.bins {
            return self.to.get();
        }
        let width = (self.to.get() - self.from.get()) / f64::from(self.bins);
        f64::from(bin) * width + self.from.get()
    }

    /// Returns whether every bin has a non-zero width in f64. This is false too if `to - from` overflows.
    fn has_distinct_edges(&self) -> bool {
        (0..self.bins).all(|bin| self.edge(bin) < self.edge(bin + 1))
    }

    /// Returns the counter for `value`: a bin, `below` or `above`.
    fn counter<'a>(&self, bins: &'a mut Bins, value: f64) -> &'a mut u64 {
        if value < self.from.get() {
            return &mut bins.below;
        }
        if value > self.to.get() {
            return &mut bins.above;
        }
        let (mut bin, mut end) = (0, self.bins);
        while end - bin > 1 {
            let middle = bin.midpoint(end);
            if self.edge(middle) <= value {
                bin = middle;
            } else {
                end = middle;
            }
        }
        &mut bins.counts[bin as usize]
    }
}

impl Reduce for Histogram {
    const NAME: &'static str = "histogram";
    type State = Bins;

    fn read(request: &ReducerRequest<'_>) -> Result<Self, ReducerRequestError> {
        let invalid = |why: &str| ReducerRequestError(format!("{} reducer {why}", Self::NAME));
        let range = request.number("from").zip(request.number("to"));
        let (from, to) = range.filter(|(from, to)| from < to).ok_or_else(|| {
            invalid("requires the numbers reducer.from and reducer.to, the first below the second.")
        })?;
        let bins = request
            .number("bins")
            .and_then(Number::as_safe_integer)
            .and_then(|bins| u32::try_from(bins).ok())
            .filter(|bins| (1..=MAX_BINS).contains(bins))
            .ok_or_else(|| {
                invalid(&format!(
                    "requires reducer.bins, an integer from 1 to {MAX_BINS}."
                ))
            })?;
        let histogram = Self {
            field: request.field(Self::NAME)?,
            from,
            to,
            bins,
        };
        if histogram.has_distinct_edges() {
            Ok(histogram)
        } else {
            Err(invalid(
                "has bins too narrow to distinguish; use fewer bins or a wider range.",
            ))
        }
    }

    fn parameters(&self) -> Vec<(&'static str, Parameter)> {
        vec![
            ("field", Parameter::Text(self.field.clone())),
            ("from", Parameter::Number(self.from)),
            ("to", Parameter::Number(self.to)),
            ("bins", Parameter::Number(self.bins.into())),
        ]
    }

    fn own_bytes(&self) -> usize {
        self.field.len()
    }

    fn max_state_bytes(&self) -> usize {
        (self.bins as usize + 2) * size_of::<u64>()
    }

    fn neutral(&self) -> Bins {
        Bins {
            counts: vec![0; self.bins as usize],
            below: 0,
            above: 0,
        }
    }

    fn fits(&self, bins: &Bins) -> bool {
        bins.counts.len() == self.bins as usize
    }

    fn fold(&self, bins: &mut Bins, _shard: u64, result: &ShardResult) -> Result<(), ReduceError> {
        let value = Properties::of(result)?.required(&self.field, Self::NAME)?;
        let count = self.counter(bins, value.get());
        *count = count.saturating_add(1);
        Ok(())
    }

    fn merge(&self, bins: &mut Bins, other: &Bins) -> Result<(), ReduceError> {
        let counts = bins.counts.iter_mut().zip(&other.counts);
        let outside = [
            (&mut bins.below, &other.below),
            (&mut bins.above, &other.above),
        ];
        for (count, &added) in counts.chain(outside) {
            *count = count.saturating_add(added);
        }
        Ok(())
    }

    fn aggregate(&self, bins: Option<&Bins>) -> Aggregate {
        let empty = self.neutral();
        let bins = bins.unwrap_or(&empty);
        Aggregate {
            lists: vec![("counts".to_owned(), bins.counts.clone())],
            fields: vec![
                AggregateField::of_count("below", bins.below),
                AggregateField::of_count("above", bins.above),
            ],
            derived: None,
        }
    }
}
