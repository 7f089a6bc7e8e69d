//! Directory output: one file per result, named after its input item.

use std::collections::HashSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Component, Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::Deserialize;
use serde_json::value::RawValue;

/// A binary result.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Bytes {
    #[serde(rename = "$bytes")]
    base64: String,
}

pub(super) struct Directory {
    root: PathBuf,
    /// Each file is written here first, and then renamed.
    temporary: PathBuf,
    /// The names written so far, in lower case where file systems ignore case.
    taken: HashSet<String>,
}

impl Directory {
    pub(super) fn new(root: &Path) -> Self {
        Self {
            root: root.to_owned(),
            temporary: root.join(format!(".{}.part", std::process::id())),
            taken: HashSet::new(),
        }
    }

    /// Writes a binary result as `name`, and any other as `name.json`. If that name is taken or is not a valid path
    /// inside the directory, uses another one with the item's `index`, and returns a note that says so.
    pub(super) fn write(
        &mut self,
        index: u64,
        name: &str,
        value: &RawValue,
    ) -> io::Result<Option<String>> {
        let bytes = serde_json::from_str(value.get()).ok();
        let (content, suffix) = match bytes.and_then(|Bytes { base64 }| BASE64.decode(base64).ok())
        {
            Some(bytes) => (bytes, ""),
            None => (format!("{}\n", value.get()).into_bytes(), ".json"),
        };
        fs::create_dir_all(&self.root)?;
        fs::write(&self.temporary, content)?;
        let (file, problem) = match self.claim(index, name, suffix) {
            Ok(file) if file == format!("{name}{suffix}") => return Ok(None),
            Ok(file) => (file, "is already taken"),
            Err(error) if is_bad_name(&error) => (
                self.claim(index, &index.to_string(), suffix)?,
                "cannot be used as a file name",
            ),
            Err(error) => return Err(error),
        };
        Ok(Some(format!(
            "the name '{name:.100}' of item {index} {problem}, so its result is in {file}"
        )))
    }

    /// Moves the temporary file to the first free variant of `name`, and returns that.
    fn claim(&mut self, index: u64, name: &str, suffix: &str) -> io::Result<String> {
        let parts = Path::new(name).components().map(|part| match part {
            Component::Normal(part) => part.to_str(),
            Component::Prefix(_)
            | Component::RootDir
            | Component::CurDir
            | Component::ParentDir => None,
        });
        // Anything but the normal form, such as `a//b`, could be another spelling of a taken name.
        if name.is_empty()
            || parts
                .collect::<Option<Vec<_>>>()
                .is_none_or(|parts| parts.join("/") != name)
        {
            return Err(ErrorKind::InvalidFilename.into());
        }
        let extension = Path::new(name).extension().map_or(0, |it| it.len() + 1);
        let (stem, extension) = name.split_at(name.len() - extension);
        let mut stem = stem.to_owned();
        loop {
            let file = format!("{stem}{extension}{suffix}");
            let ignores_case = cfg!(any(target_os = "macos", windows));
            if self.taken.insert(if ignores_case {
                file.to_lowercase()
            } else {
                file.clone()
            }) {
                let path = self.root.join(&file);
                fs::create_dir_all(path.parent().unwrap_or(&self.root))?;
                return fs::rename(&self.temporary, path).map(|()| file);
            }
            stem = format!("{stem}-{index}");
        }
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.temporary);
    }
}

fn is_bad_name(error: &io::Error) -> bool {
    use ErrorKind::{AlreadyExists, InvalidFilename, InvalidInput, IsADirectory, NotADirectory};
    matches!(
        error.kind(),
        InvalidFilename | InvalidInput | IsADirectory | NotADirectory | AlreadyExists
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(json: &str) -> Box<RawValue> {
        RawValue::from_string(json.to_owned()).unwrap()
    }

    #[test]
    fn every_result_gets_its_own_file_inside_the_directory() {
        let parent = tempfile::tempdir().unwrap();
        let root = parent.path().join("out");
        let mut directory = Directory::new(&root);
        let long = "x".repeat(300);
        let results = [
            (
                "a/b.png",
                r#"{"$bytes":"AAEC"}"#,
                "a/b.png",
                &b"\0\x01\x02"[..],
            ),
            (
                "c.png",
                r#"{"width": 1.0}"#,
                "c.png.json",
                b"{\"width\": 1.0}\n",
            ),
            ("a/b.png", r#"{"$bytes":"Aw=="}"#, "a/b-2.png", b"\x03"),
            (
                "c.png.json",
                r#"{"$bytes":"BA=="}"#,
                "c.png-3.json",
                b"\x04",
            ),
            ("a", r#"{"$bytes":"BQ=="}"#, "4", b"\x05"),
            ("a/b.png/c", "5", "5.json", b"5\n"),
            ("../x", "6", "6.json", b"6\n"),
            ("a/../../x", "7", "7.json", b"7\n"),
            ("a//b.png", "8", "8.json", b"8\n"),
            ("", "9", "9.json", b"9\n"),
            (".", "10", "10.json", b"10\n"),
            (&long, "11", "11.json", b"11\n"),
            (
                &format!("{}/x", parent.path().display()),
                "12",
                "12.json",
                b"12\n",
            ),
        ];
        for (index, (name, json, file, _)) in (0..).zip(results) {
            let note = directory.write(index, name, &value(json)).unwrap();
            assert_eq!(
                note.map(|note| note.ends_with(file)),
                (index >= 2).then_some(true),
                "{name}"
            );
        }
        for (_, _, file, content) in results {
            assert_eq!(fs::read(root.join(file)).unwrap(), content, "{file}");
        }
        assert_eq!(
            fs::read_dir(&root).unwrap().count(),
            12,
            "no temporary file is left"
        );
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 1);
    }
}
