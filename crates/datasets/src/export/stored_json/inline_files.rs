//! A large result that consists of many small files, which are read one at a time.
//!
//! Its outline is the same JSON with a reference in place of each file's content, as if the files were stored by
//! themselves. So the code that places files needs no second form.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Take};
use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use shared::ids::Digest32;

use super::{StoredJson, reader};

/// An object's JSON without the contents of its files.
#[derive(Debug)]
pub struct Outline {
    pub json: String,
    /// Whether the object has nothing but files.
    pub has_only_files: bool,
    pub files: InlineFiles,
}

/// The contents that an [`Outline`] refers to.
#[derive(Debug)]
pub struct InlineFiles {
    file: File,
    /// The position of each content's JSON, and its decoded size.
    contents: BTreeMap<Digest32, (Range<u64>, u64)>,
}

#[derive(Deserialize)]
enum Tagged {
    #[serde(rename = "$bytes")]
    Bytes(String),
    #[serde(rename = "$file")]
    File(String),
}

impl InlineFiles {
    /// Returns the size of a content, or `None` if it is not among these.
    pub fn size(&self, hash: Digest32) -> Option<u64> {
        self.contents.get(&hash).map(|(_, size)| *size)
    }

    /// Returns `None` for a content that is not among these.
    pub fn read(&self, hash: Digest32) -> io::Result<Option<Vec<u8>>> {
        let Some((range, _)) = self.contents.get(&hash) else {
            return Ok(None);
        };
        let json = io::read_to_string(reader(&self.file, range.clone())?)?;
        Ok(content(&json, true))
    }
}

impl StoredJson {
    /// Returns the outline of an object, or `None` for another value. Its files are its fields with bytes, and the bytes
    /// and strings of the object in the field `container`.
    pub fn outline(&self, container: &str) -> io::Result<Option<Outline>> {
        let mut scan = Scan {
            input: reader(&self.file, self.range.clone())?,
            end: self.range.end,
            outline: Outline {
                json: String::new(),
                has_only_files: true,
                files: InlineFiles {
                    file: self.file.try_clone()?,
                    contents: BTreeMap::new(),
                },
            },
        };
        if scan.next_token()? != Some(b'{') {
            return Ok(None);
        }
        match scan.object(Some(container)) {
            // A name with a lone surrogate is valid JSON, but no string.
            Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(None),
            scanned => scanned.map(|()| Some(scan.outline)),
        }
    }
}

/// One pass over JSON that is known to be valid.
struct Scan {
    input: BufReader<Take<File>>,
    /// The position at which `input` ends.
    end: u64,
    outline: Outline,
}

impl Scan {
    fn position(&self) -> u64 {
        self.end - self.input.get_ref().limit() - self.input.buffer().len() as u64
    }

    /// Skips separators, and returns the next byte without consuming it.
    fn next_token(&mut self) -> io::Result<Option<u8>> {
        loop {
            match self.input.fill_buf()?.first() {
                Some(b',' | b':' | b' ' | b'\t' | b'\r' | b'\n') => self.input.consume(1),
                next => return Ok(next.copied()),
            }
        }
    }

    fn parse<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        Ok(T::deserialize(&mut serde_json::Deserializer::from_reader(
            &mut self.input,
        ))?)
    }

    /// Copies the object that starts here. `container` is `None` within the container.
    fn object(&mut self, container: Option<&str>) -> io::Result<()> {
        self.input.consume(1);
        self.outline.json.push('{');
        let (mut fields, mut has_container) = (0, false);
        while self.next_token()? == Some(b'"') {
            let name: String = self.parse()?;
            let separator = if fields == 0 { "" } else { "," };
            self.outline.json += &format!("{separator}{}:", serde_json::to_string(&name)?);
            fields += 1;
            if self.next_token()? == Some(b'{') && container == Some(&name) {
                has_container = true;
                self.object(None)?;
            } else {
                self.value(container.is_none())?;
            }
        }
        self.input.consume(1);
        self.outline.json.push('}');
        self.outline.has_only_files &= !has_container || fields == 1;
        Ok(())
    }

    fn value(&mut self, is_text_a_file: bool) -> io::Result<()> {
        let start = self.position();
        let json = match self.next_token()? {
            Some(b'"' | b'{' | b'[') => Box::<str>::from(self.parse::<Box<RawValue>>()?).into(),
            Some(_) | None => self.scalar()?,
        };
        if let Some(bytes) = content(&json, is_text_a_file) {
            let hash = Digest32::of(&bytes);
            let found = (start..self.position(), bytes.len() as u64);
            self.outline.files.contents.insert(hash, found);
            self.outline.json += &format!(r#"{{"$file":"{hash}"}}"#);
        } else {
            self.outline.has_only_files &= matches!(
                serde_json::from_str(&json),
                Ok(Tagged::File(hash)) if hash.parse::<Digest32>().is_ok()
            );
            self.outline.json += &json;
        }
        Ok(())
    }

    /// Reads a number or a keyword. `serde_json` would also consume the byte after a number.
    fn scalar(&mut self) -> io::Result<String> {
        let mut text = String::new();
        while let Some(&byte) = self
            .input
            .fill_buf()?
            .first()
            .filter(|it| !b",}".contains(it))
        {
            text.push(byte.into());
            self.input.consume(1);
        }
        Ok(text)
    }
}

/// Returns the content of a value that has it inline.
fn content(json: &str, is_text_a_file: bool) -> Option<Vec<u8>> {
    if json.starts_with('"') {
        let text = is_text_a_file.then(|| serde_json::from_str::<String>(json).ok());
        return text.flatten().map(String::into_bytes);
    }
    match serde_json::from_str(json).ok()? {
        Tagged::Bytes(base64) => BASE64.decode(base64).ok(),
        Tagged::File(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use serde_json::{Value, json};
    use shared::outputs::{Layout, Piece};

    use super::*;

    fn outline(json: &str, container: &str) -> Option<Outline> {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(json.as_bytes()).unwrap();
        StoredJson::open(file)
            .unwrap()
            .unwrap()
            .outline(container)
            .unwrap()
    }

    #[test]
    fn an_outline_places_the_files_of_its_value() {
        let stored = json!({"$file": Digest32::of(b"stored").to_string()});
        let bytes = json!({"$bytes": BASE64.encode([7; 20_000])});
        for value in [
            json!({"$files": {"a\"": "é\n", "b": bytes, "c": stored, "d": ""}}),
            json!({"a": bytes, "b": stored, "c": bytes}),
            json!({"a": bytes, "b": "text"}),
            json!({"a": bytes, "b": {"$bytes": "", "more": 1}}),
            json!({"a": {"$bytes": "no base64"}}),
            json!({"$files": {"a": "", "b": 1}}),
            json!({"$files": {"a": ""}, "b": bytes}),
            bytes.clone(),
        ] {
            let text = format!(" {value:#}\n");
            let outline = outline(&text, "$files").unwrap();
            let place = |json| Layout::new(None, false).place(0, "r", json).unwrap();
            let (expected, mut placed) = (place(&text), place(&outline.json));
            assert_eq!(outline.has_only_files, expected.is_directory, "{value:.80}");
            for piece in placed.files.iter_mut().flat_map(|it| &mut it.pieces) {
                if let Piece::File(hash) = piece
                    && let Some(bytes) = outline.files.read(*hash).unwrap()
                {
                    *piece = Piece::Bytes(bytes);
                }
            }
            if expected.is_directory {
                assert_eq!(placed.files, expected.files);
                assert!(outline.json.len() < 500);
            }
        }
    }

    #[test]
    fn other_fields_stay_as_they_are() {
        let text =
            r#"{"written":{"a":"x","n":1},"out":"y","list":[1,{"b":2}],"ok":true,"exit":-1}"#;
        let mut expected: Value = serde_json::from_str(text).unwrap();
        expected["written"]["a"] = json!({"$file": Digest32::of(b"x").to_string()});
        let found = outline(text, "written").unwrap().json;
        assert_eq!(serde_json::from_str::<Value>(&found).unwrap(), expected);
        assert!(outline("[1]", "written").is_none());
        assert!(outline(r#"{"\ud800":1}"#, "written").is_none());
    }
}
