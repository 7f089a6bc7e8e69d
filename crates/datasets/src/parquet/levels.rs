//! The length of the longest row in a page of a list column, from its repetition levels.
//!
//! The `parquet` crate decodes a row at once, and a few bytes of run-length encoding can describe billions of elements.

use super::thrift;

/// Returns the most entries that one row has among `count` levels of `width` bits in the RLE and bit-packing hybrid.
/// Level 0 starts a row. Returns `None` for malformed data.
pub(super) fn longest_row(mut data: &[u8], width: u32, count: u64) -> Option<u64> {
    let (mut left, mut current, mut longest) = (count, 0, 0);
    let mut add = |starts_row: bool, times: u64| {
        current = if starts_row { 1 } else { current + times };
        longest = longest.max(current);
    };
    while left > 0 {
        let header = thrift::varint(&mut data).ok()?;
        let length = u64::from(
            i32::try_from(header >> 1)
                .ok()
                .filter(|it| *it > 0)?
                .cast_unsigned(),
        );
        let is_packed = header & 1 == 1;
        let (levels, bytes) = match is_packed {
            true => (left.min(length * 8), length * u64::from(width)),
            false => (left.min(length), width.div_ceil(8).into()),
        };
        // Some writers leave out the padding of the last run.
        let (run, rest) = data.split_at(usize::try_from(bytes).ok()?.min(data.len()));
        if is_packed {
            let mut bits = run
                .iter()
                .flat_map(|byte| (0..8).map(move |at| byte >> at & 1));
            for _ in 0..levels {
                let level = (0..width).try_fold(0, |any, _| Some(any | bits.next()?))?;
                add(level == 0, 1);
            }
        } else {
            add(run.first()? == &0, levels);
        }
        (data, left) = (rest, left - levels);
    }
    Some(longest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_span_both_kinds_of_run() {
        // Five rows, of which the last goes on for 60 levels of 1, and then for 2 of the packed 1 1 0 1 0 0 0 0.
        let data = [5 << 1, 0, 60 << 1, 1, 3, 0b1011];
        assert_eq!(longest_row(&data, 1, 73), Some(63));
        assert_eq!(longest_row(&data, 1, 10), Some(6));
        assert_eq!(longest_row(&data, 1, 74), None);
        // The levels 0 2 1 0 in two bits each.
        assert_eq!(longest_row(&[3, 0b0001_1000], 2, 4), Some(3));
    }
}
