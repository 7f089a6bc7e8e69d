//! Converts the delta encodings of byte arrays to the plain one.
//!
//! The `parquet` crate's decoders allocate by counts and prefix lengths inside a page, which no budget would see.

use super::thrift;

/// The values of a page. Each is a prefix of the previous one, and a suffix.
pub(super) struct ByteArrays<'d> {
    /// Empty for `DELTA_LENGTH_BYTE_ARRAY`.
    prefixes: Vec<u32>,
    suffixes: Vec<u32>,
    data: &'d [u8],
}

impl<'d> ByteArrays<'d> {
    /// Memory for each value before it is converted.
    pub(super) const VALUE_BYTES: u64 = 8;

    /// Returns `None` for malformed data, or more than `most` values.
    pub(super) fn read(mut data: &'d [u8], has_prefixes: bool, most: usize) -> Option<Self> {
        let prefixes = if has_prefixes {
            lengths(&mut data, most)?
        } else {
            Vec::new()
        };
        let suffixes = lengths(&mut data, most)?;
        (!has_prefixes || prefixes.len() == suffixes.len()).then_some(Self {
            prefixes,
            suffixes,
            data,
        })
    }

    pub(super) fn plain_bytes(&self) -> u64 {
        let lengths = self.prefixes.iter().chain(&self.suffixes);
        lengths.map(|it| u64::from(*it)).sum::<u64>() + 4 * self.suffixes.len() as u64
    }

    /// Appends the values, each after its length unless the column has a `fixed` one.
    pub(super) fn write(mut self, page: &mut Vec<u8>, fixed: Option<usize>) -> Option<()> {
        let mut previous = page.len();
        for (at, suffix) in self.suffixes.iter().enumerate() {
            let prefix = self.prefixes.get(at).copied().unwrap_or(0);
            let length = prefix.checked_add(*suffix)?;
            let shared = previous..previous + prefix as usize;
            page.get(shared.clone())?;
            match fixed {
                None => page.extend(length.to_le_bytes()),
                Some(fixed) => (fixed == length as usize).then_some(())?,
            }
            previous = page.len();
            page.extend_from_within(shared);
            page.extend(self.data.split_off(..*suffix as usize)?);
        }
        Some(())
    }
}

/// Decodes `DELTA_BINARY_PACKED`: blocks of miniblocks, each with bit-packed differences above the block's smallest.
fn lengths(data: &mut &[u8], most: usize) -> Option<Vec<u32>> {
    // A page of nulls may have no data at all.
    if data.is_empty() {
        return Some(Vec::new());
    }
    let unsigned = |data: &mut &[u8]| usize::try_from(thrift::varint(data).ok()?).ok();
    let zigzag =
        |data: &mut &[u8]| unsigned(data).map(|it| ((it >> 1) ^ (it & 1).wrapping_neg()) as u32);
    let (block, miniblocks) = (unsigned(data)?, unsigned(data)?);
    let each = block
        .checked_div(miniblocks)
        .filter(|it| *it > 0 && it % 8 == 0)?;
    let count = unsigned(data).filter(|it| *it <= most)?;
    let mut last = zigzag(data)?;
    let mut values = Vec::with_capacity(count);
    values.extend((count > 0).then_some(last));
    while values.len() < count {
        let smallest = zigzag(data)?;
        let used = (count - values.len()).div_ceil(each);
        for width in data.split_off(..miniblocks)?.iter().take(used) {
            let width = Some(usize::from(*width)).filter(|it| *it <= 32)?;
            let packed = data.split_off(..(each / 8).checked_mul(width)?)?;
            let bit = |at: usize| u32::from(packed[at / 8] >> (at % 8) & 1);
            for at in 0..each.min(count - values.len()) {
                let above = (0..width).fold(0, |sum, it| sum | bit(at * width + it) << it);
                last = last.wrapping_add(smallest).wrapping_add(above);
                values.push(last);
            }
        }
    }
    Some(values)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_and_prefixes_beyond_the_page_are_malformed() {
        // Blocks of 8 in one miniblock, with one value: a prefix of 1, and a suffix of 1.
        let data = [8, 1, 1, 2, 8, 1, 1, 2, b'x'];
        assert!(ByteArrays::read(&data, true, 0).is_none());
        let values = ByteArrays::read(&data, true, 1).unwrap();
        assert_eq!(values.write(&mut b"levels".to_vec(), None), None);
    }
}
