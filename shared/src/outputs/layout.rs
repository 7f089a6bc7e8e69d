//! The mapping from results to named files.

use super::item::Item;
use super::names::Names;
use super::template::NameTemplate;
use super::value::{self, Piece, RowCursor, json_pieces};

/// Maximum stored bytes that are read for one result, which can refer to the same file any number of times.
pub const MAX_RESULT_BYTES: u64 = 2 << 30;
const MAX_RESULT_FILES: usize = 100_000;

/// A file to write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutputFile {
    /// A relative path with `/` as the separator.
    pub path: String,
    /// The content, in order.
    pub pieces: Vec<Piece>,
}

/// The files of one result.
#[derive(Debug, Default)]
pub struct Placement {
    pub files: Vec<OutputFile>,
    /// Whether the files are in a directory of their own, under names that the device chose.
    pub is_directory: bool,
    /// A note for each name that had to be changed.
    pub notes: Vec<String>,
}

/// The files of all results of a job. No path is given out twice, and none leaves the root.
#[derive(Debug)]
pub struct Layout {
    template: Option<NameTemplate>,
    names: Names,
}

impl Layout {
    /// Creates an empty layout. Set `ignores_case` for file systems on which `a` and `A` are one file.
    pub const fn new(template: Option<NameTemplate>, ignores_case: bool) -> Self {
        Self {
            template,
            names: Names::new(ignores_case),
        }
    }

    /// Returns the name for the result of an item, given as JSON text; empty, and so unusable, if the item lacks a
    /// column of the template.
    pub fn name(&self, index: u64, item: &str) -> String {
        match &self.template {
            Some(template) => template.name(index, item).unwrap_or_default(),
            None => Item::new(index, item).default_name(),
        }
    }

    /// Lays out a result under `name`. If the value is stored as a JSON file, pass that file's content. Fails if the
    /// result has too many files.
    pub fn place(&mut self, index: u64, name: &str, value: &str) -> Result<Placement, String> {
        if let Some(files) = value::files(value) {
            return self.place_directory(index, name, files);
        }
        let is_named = self.template.is_some();
        let text = || is_named.then(|| value::text(value)).flatten();
        let (pieces, suffix) = if let Some(content) = value::bytes(value).or_else(text) {
            (vec![content], "")
        } else if let Some(mut cursor) = RowCursor::of(value) {
            let mut lines = String::new();
            while let Some(row) = cursor.next_row(value) {
                lines.extend([&row.replace(['\n', '\r'], " "), "\n"]);
            }
            (json_pieces(&lines), ".ndjson")
        } else {
            (json_pieces(&format!("{value}\n")), ".json")
        };
        Ok(self.place_file(index, name, if is_named { "" } else { suffix }, pieces))
    }

    /// Lays out the `.error.txt` file of a failed item.
    pub fn place_error(&mut self, index: u64, name: &str, message: &str) -> Placement {
        let text = Piece::Bytes(format!("{message}\n").into());
        self.place_file(index, name, ".error.txt", vec![text])
    }

    fn place_file(
        &mut self,
        index: u64,
        name: &str,
        suffix: &str,
        pieces: Vec<Piece>,
    ) -> Placement {
        let (path, notes) = self.claim(index, name, suffix);
        Placement {
            files: vec![OutputFile { path, pieces }],
            is_directory: false,
            notes,
        }
    }

    fn place_directory(
        &mut self,
        index: u64,
        name: &str,
        contents: Vec<(String, Piece)>,
    ) -> Result<Placement, String> {
        if contents.len() > MAX_RESULT_FILES {
            return Err(format!(
                "the result has {} files, and the limit is {MAX_RESULT_FILES}",
                contents.len()
            ));
        }
        let (directory, mut notes) = self.claim(index, name, "");
        let mut names = Names::new(self.names.ignores_case);
        let mut files = Vec::new();
        for (number, (name, content)) in (0..).zip(contents) {
            // A device chose this name. The user's own names may have control characters, as their files do.
            let has_controls = name.contains(char::is_control);
            let (file, problem) = names.claim(number, if has_controls { "" } else { &name }, "");
            let path = format!("{directory}/{file}");
            notes.extend(problem.map(|problem| {
                format!("the name '{name:.100}' in the result of item {index} {problem}, so that file is {path}")
            }));
            let pieces = vec![content];
            files.push(OutputFile { path, pieces });
        }
        Ok(Placement {
            files,
            is_directory: true,
            notes,
        })
    }

    fn claim(&mut self, index: u64, name: &str, suffix: &str) -> (String, Vec<String>) {
        let (path, problem) = self.names.claim(index, name, suffix);
        let note = problem.map(|problem| {
            format!("the name '{name:.100}' of item {index} {problem}, so its result is in {path}")
        });
        (path, note.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const BYTE: &str = r#"{"$bytes":"eA=="}"#;

    fn placed(layout: &mut Layout, index: u64, name: &str, value: &str) -> Vec<String> {
        let files = layout.place(index, name, value).unwrap().files;
        let shown = files.into_iter().map(|file| match &file.pieces[..] {
            [Piece::Bytes(bytes)] => format!("{}={}", file.path, String::from_utf8_lossy(bytes)),
            other => panic!("{other:?}"),
        });
        shown.collect()
    }

    #[test]
    fn only_a_template_turns_strings_into_text_and_drops_suffixes() {
        let template = NameTemplate::new("{name}").ok();
        for (value, plain, named) in [
            (r#""é\n""#, "a.json=\"é\\n\"\n", "a=é\n"),
            (BYTE, "a=x", "a=x"),
            ("{}", "a.json={}\n", "a={}\n"),
            (r#"{"$rows":[1,[2]]}"#, "a.ndjson=1\n[2]\n", "a=1\n[2]\n"),
            (r#"{"$files":{"b/c":"t"}}"#, "a/b/c=t", "a/b/c=t"),
        ] {
            for (template, expected) in [(None, plain), (template.clone(), named)] {
                let mut layout = Layout::new(template, false);
                assert_eq!(placed(&mut layout, 0, "a", value), [expected]);
            }
        }
    }

    #[test]
    fn device_names_with_control_characters_become_numbers() {
        let files = json!({"$files": {"a\u{1b}]0;b\u{7}": "", "b\nc": "", "c\u{9b}": "", "é": ""}});
        let placed = placed(&mut Layout::new(None, false), 7, "r\r", &files.to_string());
        assert_eq!(placed, ["r\r/0=", "r\r/1=", "r\r/2=", "r\r/é="]);
    }

    #[test]
    fn names_from_a_device_stay_in_the_directory_of_their_result() {
        let mut layout = Layout::new(None, true);
        let byte = json!({"$bytes": "eA=="});
        let names = ["", "..\\x", "/etc/x", "B", "a/../../x", "b", "b/c", "c\0"];
        let files = Value::from_iter(names.map(|name| (name, byte.clone())));
        let expected = ["0", "1", "2", "B", "4", "b-5", "6", "7"].map(|it| format!("r/{it}=x"));
        assert_eq!(placed(&mut layout, 0, "r", &files.to_string()), expected);
        // No other result gets into that directory, or takes its name.
        assert_eq!(placed(&mut layout, 1, "r/B", BYTE), ["1=x"]);
        assert_eq!(placed(&mut layout, 2, "R", BYTE), ["R-2=x"]);
        let mixed = json!({"a": byte, "b": "text"}).to_string();
        assert_eq!(
            placed(&mut layout, 3, "m", &mixed),
            [format!("m.json={mixed}\n")]
        );
    }
}
