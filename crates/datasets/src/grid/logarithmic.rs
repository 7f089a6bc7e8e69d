//! Logarithmic ranges: `START..STOP..x10` multiplies by a factor, and `START..STOP..log7` has that many values.

use serde_json::Value;
use shared::limits::MAX_SAFE_INTEGER;

const MAX_VALUES: u32 = 1_000;
const INVALID: &str = "is no valid logarithmic range; write START..STOP..xFACTOR like 1e-4..0.1..x10, or \
    START..STOP..logCOUNT like 1e-4..0.1..log7, with positive numbers and 2 to 1000 values";

/// Returns `None` if `text` has no logarithmic step. The error completes a sentence about the parameter.
pub(super) fn parse(text: &str) -> Option<Result<Vec<Value>, &'static str>> {
    let (ends, step) = text.rsplit_once("..")?;
    let step = step.trim();
    let values = match (step.strip_prefix(['x', '*']), step.strip_prefix("log")) {
        (Some(factor), _) => by_factor(ends, factor),
        (_, Some(count)) => by_count(ends, count),
        (None, None) => return None,
    };
    Some(values.ok_or(INVALID))
}

fn by_factor(ends: &str, factor: &str) -> Option<Vec<Value>> {
    let ((start, stop), factor) = (both(ends)?, positive(factor)?);
    // The tolerance keeps a stop that is a power of the factor, but for rounding.
    let steps = ((stop.ln() - start.ln()) / factor.ln() + 1e-9).floor();
    let steps = (1.0..f64::from(MAX_VALUES))
        .contains(&steps)
        .then_some(steps as u32)?;
    (0..=steps)
        .map(|it| rounded(start * factor.powf(it.into())))
        .collect()
}

fn by_count(ends: &str, count: &str) -> Option<Vec<Value>> {
    let (start, stop) = both(ends).filter(|(start, stop)| start != stop)?;
    let steps = count
        .parse()
        .ok()
        .filter(|it| (2..=MAX_VALUES).contains(it))?
        - 1;
    let at = |it: u32| start * (stop / start).powf(f64::from(it) / f64::from(steps));
    (0..=steps).map(|it| rounded(at(it))).collect()
}

fn both(ends: &str) -> Option<(f64, f64)> {
    let (start, stop) = ends.split_once("..").filter(|_| !ends.contains("..."))?;
    positive(start).zip(positive(stop))
}

fn positive(text: &str) -> Option<f64> {
    text.trim()
        .parse()
        .ok()
        .filter(|it: &f64| it.is_normal() && *it > 0.0)
}

/// Rounds to 12 digits, so that a value reads as typed and is the same on every server. Integers stay exact.
fn rounded(exact: f64) -> Option<Value> {
    let is_integer = |it: &f64| it.fract() == 0.0 && *it <= MAX_SAFE_INTEGER as f64;
    let short: f64 = format!("{exact:.11e}")
        .parse()
        .ok()
        .filter(|it: &f64| it.is_normal())?;
    let integer = [exact, short].into_iter().find(is_integer);
    Some(integer.map_or_else(|| short.into(), |it| (it as u64).into()))
}
