//! The figures of rows, and the test of whether a labelled row adds up.

use super::labels::Label;
use crate::table::row::Row;

/// A cell's number, without any currency or unit.
#[derive(Debug, Clone, Copy)]
pub(super) struct Figure {
    value: f64,
    /// The value of its last digit.
    step: f64,
}

/// Reads each cell with a decimal point, and then with a decimal comma, because the columns have no types yet.
pub(super) fn figures(row: &Row<'_>) -> Vec<Option<Figure>> {
    let read = |text: &[u8], mark: u8| {
        let kept = text.iter().filter_map(|byte| match byte {
            b'0'..=b'9' | b'-' => Some(char::from(*byte)),
            _ => (*byte == mark).then_some('.'),
        });
        let digits: String = kept.collect();
        let places = digits.split_once('.').map_or(0, |(_, it)| it.len());
        Some(Figure {
            value: digits.parse().ok()?,
            step: 0.1_f64.powf(places as f64),
        })
    };
    let texts = row.cells.iter().map(|cell| row.text_of(cell));
    (texts.flat_map(|text| [read(text, b'.'), read(text, b',')])).collect()
}

/// The figures so far at one position of [`figures`].
#[derive(Debug, Clone, Copy, Default)]
struct Tally {
    sum: f64,
    count: f64,
    /// The least and the greatest.
    extremes: Option<[f64; 2]>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Sums(Vec<Tally>);

impl Sums {
    pub(super) fn add(&mut self, figures: &[Option<Figure>]) {
        self.0
            .resize(self.0.len().max(figures.len()), Tally::default());
        for (tally, figure) in self.0.iter_mut().zip(figures) {
            if let Some(Figure { value, .. }) = *figure {
                let [least, greatest] = tally.extremes.unwrap_or([value; 2]);
                *tally = Tally {
                    sum: tally.sum + value,
                    count: tally.count + 1.0,
                    extremes: Some([least.min(value), greatest.max(value)]),
                };
            }
        }
    }

    /// Whether one of `figures` repeats the least or the greatest of different figures above it.
    pub(super) fn has_extreme(&self, figures: &[Option<Figure>]) -> bool {
        let mut pairs =
            (self.0.iter().zip(figures)).filter_map(|(tally, figure)| tally.extremes.zip(*figure));
        pairs
            .any(|(extremes, figure)| extremes[0] < extremes[1] && extremes.contains(&figure.value))
    }

    /// Whether one of `figures` is the sum or the mean of the rows since `start`, apart from rounding.
    pub(super) fn explain(&self, start: &Self, label: Label, figures: &[Option<Figure>]) -> bool {
        let mut pairs = self.0.iter().zip(figures).enumerate();
        pairs.any(|(at, (tally, figure))| {
            let earlier = start.0.get(at).copied().unwrap_or_default();
            let (sum, count) = (tally.sum - earlier.sum, tally.count - earlier.count);
            figure.is_some_and(|Figure { value, step }| {
                let (expected, rounding) = match label {
                    Label::Plain | Label::Name | Label::Sum => (sum, step * count / 2.0),
                    Label::Mean if count > 1.0 => (sum / count, step / 2.0),
                    Label::Mean | Label::Statistic => return false,
                };
                // The margin also admits a figure that was rounded from exactly a half.
                let margin = value.abs() * 1e-9;
                (value - expected).abs() < rounding.min(value.abs() / 50.0) + margin
            })
        })
    }
}
