//! Logging and Prometheus metrics.

pub mod logging;
pub(crate) mod metrics;
