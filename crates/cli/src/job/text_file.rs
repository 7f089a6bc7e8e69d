//! Text file decoding for programs and arguments: UTF-8, UTF-16 or Windows-1252.

use std::fs;
use std::io::{self, Read};

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE, WINDOWS_1252};

use crate::terminal::output;

/// Reads and decodes a file, or standard input for `-`.
pub(crate) fn read(path: &str) -> io::Result<String> {
    let mut bytes = Vec::new();
    match path {
        "-" => io::stdin().read_to_end(&mut bytes)?,
        path => {
            bytes = fs::read(path)?;
            0
        }
    };
    let (text, guess) = decoded(bytes);
    if let Some(guess) = guess {
        let name = if path == "-" { "Standard input" } else { path };
        output::err(&format!(
            "Note: {} is not UTF-8 and was read as {guess}; save it as UTF-8 to be sure of every character",
            output::one_line(name)
        ));
    }
    Ok(text)
}

/// Returns the text without its byte order mark, and the name of the encoding if that was guessed.
fn decoded(bytes: Vec<u8>) -> (String, Option<&'static str>) {
    if let Some((encoding, _)) = Encoding::for_bom(&bytes) {
        return (encoding.decode(&bytes).0.into_owned(), None);
    }
    // Code and JSON start with an ASCII character, which has one zero byte in UTF-16.
    let utf16 = match bytes.first_chunk() {
        Some([_, 0]) => Some(UTF_16LE),
        Some([0, _]) => Some(UTF_16BE),
        Some(_) | None => None,
    };
    if let Some(encoding) = utf16 {
        return (encoding.decode(&bytes).0.into_owned(), None);
    }
    match String::from_utf8(bytes) {
        Ok(text) => (text, None),
        Err(error) => {
            let text = WINDOWS_1252.decode(error.as_bytes()).0.into_owned();
            (text, Some(WINDOWS_1252.name()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf8_utf16_and_windows_1252_are_decoded() {
        let text = "return 'ä€'";
        let wide = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect();
        let little: Vec<u8> = wide(u16::to_le_bytes);
        let big: Vec<u8> = wide(u16::to_be_bytes);
        for saved in [
            text.as_bytes().to_vec(),
            [b"\xef\xbb\xbf", text.as_bytes()].concat(),
            [b"\xff\xfe", &little[..]].concat(),
            [b"\xfe\xff", &big[..]].concat(),
            little,
            big,
        ] {
            assert_eq!(decoded(saved), (text.to_owned(), None));
        }
        let old = b"return '\xe4\x80'".to_vec();
        assert_eq!(decoded(old), (text.to_owned(), Some("windows-1252")));
        assert_eq!(decoded(Vec::new()), (String::new(), None));
    }
}
