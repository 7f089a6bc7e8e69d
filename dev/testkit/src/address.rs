//! Discovery of a newly started browser's debugging address.

/// Where a browser listens.
#[derive(Debug)]
pub(crate) enum Address {
    /// It prints the address after this text.
    Announced(&'static str),
    /// Where it was told to.
    Chosen(String),
}
