//! A recorded response, and its comparison with the expected one.
//!
//! The check is a pure function of the recording and of values from earlier responses, so `mutate` can run it
//! on an altered response. Headers that the contract does not mention are not recorded.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::pattern::{self, Captures, Mismatches};

/// Headers that every response has (`docs/API.md`).
const ALWAYS: [(&str, &str); 10] = [
    ("x-content-type-options", "nosniff"),
    ("x-frame-options", "SAMEORIGIN"),
    ("referrer-policy", "no-referrer"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("origin-agent-cluster", "?1"),
    ("x-dns-prefetch-control", "off"),
    ("x-download-options", "noopen"),
    ("x-permitted-cross-domain-policies", "none"),
    ("x-xss-protection", "0"),
];

/// Headers that only some responses may have.
const SOMETIMES: [&str; 12] = [
    "content-type",
    "location",
    "retry-after",
    "ratelimit-limit",
    "ratelimit-remaining",
    "ratelimit-reset",
    "ratelimit-policy",
    "strict-transport-security",
    "server",
    "x-powered-by",
    "access-control-allow-origin",
    "access-control-allow-credentials",
];

/// Whether the contract covers this header.
pub(crate) fn is_contract_header(header: &str) -> bool {
    SOMETIMES.contains(&header) || ALWAYS.iter().any(|(name, _)| *name == header)
}

/// An HTTP response, or (with status 0) program output or decoded data.
#[derive(Debug, Clone)]
pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) headers: BTreeMap<String, String>,
    /// The JSON body, or a string if it is not JSON.
    pub(crate) body: Value,
}

/// The expected response.
#[derive(Debug, Clone)]
pub(crate) struct Expect {
    pub(crate) status: u16,
    /// Pattern of the body.
    pub(crate) body: Value,
    /// Patterns of headers in addition to [`ALWAYS`].
    pub(crate) headers: BTreeMap<String, String>,
    /// Whether this is an HTTP response, whose headers are checked.
    pub(crate) is_http: bool,
}

impl Expect {
    /// Whether the field at a path such as `body/workers/0/draining` is optional. So is each element of a
    /// `<list>`, which may have any length.
    pub(crate) fn is_optional(&self, field: &str) -> bool {
        let pointer = field.strip_prefix("body");
        let Some((parent, name)) = pointer.and_then(|pointer| pointer.rsplit_once('/')) else {
            return false;
        };
        let pattern = parent.split('/').skip(1).try_fold(&self.body, |it, step| {
            let field = it.pointer(&format!("/{step}"));
            field.or_else(|| it.get(format!("+{step}")))
        });
        pattern.is_some_and(|it| {
            let is_list = it.as_str().is_some_and(|kind| kind.starts_with("<list "));
            is_list || it.get(format!("+{name}?")).is_some()
        })
    }

    fn with_type(status: u16, body: Value, media_type: &str) -> Self {
        Self {
            status,
            body,
            headers: BTreeMap::from([("content-type".into(), media_type.into())]),
            is_http: true,
        }
    }

    pub(crate) fn json(status: u16, body: Value) -> Self {
        Self::with_type(status, body, "application/json")
    }

    /// Expects an error response with this message in `error`, plus the problem document fields.
    pub(crate) fn error(status: u16, text: &str) -> Self {
        Self::json(status, problem(status, text))
    }

    /// Adds the `hint` field to an expected error.
    pub(crate) fn hint(mut self, text: &str) -> Self {
        self.body["hint"] = text.into();
        self
    }

    /// Expects an HTML page.
    pub(crate) fn page() -> Self {
        let body = json!("<like (?s)<!(?:doctype|DOCTYPE) html>.*</html>\\s*>");
        Self::with_type(200, body, "text/html; charset=utf-8")
    }

    /// Expects a plain-text response.
    pub(crate) fn text(status: u16, body: &str) -> Self {
        Self::with_type(status, json!(body), "text/plain; charset=utf-8")
    }

    /// Expects a 302 redirect.
    pub(crate) fn found(location: &str) -> Self {
        Self {
            status: 302,
            body: json!(""),
            headers: BTreeMap::from([("location".into(), location.into())]),
            is_http: true,
        }
    }

    /// Expects a value that is not an HTTP response, such as program output.
    pub(crate) fn seen(body: Value) -> Self {
        Self {
            status: 0,
            body,
            headers: BTreeMap::new(),
            is_http: false,
        }
    }

    pub(crate) fn header(mut self, name: &str, pattern: &str) -> Self {
        self.headers.insert(name.into(), pattern.into());
        self
    }

    /// Expects an empty body, as for HEAD.
    pub(crate) fn bodiless(mut self) -> Self {
        self.body = json!("");
        self
    }

    /// Returns the differences between a response and this expectation.
    pub(crate) fn mismatches_in(&self, response: &Response, known: &Captures) -> Mismatches {
        let mut known = known.clone();
        pattern::capture(&self.body, &response.body, &mut known);
        let mut mismatches = Mismatches::new();
        if response.status != self.status {
            mismatches.push(format!(
                "status {} instead of {}",
                response.status, self.status
            ));
        }
        pattern::compare("body", &self.body, &response.body, &known, &mut mismatches);
        if self.is_http {
            let mut expected: BTreeMap<String, String> = self.headers.clone();
            expected.extend(ALWAYS.map(|(name, value)| (name.into(), value.into())));
            pattern::compare(
                "headers",
                &json!(expected),
                &json!(response.headers),
                &known,
                &mut mismatches,
            );
        }
        mismatches
    }
}

/// Returns the pattern of an error body.
fn problem(status: u16, text: &str) -> Value {
    json!({
        "error": text, "+type": "<like urn:cluster:problem:[a-z-]+>", "+title": "<like [A-Z][A-Za-z ]+>",
        "+status": status, "+detail": text,
    })
}
