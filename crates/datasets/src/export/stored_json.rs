//! A large JSON result in a file, read in parts so that memory does not grow with it. Results come from untrusted devices.

mod inline_files;

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Take, Write};
use std::ops::Range;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

pub use inline_files::InlineFiles;

const CHUNK_BYTES: u64 = 256 << 10;
/// The bytes at each end of a file that show the kind of its value.
const EDGE_BYTES: u64 = 4096;
/// More than the length of `{"$file":"HASH"}`, and than that of an escaped surrogate pair.
const TOKEN_BYTES: usize = 128;

/// The outermost form of a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JsonKind {
    /// A generator's rows. The value is their list, without `{"$rows": …}` around it.
    Rows,
    List,
    Text,
    /// An object that starts with a tag such as `$bytes`, and so may be one or several files.
    Tagged,
    Other,
}

/// A file that holds one valid JSON value. Its readers share a position, so use one at a time.
#[derive(Debug)]
pub struct StoredJson {
    file: File,
    range: Range<u64>,
    kind: JsonKind,
}

impl StoredJson {
    /// Validates the whole file. Returns `None` unless it is one JSON value.
    pub fn open(file: File) -> io::Result<Option<Self>> {
        let size = file.metadata()?.len();
        let (mut head, mut tail) = (Vec::new(), Vec::new());
        reader(&file, 0..EDGE_BYTES)?.read_to_end(&mut head)?;
        reader(&file, size.saturating_sub(EDGE_BYTES)..size)?.read_to_end(&mut tail)?;
        let between = |start: &[u8], end: &[u8]| {
            (head.len() - start.len()) as u64..size - (tail.len() - end.len()) as u64
        };
        let (start, end) = (head.trim_ascii_start(), tail.trim_ascii_end());
        let list = ["{", "\"$rows\"", ":"]
            .iter()
            .try_fold(start, |rest, token| {
                Some(rest.strip_prefix(token.as_bytes())?.trim_ascii_start())
            });
        let rows = list
            .filter(|it| it.starts_with(b"["))
            .zip(end.strip_suffix(b"}"));
        let kind = match start.first() {
            Some(b'[') => JsonKind::List,
            Some(b'"') => JsonKind::Text,
            Some(b'{') if start.windows(2).any(|it| it == b"\"$") => JsonKind::Tagged,
            Some(_) | None => JsonKind::Other,
        };
        let rows = rows.map(|(start, end)| (between(start, end), JsonKind::Rows));
        for (range, kind) in rows.into_iter().chain([(between(start, end), kind)]) {
            if is_json(&file, range.clone())? {
                return Ok(Some(Self { file, range, kind }));
            }
        }
        Ok(None)
    }

    pub const fn kind(&self) -> JsonKind {
        self.kind
    }

    /// Reads the whole file into memory, as a single line.
    pub fn load(&self) -> io::Result<String> {
        let text = io::read_to_string(reader(&self.file, 0..u64::MAX)?)?;
        Ok(on_one_line(&text))
    }

    /// Passes the value's JSON to `take` as parts of a single line. No part ends inside a reference to a stored file.
    pub fn each_part<E: From<io::Error>>(
        &self,
        mut take: impl FnMut(&str) -> Result<(), E>,
    ) -> Result<(), E> {
        each_chunk(&self.file, self.range.clone(), |text, is_last| {
            let open = text
                .rfind('{')
                .filter(|at| !is_last && text.len() - at < TOKEN_BYTES);
            let used = open.unwrap_or(text.len());
            take(&on_one_line(&text[..used])).map(|()| used)
        })
    }

    /// Writes the content of a [`JsonKind::Text`]. Fails with `InvalidData` for a lone surrogate.
    pub fn write_text(&self, to: &mut dyn Write) -> io::Result<()> {
        let inside = self.range.start + 1..self.range.end - 1;
        each_chunk(&self.file, inside, |text, is_last| {
            // A chunk that ends inside an escape is no valid string, so it is shortened until it is one.
            let shortest = text
                .len()
                .saturating_sub(if is_last { 0 } else { TOKEN_BYTES });
            let (used, content) = (shortest..=text.len())
                .rev()
                .find_map(|end| {
                    let quoted = format!("\"{}\"", text.get(..end)?);
                    Some((end, serde_json::from_str::<String>(&quoted).ok()?))
                })
                .ok_or_else(|| {
                    io::Error::new(io::ErrorKind::InvalidData, "its text has a lone surrogate")
                })?;
            to.write_all(content.as_bytes()).map(|()| used)
        })
    }

    /// Returns the elements of a [`JsonKind::Rows`] or a [`JsonKind::List`].
    pub fn rows(&self) -> io::Result<RowReader> {
        reader(&self.file, self.range.start + 1..self.range.end).map(RowReader)
    }
}

/// The elements of a stored list, each as one line of JSON.
#[derive(Debug)]
pub struct RowReader(BufReader<Take<File>>);

impl RowReader {
    fn read(&mut self) -> io::Result<Option<String>> {
        loop {
            match self.0.fill_buf()?.first() {
                None | Some(b']') => return Ok(None),
                Some(b',' | b' ' | b'\t' | b'\r' | b'\n') => self.0.consume(1),
                Some(_) => break,
            }
        }
        // After a number, this also consumes the next byte, which belongs to no element.
        let mut json = serde_json::Deserializer::from_reader(&mut self.0);
        Ok(Some(on_one_line(
            Box::<RawValue>::deserialize(&mut json)?.get(),
        )))
    }
}

impl Iterator for RowReader {
    type Item = io::Result<String>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose()
    }
}

/// In valid JSON, these characters occur only between tokens.
fn on_one_line(json: &str) -> String {
    match memchr::memchr3(b'\n', b'\r', b'\t', json.as_bytes()) {
        Some(_) => json.replace(['\n', '\r', '\t'], " "),
        None => json.to_owned(),
    }
}

fn reader(file: &File, range: Range<u64>) -> io::Result<BufReader<Take<File>>> {
    let mut file = file.try_clone()?;
    file.seek(SeekFrom::Start(range.start))?;
    Ok(BufReader::new(
        file.take(range.end.saturating_sub(range.start)),
    ))
}

/// `serde_json` does not check the encoding of a string that it skips.
fn is_json(file: &File, range: Range<u64>) -> io::Result<bool> {
    let checked =
        each_chunk(file, range.clone(), |text, _| io::Result::Ok(text.len())).and_then(|()| {
            Ok(serde_json::from_reader::<_, IgnoredAny>(reader(
                file, range,
            )?)?)
        });
    match checked {
        Ok(_) => Ok(true),
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof
            ) =>
        {
            Ok(false)
        }
        Err(error) => Err(error),
    }
}

/// Passes UTF-8 text to `take`, which is told of the last chunk, and returns how many bytes it has used. The others
/// begin the next chunk.
fn each_chunk<E: From<io::Error>>(
    file: &File,
    range: Range<u64>,
    mut take: impl FnMut(&str, bool) -> Result<usize, E>,
) -> Result<(), E> {
    let (mut reader, mut bytes) = (reader(file, range)?, Vec::new());
    loop {
        let read = reader.by_ref().take(CHUNK_BYTES).read_to_end(&mut bytes)?;
        let is_last = (read as u64) < CHUNK_BYTES;
        let text = str::from_utf8(&bytes).or_else(|error| match error.error_len() {
            None if !is_last => str::from_utf8(&bytes[..error.valid_up_to()]),
            None | Some(_) => Err(error),
        });
        let text = text.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
        let used = take(text, is_last)?;
        if is_last {
            return Ok(());
        }
        bytes.drain(..used);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored(json: impl AsRef<[u8]>) -> Option<StoredJson> {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(json.as_ref()).unwrap();
        StoredJson::open(file).unwrap()
    }

    #[test]
    fn a_file_cannot_add_lines_or_fields() {
        for bad in [
            &b"1}\n{\"index\":2"[..],
            b"",
            b" ",
            b"\"\xff\"",
            b"\"a\nb\"",
            br#"{"$rows":[1]"#,
        ] {
            assert!(stored(bad).is_none(), "{}", bad.escape_ascii());
        }
        let other = stored(r#"{"$rows":[1],"error":[2]}"#).unwrap();
        assert_eq!(other.kind(), JsonKind::Tagged);
    }

    #[test]
    fn rows_are_read_verbatim() {
        let json = stored("{ \"$rows\": [1.50,\"],\", [[\n]] ,{\"a\":null},null,7] }\n").unwrap();
        assert_eq!(json.kind(), JsonKind::Rows);
        let rows = Vec::from_iter(json.rows().unwrap().map(Result::unwrap));
        assert_eq!(
            rows,
            ["1.50", r#""],""#, "[[ ]]", r#"{"a":null}"#, "null", "7"]
        );
    }

    #[test]
    fn chunks_split_no_character_escape_or_reference() {
        let reference = format!(r#"{{"$file":"{}"}}"#, "0".repeat(64));
        for shift in 0..20 {
            let padding = "x".repeat(CHUNK_BYTES as usize - shift);
            let mut text = Vec::new();
            let json = stored(format!(r#""{padding}😀\\\ud83d\ude00\n""#)).unwrap();
            json.write_text(&mut text).unwrap();
            assert!(text == format!("{padding}😀\\😀\n").as_bytes(), "{shift}");

            let (list, mut parts) = (format!(r#"["{padding}",{reference}]"#), Vec::new());
            let read = stored(&list).unwrap().each_part(|part| {
                parts.push(part.to_owned());
                io::Result::Ok(())
            });
            read.unwrap();
            assert!(
                parts.concat() == list && parts[1].contains(&reference),
                "{shift}"
            );
        }
    }
}
