//! The aggregate: a reducer's state as shown to clients.

use super::number::Number;

/// A state as clients see it: first the lists, then the fields, in this order.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Aggregate {
    /// Named lists of counts, such as a histogram's bins.
    pub lists: Vec<(String, Vec<u64>)>,
    /// One number for each name.
    pub fields: Vec<AggregateField>,
    /// Ratios that follow from a sum of `hits` and `samples`.
    pub derived: Option<Derived>,
}

/// One number of an aggregate.
#[derive(Debug, Clone, PartialEq)]
pub struct AggregateField {
    /// The field's name; `value` for `min` and `max`.
    pub name: String,
    /// The nearest f64; `None` if there is no value yet, or it overflows an f64.
    pub nearest: Option<f64>,
    /// The full decimal expansion, if `nearest` is not exact.
    pub exact: Option<String>,
}

/// Ratios of a sum that has `hits` and `samples`. Each is `None` if it overflows an f64.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Derived {
    /// `4 * hits / samples`.
    pub pi_estimate: Option<f64>,
    /// `hits / samples`.
    pub hit_ratio: Option<f64>,
}

impl AggregateField {
    pub(super) fn of_count(name: &str, count: u64) -> Self {
        Self {
            name: name.to_owned(),
            nearest: Some(Number::nearest_to(count).get()),
            exact: None,
        }
    }
}

impl Derived {
    pub(super) fn of(fields: &[AggregateField]) -> Option<Self> {
        let value = |name| fields.iter().find(|field| field.name == name)?.nearest;
        let (hits, samples) = (value("hits")?, value("samples")?);
        let finite = |ratio: f64| ratio.is_finite().then_some(ratio);
        (samples > 0.0).then(|| Self {
            pi_estimate: finite(4.0 * hits / samples),
            hit_ratio: finite(hits / samples),
        })
    }
}
