//! The API reference as HTML that needs no script: the OpenAPI document rendered through `page.html`.

// Swagger UI is not used, because it builds HTML from strings, which Trusted Types forbids.

use minijinja::syntax::SyntaxConfig;
use minijinja::value::Serde;
use minijinja::{Environment, UndefinedBehavior};
use serde_json::{Value, json};

use crate::api::docs::HOST_MARK;

/// Renders the body of the page.
pub(super) fn render(document: &Value) -> String {
    let mut operations = Vec::new();
    for (path, methods) in entries(&document["paths"]) {
        for (method, operation) in entries(methods) {
            let mut operation = operation.clone();
            operation["curl"] = curl(path, method, &operation).into();
            operation["path"] = path.as_str().into();
            operation["method"] = method.as_str().into();
            operations.push(operation);
        }
    }
    let mut templates = Environment::new();
    let syntax = SyntaxConfig::builder()
        .trim_blocks(true)
        .lstrip_blocks(true)
        .build();
    templates.set_syntax(syntax.expect("the delimiters are the default ones"));
    templates.set_undefined_behavior(UndefinedBehavior::Chainable);
    let context = json!({"document": document, "operations": operations, "host": HOST_MARK});
    // The name's extension turns on HTML escaping.
    let html = templates.render_named_str("page.html", include_str!("page.html"), Serde(context));
    html.expect("the template fits the document")
}

/// Builds an example command, with the key in the variable that our own clients read.
fn curl(path: &str, method: &str, operation: &Value) -> String {
    // `/api/jobs/{job}` becomes `/api/jobs/JOB`.
    let pieces = path.split(['{', '}']).enumerate();
    let pieces = pieces.map(|(at, piece)| match at % 2 {
        0 => piece.to_owned(),
        _ => piece.to_uppercase(),
    });
    let mut parts = vec![format!("curl {HOST_MARK}{}", pieces.collect::<String>())];
    if !operation["security"].is_null() {
        parts.push("-H \"Authorization: Bearer $CLIENT_API_KEY\"".into());
    }
    if !operation["responses"]["200"]["content"]["text/event-stream"].is_null() {
        parts.push("--no-buffer".into());
    }
    parts.extend(
        match (method, entries(&operation["requestBody"]["content"]).next()) {
            ("get", _) => None,
            ("put", _) => Some("--upload-file FILE".into()),
            ("post", Some((media_type, body))) if media_type == "application/json" => {
                let example = body["example"].to_string().replace('\'', "'\\''");
                Some(format!("--json '{example}'"))
            }
            ("post", Some(_)) => Some("--data-binary @FILE".into()),
            (method, _) => Some(format!("--request {}", method.to_uppercase())),
        },
    );
    parts.join(" \\\n  ")
}

fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_renders_schemas_and_escapes_html() {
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
                "K": {"oneOf": [{"type": "string", "const": "one"}, {"type": "string", "enum": ["two", "three", null]}]},
            }},
        });
        let html = render(&document);
        for part in [
            "GET</b> <code>/<wbr>api/<wbr>&lt;x&gt;</code>",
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
