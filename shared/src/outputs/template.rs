//! Output name templates, such as `{stem}.png`.

use std::fmt;

use super::item::Item;
use super::names::{is_valid, split_extension};

/// A relative path with placeholders: `{name}`, `{stem}`, `{index}`, `{}` and `{COLUMN}`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NameTemplate(String);

impl NameTemplate {
    /// Parses a template. Fails if a brace is unmatched or the path could leave its directory. The error message is
    /// worded to follow the option's name.
    pub fn new(text: &str) -> Result<Self, String> {
        let template = Self(text.to_owned());
        if !is_valid(&template.expand(|_| Ok("_".to_owned()))?) {
            return Err(format!(
                "'{text:.100}' must be a relative path without '..', such as '{{stem}}.png'"
            ));
        }
        Ok(template)
    }

    /// Expands the template for the JSON text of an item, which is `null` in a job without a dataset. Fails if the item
    /// lacks a column. The error message is worded to follow the option's name.
    pub fn name(&self, index: u64, item: &str) -> Result<String, String> {
        let item = Item::new(index, item);
        let name = item.name();
        let expanded = self.expand(|placeholder| match placeholder {
            "name" => Ok(name.clone()),
            "stem" => Ok(split_extension(&name).0.to_owned()),
            "index" => Ok(index.to_string()),
            "" => Ok(item.text()),
            column => item.cell(column).ok_or_else(|| {
                format!(
                    "has {{{column:.100}}}, but item {index} has no such column; use {{name}}, {{stem}}, {{index}} or a column of the input"
                )
            }),
        })?;
        // An empty cell must not turn `{id}.txt` into a hidden file. The empty name is unusable, and gets a note.
        let is_hidden = |path: &str| {
            path.rsplit('/')
                .next()
                .is_some_and(|it| it.starts_with('.'))
        };
        let is_empty = |placeholder: &str| match placeholder {
            "name" | "stem" => name.is_empty(),
            column => item.cell(column).is_some_and(|cell| cell.is_empty()),
        };
        let skeleton = self.expand(|it| Ok(if is_empty(it) { "" } else { "_" }.to_owned()))?;
        match is_hidden(&skeleton) && !is_hidden(&self.0) {
            true => Ok(String::new()),
            false => Ok(expanded),
        }
    }

    /// Returns the template for a job whose items are gone, in which every placeholder is `{index}`.
    #[must_use]
    pub fn by_index(&self) -> Self {
        let replaced = self.expand(|_| Ok("{index}".to_owned()));
        Self(replaced.expect("the braces were checked by `new`"))
    }

    fn expand(&self, value: impl Fn(&str) -> Result<String, String>) -> Result<String, String> {
        let mut parts = self.0.split('{');
        let mut expanded = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let Some((placeholder, text)) = part.split_once('}') else {
                return Err(format!("'{:.100}' has a {{ without a }}", self.0));
            };
            expanded.push_str(&value(placeholder)?);
            expanded.push_str(text);
        }
        Ok(expanded)
    }
}

impl fmt::Display for NameTemplate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn placeholders_are_filled_once() {
        let row = json!({"name": "a.b/c.tar.gz", "id": 12, "city": "{index}"});
        for (template, item, name) in [
            ("{stem}.png", &row, "a.b/c.tar.png"),
            ("{name}.txt", &row, "a.b/c.tar.gz.txt"),
            ("{city}/{id}-{index}", &row, "{index}/12-7"),
            ("{stem}.txt", &json!({"name": "a.b/.c"}), "a.b/.c.txt"),
            ("{}-{stem}", &json!("word"), "word-7"),
        ] {
            let template = NameTemplate::new(template).unwrap();
            assert_eq!(template.name(7, &item.to_string()).unwrap(), name);
        }
        let missing = NameTemplate::new("{zip}")
            .unwrap()
            .name(7, &row.to_string());
        assert!(missing.unwrap_err().contains("no such column"));
    }

    #[test]
    fn cells_read_as_in_a_commands_arguments() {
        let row = r#"{"name":1.50,"id":"007","n":1e5,"long":12345678901234567890123,"none":null}"#;
        let sheet = r#"{"z":{"$file":"1","name":"in/a.fq"},"a":{"$file":"2","name":"b.fq"}}"#;
        for (template, item, name) in [
            (
                "{id}_{name}_{n}_{none}_{long}",
                row,
                "007_1.50_1e5__12345678901234567890123",
            ),
            ("{none}.txt", row, ""),
            (".{id}", row, ".007"),
            ("{}.txt", "1.50\n", "1.50.txt"),
            ("{1}", "[0, 2.0]", "2.0"),
            ("{z}+{a}+{stem}", sheet, "in/a.fq+b.fq+a"),
            (
                "{}+{file}",
                r#"{"name":"a.png","file":{"$file":"1"}}"#,
                "a.png+a.png",
            ),
        ] {
            let template = NameTemplate::new(template).unwrap();
            assert_eq!(template.name(7, item).unwrap(), name);
        }
        let defaults = [row, sheet].map(|item| Item::new(7, item).default_name());
        assert_eq!(defaults, ["7", "a.fq"]);
    }

    #[test]
    fn without_items_every_placeholder_is_the_index() {
        let template = NameTemplate::new("out/{city}-{}-{stem}.png").unwrap();
        assert_eq!(
            template.by_index().name(7, "null").unwrap(),
            "out/7-7-7.png"
        );
    }

    #[test]
    fn a_template_cannot_leave_its_directory() {
        for bad in ["", "../{name}", "a/../b", "/{name}", "..\\x", "C:x", "{a"] {
            assert!(NameTemplate::new(bad).is_err(), "{bad}");
        }
    }
}
