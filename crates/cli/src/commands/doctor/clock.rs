//! The clock check: compares the local time with the server's, and with the response's Date header.
//!
//! Workers use times signed by the server, but invites, certificates and logs need correct clocks.

use std::time::{Duration, SystemTime};

use super::finding::Finding;
use super::server::ServerInfo;

/// Skew that causes a warning. Network delay and the whole seconds of the Date header stay below it.
const NOTABLE: Duration = Duration::from_secs(5);
/// Skew that fails the check. No clock synchronised by NTP drifts this far.
const WRONG: Duration = Duration::from_secs(60);

/// The offset of another clock from the local one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Skew {
    by: Duration,
    is_ahead: bool,
}

pub(super) fn check(info: &ServerInfo) -> Finding {
    let here = info.response.midway;
    let server = SystemTime::UNIX_EPOCH + Duration::from_millis(info.health.now.0.0);
    let date = info.response.header("date");
    let date = date.and_then(|date| httpdate::parse_http_date(date).ok());
    check_status(skew(server, here), date.map(|date| skew(date, here)))
}

fn skew(other: SystemTime, here: SystemTime) -> Skew {
    match other.duration_since(here) {
        Ok(by) => Skew { by, is_ahead: true },
        Err(error) => Skew {
            by: error.duration(),
            is_ahead: false,
        },
    }
}

fn check_status(server: Skew, date: Option<Skew>) -> Finding {
    let odd_date = date.filter(|date| date.by > NOTABLE);
    if server.by <= NOTABLE {
        return match odd_date {
            None => Finding::ok("the server's agrees with this one"),
            Some(date) => Finding::warn(
                format!(
                    "the server's agrees with this one, but its responses are dated {} it",
                    date.in_words()
                ),
                "set the clock of the proxy in front (NTP)",
            ),
        };
    }
    let seen = format!("the server's is {} this one", server.in_words());
    let fix = match date {
        // The proxy's clock agrees with the local one, so the server's is wrong.
        Some(_) if odd_date.is_none() => {
            "set the clock of the server's machine (NTP); the proxy's agrees with this one"
        }
        Some(_) | None => "set the wrong one of the two (NTP: `timedatectl set-ntp true`)",
    };
    if server.by <= WRONG {
        Finding::warn(seen, fix)
    } else {
        Finding::fail(
            format!("{seen}: invites seem to expire too early or too late"),
            fix,
        )
    }
}

impl Skew {
    fn in_words(self) -> String {
        let seconds = self.by.as_secs_f64();
        let amount = if seconds < 120.0 {
            format!("{seconds:.1} s")
        } else if seconds < 7200.0 {
            format!("{:.0} min", seconds / 60.0)
        } else {
            format!("{:.0} h", seconds / 3600.0)
        };
        format!(
            "{amount} {}",
            if self.is_ahead { "ahead of" } else { "behind" }
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn by(seconds: i64) -> Skew {
        Skew {
            by: Duration::from_secs(seconds.unsigned_abs()),
            is_ahead: seconds >= 0,
        }
    }

    #[test]
    fn clock_skew_of_seconds_warns_and_of_minutes_fails() {
        assert!(matches!(check_status(by(2), None), Finding::Ok(_)));
        assert!(matches!(check_status(by(-30), None), Finding::Warn { .. }));
        let Finding::Fail { seen, .. } = check_status(by(-180), None) else {
            panic!("a skew of three minutes must fail");
        };
        assert!(
            seen.starts_with("the server's is 3 min behind this one"),
            "{seen}"
        );
    }

    #[test]
    fn date_header_identifies_the_wrong_clock() {
        let Finding::Warn { fix, .. } = check_status(by(0), Some(by(600))) else {
            panic!("a wrong proxy clock must warn");
        };
        assert!(fix.contains("proxy"), "{fix}");
        let Finding::Fail { fix, .. } = check_status(by(600), Some(by(1))) else {
            panic!("a wrong server clock must fail");
        };
        assert!(fix.contains("the server's machine"), "{fix}");
        let Finding::Fail { fix, .. } = check_status(by(600), Some(by(600))) else {
            panic!("a skew against both server and proxy must fail");
        };
        assert!(fix.contains("of the two"), "{fix}");
    }
}
