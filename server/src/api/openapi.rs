//! The OpenAPI 3.1 document, generated from the route table. `page` renders it as HTML.

// Schemas come from `schemars`, and paths from the router's table. utoipa or aide would need more code, and would
// rename the published schemas.

mod page;

use std::collections::BTreeMap;

use axum::http::Method;
use http_api::Problem;
use schemars::SchemaGenerator;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

use super::route::{Content, Operation, Route};
use super::routes::routes;
use crate::app::ApiDocs;

/// Errors that any request can get.
const ANY: [(u16, &str); 2] = [
    (
        429,
        "too many requests; retry after the time in 'Retry-After'",
    ),
    (503, "the server is overloaded, or cannot use its disk"),
];
/// Errors of requests with a body.
const WITH_BODY: [(u16, &str); 4] = [
    (400, "the body is not valid JSON, or has the wrong type"),
    (408, "the body arrived too slowly"),
    (413, "the body is too large"),
    (415, "the Content-Encoding is neither gzip nor identity"),
];
/// Errors of requests with an idempotency key.
const REPEATABLE: [(u16, &str); 2] = [
    (409, "a request with this Idempotency-Key is in progress"),
    (422, "a different request used this Idempotency-Key"),
];

/// Renders the reference of all routes below a base path.
pub(crate) fn render(base_path: &str) -> ApiDocs {
    let document = describe(base_path, &routes());
    ApiDocs {
        json: document.to_string().into(),
        html: page::render(&document),
    }
}

/// Builds the OpenAPI document for routes below a base path.
fn describe(base_path: &str, routes: &[Route]) -> Value {
    // OpenAPI keeps definitions in `components/schemas` instead of `$defs`.
    let settings = SchemaSettings::draft2020_12().with(|settings| {
        settings.definitions_path = "/components/schemas".into();
    });
    let mut generator = settings.into_generator();
    let mut paths = Map::new();
    for route in routes {
        let operations = route.operations.iter().map(|(method, operation)| {
            let name = method.as_str().to_lowercase();
            (
                name,
                describe_operation(route, method, operation, &mut generator),
            )
        });
        paths.insert(route.path.into(), Value::Object(operations.collect()));
    }
    let problem = generator.subschema_for::<Problem>();
    let mut schemas = Value::Object(generator.take_definitions(true));
    reword(&mut schemas);
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Cluster",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "Runs programs on the browsers that have joined.",
            "license": {"name": "MIT", "identifier": "MIT"},
        },
        "servers": [{"url": if base_path.is_empty() { "/" } else { base_path }}],
        "paths": paths,
        "components": {
            "schemas": schemas,
            "securitySchemes": {
                "key": {"type": "http", "scheme": "bearer", "description": "CLIENT_API_KEY, or a key from /api/keys"},
            },
            "responses": {
                "Refusal": {
                    "description": "An error; the message is in 'error'",
                    "content": {"application/json": {"schema": problem}},
                },
            },
        },
    })
}

/// Removes rustdoc links and Rust terms from descriptions, which come from doc comments.
fn reword(schema: &mut Value) {
    match schema {
        Value::Object(fields) => {
            if let Some(Value::String(text)) = fields.get_mut("description") {
                *text = reworded(text);
            }
            fields.values_mut().for_each(reword);
        }
        Value::Array(items) => items.iter_mut().for_each(reword),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Returns the first paragraph, without links.
fn reworded(text: &str) -> String {
    let text = text.split("\n\n").next().unwrap_or_default();
    let text = text.replace('\n', " ").replace("`None`", "null");
    let text = text.replace("[`", "`");
    let mut parts = text.split("`]");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let target = part.strip_prefix('(').and_then(|rest| rest.split_once(')'));
        plain += "`";
        plain += target.map_or(part, |(_, rest)| rest);
    }
    plain
}

fn describe_operation(
    route: &Route,
    method: &Method,
    operation: &Operation,
    generator: &mut SchemaGenerator,
) -> Value {
    let mut described = json!({
        "summary": operation.description,
        "operationId": operation_id(route.path, method),
        "tags": [tag(route.path)],
        "parameters": parameters(route.path, operation),
        "responses": responses(operation, generator),
    });
    if let Some(role) = operation.role {
        described["security"] = json!([{"key": []}]);
        described["description"] =
            format!("Requires a key with the role '{role}' or higher.").into();
    }
    if let Some(body) = &operation.body {
        described["requestBody"] = json!({"required": true, "content": content(body, generator)});
    }
    described
}

/// Builds an operation id such as `getJobsJobResults`.
fn operation_id(path: &str, method: &Method) -> String {
    let words = path.split(|it: char| !it.is_ascii_alphanumeric());
    let words = words.filter(|word| !word.is_empty() && *word != "api");
    let words = words.map(|word| word[..1].to_uppercase() + &word[1..]);
    method.as_str().to_lowercase() + &words.collect::<String>()
}

/// Returns the OpenAPI tag of a path: its resource, or `server`.
fn tag(path: &str) -> &str {
    let kind = path
        .strip_prefix("/api/")
        .and_then(|rest| rest.split(['/', '.']).next());
    match kind {
        Some(kind @ ("jobs" | "files" | "datasets" | "invites" | "workers" | "keys")) => kind,
        Some("sessions") => "jobs",
        Some(_) | None => "server",
    }
}

fn parameters(path: &str, operation: &Operation) -> Vec<Value> {
    let in_path = path.split('{').skip(1).filter_map(|rest| {
        let (name, _) = rest.split_once('}')?;
        Some(json!({"name": name, "in": "path", "required": true, "schema": {"type": "string"}}))
    });
    let in_query = operation.query.iter().map(
        |it| json!({"name": it.name, "in": "query", "description": it.description, "schema": it.schema}),
    );
    let key = operation.is_repeatable.then(|| {
        json!({
            "name": "Idempotency-Key", "in": "header",
            "description": "a random string; a request that is repeated with the same key is executed once",
            "schema": {"type": "string", "minLength": 1, "maxLength": 255, "pattern": "^[!-~]+$"},
        })
    });
    in_path.chain(in_query).chain(key).collect()
}

fn responses(operation: &Operation, generator: &mut SchemaGenerator) -> BTreeMap<String, Value> {
    let mut responses = BTreeMap::new();
    for (status, body) in &operation.responses {
        let mut described = json!({"description": "Success"});
        if let Some(body) = body {
            described["content"] = content(body, generator);
        }
        responses.insert(status.to_string(), described);
    }
    let mut reasons: BTreeMap<u16, Vec<&str>> = BTreeMap::new();
    let key = operation.role.map(|role| {
        let is_any = role == http_api::KeyRole::Read;
        let forbidden = (!is_any).then_some((403, "the key's role does not allow this"));
        std::iter::once((401, "the key is missing or invalid")).chain(forbidden)
    });
    let body = operation.body.iter().flat_map(|_| WITH_BODY);
    let repeated = operation.is_repeatable.then_some(REPEATABLE);
    let all = operation.errors.iter().copied();
    let all = all.chain(key.into_iter().flatten()).chain(body);
    for (status, when) in all.chain(repeated.into_iter().flatten()).chain(ANY) {
        reasons.entry(status).or_default().push(when);
    }
    for (status, when) in reasons {
        let content =
            json!({"application/json": {"schema": {"$ref": "#/components/schemas/Problem"}}});
        let response = json!({"description": when.join("; or "), "content": content});
        responses.insert(status.to_string(), response);
    }
    responses
}

fn content(content: &Content, generator: &mut SchemaGenerator) -> Value {
    let mut described = json!({});
    if let Some(schema) = content.schema {
        described["schema"] = schema(generator).into();
    }
    if !content.example.is_null() {
        described["example"] = content.example.clone();
    }
    json!({content.media_type: described})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptions_have_no_rustdoc_syntax() {
        let comment = "At most [`MOST`](crate::MOST) in a\n[`Row`], or `None`.\n\n```\nuse x;\n```";
        assert_eq!(reworded(comment), "At most `MOST` in a `Row`, or null.");
    }

    #[test]
    fn refs_resolve_and_operation_ids_are_unique() {
        let document = describe("/grid", &routes());
        let text = document.to_string();
        for reference in text.split("\"$ref\":\"#").skip(1) {
            let pointer = reference.split('"').next().unwrap();
            assert!(document.pointer(pointer).is_some(), "{pointer}");
        }
        let ids = text.split("\"operationId\":\"").skip(1);
        let mut ids: Vec<_> = ids.filter_map(|id| id.split('"').next()).collect();
        let count = ids.len();
        ids.sort_unstable();
        ids.dedup();
        assert_eq!(ids.len(), count);
        assert!(ids.contains(&"getJobsJobResults"));
        assert_eq!(document["servers"][0]["url"], "/grid");
    }
}
