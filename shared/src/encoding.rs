//! Decodes the small text files that people edit by hand, such as settings and certificates.

use std::borrow::Cow;

/// Decodes a file in any common encoding: Windows editors and shells write UTF-16, or single-byte characters
/// in comments.
pub fn text(bytes: &[u8]) -> Cow<'_, str> {
    let wide = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        let units = rest.chunks_exact(2).map(|pair| unit([pair[0], pair[1]]));
        char::decode_utf16(units)
            .map(|c| c.unwrap_or(char::REPLACEMENT_CHARACTER))
            .collect()
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => wide(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => wide(rest, u16::from_be_bytes),
        _ => match str::from_utf8(bytes) {
            Ok(text) => text.into(),
            Err(_) => bytes.iter().map(|byte| char::from(*byte)).collect(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf16_and_latin1_files_are_decoded() {
        let lines = "# f\u{fc}r uns\r\nPORT=8080\r\n";
        let units = || lines.encode_utf16();
        let little: Vec<u8> = [0xfe_ff_u16]
            .into_iter()
            .chain(units())
            .flat_map(u16::to_le_bytes)
            .collect();
        let big: Vec<u8> = [0xfe_ff_u16]
            .into_iter()
            .chain(units())
            .flat_map(u16::to_be_bytes)
            .collect();
        let one_byte_each: Vec<u8> = lines.chars().map(|c| c as u8).collect();
        for bytes in [lines.as_bytes(), &little, &big, &one_byte_each] {
            assert_eq!(text(bytes), lines);
        }
    }
}
