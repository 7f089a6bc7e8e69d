//! An item's cells as text, exactly as a WASI command gets them as arguments
//! (`worker-wasm/languages/wasm/invocation.js`). Numbers are never parsed, so `1.50` and `1e5` keep their spelling.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::value::RawValue;

/// `{"$file": HASH}`, with the path if the cell was one in a sample sheet.
#[derive(Deserialize)]
struct FileCell {
    #[serde(rename = "$file")]
    _hash: String,
    name: Option<String>,
}

impl FileCell {
    fn of(json: &str) -> Option<Self> {
        let object = Some(json).filter(|json| json.starts_with('{'))?;
        serde_json::from_str(object).ok()
    }
}

pub(super) struct Item<'t> {
    index: u64,
    json: &'t str,
    /// The fields of an object, or the elements of an array by their position.
    cells: BTreeMap<String, &'t RawValue>,
}

impl<'t> Item<'t> {
    pub(super) fn new(index: u64, json: &'t str) -> Self {
        let json = json.trim();
        let cells = serde_json::from_str(json).unwrap_or_else(|_| {
            let elements: Vec<&RawValue> = serde_json::from_str(json).unwrap_or_default();
            let elements = elements.into_iter().enumerate();
            elements.map(|(at, it)| (at.to_string(), it)).collect()
        });
        Self { index, json, cells }
    }

    /// Returns the cell `name`, or else the name of the first file that a cell names, or else the index.
    pub(super) fn name(&self) -> String {
        if let Some(cell) = self.cells.get("name") {
            return path_in(cell.get()).unwrap_or_else(|| text_of(cell.get()));
        }
        let cells = self.cells.values().map(|cell| cell.get());
        let paths = cells.filter_map(|cell| Some((cell.as_ptr(), path_in(cell)?)));
        let first = paths.min().map(|(_, path)| path);
        let name = first.and_then(|path| path.rsplit(['/', '\\']).next().map(str::to_owned));
        name.unwrap_or_else(|| self.index.to_string())
    }

    /// Returns the name of a result without a template, for which a cell `name` counts only if it is a string.
    pub(super) fn default_name(&self) -> String {
        match self.cells.get("name") {
            Some(cell) if !cell.get().starts_with('"') => self.index.to_string(),
            Some(_) | None => self.name(),
        }
    }

    /// Returns the whole item as text, or its name if it has a file.
    pub(super) fn text(&self) -> String {
        let is_file = |cell: &&RawValue| FileCell::of(cell.get()).is_some();
        match self.cells.values().any(is_file) {
            true => self.name(),
            false => text_of(self.json),
        }
    }

    pub(super) fn cell(&self, column: &str) -> Option<String> {
        let cell = self.cells.get(column)?.get();
        Some(match FileCell::of(cell) {
            Some(file) => file.name.unwrap_or_else(|| self.name()),
            None => text_of(cell),
        })
    }
}

fn path_in(json: &str) -> Option<String> {
    FileCell::of(json)?.name
}

/// A string without its quotes, nothing for `null`, and any other JSON as it is written.
fn text_of(json: &str) -> String {
    match serde_json::from_str::<Option<String>>(json) {
        Ok(text) => text.unwrap_or_default(),
        Err(_) => json.to_owned(),
    }
}
