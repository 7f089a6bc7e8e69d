//! Sizes in bytes, written for people.

/// `812 bytes`, `1.2 kB`, `34.0 MB`.
pub fn bytes(number: u64) -> String {
    match number {
        1 => "1 byte".to_owned(),
        0..1_000 => format!("{number} bytes"),
        1_000..1_000_000 => format!("{} kB", tenths(number / 100)),
        1_000_000..1_000_000_000 => format!("{} MB", tenths(number / 100_000)),
        1_000_000_000.. => format!("{} GB", tenths(number / 100_000_000)),
    }
}

/// Formats 123 as `12.3`.
fn tenths(tenths: u64) -> String {
    format!("{}.{}", tenths / 10, tenths % 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_sizes_use_decimal_units() {
        for (number, text) in [
            (1, "1 byte"),
            (812, "812 bytes"),
            (1_234, "1.2 kB"),
            (34_000_000, "34.0 MB"),
        ] {
            assert_eq!(bytes(number), text);
        }
    }
}
