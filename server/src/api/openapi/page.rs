//! The description as a page that is whole without scripts: what each route does, takes and gives, with a command that
//! asks it, and the types of what goes over the line.
//!
//! Not here: types in words (`page/types`), commands (`page/command`), and what the page looks like (`client-wasm/plain/api.css`).

mod command;
mod types;

use std::fmt::Write;

use serde_json::Value;

use crate::api::docs::{HOST_MARK, escaped};
use types::{Field, choices};

/// How to begin.
const BEGIN: &str = include_str!("page/begin.html");
/// The page from the base of all pages: links within it have to name it.
const HERE: &str = "api/docs";

/// Kinds of routes as the description calls them, and as people do.
const GROUPS: [(&str, &str); 7] = [
    ("jobs", "Jobs"),
    ("files", "Files"),
    ("datasets", "Data"),
    ("invites", "Invites"),
    ("workers", "Devices"),
    ("keys", "Keys"),
    ("server", "Server"),
];

/// A request that can be made.
struct Operation<'d> {
    path: &'d str,
    /// Such as `GET`.
    method: String,
    said: &'d Value,
}

impl Operation<'_> {
    fn id(&self) -> &str {
        text(&self.said["operationId"])
    }

    /// The verb and the path, as its summary and its link show them.
    fn name(&self) -> String {
        // A long one breaks where a person would break it.
        let (method, path) = (&self.method, escaped(self.path).replace('/', "/<wbr>"));
        let kind = method.to_lowercase();
        format!("<b class=\"verb {kind}\">{method}</b> <code>{path}</code>")
    }
}

/// The part of the page that is made of the description.
pub(super) fn render(document: &Value) -> String {
    let operations: Vec<_> = operations(document).collect();
    let groups = GROUPS.map(|(tag, title)| {
        let own = operations.iter().filter(|it| it.said["tags"][0] == tag);
        (title, own.collect::<Vec<_>>())
    });
    let mut html = String::new();
    contents(&mut html, &groups);
    html.push_str("<div id=\"routes\">");
    html.push_str(BEGIN);
    for (title, own) in &groups {
        put(
            &mut html,
            format_args!("<section id=\"{title}\"><h2>{title}</h2>"),
        );
        for operation in own {
            render_operation(&mut html, document, operation);
        }
        html.push_str("</section>");
    }
    render_types(&mut html, document);
    html.push_str("</div>");
    html
}

fn operations(document: &Value) -> impl Iterator<Item = Operation<'_>> {
    members(&document["paths"]).flat_map(|(path, own)| {
        members(own).map(move |(method, said)| Operation {
            path,
            method: method.to_uppercase(),
            said,
        })
    })
}

/// Links to all of it.
fn contents(html: &mut String, groups: &[(&str, Vec<&Operation<'_>>)]) {
    html.push_str("<nav id=\"contents\" aria-label=\"Routes\">");
    for (title, own) in groups {
        put(
            html,
            format_args!("<h2><a href=\"{HERE}#{title}\">{title}</a></h2><ul>"),
        );
        for operation in own {
            let (id, name) = (operation.id(), operation.name());
            let says = escaped(text(&operation.said["summary"]));
            put(
                html,
                format_args!("<li><a href=\"{HERE}#{id}\" title=\"{says}\">{name}</a></li>"),
            );
        }
        html.push_str("</ul>");
    }
    put(
        html,
        format_args!("<h2><a href=\"{HERE}#Types\">Types</a></h2></nav>"),
    );
}

fn render_operation(html: &mut String, document: &Value, operation: &Operation<'_>) {
    let said = operation.said;
    let (id, name) = (operation.id(), operation.name());
    let says = prose(text(&said["summary"]));
    let mut answers = members(&said["responses"]["200"]["content"]);
    let answer = answers.next().map_or("", |(media_type, _)| media_type);
    put(
        html,
        format_args!(
            "<details class=\"route\" data-answer=\"{answer}\"><summary>{name} <span>{says}</span></summary>\
             <div id=\"{id}\">"
        ),
    );
    let needs = said["description"].as_str();
    let needs = needs.unwrap_or("Anybody may ask, without a key.");
    put(html, format_args!("<p class=\"hint\">{}</p>", prose(needs)));
    let command = escaped(&command::of(operation));
    put(
        html,
        format_args!("<pre class=\"command\" tabindex=\"0\">{command}</pre>"),
    );
    let parameters = said["parameters"].as_array().into_iter().flatten();
    let parameters: Vec<_> = parameters.map(Field::of_parameter).collect();
    table(html, "Parameters", &parameters);
    for (media_type, body) in members(&said["requestBody"]["content"]) {
        let title = format!("Body <small>{}</small>", escaped(media_type));
        table(html, &title, &types::fields(document, &body["schema"]));
    }
    let (refusals, answers): (Vec<_>, Vec<_>) =
        members(&said["responses"]).partition(|(status, _)| status.starts_with(['4', '5']));
    for (status, answer) in answers {
        render_answer(html, document, status, &answer["content"]);
    }
    html.push_str("<h3>Refusals</h3><dl class=\"refusals\">");
    for (status, refusal) in refusals {
        let when = prose(text(&refusal["description"]));
        put(html, format_args!("<dt>{status}</dt><dd>{when}</dd>"));
    }
    html.push_str("</dl></div></details>");
}

fn render_answer(html: &mut String, document: &Value, status: &str, content: &Value) {
    let mut kinds = members(content).peekable();
    if kinds.peek().is_none() {
        put(
            html,
            format_args!("<h3>Answer {status}, without a body</h3>"),
        );
    }
    for (media_type, body) in kinds {
        let media_type = escaped(media_type);
        let kind = match body["schema"].is_null() {
            true => String::new(),
            false => types::kind(&body["schema"]),
        };
        let title = format!("Answer {status} <small>{media_type}</small> {kind}");
        let fields = given(types::fields(document, &body["schema"]));
        match fields.is_empty() {
            true => put(html, format_args!("<h3>{title}</h3>")),
            false => table(html, &title, &fields),
        }
    }
}

/// Types that others name. What is one of a few words is told where it is used.
fn render_types(html: &mut String, document: &Value) {
    html.push_str("<section id=\"Types\"><h2>Types</h2>");
    for (name, schema) in members(&document["components"]["schemas"]) {
        if !choices(schema).is_empty() {
            continue;
        }
        let says = prose(text(&schema["description"]));
        put(
            html,
            format_args!(
                "<details class=\"route\"><summary><code>{name}</code> <span>{says}</span></summary>\
                 <div id=\"type-{name}\">"
            ),
        );
        table(html, "Fields", &given(types::fields(document, schema)));
        for variant in types::variants(schema) {
            let title = prose(text(&variant["description"]));
            table(html, &title, &given(types::fields(document, variant)));
        }
        html.push_str("</div></details>");
    }
    html.push_str("</section>");
}

/// Fields of what the server says, of which nobody has to know that they are required.
fn given(fields: Vec<Field>) -> Vec<Field> {
    let fields = fields.into_iter().map(|field| Field {
        is_required: false,
        ..field
    });
    fields.collect()
}

fn table(html: &mut String, title: &str, rows: &[Field]) {
    if rows.is_empty() {
        return;
    }
    put(
        html,
        format_args!("<h3>{title}</h3><table class=\"fields\">"),
    );
    for Field {
        name,
        place,
        is_required,
        kind,
        says,
    } in rows
    {
        let needed = match is_required {
            true => " <small class=\"needed\">required</small>",
            false => "",
        };
        put(
            html,
            format_args!(
                "<tr data-in=\"{place}\"><th scope=\"row\"><code>{name}</code>{needed}</th>\
                 <td>{kind}</td><td>{says}</td></tr>"
            ),
        );
    }
    html.push_str("</table>");
}

fn members(value: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let members = value.as_object().into_iter().flatten();
    members.map(|(name, value)| (name.as_str(), value))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn put(html: &mut String, text: std::fmt::Arguments<'_>) {
    html.write_fmt(text).expect("memory can be written");
}

/// With what stands between backticks as code.
fn prose(text: &str) -> String {
    let parts = escaped(text);
    let parts = parts.split('`').enumerate();
    let parts = parts.map(|(place, part)| match place % 2 {
        0 => part.to_owned(),
        _ => format!("<code>{part}</code>"),
    });
    parts.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_is_described_is_shown_as_text() {
        let document = json!({
            "paths": {"/api/<x>": {"get": {
                "summary": "A & B", "operationId": "get", "tags": ["jobs"], "parameters": [
                    {"name": "q", "description": "which", "in": "query", "schema": {"enum": ["a", "b"]}}],
                "responses": {"200": {"content": {"application/json": {
                    "schema": {"$ref": "#/components/schemas/S"}}}}},
            }}},
            "components": {"schemas": {
                "S": {"properties": {
                    "n": {"type": ["integer", "null"], "description": "How `many`"},
                    "k": {"$ref": "#/components/schemas/K"},
                    "t": {"$ref": "#/components/schemas/S"},
                }, "required": ["n"]},
                "K": {"oneOf": [{"const": "one"}, {"enum": ["two", "three", null]}]},
            }},
        });
        let html = render(&document);
        for part in [
            "GET</b> <code>/<wbr>api/<wbr>&lt;x></code>",
            "A &amp; B",
            "<td>a, b</td><td>which</td>",
            "<code>n</code></th><td>integer or null</td><td>How <code>many</code></td>",
            "<td>one, two, three</td>",
            "<a href=\"api/docs#type-S\">S</a>",
            "<div id=\"type-S\">",
        ] {
            assert!(html.contains(part), "{part}: {html}");
        }
        assert!(!html.contains("type-K"), "{html}");
    }
}
