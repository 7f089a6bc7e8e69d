//! HTTP plumbing that does not depend on application state: listener, middleware, errors and static pages.

pub(crate) mod headers;
pub(crate) mod listener;
pub(crate) mod middleware;
pub(crate) mod pages;
pub(crate) mod probe;
pub(crate) mod problem;
