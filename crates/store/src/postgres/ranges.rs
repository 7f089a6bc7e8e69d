//! Shard sets in the text form of `int8multirange`: `{[0,10),[12,13)}`.

use std::fmt::Write;

use range_set_blaze::RangeSetBlaze;

use crate::error::{Corrupt, corrupt};

pub(super) fn to_text(set: &RangeSetBlaze<u64>) -> String {
    let mut text = String::from("{");
    for range in set.ranges() {
        let comma = if text.len() > 1 { "," } else { "" };
        let (start, end) = (range.start(), range.end() + 1);
        write!(text, "{comma}[{start},{end})").expect("writing to a string cannot fail");
    }
    text.push('}');
    text
}

pub(super) fn from_text(text: &str) -> Result<RangeSetBlaze<u64>, Corrupt> {
    let inner = text
        .strip_prefix("{")
        .and_then(|rest| rest.strip_suffix("}"));
    let inner = inner.ok_or_else(|| corrupt("not a set of shards"))?;
    let ranges = inner.split_terminator("),");
    let ranges = ranges.map(|range| {
        let range = range.trim_end_matches(')');
        let bounds = range.strip_prefix("[").and_then(|it| it.split_once(','));
        let (start, end) = bounds.ok_or_else(|| corrupt("not a range of shards"))?;
        let end: u64 = end.parse().map_err(corrupt)?;
        Ok(start.parse().map_err(corrupt)?..=end.saturating_sub(1))
    });
    ranges.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shard_sets_round_trip_through_multirange_text() {
        for (ranges, text) in [
            (vec![], "{}"),
            (vec![0..=0], "{[0,1)}"),
            (
                vec![0..=9, 12..=12, 20..=u64::from(u32::MAX)],
                "{[0,10),[12,13),[20,4294967296)}",
            ),
        ] {
            let set: RangeSetBlaze<u64> = ranges.into_iter().collect();
            assert_eq!(to_text(&set), text);
            assert_eq!(from_text(text).unwrap(), set);
        }
        for wrong in ["", "[1,2)", "{[1,x)}", "{(,5)}"] {
            assert!(from_text(wrong).is_err(), "{wrong}");
        }
    }
}
