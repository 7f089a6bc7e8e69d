//! The check for integers in `args` that parsing would round.

use http_api::long_integer;
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::http::problem::ApiError;

#[derive(Deserialize)]
struct Fields<'j> {
    #[serde(borrow)]
    args: &'j RawValue,
}

/// Rejects a submission whose `args` have an integer of more than 64 bits.
pub(super) fn check_submission(body: &[u8]) -> Result<(), ApiError> {
    serde_json::from_slice(body).map_or(Ok(()), |Fields { args }| check_args(args))
}

pub(super) fn check_args(args: &RawValue) -> Result<(), ApiError> {
    let mut json = args.get();
    while let Some(digits) = long_integer(json.as_bytes()) {
        let (before, rest) = json.split_at(digits.as_ptr().addr() - json.as_ptr().addr());
        let max = match before.ends_with('-') {
            true => i64::MIN.unsigned_abs(),
            false => u64::MAX,
        };
        if !digits.parse().is_ok_and(|it: u64| it <= max) {
            return Err(ApiError::BadRequest(format!(
                "args has the integer {digits:.40}, which has more than 64 bits and would be rounded; write it as a string."
            )));
        }
        json = &rest[digits.len()..];
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_integers_beyond_64_bits_in_args_are_rejected() {
        let passes =
            |args: &str| check_submission(format!(r#"{{"args":{args}}}"#).as_bytes()).is_ok();
        assert!(passes(
            r#"[18446744073709551615, -9223372036854775808, 1e30, "18446744073709551616"]"#
        ));
        assert!(!passes("[18446744073709551615, 18446744073709551616]"));
        assert!(!passes(r#"{"n": -9223372036854775809}"#));
    }
}
