//! The names under which a dataset's items refer to files, for messages about files that are gone.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use serde_json::Value;
use shared::ids::{DatasetId, Digest32};

use super::datasets::{FILE_FIELD, without_infinities};
use super::error::BlobError;
use super::handle::{BlobStore, blocking};
use super::items::Items;

impl BlobStore {
    /// Returns the names of the first `most` of `files`, in the order of the dataset's items.
    pub async fn file_names(
        self: &Arc<Self>,
        dataset: DatasetId,
        files: BTreeSet<Digest32>,
        most: usize,
    ) -> Result<Vec<String>, BlobError> {
        match self.stored_items(dataset).await? {
            Some(items) => blocking(move || Ok(find_names(&items, files, most)?)).await,
            None => Ok(Vec::new()),
        }
    }
}

fn find_names(
    items: &Items,
    mut files: BTreeSet<Digest32>,
    most: usize,
) -> io::Result<Vec<String>> {
    let (mut names, mut from) = (Vec::new(), 0);
    while from < items.count() {
        let (end, mut text) = (items.page_end(from..items.count())?, Vec::new());
        items.read_into(from..end, &mut text)?;
        for json in text.split(|byte| *byte == b'\n') {
            let item = serde_json::from_slice(&without_infinities(json)).unwrap_or_default();
            take_names(&item, None, &mut files, &mut names);
            if files.is_empty() || names.len() >= most {
                names.truncate(most);
                return Ok(names);
            }
        }
        from = end;
    }
    Ok(names)
}

/// Moves the `files` that `value` refers to into `names`. A file has the `name` of its own object, as in a sample sheet,
/// or else that of the `parent`, as in the item of a directory, or else its hash.
fn take_names(
    value: &Value,
    parent: Option<&str>,
    files: &mut BTreeSet<Digest32>,
    names: &mut Vec<String>,
) {
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        Value::Array(values) => {
            for value in values {
                take_names(value, None, files, names);
            }
        }
        Value::Object(fields) => {
            let name = value["name"].as_str();
            if let Some(hash) = value[FILE_FIELD].as_str()
                && hash
                    .parse::<Digest32>()
                    .is_ok_and(|hash| files.remove(&hash))
            {
                names.push(name.or(parent).unwrap_or(hash).to_owned());
            }
            for value in fields.values() {
                take_names(value, name, files, names);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use shared::job::InlineItems;

    use super::*;

    #[test]
    fn file_is_named_by_its_cell_its_item_or_its_hash() {
        let hashes = [b"0", b"1", b"2", b"3"].map(|text| Digest32::of(text));
        let [kept, one, two, three] = hashes.map(|it| it.to_string());
        let items = [
            json!({"name": "kept.txt", "file": {"$file": kept}}),
            json!({"name": "a.txt", "file": {"$file": one}}),
            json!({"name": "copy.txt", "file": {"$file": one}}),
            json!({"name": "Mia", "scan": {"$file": two, "name": "in/b.png"}}),
            json!([{"$file": three}]),
        ];
        let items = items.map(|it| it.to_string()).join("\n");
        let items = items.replace(r#""Mia""#, r#""Mia","age":1e999"#);
        let items = Items::inline(&InlineItems(items.into()));
        let names = |most| find_names(&items, hashes[1..].iter().copied().collect(), most).unwrap();
        assert_eq!(names(9), ["a.txt", "in/b.png", &three]);
        assert_eq!(names(1), ["a.txt"]);
    }
}
