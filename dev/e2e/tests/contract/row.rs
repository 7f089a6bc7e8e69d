//! Table rows: a clause of the contract, a request, and the expected response.
//!
//! Like patterns, request strings may refer to values captured from earlier responses (`{job}`).

use serde_json::Value;

use crate::pattern::Captures;
use crate::response::Expect;
use crate::worker::Device;

/// An HTTP request.
#[derive(Debug, Clone)]
pub(crate) struct Request {
    pub(crate) method: &'static str,
    /// The path, relative to the server's base path.
    pub(crate) path: String,
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) body: Vec<u8>,
    /// Whether to send the client key as a bearer token.
    pub(crate) has_key: bool,
    /// Whether `path` is relative to the server's root instead.
    pub(crate) at_root: bool,
}

impl Request {
    fn new(method: &'static str, path: &str) -> Self {
        Self {
            method,
            path: path.into(),
            headers: Vec::new(),
            body: Vec::new(),
            has_key: true,
            at_root: false,
        }
    }

    pub(crate) fn method(mut self, method: &'static str) -> Self {
        self.method = method;
        self
    }

    /// Omits the client key.
    pub(crate) fn anonymous(mut self) -> Self {
        self.has_key = false;
        self
    }

    /// Makes the path relative to the server's root.
    pub(crate) fn at_root(mut self) -> Self {
        self.at_root = true;
        self
    }

    pub(crate) fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.into(), value.into()));
        self
    }

    pub(crate) fn body(mut self, body: impl Into<Vec<u8>>) -> Self {
        self.body = body.into();
        self
    }
}

/// Builds `GET path` with the client key.
pub(crate) fn get(path: &str) -> Request {
    Request::new("GET", path)
}

/// Builds `POST path` with the client key and a JSON body.
pub(crate) fn post(path: &str, body: &Value) -> Request {
    Request::new("POST", path)
        .header("content-type", "application/json")
        .body(body.to_string())
}

/// The action of a row.
#[derive(Debug, Clone)]
pub(crate) enum Act {
    /// Sends a request once, or repeats it until the body has the value at the JSON pointer.
    Request {
        request: Box<Request>,
        until: Option<(&'static str, Value)>,
    },
    /// Sends a request this many times and records nothing.
    Repeat(Box<Request>, usize),
    /// Computes a value from earlier captures and records it.
    Decode(fn(&Captures) -> Value),
    /// Runs `cluster` with these arguments.
    Run(Vec<String>),
    /// Starts another server with a setting that it must reject.
    RejectSetting(&'static str, String),
    /// Reads a setting's description from `cluster-server --help`.
    Help(&'static str),
    /// Connects a worker with this name, invite and device.
    Join(&'static str, &'static str, Device),
    /// Makes the named worker leave.
    Leave(&'static str),
    /// Makes the named worker send the results that it has held back.
    Release(&'static str),
    /// Moves the expiry of every invite into the past, in the server's database.
    ExpireInvites,
}

#[derive(Debug, Clone)]
pub(crate) struct Row {
    /// The section number in the contract.
    pub(crate) section: &'static str,
    /// The behaviour that the row checks.
    pub(crate) claim: String,
    pub(crate) act: Act,
    /// `None` for a setup step.
    pub(crate) expect: Option<Expect>,
}

/// Builds a row from a request and its expected response.
pub(crate) fn row(section: &'static str, claim: &str, request: Request, expect: Expect) -> Row {
    Row {
        section,
        claim: claim.into(),
        act: Act::Request {
            request: Box::new(request),
            until: None,
        },
        expect: Some(expect),
    }
}

/// Builds a row from any action and its expected outcome.
pub(crate) fn seen(section: &'static str, claim: &str, act: Act, expect: Expect) -> Row {
    Row {
        section,
        claim: claim.into(),
        act,
        expect: Some(expect),
    }
}

/// Builds a setup row that checks nothing.
pub(crate) fn step(claim: &str, act: Act) -> Row {
    Row {
        section: "",
        claim: claim.into(),
        act,
        expect: None,
    }
}

impl Row {
    /// Repeats the request until the response has `value` at `pointer`.
    pub(crate) fn until(mut self, pointer: &'static str, value: impl Into<Value>) -> Self {
        if let Act::Request { until, .. } = &mut self.act {
            *until = Some((pointer, value.into()));
        }
        self
    }
}

/// Rows that run in order against one server.
#[derive(Debug)]
pub(crate) struct Stage {
    pub(crate) name: &'static str,
    /// The server's environment variables.
    pub(crate) settings: Vec<(&'static str, String)>,
    pub(crate) rows: Vec<Row>,
}
