//! The `--redundancy` and `--check-rate` parsers.

use http_api::{RedundancyName, RunRequest};

use crate::terminal::failure::Failure;

pub(super) fn read(
    rule: Option<&str>,
    rate: Option<&str>,
    request: &mut RunRequest,
) -> Result<(), Failure> {
    let invalid = || Failure::usage("--redundancy takes none, quorum, quorum:3 or adaptive");
    if let Some(typed) = rule {
        let (name, equal) = match typed.split_once(':') {
            Some((name, equal)) => (name, Some(equal.parse().map_err(|_| invalid())?)),
            None => (typed, None),
        };
        request.quorum = equal;
        request.redundancy = Some(match name {
            "none" => RedundancyName::None,
            "quorum" => RedundancyName::Quorum,
            "adaptive" => RedundancyName::Adaptive,
            _ => return Err(invalid()),
        });
    }
    if let Some(rate) = rate {
        let share = match rate.strip_suffix('%') {
            Some(percent) => percent.trim().parse::<f64>().map(|it| it / 100.0),
            None => rate.parse(),
        };
        let share =
            share.map_err(|_| Failure::usage("--check-rate takes a share such as 0.05, or 5%"))?;
        request.check_rate = Some(share);
    }
    Ok(())
}
