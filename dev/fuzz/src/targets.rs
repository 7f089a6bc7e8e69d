//! The list of fuzz targets, and their shared helpers.

mod assignments;
mod credentials;
mod environments;
mod events;
mod frames;
mod keys;
mod reducers;
mod requests;
mod tables;
mod workbooks;

use crate::Target;

/// All parsers of untrusted input.
pub static TARGETS: [Target; 10] = [
    assignments::TARGET,
    credentials::TARGET,
    environments::TARGET,
    events::TARGET,
    frames::TARGET,
    keys::TARGET,
    reducers::TARGET,
    requests::TARGET,
    tables::TARGET,
    workbooks::TARGET,
];

/// Whether to also run the slow checks (about a millisecond) that hardly depend on the input: always in the tests, and
/// for one input in 256 under the fuzzer.
fn runs_slow_checks(input: &[u8]) -> bool {
    let sum = || input.iter().copied().fold(0, u8::wrapping_add);
    !cfg!(feature = "engine") || sum() == 0
}

/// Concatenates `piece(0)`, `piece(1)`, … until the string has at least `bytes` bytes.
fn numbered(bytes: usize, piece: impl Fn(usize) -> String) -> String {
    let mut all = String::with_capacity(bytes + 64);
    let mut number = 0;
    while all.len() < bytes {
        all += &piece(number);
        number += 1;
    }
    all
}

fn owned(inputs: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Vec<Vec<u8>> {
    let inputs = inputs.into_iter();
    inputs.map(|input| input.as_ref().to_vec()).collect()
}
