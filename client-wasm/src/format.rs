//! Formatting of numbers, durations, rates and sizes.

use http_api::JsNumber;
pub use http_api::byte_size::bytes;
pub use shared::digits::grouped;

const SECOND: u64 = 1_000;
const MINUTE: u64 = 60 * SECOND;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;
const YEAR: u64 = 365 * DAY;

/// `1 device`, `2 devices`.
pub fn counted(number: u64, singular: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {singular}{plural}", grouped(number))
}

/// Formats an elapsed time: `850 ms`, `12.3 s`, `3 min 20 s`, `2 h 5 min`, `3 d 4 h`.
pub fn duration(ms: u64) -> String {
    match ms {
        0..SECOND => format!("{ms} ms"),
        SECOND..MINUTE => format!("{}.{} s", ms / SECOND, ms % SECOND / 100),
        MINUTE..HOUR => format!("{} min {} s", ms / MINUTE, ms % MINUTE / SECOND),
        HOUR..DAY => format!("{} h {} min", ms / HOUR, ms % HOUR / MINUTE),
        DAY.. => format!("{} d {} h", grouped(ms / DAY), ms % DAY / HOUR),
    }
}

/// Formats an age: `just now`, `5 min ago`, `3 h ago`, `2 d ago`.
pub fn ago(ms: u64) -> String {
    match ms {
        0..MINUTE => "just now".to_owned(),
        MINUTE..HOUR => format!("{} min ago", ms / MINUTE),
        HOUR..DAY => format!("{} h ago", ms / HOUR),
        DAY.. => format!("{} d ago", ms / DAY),
    }
}

/// Formats an estimated time, coarsely rounded: `about 2 min`.
pub fn about(ms: u64) -> String {
    const SOON: u64 = 5 * SECOND;
    const SHORT: u64 = 55 * SECOND;
    const LONG: u64 = 90 * MINUTE;
    const DAYS: u64 = 36 * HOUR;
    let rounded = |unit: u64| (ms + unit / 2) / unit;
    match ms {
        0..SOON => "a few seconds".to_owned(),
        SOON..SHORT => format!("about {} s", rounded(5 * SECOND) * 5),
        SHORT..LONG => format!("about {} min", rounded(MINUTE).max(1)),
        LONG..DAYS => format!("about {} h", rounded(HOUR)),
        DAYS..YEAR => format!("about {} days", rounded(DAY)),
        YEAR.. => "more than a year".to_owned(),
    }
}

/// Formats an estimate of the time left, coarsely: `20 s left`, `3 min left`.
pub fn left(ms: u64) -> String {
    let rounded = |unit: u64| (ms.saturating_add(unit / 2) / unit).max(1);
    match ms / SECOND {
        0..90 => format!("{} s left", 10 * rounded(10 * SECOND)),
        90..5_400 => format!("{} min left", rounded(MINUTE)),
        5_400..129_600 => format!("{} h left", rounded(HOUR)),
        _ => format!("{} d left", grouped(rounded(DAY))),
    }
}

/// Rounds to at most this many significant digits. Very large and small numbers get an exponent.
pub fn significant(number: f64, digits: usize) -> String {
    let rounded: f64 = serde_json::from_str(&format!("{number:.*e}", digits - 1)).unwrap_or(number);
    match rounded.abs() {
        0.0 => "0".into(),
        1e-4..1e10 => rounded.to_string(),
        _ => format!("{rounded:e}"),
    }
}

/// Formats a number with three significant digits: `12.3`, `45.6K`, `1.23M`.
pub fn brief(number: f64) -> String {
    let (unit, suffix) = match number.abs() {
        1e4..1e6 => (1e3, "K"),
        1e6..1e9 => (1e6, "M"),
        _ => (1.0, ""),
    };
    significant(number / unit, 3) + suffix
}

/// Joins the parts that are not empty with dots.
pub fn joined(parts: &[&str]) -> String {
    Vec::from_iter(parts.iter().copied().filter(|it| !it.is_empty())).join(" · ")
}

/// Whether a character changes the writing direction, with which it can reorder the text after it.
pub const fn is_direction_control(it: char) -> bool {
    matches!(it, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Removes the direction controls from somebody's text. Arabic and Hebrew need none to run from right to left.
pub fn undirected(text: &str) -> String {
    text.chars()
        .filter(|it| !is_direction_control(*it))
        .collect()
}

/// Formats a time as `0:07`, `59:32` or `1:02:03`, rounded up to the second.
pub fn clock(ms: u64) -> String {
    let seconds = ms.div_ceil(SECOND);
    let (hours, minutes, seconds) = (seconds / 3_600, seconds / 60 % 60, seconds % 60);
    if hours > 0 {
        format!("{hours}:{minutes:02}:{seconds:02}")
    } else {
        format!("{minutes}:{seconds:02}")
    }
}

/// Formats a rate per second, minute or hour, whichever first gives at least 1.
pub fn rate(per_second: f64) -> String {
    let (number, unit) = [(1.0, "s"), (60.0, "min"), (3_600.0, "h")]
        .map(|(seconds, unit)| (per_second * seconds, unit))
        .into_iter()
        .find(|&(number, _)| number >= 1.0)
        .unwrap_or((per_second * 3_600.0, "h"));
    if number < 100.0 {
        format!("{}/{unit}", tenths((number * 10.0).round() as u64))
    } else {
        format!("{}/{unit}", grouped(number.round() as u64))
    }
}

/// Formats 123 as `12.3`.
fn tenths(tenths: u64) -> String {
    format!("{}.{}", tenths / 10, tenths % 10)
}

/// Makes a word fit for the start of a sentence or a heading.
pub fn capitalized(word: &str) -> String {
    let mut word = word.to_owned();
    if let Some(first) = word.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    word
}

/// Formats a number as JavaScript does. Leaving that to the browser saves 10 kB of tables.
#[cfg(target_family = "wasm")]
pub fn number(number: JsNumber) -> String {
    let text = js_sys::JSON::stringify(&number.0.into());
    text.map_or_else(|_| String::new(), String::from)
}

/// Formats a number as JavaScript does.
#[cfg(not(target_family = "wasm"))]
pub fn number(number: JsNumber) -> String {
    serde_json::to_string(&number).expect("a number always serializes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thousands_are_grouped() {
        for (number, text) in [
            (0, "0"),
            (999, "999"),
            (1_000, "1,000"),
            (12_345_678, "12,345,678"),
        ] {
            assert_eq!(grouped(number), text);
        }
    }

    #[test]
    fn count_of_one_uses_the_singular() {
        assert_eq!(counted(1, "slot"), "1 slot");
        assert_eq!(counted(1_000, "slot"), "1,000 slots");
    }

    #[test]
    fn durations_have_two_parts_at_most() {
        for (ms, text) in [
            (0, "0 ms"),
            (850, "850 ms"),
            (12_345, "12.3 s"),
            (59_999, "59.9 s"),
            (200_000, "3 min 20 s"),
            (7_500_000, "2 h 5 min"),
            (273_600_000, "3 d 4 h"),
        ] {
            assert_eq!(duration(ms), text);
        }
    }

    #[test]
    fn time_estimates_are_coarsely_rounded() {
        for (ms, text) in [
            (0, "a few seconds"),
            (4_999, "a few seconds"),
            (5_000, "about 5 s"),
            (38_000, "about 40 s"),
            (54_999, "about 55 s"),
            (55_000, "about 1 min"),
            (130_000, "about 2 min"),
            (5_399_000, "about 90 min"),
            (5_400_000, "about 2 h"),
            (172_800_000, "about 2 days"),
            (u64::MAX / 2, "more than a year"),
        ] {
            assert_eq!(about(ms), text);
        }
    }

    #[test]
    fn clock_format_rounds_seconds_up() {
        for (ms, text) in [
            (0, "0:00"),
            (1, "0:01"),
            (7_000, "0:07"),
            (3_572_000, "59:32"),
            (3_723_000, "1:02:03"),
        ] {
            assert_eq!(clock(ms), text);
        }
    }

    #[test]
    fn rate_unit_scales_from_seconds_to_hours() {
        for (per_second, text) in [
            (1_234.4, "1,234/s"),
            (12.34, "12.3/s"),
            (0.5, "30.0/min"),
            (0.001, "3.6/h"),
            (0.000_1, "0.4/h"),
        ] {
            assert_eq!(rate(per_second), text);
        }
    }
}
