//! Directory output: a file for each result, or a directory for one with several files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use datasets::export::csv::CsvOptions;
use datasets::export::in_named_format;
use sdk::FileDigest;
use shared::ids::Digest32;
use shared::outputs::{Layout, NameTemplate, OutputFile, Piece, Placement};

use super::downloads::{Downloads, Json, WriteError};
use super::replace::{open_new, replace};
use super::stale::StaleFiles;
use super::{large_file, stamp};
use crate::terminal::output;

const MAX_NOTES: usize = 10;

/// The names of results whose usual name belongs to another item, by index.
pub(crate) type Renames = BTreeMap<u64, String>;

pub(super) struct Directory {
    root: PathBuf,
    /// Each file is written here first, and then renamed.
    temporary: PathBuf,
    template: Option<NameTemplate>,
    layout: Layout,
    pub(super) stale: StaleFiles,
    /// `None` unless the run is incremental.
    pub(super) renames: Option<Renames>,
    pub(super) csv: CsvOptions,
    /// The number of results that get no file, because it would be a Parquet file without columns.
    without_columns: u64,
    /// The first notes about changed names. `renamed` counts all of them.
    notes: Vec<String>,
    renamed: usize,
    /// The number of files written, and the last one.
    written: Option<(u64, String)>,
}

impl Directory {
    pub(super) fn new(root: &Path, template: Option<NameTemplate>) -> Self {
        Self {
            root: root.to_owned(),
            temporary: root.join(format!(".{}.part", std::process::id())),
            layout: Layout::new(template.clone(), cfg!(any(target_os = "macos", windows))),
            template,
            stale: StaleFiles::new(root),
            renames: None,
            csv: CsvOptions::default(),
            without_columns: 0,
            notes: Vec::new(),
            renamed: 0,
            written: None,
        }
    }

    /// Writes the result of an item. If the file system rejects its name, the item's index is used instead.
    pub(super) fn write(
        &mut self,
        index: u64,
        item: &str,
        value: &str,
        downloads: &mut Downloads<'_>,
    ) -> Result<(), WriteError> {
        let value = downloads.open(value)?;
        fs::create_dir_all(&self.root)?;
        let name = self.name(index, item);
        let mut placed = self.place(index, &name, &value, downloads)?;
        if placed.files.is_empty() && !placed.is_directory {
            self.without_columns += 1;
            self.set_aside(index, item);
        }
        if let Some(renames) = &self.renames {
            if renames.contains_key(&index) {
                placed.notes.push(format!(
                    "the name of item {index} belongs to another item, so its result is {name}"
                ));
            }
            for OutputFile { path, pieces } in placed.files.iter().filter(|_| !placed.is_directory)
            {
                let file = self.root.join(path);
                if file.is_file() && !stamp::is_result(&file) && !has_content(&file, pieces) {
                    self.stale.keep_edited(path)?;
                }
            }
        }
        let mut saved = self.save(&placed, downloads);
        if let (true, Err(WriteError::Io(error))) = (is_bad_name(&saved), &saved) {
            let problem = match error.get_ref() {
                Some(problem) => format!(" ({problem})"),
                None => String::new(),
            };
            placed = self.place(index, &index.to_string(), &value, downloads)?;
            saved = self.save(&placed, downloads);
            let file = placed.files.first().map_or("", |file| &file.path);
            placed.notes = vec![format!(
                "the name '{name:.100}' of item {index} cannot be used as a file name{problem}, so its result is in {file}"
            )];
        }
        if let (true, Err(WriteError::Io(error))) = (is_bad_name(&saved), &saved) {
            let reason = format!("its files cannot be created: {error}");
            return Err(WriteError::Unavailable(reason));
        }
        saved?;
        self.renamed += placed.notes.len();
        let wanted = MAX_NOTES - self.notes.len();
        self.notes.extend(placed.notes.into_iter().take(wanted));
        for file in placed.files {
            self.stale.exclude(&file.path);
            let count = self.written.as_ref().map_or(0, |(count, _)| *count);
            self.written = Some((count + 1, file.path));
        }
        if self.was_in_use() {
            for name in self.possible_names(index, item) {
                self.stale.suspect(name);
            }
        }
        Ok(())
    }

    /// Returns whether the directory had content before this run.
    pub(super) fn was_in_use(&self) -> bool {
        self.stale.are_possible()
    }

    /// Keeps an earlier result of an item that has none in this run from passing for a new one.
    pub(super) fn set_aside(&mut self, index: u64, item: &str) {
        for name in self.possible_names(index, item) {
            self.stale.set_aside(&name);
        }
    }

    /// Returns the names that an item's result gets as bytes, as rows and as another value.
    fn possible_names(&self, index: u64, item: &str) -> BTreeSet<String> {
        let name = self.name(index, item);
        // A layout of their own leaves the names free in this run.
        let place = |value| Layout::new(self.template.clone(), false).place(index, &name, value);
        let placed = [r#"{"$bytes":""}"#, r#"{"$rows":[]}"#, "0"].map(place);
        let files = placed.into_iter().flatten().flat_map(|it| it.files);
        files.map(|file| file.path).collect()
    }

    /// Prints the changed names, and where the results are.
    pub(super) fn report(&self) {
        self.stale.report();
        for note in &self.notes {
            output::err(&format!("Note: {}", output::one_line(note)));
        }
        if self.renamed > MAX_NOTES {
            output::err(&format!(
                "Note: {} results in total were written under another name",
                self.renamed
            ));
        }
        if self.without_columns > 0 {
            output::err(&format!(
                "Note: a Parquet file needs columns, so none was written for {} without rows",
                output::counted(self.without_columns, "result")
            ));
        }
        match &self.written {
            Some((1, file)) if self.root == Path::new(".") => {
                output::err(&format!("Wrote {}", output::one_line(file)));
            }
            Some(_) => output::err(&format!("Wrote {}", self.root.display())),
            None => {}
        }
    }

    fn name(&self, index: u64, item: &str) -> String {
        let renamed = self.renames.as_ref().and_then(|it| it.get(&index));
        renamed
            .cloned()
            .unwrap_or_else(|| self.layout.name(index, item))
    }

    fn place(
        &mut self,
        index: u64,
        name: &str,
        value: &Json<'_>,
        downloads: &mut Downloads<'_>,
    ) -> Result<Placement, WriteError> {
        let json = match value {
            Json::Large(json) => json,
            Json::Small(value) => {
                let placed = self.layout.place(index, name, value);
                let placed = placed.and_then(|it| in_named_format(it, value, self.csv));
                return placed.map_err(WriteError::Unavailable);
            }
        };
        let Some(stand_in) = large_file::stand_in(json) else {
            let value = Json::Small(downloads.load_files(json)?.into());
            return self.place(index, name, &value, downloads);
        };
        let mut placed = self
            .layout
            .place(index, name, stand_in)
            .map_err(WriteError::Unavailable)?;
        for OutputFile { path, .. } in std::mem::take(&mut placed.files) {
            let content =
                large_file::content(json, (&path, self.template.is_some()), self.csv, downloads)?;
            placed.files.extend(content.map(|it| OutputFile {
                path,
                pieces: vec![it],
            }));
        }
        Ok(placed)
    }

    fn save(&self, placed: &Placement, downloads: &mut Downloads<'_>) -> Result<(), WriteError> {
        for file in &placed.files {
            self.check(file, placed.is_directory)?;
        }
        for OutputFile { path, pieces } in &placed.files {
            let path = self.root.join(path);
            if placed.is_directory && stamp::is_foreign(&path) {
                // `check` has found that the user's file has the same content, so it is left unmarked.
                continue;
            }
            fs::create_dir_all(path.parent().unwrap_or(&self.root))?;
            if let [Piece::File(hash)] = pieces[..] {
                if has_content(&path, pieces) {
                    continue;
                }
                self.download(hash, &path, downloads)?;
            } else if !stamp::is_result(&path) || !has_content(&path, pieces) {
                // A file that an error has left would pass on its content and its permissions.
                let _ = fs::remove_file(&self.temporary);
                downloads.write(pieces, &mut open_new(&self.temporary, &path)?)?;
                replace(&self.temporary, &path)?;
            }
            stamp::apply(&path);
        }
        Ok(())
    }

    /// Fails for a file that must not be written under its name.
    fn check(&self, file: &OutputFile, is_named_by_device: bool) -> io::Result<()> {
        let invalid = |problem: String| Err(io::Error::new(ErrorKind::InvalidFilename, problem));
        let name = &file.path;
        if cfg!(windows) && !name.split('/').all(is_plain_on_windows) {
            return invalid("Windows reserves this name".into());
        }
        if !is_named_by_device {
            return Ok(());
        }
        // A link that was already there would let the device choose a file outside the root.
        let mut parents = name.match_indices('/').map(|(at, _)| &name[..at]);
        if parents.any(|parent| self.root.join(parent).is_symlink()) {
            return invalid("a symbolic link is in the way".into());
        }
        let path = self.root.join(name);
        if stamp::is_foreign(&path) && !has_content(&path, &file.pieces) {
            return invalid(format!(
                "{name} exists and is not known as an earlier result; remove it to have it replaced"
            ));
        }
        Ok(())
    }

    /// Downloads a stored file, or the rest of an interrupted download.
    fn download(
        &self,
        hash: Digest32,
        path: &Path,
        downloads: &mut Downloads<'_>,
    ) -> Result<(), WriteError> {
        let partial = self.root.join(format!(".{hash}.part"));
        let mut file = open_new(&partial, path)?;
        let saved = downloads.complete(hash, &mut file);
        let saved = saved.and_then(|()| Ok(replace(&partial, path)?));
        if saved.is_err() {
            let _ = fs::remove_file(partial);
        }
        saved
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.temporary);
    }
}

fn has_content(path: &Path, pieces: &[Piece]) -> bool {
    if let [Piece::File(hash)] = pieces {
        let digest = || File::open(path).and_then(FileDigest::of);
        return path.is_file() && digest().is_ok_and(|found| found.hash == *hash);
    }
    let parts = pieces.iter().map(|piece| match piece {
        Piece::Bytes(bytes) => Some(&bytes[..]),
        Piece::File(_) | Piece::Base64(_) => None,
    });
    parts.collect::<Option<Vec<_>>>().is_some_and(|parts| {
        let content = parts.concat();
        let has_size = |it: fs::Metadata| it.is_file() && it.len() == content.len() as u64;
        fs::metadata(path).is_ok_and(has_size) && fs::read(path).is_ok_and(|it| it == content)
    })
}

/// Returns false for names that Windows treats specially: devices, alternate data streams, paths, and names with a
/// trailing dot or space.
fn is_plain_on_windows(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or_default();
    let stem = stem.trim_end().to_ascii_uppercase();
    let port = stem.strip_prefix("COM").or(stem.strip_prefix("LPT"));
    let is_port = port.is_some_and(|it| it.parse().is_ok_and(char::is_numeric));
    let is_device = ["CON", "CONIN$", "CONOUT$", "PRN", "AUX", "NUL"].contains(&&*stem);
    !(is_port || is_device || name.contains([':', '\\']) || name.ends_with(['.', ' ']))
}

fn is_bad_name(saved: &Result<(), WriteError>) -> bool {
    use ErrorKind::{AlreadyExists, InvalidFilename, InvalidInput, IsADirectory, NotADirectory};
    matches!(saved, Err(WriteError::Io(error)) if matches!(
        error.kind(),
        InvalidFilename | InvalidInput | IsADirectory | NotADirectory | AlreadyExists
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_devices_and_streams_are_not_file_names() {
        for name in [
            "nul",
            "Aux.txt",
            "COM1",
            "lpt².a.b",
            "a:b",
            r"a\b",
            ".. ",
            "a.",
        ] {
            assert!(!is_plain_on_windows(name), "{name}");
        }
        for name in ["null", "com10", "compiler.txt", ".a", "a b.png"] {
            assert!(is_plain_on_windows(name), "{name}");
        }
    }

    #[test]
    fn every_result_gets_its_own_file_inside_the_directory() {
        let parent = tempfile::tempdir().unwrap();
        let root = parent.path().join("out");
        let mut directory = Directory::new(&root, None);
        // No value here names a stored file, so nothing connects.
        let client = sdk::Client::new("http://127.0.0.1:1".parse().unwrap(), "key");
        let mut downloads = Downloads::new(&client);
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
            let item = serde_json::json!({"name": name}).to_string();
            directory.write(index, &item, json, &mut downloads).unwrap();
            assert_eq!(
                directory.notes.pop().map(|note| note.ends_with(file)),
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

    #[test]
    fn frame_is_written_in_the_format_of_its_name() {
        let root = tempfile::tempdir().unwrap();
        let client = sdk::Client::new("http://127.0.0.1:1".parse().unwrap(), "key");
        let mut directory = Directory::new(root.path(), NameTemplate::new("{stem}.csv").ok());
        let (item, frame) = (r#"{"name":"a.txt"}"#, r#"[{"volts":10},{"volts":20}]"#);
        let written = directory.write(0, item, frame, &mut Downloads::new(&client));
        written.unwrap();
        let table = fs::read_to_string(root.path().join("a.csv")).unwrap();
        assert_eq!(table, "volts\n10\n20\n");
    }

    #[test]
    fn a_device_replaces_earlier_results_but_no_other_file() {
        let root = tempfile::tempdir().unwrap();
        let read = |name| fs::read_to_string(root.path().join(name)).unwrap();
        let client = sdk::Client::new("http://127.0.0.1:1".parse().unwrap(), "key");
        let run = |files: &str| {
            let mut directory = Directory::new(root.path(), None);
            let item = serde_json::json!({"name": "a"}).to_string();
            let value = format!(r#"{{"$files":{files}}}"#);
            let written = directory.write(7, &item, &value, &mut Downloads::new(&client));
            written.map(|()| directory.notes.concat())
        };
        fs::create_dir(root.path().join("a")).unwrap();
        fs::write(root.path().join("a/mine"), "mine").unwrap();
        assert_eq!(run(r#"{"b":"first","mine":"mine"}"#).unwrap(), "");
        assert_eq!(run(r#"{"b":"second"}"#).unwrap(), "");

        let note = run(r#"{"b":"third","mine":"theirs"}"#).unwrap();
        assert!(note.contains("a/mine exists"), "{note}");
        let contents = ["a/b", "a/mine", "7/b", "7/mine"].map(read);
        assert_eq!(contents, ["second", "mine", "third", "theirs"]);

        fs::write(root.path().join("7/mine"), "edited").unwrap();
        let failed = run(r#"{"mine":"theirs"}"#);
        assert!(matches!(failed, Err(WriteError::Unavailable(_))));
        assert_eq!(read("7/mine"), "edited");
    }

    #[test]
    fn earlier_result_of_a_failed_item_is_renamed_and_other_files_stay() {
        let root = tempfile::tempdir().unwrap();
        let client = sdk::Client::new("http://127.0.0.1:1".parse().unwrap(), "key");
        let run = |results: &[(&str, Option<&str>)]| {
            let mut directory = Directory::new(root.path(), None);
            for (index, (name, value)) in (0..).zip(results) {
                let item = serde_json::json!({"name": name}).to_string();
                let mut downloads = Downloads::new(&client);
                match value {
                    Some(value) => directory
                        .write(index, &item, value, &mut downloads)
                        .unwrap(),
                    None => directory.set_aside(index, &item),
                }
            }
            let names = fs::read_dir(root.path()).unwrap();
            let mut names =
                Vec::from_iter(names.map(|it| it.unwrap().file_name().into_string().unwrap()));
            names.sort();
            names.join(" ")
        };
        let (bytes, files) = (
            Some(r#"{"$bytes":"eA=="}"#),
            Some(r#"{"$files":{"x/y":"t"}}"#),
        );
        let names = ["a", "b", "c", "d", "e", "../f"];
        let values = [bytes, Some("1"), files, files, bytes, bytes];
        assert_eq!(
            run(&Vec::from_iter(names.into_iter().zip(values))),
            "5 a b.json c d e"
        );
        for name in ["a.old", "d/mine", "e"] {
            fs::write(root.path().join(name), "mine").unwrap();
        }
        let expected = "5.old a.2.old a.old b.json.old c.old d e";
        assert_eq!(run(&names.map(|name| (name, None))), expected);
        assert_eq!(fs::read(root.path().join("a.old")).unwrap(), b"mine");
        assert_eq!(run(&[("g", bytes), ("g", None)]), format!("{expected} g"));
    }

    #[test]
    fn earlier_files_that_an_item_no_longer_has_are_renamed() {
        let root = tempfile::tempdir().unwrap();
        let client = sdk::Client::new("http://127.0.0.1:1".parse().unwrap(), "key");
        let run = |results: &[(&str, &str)]| {
            let mut directory = Directory::new(root.path(), None);
            for (index, (name, value)) in (0..).zip(results) {
                let item = serde_json::json!({"name": name}).to_string();
                let written = directory.write(index, &item, value, &mut Downloads::new(&client));
                written.unwrap();
            }
            directory.stale.set_aside_unwritten();
        };
        let bytes = r#"{"$bytes":"eA=="}"#;
        let files = r#"{"$files":{"x":"1","y/z":"2"}}"#;
        run(&[
            ("a", "1"),
            ("b", files),
            ("c", bytes),
            ("c.json", bytes),
            ("other", bytes),
        ]);
        fs::write(root.path().join("b/mine"), "mine").unwrap();
        for _ in 0..2 {
            run(&[
                ("a", bytes),
                ("b", r#"{"$files":{"x":"3"}}"#),
                ("c", bytes),
                ("c.json", bytes),
            ]);
        }
        let exists = |name: &str| root.path().join(name).exists();
        for name in [
            "a",
            "a.json.old",
            "b/x",
            "b/y.old/z",
            "b/mine",
            "c",
            "c.json",
            "other",
        ] {
            assert!(exists(name), "{name}");
        }
        for name in ["a.json", "b/y", "b/y.old.old", "c.json.old"] {
            assert!(!exists(name), "{name}");
        }
    }

    #[test]
    fn a_device_cannot_write_through_a_symbolic_link() {
        let parent = tempfile::tempdir().unwrap();
        let root = parent.path().join("out");
        fs::create_dir_all(root.join("a")).unwrap();
        std::os::unix::fs::symlink(parent.path(), root.join("a/link")).unwrap();
        let client = sdk::Client::new("http://127.0.0.1:1".parse().unwrap(), "key");
        let (item, value) = (
            serde_json::json!({"name": "a"}).to_string(),
            r#"{"$files":{"link/x":"t"}}"#,
        );
        let mut directory = Directory::new(&root, None);
        let written = directory.write(7, &item, value, &mut Downloads::new(&client));
        written.unwrap();
        assert_eq!(fs::read(root.join("7/link/x")).unwrap(), b"t");
        assert!(!parent.path().join("x").exists());
    }
}
