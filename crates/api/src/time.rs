//! ISO 8601 timestamps.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use shared::time::UnixMillis;
use time::{Date, Month, UtcDateTime};

const NANOS_PER_MILLI: i128 = 1_000_000;

/// A time that serialises as ISO 8601 in UTC with milliseconds: `2026-01-01T00:00:00.000Z`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct IsoTime(pub UnixMillis);

/// A string that is not an [`IsoTime`] between the years 1970 and 9999.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a time like 2026-01-01T00:00:00.000Z")]
pub struct NotIsoTime;

impl fmt::Display for IsoTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Format by hand, because the formatting code of `time` would enlarge the pages' WebAssembly.
        let time = UtcDateTime::from_unix_timestamp_nanos(i128::from(self.0.0) * NANOS_PER_MILLI);
        let time = time.unwrap_or(UtcDateTime::MAX);
        let (year, month, day) = (time.year(), u8::from(time.month()), time.day());
        let (hour, minute, second, milli) = time.as_hms_milli();
        write!(
            f,
            "{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{milli:03}Z"
        )
    }
}

impl FromStr for IsoTime {
    type Err = NotIsoTime;

    fn from_str(text: &str) -> Result<Self, NotIsoTime> {
        let long = |at: Range<usize>| text.get(at)?.parse::<u16>().ok();
        let short = |at| u8::try_from(long(at)?).ok();
        let millis = || {
            let month = Month::try_from(short(5..7)?).ok()?;
            let date = Date::from_calendar_date(long(0..4)?.into(), month, short(8..10)?).ok()?;
            let (hour, minute, second) = (short(11..13)?, short(14..16)?, short(17..19)?);
            let time = date
                .with_hms_milli(hour, minute, second, long(20..23)?)
                .ok()?;
            u64::try_from(time.as_utc().unix_timestamp_nanos() / NANOS_PER_MILLI).ok()
        };
        let time = Self(UnixMillis(millis().ok_or(NotIsoTime)?));
        // Format the parsed time and compare it with the input. That rejects errors which the parser above ignores,
        // such as wrong separators.
        (time.to_string() == text).then_some(time).ok_or(NotIsoTime)
    }
}

impl From<IsoTime> for String {
    fn from(time: IsoTime) -> Self {
        time.to_string()
    }
}

impl TryFrom<String> for IsoTime {
    type Error = NotIsoTime;

    fn try_from(text: String) -> Result<Self, NotIsoTime> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_timestamps_format_and_parse() {
        for (ms, text) in [
            (0, "1970-01-01T00:00:00.000Z"),
            (951_782_399_999, "2000-02-28T23:59:59.999Z"),
            (951_782_400_000, "2000-02-29T00:00:00.000Z"),
            (1_767_225_600_000, "2026-01-01T00:00:00.000Z"),
            (4_107_542_400_000, "2100-03-01T00:00:00.000Z"),
        ] {
            assert_eq!(IsoTime(UnixMillis(ms)).to_string(), text);
            assert_eq!(text.parse(), Ok(IsoTime(UnixMillis(ms))));
        }
    }

    #[test]
    fn invalid_timestamps_are_rejected() {
        for text in [
            "",
            "2026-01-01",
            "2026-02-30T00:00:00.000Z",
            "2026-00-01T00:00:00.000Z",
            "2026-01-00T00:00:00.000Z",
            "1969-12-31T00:00:00.000Z",
            "0000-01-01T00:00:00.000Z",
            "2026-01-01T24:00:00.000Z",
            "2026-01-01T00:00:00.000+00:00",
            "2026-01-01T00:00:00.0000Z",
            "+026-01-01T00:00:00.000Z",
            "2026-01-01é00:00:00.000Z",
        ] {
            assert_eq!(text.parse::<IsoTime>(), Err(NotIsoTime), "{text}");
        }
    }

    proptest::proptest! {
        #[test]
        fn times_round_trip(ms in 0_u64..253_402_300_800_000) {
            let time = IsoTime(UnixMillis(ms));
            proptest::prop_assert_eq!(time.to_string().parse(), Ok(time));
        }

        #[test]
        fn formatting_any_timestamp_never_panics(ms in proptest::prelude::any::<u64>()) {
            proptest::prop_assert!(IsoTime(UnixMillis(ms)).to_string().ends_with('Z'));
        }
    }
}
