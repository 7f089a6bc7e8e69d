//! Discovery of a newly started browser's debugging address.

/// A browser's debugging address, or how to learn it.
#[derive(Debug)]
pub(crate) enum Address {
    /// The browser prints the address to standard error, after this prefix.
    Announced(&'static str),
    /// The launcher chose this address.
    Chosen(String),
}
