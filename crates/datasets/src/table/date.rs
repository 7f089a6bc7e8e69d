//! Date and time parsing, with ISO 8601 output.

use crate::table::candidates::{AMBIGUOUS_DATE, Candidates, DAY_FIRST, MONTH_FIRST};

const MONTHS: [&[u8]; 12] = [
    b"january",
    b"february",
    b"march",
    b"april",
    b"may",
    b"june",
    b"july",
    b"august",
    b"september",
    b"october",
    b"november",
    b"december",
];

/// A parsed date, before the order of day and month is decided.
#[derive(Debug, Clone, Copy)]
enum Written {
    /// The order of day and month is known.
    Clear(Day),
    /// Either of the first two numbers could be the month.
    Unclear { first: u32, second: u32, year: u32 },
}

#[derive(Debug, Clone, Copy)]
struct Day {
    year: u32,
    month: u32,
    day: u32,
}

impl Day {
    fn exists(self) -> bool {
        let is_leap = self.year.is_multiple_of(4)
            && (!self.year.is_multiple_of(100) || self.year.is_multiple_of(400));
        let days = match self.month {
            2 if is_leap => 29,
            2 => 28,
            4 | 6 | 9 | 11 => 30,
            1..=12 => 31,
            _ => 0,
        };
        (1..=days).contains(&self.day)
    }
}

impl Written {
    fn day(self, is_day_first: bool) -> Day {
        match self {
            Self::Clear(day) => day,
            Self::Unclear {
                first,
                second,
                year,
            } => {
                let (day, month) = match is_day_first {
                    true => (first, second),
                    false => (second, first),
                };
                Day { year, month, day }
            }
        }
    }
}

/// Returns the readings of `text` as a date, if any.
pub(super) fn read(text: &[u8]) -> Option<Candidates> {
    let (written, time) = parse(text)?;
    Time::parse(time)?;
    let mut candidates = Candidates {
        readings: 0,
        marks: 0,
    };
    for (reading, is_day_first) in [(DAY_FIRST, true), (MONTH_FIRST, false)] {
        if written.day(is_day_first).exists() {
            candidates.readings |= reading;
        }
    }
    if let Written::Unclear { first, second, .. } = written
        && first != second
        && candidates.readings == DAY_FIRST | MONTH_FIRST
    {
        candidates.marks = AMBIGUOUS_DATE;
    }
    (candidates.readings != 0).then_some(candidates)
}

/// Appends `text`, read in this `reading`, as an ISO 8601 date or date-time.
pub(super) fn write(text: &[u8], reading: u8, json: &mut Vec<u8>) {
    if let [_, _, _, _, b'-', _, _, b'-', _, _] = text {
        return json.extend_from_slice(text);
    }
    let Some((written, time)) = parse(text) else {
        return;
    };
    let Day { year, month, day } = written.day(reading == DAY_FIRST);
    push(year, 4, json);
    json.push(b'-');
    push(month, 2, json);
    json.push(b'-');
    push(day, 2, json);
    if let Some(Some(time)) = Time::parse(time) {
        time.write(json);
    }
}

/// Appends the last `digits` digits of a number.
fn push(number: u32, digits: u32, json: &mut Vec<u8>) {
    for place in (0..digits).rev() {
        let digit = u8::try_from(number / 10_u32.pow(place) % 10);
        json.push(b'0' + digit.unwrap_or_default());
    }
}

/// Parses the date part, and returns it with the remaining text.
fn parse(text: &[u8]) -> Option<(Written, &[u8])> {
    if text.len() < 8 {
        return None;
    }
    if text[0].is_ascii_alphabetic() {
        // January 31, 2026
        let (month, rest) = month(text)?;
        let (day, rest) = number(rest.strip_prefix(b" ")?, 1..=2)?;
        let rest = rest.trim_prefix(b",");
        let (year, rest) = number(rest.strip_prefix(b" ")?, 4..=4)?;
        return Some((Written::Clear(Day { year, month, day }), rest));
    }
    let (first, rest) = number(text, 1..=4)?;
    let is_year_first = text.len() - rest.len() == 4;
    let (&mark, rest) = rest.split_first()?;
    if matches!(mark, b' ' | b'-') && rest.first()?.is_ascii_alphabetic() {
        // 31 January 2026, 31-Jan-2026
        let (month, rest) = month(rest)?;
        let (year, rest) = number(rest.strip_prefix(&[mark])?, 4..=4)?;
        let day = Day {
            year,
            month,
            day: first,
        };
        return Some((Written::Clear(day), rest));
    }
    // `2026.1.31` is more likely a version number.
    if !matches!(mark, b'-' | b'/') && (mark != b'.' || is_year_first) {
        return None;
    }
    let (second, rest) = number(rest, 1..=2)?;
    let (third, rest) = number(
        rest.strip_prefix(&[mark])?,
        if is_year_first { 1..=2 } else { 4..=4 },
    )?;
    let written = if is_year_first {
        Written::Clear(Day {
            year: first,
            month: second,
            day: third,
        })
    } else if mark == b'.' {
        // Dates with points always have the day first.
        Written::Clear(Day {
            year: third,
            month: second,
            day: first,
        })
    } else {
        Written::Unclear {
            first,
            second,
            year: third,
        }
    };
    Some((written, rest))
}

/// Parses a number whose digit count is in `digits`, and returns it with the remaining text.
fn number(text: &[u8], digits: std::ops::RangeInclusive<usize>) -> Option<(u32, &[u8])> {
    let end = text.iter().position(|byte| !byte.is_ascii_digit());
    let (number, rest) = text.split_at(end.unwrap_or(text.len()));
    let value = |value, digit: &u8| value * 10 + u32::from(digit - b'0');
    digits
        .contains(&number.len())
        .then(|| (number.iter().fold(0, value), rest))
}

/// Parses an English month name, full or as three letters, and returns its number with the remaining text.
fn month(text: &[u8]) -> Option<(u32, &[u8])> {
    let end = text.iter().position(|byte| !byte.is_ascii_alphabetic())?;
    let (name, rest) = text.split_at(end);
    let is_it =
        |month: &[u8]| name.eq_ignore_ascii_case(month) || (name.eq_ignore_ascii_case(&month[..3]));
    let months = (1..).zip(MONTHS);
    let (number, _) = months.into_iter().find(|(_, month)| is_it(month))?;
    Some((number, rest.trim_prefix(b".")))
}

/// The time of day that follows a date.
#[derive(Debug, Clone, Copy)]
struct Time<'t> {
    hour: u32,
    /// Minutes, and seconds with their fraction, as they were written.
    rest: &'t [u8],
    zone: Zone,
}

#[derive(Debug, Clone, Copy)]
enum Zone {
    None,
    Utc,
    Offset { sign: u8, hours: u32, minutes: u32 },
}

impl<'t> Time<'t> {
    /// Parses the text after a date. Returns `Some(None)` if it is empty, and `None` if it is invalid.
    fn parse(text: &'t [u8]) -> Option<Option<Self>> {
        let Some((mark, text)) = text.split_first() else {
            return Some(None);
        };
        if !matches!(mark, b'T' | b' ') {
            return None;
        }
        let (mut hour, rest) = number(text, 1..=2)?;
        let begin = rest;
        let (minute, mut rest) = number(rest.strip_prefix(b":")?, 2..=2)?;
        if let Some(seconds) = rest.strip_prefix(b":") {
            let (second, after) = number(seconds, 2..=2)?;
            rest = after;
            if let Some(fraction) = rest.strip_prefix(b".") {
                rest = number(fraction, 1..=9)?.1;
            }
            if second > 60 {
                return None;
            }
        }
        let clock = &begin[..begin.len() - rest.len()];
        let rest = rest.trim_ascii_start();
        let rest = match rest.split_at_checked(2) {
            Some((half, after))
                if half.eq_ignore_ascii_case(b"AM") || half.eq_ignore_ascii_case(b"PM") =>
            {
                if !(1..=12).contains(&hour) {
                    return None;
                }
                hour = hour % 12
                    + if half[0].eq_ignore_ascii_case(&b'P') {
                        12
                    } else {
                        0
                    };
                after.trim_ascii_start()
            }
            _ => rest,
        };
        let zone = Zone::parse(rest)?;
        (hour < 24 && minute < 60).then_some(Some(Self {
            hour,
            rest: clock,
            zone,
        }))
    }

    fn write(self, json: &mut Vec<u8>) {
        json.push(b'T');
        push(self.hour, 2, json);
        json.extend_from_slice(self.rest);
        match self.zone {
            Zone::None => {}
            Zone::Utc => json.push(b'Z'),
            Zone::Offset {
                sign,
                hours,
                minutes,
            } => {
                json.push(sign);
                push(hours, 2, json);
                json.push(b':');
                push(minutes, 2, json);
            }
        }
    }
}

impl Zone {
    fn parse(text: &[u8]) -> Option<Self> {
        match text {
            [] => Some(Self::None),
            b"Z" | b"UTC" | b"GMT" => Some(Self::Utc),
            [sign @ (b'+' | b'-'), offset @ ..] => {
                let (hours, rest) = offset.split_at_checked(2)?;
                let rest = rest.trim_prefix(b":");
                let (hours, _) = number(hours, 2..=2)?;
                let minutes = match rest {
                    [] => 0,
                    _ => number(rest, 2..=2).filter(|(_, rest)| rest.is_empty())?.0,
                };
                if hours == 0 && minutes == 0 {
                    return Some(Self::Utc);
                }
                (hours < 24 && minutes < 60).then_some(Self::Offset {
                    sign: *sign,
                    hours,
                    minutes,
                })
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns `text` as an ISO date in the day-first and in the month-first reading.
    fn both(text: &str) -> (String, String) {
        crate::table::candidates::in_both_readings(text, [DAY_FIRST, MONTH_FIRST], read, write)
    }

    #[test]
    fn dates_become_iso_text() {
        for (text, day_first, month_first) in [
            ("2026-01-31", "2026-01-31", "2026-01-31"),
            ("2026/1/31", "2026-01-31", "2026-01-31"),
            ("31.01.2026", "2026-01-31", "2026-01-31"),
            ("31/01/2026", "2026-01-31", ""),
            ("1/31/2026", "", "2026-01-31"),
            ("01/02/2026", "2026-02-01", "2026-01-02"),
            ("31 Jan 2026", "2026-01-31", "2026-01-31"),
            ("31-JAN-2026", "2026-01-31", "2026-01-31"),
            ("January 31, 2026", "2026-01-31", "2026-01-31"),
            ("2026-01-31 9:05", "2026-01-31T09:05", "2026-01-31T09:05"),
            (
                "2026-01-31T09:05:07.250+0100",
                "2026-01-31T09:05:07.250+01:00",
                "2026-01-31T09:05:07.250+01:00",
            ),
            (
                "2026-01-31 09:05:07+00:00",
                "2026-01-31T09:05:07Z",
                "2026-01-31T09:05:07Z",
            ),
            ("1/31/2026 12:30 AM", "", "2026-01-31T00:30"),
        ] {
            assert_eq!(both(text), (day_first.into(), month_first.into()), "{text}");
        }
    }

    #[test]
    fn invalid_dates_are_not_parsed() {
        for text in [
            "2026-02-29",
            "2026.01.31",
            "2026-13-01",
            "31/01/26",
            "1.2.2026.3",
            "2026-01-31 24:00",
            "2026-01-31 10:00 CET",
            "12-34567",
            "31 Jam 2026",
            "May be later",
        ] {
            assert_eq!(read(text.as_bytes()), None, "{text}");
        }
    }
}
