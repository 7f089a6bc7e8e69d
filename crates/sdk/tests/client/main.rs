//! Tests of the HTTP client against mock servers, in one binary.

#![allow(clippy::unwrap_used, reason = "test helpers")]

mod calls;
mod lines;
mod redirects;
#[path = "../../../cli/tests/cli/routes.rs"]
mod routes;
#[path = "../../../cli/tests/cli/support.rs"]
mod support;
