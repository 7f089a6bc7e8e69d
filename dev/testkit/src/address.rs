//! How a browser that was just started is found.

/// Where a browser listens.
#[derive(Debug)]
pub(crate) enum Address {
    /// It prints the address after this text.
    Announced(&'static str),
    /// Where it was told to.
    Chosen(String),
}
