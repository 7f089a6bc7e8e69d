//! The text of a program or of its arguments, from a file or from standard input.

use std::fs::File;
use std::io::{self, Read};

use http_api::encoding::DecodeError;

/// Reads a file, or standard input for `-`. `decode` is a function of [`http_api::encoding`].
pub(crate) fn read(
    path: &str,
    decode: fn(&[u8]) -> Result<String, DecodeError>,
) -> io::Result<String> {
    let mut bytes = Vec::new();
    match path {
        "-" => io::stdin().read_to_end(&mut bytes)?,
        path => File::open(path)?.read_to_end(&mut bytes)?,
    };
    decode(&bytes).map_err(io::Error::other)
}
