//! Output name templates, such as `{stem}.png`.

use std::fmt;

use serde_json::Value;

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

    /// Expands the template for an item, which is `Null` in a job without a dataset. Fails if the item lacks a column.
    /// The error message is worded to follow the option's name.
    pub fn name(&self, index: u64, item: &Value) -> Result<String, String> {
        let name = default_name(index, item);
        self.expand(|placeholder| match placeholder {
            "name" => Ok(name.clone()),
            "stem" => Ok(split_extension(&name).0.to_owned()),
            "index" => Ok(index.to_string()),
            "" => Ok(plain(item)),
            column => item.get(column).map(plain).ok_or_else(|| {
                format!(
                    "has {{{column:.100}}}, but item {index} has no such column; use {{name}}, {{stem}}, {{index}} or a column of the input"
                )
            }),
        })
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

/// Returns the item's `name` field, or else its index.
pub(super) fn default_name(index: u64, item: &Value) -> String {
    let name = item.get("name").and_then(Value::as_str);
    name.map_or_else(|| index.to_string(), str::to_owned)
}

fn plain(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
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
            assert_eq!(template.name(7, item).unwrap(), name);
        }
        let missing = NameTemplate::new("{zip}").unwrap().name(7, &row);
        assert!(missing.unwrap_err().contains("no such column"));
    }

    #[test]
    fn a_template_cannot_leave_its_directory() {
        for bad in ["", "../{name}", "a/../b", "/{name}", "..\\x", "C:x", "{a"] {
            assert!(NameTemplate::new(bad).is_err(), "{bad}");
        }
    }
}
