//! JSON Schema in words.

use serde_json::Value;

use super::{HERE, escaped, members, prose, text};

/// A row of a table, as HTML.
pub(super) struct Field {
    pub(super) name: String,
    /// Where a parameter stands; `body` for all else.
    pub(super) place: String,
    pub(super) is_required: bool,
    pub(super) kind: String,
    pub(super) says: String,
}

impl Field {
    pub(super) fn of_parameter(parameter: &Value) -> Self {
        Self {
            name: escaped(text(&parameter["name"])),
            place: escaped(text(&parameter["in"])),
            is_required: parameter["required"] == true,
            kind: kind(&parameter["schema"]),
            says: prose(text(&parameter["description"])),
        }
    }
}

/// The members of an object: its own, and those of the type that it extends.
pub(super) fn fields(document: &Value, schema: &Value) -> Vec<Field> {
    let extended = feeds(document, schema);
    let extended = (!std::ptr::eq(extended, schema)).then_some(extended);
    let fields = std::iter::once(schema).chain(extended).flat_map(|schema| {
        let needed = schema["required"].as_array();
        members(&schema["properties"]).map(move |(name, field)| Field {
            name: escaped(name),
            place: "body".into(),
            is_required: needed.is_some_and(|needed| needed.iter().any(|it| it == name)),
            kind: kind_in(document, field),
            says: prose(text(&field["description"])),
        })
    });
    fields.collect()
}

/// The objects of which a value may be one.
pub(super) fn variants(schema: &Value) -> impl Iterator<Item = &Value> {
    let list = schema["oneOf"].as_array().or(schema["anyOf"].as_array());
    list.into_iter().flatten()
}

/// What a reference leads to.
fn feeds<'d>(document: &'d Value, schema: &'d Value) -> &'d Value {
    let reference = schema["$ref"].as_str();
    let target = reference.and_then(|it| document.pointer(it.trim_start_matches('#')));
    target.unwrap_or(schema)
}

/// The type of a value in a few words. References lead to types.
pub(super) fn kind(schema: &Value) -> String {
    kind_in(&Value::Null, schema)
}

/// The same, with the words of which a value is one.
fn kind_in(document: &Value, schema: &Value) -> String {
    let choices = choices(feeds(document, schema));
    if !choices.is_empty() {
        return escaped(&choices.join(", "));
    }
    if let Some(reference) = schema["$ref"].as_str() {
        let name = escaped(reference.rsplit('/').next().unwrap_or_default());
        return format!("<a href=\"{HERE}#type-{name}\">{name}</a>");
    }
    let alternatives: Vec<_> = variants(schema).map(|it| kind_in(document, it)).collect();
    if let Some(name) = schema["type"].as_str() {
        return named(document, schema, name);
    }
    let kinds = schema["type"].as_array().into_iter().flatten();
    let kinds: Vec<_> = kinds
        .filter_map(Value::as_str)
        .map(|name| named(document, schema, name))
        .collect();
    match (kinds.is_empty(), alternatives.is_empty()) {
        (false, _) => kinds.join(" or "),
        (true, false) => alternatives.join(" or "),
        (true, true) => "any JSON".into(),
    }
}

fn named(document: &Value, schema: &Value, name: &str) -> String {
    match name {
        "array" => format!("list of {}", kind_in(document, &schema["items"])),
        "string" if schema["format"] == "date-time" => "time".into(),
        "integer" => match (schema["minimum"].as_u64(), schema["maximum"].as_u64()) {
            (Some(least), Some(most)) if !schema["format"].is_string() => {
                format!("{least} to {most}")
            }
            _ => "integer".into(),
        },
        name => name.into(),
    }
}

/// The texts of which a value is one; none where it may be something else.
pub(super) fn choices(schema: &Value) -> Vec<&str> {
    let list = schema["enum"].as_array().or(schema["oneOf"].as_array());
    // What may be left out has null among them.
    let list = list.into_iter().flatten().filter(|it| !it.is_null());
    let texts = list.map(|choice| {
        let one = choice["const"].as_str().or(choice.as_str());
        one.into_iter()
            .chain(choices(choice))
            .collect::<Vec<&str>>()
    });
    let texts: Vec<_> = texts.collect();
    match texts.iter().any(Vec::is_empty) {
        true => Vec::new(),
        false => texts.concat(),
    }
}
