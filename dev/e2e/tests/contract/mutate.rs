//! Mutation testing of the contract: alters one field at a time in recorded responses and expects a check to
//! fail.
//!
//! A field is the status, a header, or any member or element of the body at any depth. Each mutation must be
//! detected: removal, null, another type, another value. A field that may hold any value of its kind (a time,
//! a duration, a score) gets a value outside that kind, and such fields are counted.

use serde_json::{Value, json};

use crate::record::Recorded;
use crate::response::Response;

const DROPPED: &str = "is dropped";

/// Statistics of a mutation run.
#[derive(Debug, Default)]
pub(crate) struct Statistics {
    pub(crate) responses: usize,
    pub(crate) fields: usize,
    pub(crate) mutations: usize,
    /// The number of fields for which every mutation was detected.
    pub(crate) pinned: usize,
    /// Descriptions of the undetected kinds of mutation.
    pub(crate) survivors: Vec<String>,
}

/// A kind of mutation with its variants, of which at least one must be detected.
struct Change {
    what: &'static str,
    responses: Vec<Response>,
}

/// Mutates every field of every recorded response.
pub(crate) fn every_field(recorded: &[Recorded]) -> Statistics {
    let mut statistics = Statistics {
        responses: recorded.len(),
        ..Statistics::default()
    };
    for record in recorded {
        let mut fields = vec![("status".to_owned(), status_changes(&record.response))];
        fields.extend(header_fields(&record.response));
        fields.extend(body_fields(&record.response));
        if !record.expect.is_http {
            fields.retain(|(name, _)| name != "status");
        }
        for (name, changes) in fields {
            statistics.fields += 1;
            statistics.try_field(record, &name, &changes);
        }
    }
    statistics
}

impl Statistics {
    fn try_field(&mut self, record: &Recorded, name: &str, changes: &[Change]) {
        let mut is_pinned = true;
        for change in changes {
            if change.what == DROPPED && record.expect.is_optional(name) {
                continue;
            }
            let noticed = change.responses.iter().map(|response| {
                let mismatches = record.expect.mismatches_in(response, &record.known);
                !mismatches.is_empty()
            });
            let noticed: Vec<bool> = noticed.collect();
            self.mutations += noticed.len();
            is_pinned &= noticed.iter().all(|noticed| *noticed);
            if !noticed.contains(&true) {
                let survivor = format!("{}: {name} {}", record.place, change.what);
                self.survivors.push(survivor);
            }
        }
        self.pinned += usize::from(is_pinned);
    }
}

fn status_changes(response: &Response) -> Vec<Change> {
    let with = |status| Response {
        status,
        ..response.clone()
    };
    let other_class = if response.status < 400 { 500 } else { 200 };
    vec![
        changed("is the next", vec![with(response.status + 1)]),
        changed("is of another class", vec![with(other_class)]),
    ]
}

fn header_fields(response: &Response) -> Vec<(String, Vec<Change>)> {
    let field = |name: &String| {
        let mut without = response.clone();
        let value = without.headers.remove(name).unwrap_or_default();
        let with = |value: String| {
            let mut changed = without.clone();
            changed.headers.insert(name.clone(), value);
            changed
        };
        let changes = vec![
            changed(DROPPED, vec![without.clone()]),
            changed("is empty", vec![with(String::new())]),
            changed("is another", other_texts(&value).map(with).into()),
        ];
        (format!("header {name}"), changes)
    };
    response.headers.keys().map(field).collect()
}

fn body_fields(response: &Response) -> Vec<(String, Vec<Change>)> {
    let mut pointers = vec![String::new()];
    let mut fields = Vec::new();
    while let Some(place) = pointers.pop() {
        let value = response.body.pointer(&place).expect("a place in the body");
        pointers.extend(inner(value).map(|name| format!("{place}/{name}")));
        let with = |value: Value| {
            let mut changed = response.clone();
            *changed.body.pointer_mut(&place).expect("the same place") = value;
            changed
        };
        let mut changes = Vec::new();
        if let Some(without) = without(&response.body, &place) {
            let dropped = Response {
                body: without,
                ..response.clone()
            };
            changes.push(changed(DROPPED, vec![dropped]));
        }
        for (what, values) in other_values(value) {
            changes.push(changed(what, values.into_iter().map(with).collect()));
        }
        fields.push((format!("body{place}"), changes));
    }
    fields
}

fn changed(what: &'static str, responses: Vec<Response>) -> Change {
    Change { what, responses }
}

/// Returns an object's keys or an array's indices, escaped as JSON pointer segments.
fn inner(value: &Value) -> Box<dyn Iterator<Item = String> + '_> {
    match value {
        Value::Object(fields) => {
            let names = fields.keys();
            Box::new(names.map(|name| name.replace('~', "~0").replace('/', "~1")))
        }
        Value::Array(elements) => Box::new((0..elements.len()).map(|at| at.to_string())),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            Box::new(std::iter::empty())
        }
    }
}

/// Returns the body without the value at the JSON pointer `place`; `None` for the root.
fn without(body: &Value, place: &str) -> Option<Value> {
    let (parent, name) = place.rsplit_once('/')?;
    let mut body = body.clone();
    match body.pointer_mut(parent)? {
        Value::Object(fields) => {
            fields.remove(&name.replace("~1", "/").replace("~0", "~"));
        }
        Value::Array(elements) => {
            elements.remove(name.parse().ok()?);
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => return None,
    }
    Some(body)
}

/// Returns replacements for a value, grouped by kind of mutation.
fn other_values(value: &Value) -> Vec<(&'static str, Vec<Value>)> {
    let mut values = match value {
        Value::Null => vec![("is no longer null", vec![json!(0)])],
        Value::Bool(_)
        | Value::Number(_)
        | Value::String(_)
        | Value::Array(_)
        | Value::Object(_) => vec![("is null", vec![Value::Null])],
    };
    values.extend(match value {
        Value::Null => vec![("is a text", vec![json!("~")])],
        Value::Bool(truth) => vec![
            ("is a text", vec![json!(truth.to_string())]),
            ("is another", vec![json!(!truth)]),
        ],
        Value::Number(number) => {
            let float = number.as_f64().unwrap_or_default();
            let next = number
                .as_i64()
                .map_or(json!(float + 1.0), |int| json!(int + 1));
            vec![
                ("is a text", vec![json!(number.to_string())]),
                ("is another", vec![next, json!(-float - 1.5)]),
            ]
        }
        Value::String(text) => vec![
            ("is a number", vec![json!(7)]),
            ("is another", other_texts(text).map(Value::String).into()),
        ],
        Value::Array(elements) => {
            let mut more = elements.clone();
            more.push(json!("~"));
            vec![
                ("is a text", vec![json!("~")]),
                ("has one more", vec![Value::Array(more)]),
            ]
        }
        Value::Object(_) => vec![("is a list", vec![json!([])])],
    });
    values
}

/// Returns two different strings: `text` with a character appended, and an empty one (`~~` if `text` is empty).
fn other_texts(text: &str) -> [String; 2] {
    let none = if text.is_empty() { "~~" } else { "" };
    [format!("{text}~"), none.into()]
}

#[cfg(test)]
mod tests {
    use crate::pattern::Captures;
    use crate::response::Expect;

    use super::*;

    fn statistics(pattern: Value) -> Statistics {
        let record = Recorded {
            place: "row".into(),
            expect: Expect::seen(pattern),
            response: Response {
                status: 0,
                headers: Default::default(),
                body: json!({"n": 7, "list": [null]}),
            },
            known: Captures::new(),
        };
        every_field(&[record])
    }

    #[test]
    fn lax_patterns_leave_surviving_mutations() {
        let strict = statistics(json!({"n": "<int>", "list": [null]}));
        assert_eq!(strict.survivors, Vec::<String>::new());
        assert_eq!(
            (strict.fields, strict.pinned),
            (4, 3),
            "n may be any integer"
        );
        let any_length = statistics(json!({"n": "<int>", "+list": "<list maybe uuid>"}));
        assert_eq!(any_length.survivors, Vec::<String>::new());
        let lax = statistics(json!({"n": "<maybe int>", "list": ["<maybe text>"]}));
        assert_eq!(
            lax.survivors,
            ["row: body/list/0 is a text", "row: body/n is null"],
        );
    }
}
