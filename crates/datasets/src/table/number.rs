//! Number parsing with either decimal separator. It rejects integers that would lose digits, and marks such fractions.

use std::io::Write;

use crate::table::candidates::{
    AMBIGUOUS_COMMA, AMBIGUOUS_POINT, COMMA, Candidates, LIKE_AMOUNT, LIKE_CODE, LIKE_PHONE,
    NOT_JSON, POINT, ROUNDED,
};

/// Number of significant digits that always survive a round trip through a double.
const SAFE_DIGITS: usize = 15;
/// Upper bound on a number's significant digits; more than any program writes.
const MAX_DIGITS: usize = 40;
/// 2⁵³, above which doubles skip integers.
const LARGEST_WHOLE: &[u8] = b"9007199254740992";
/// Maximum absolute exponent; beyond it, every double has overflowed or become zero.
const MAX_EXPONENT: u32 = 324;
/// The fewest digits of a telephone number with its country code.
const PHONE_DIGITS: usize = 8;

/// Thousands separators: comma, point, apostrophes and spaces (plain, no-break, narrow and thin).
const GROUP_MARKS: [&[u8]; 8] = [
    b",",
    b".",
    b"'",
    b" ",
    "\u{2019}".as_bytes(),
    "\u{a0}".as_bytes(),
    "\u{202f}".as_bytes(),
    "\u{2009}".as_bytes(),
];

/// The minus sign of typeset text, U+2212.
pub(super) const MINUS: &[u8] = "−".as_bytes();

/// Returns the readings of `text` as a number, if any.
pub(super) fn read(text: &[u8]) -> Option<Candidates> {
    let body = unsigned(text);
    let mut candidates = read_unsigned(body)?;
    if body.len() < text.len() && text[0] != b'-' {
        candidates.marks |= NOT_JSON;
    }
    let is_whole = || body.iter().all(|it| it.is_ascii_digit() || *it == b' ');
    if text[0] == b'+' && body.len() >= PHONE_DIGITS && is_whole() {
        candidates.marks |= LIKE_PHONE;
    }
    Some(candidates)
}

fn unsigned(text: &[u8]) -> &[u8] {
    match text {
        [b'-' | b'+', body @ ..] => body,
        _ => text.trim_prefix(MINUS),
    }
}

fn read_unsigned(body: &[u8]) -> Option<Candidates> {
    let (whole, rest) = digits(body);
    match rest {
        [] => is_exact_whole(whole).then_some(Candidates {
            readings: POINT | COMMA,
            marks: LIKE_AMOUNT,
        }),
        [mark @ (b'.' | b','), fraction @ ..] if digits(fraction).1.is_empty() => {
            one_mark(body, whole, *mark, fraction)
        }
        _ if rest.contains(&b'e') || rest.contains(&b'E') => scientific(body),
        _ => grouped(body),
    }
}

/// Splits `text` after its leading digits.
fn digits(text: &[u8]) -> (&[u8], &[u8]) {
    let end = text.iter().position(|byte| !byte.is_ascii_digit());
    text.split_at(end.unwrap_or(text.len()))
}

/// Whether `digits` is an integer without leading zeros, unlike a code such as `007`.
fn is_whole(digits: &[u8]) -> bool {
    matches!(digits, [b'0'] | [b'1'..=b'9', ..])
}

fn is_exact_whole(digits: &[u8]) -> bool {
    is_whole(digits)
        && (digits.len() <= SAFE_DIGITS
            || (digits.len() == LARGEST_WHOLE.len() && digits <= LARGEST_WHOLE))
}

/// Classifies a number with a single point or comma: `1.5`, `.5`, `1.`, or the ambiguous `1.234`.
fn one_mark(body: &[u8], whole: &[u8], mark: u8, fraction: &[u8]) -> Option<Candidates> {
    let (decimal, thousands, two_sizes) = match mark {
        b'.' => (POINT, COMMA, AMBIGUOUS_POINT),
        _ => (COMMA, POINT, AMBIGUOUS_COMMA),
    };
    let is_decimal = match fraction {
        [] => mark == b'.' && is_exact_whole(whole),
        _ => (whole.is_empty() || is_whole(whole)) && whole.len() <= MAX_DIGITS,
    };
    let is_grouped = fraction.len() == 3 && matches!(whole, [b'1'..=b'9', ..]) && whole.len() < 4;
    let mut candidates = Candidates {
        readings: 0,
        marks: LIKE_AMOUNT,
    };
    if is_decimal {
        candidates.readings |= decimal;
    }
    if is_grouped {
        candidates.readings |= thousands;
    }
    if is_decimal && is_grouped {
        candidates.marks |= two_sizes;
    }
    if body.len() > SAFE_DIGITS
        && !fraction.is_empty()
        && !is_shortest(body)
        && !is_exact(whole, fraction, 0)
    {
        candidates.marks |= ROUNDED;
    }
    if mark != b'.' || whole.is_empty() || fraction.is_empty() {
        candidates.marks |= NOT_JSON;
    }
    (candidates.readings != 0).then_some(candidates)
}

/// Classifies scientific notation such as `1.5e-07`, with either decimal mark.
fn scientific(body: &[u8]) -> Option<Candidates> {
    let number = Scientific::parse(body)?;
    let value: f64 = (str::from_utf8(body).ok()?.replace(',', ".").parse()).ok()?;
    let mut digits = number.whole.iter().chain(number.fraction);
    if value.is_infinite() || value == 0.0 && digits.any(|digit| *digit != b'0') {
        return None;
    }
    let readings = match number.mark {
        Some(b',') => COMMA,
        Some(_) => POINT,
        None => POINT | COMMA,
    };
    // `12E4` may be a room number; programs usually write the exponent's sign, and people a small `e`.
    let mut marks = match number.is_signed || number.mark.is_some() || body.contains(&b'e') {
        true => LIKE_AMOUNT,
        false => LIKE_CODE,
    };
    if !is_exact(number.whole, number.fraction, number.exponent) {
        marks |= ROUNDED;
    }
    Some(Candidates {
        readings,
        marks: marks | NOT_JSON,
    })
}

struct Scientific<'t> {
    whole: &'t [u8],
    mark: Option<u8>,
    fraction: &'t [u8],
    exponent: i32,
    is_signed: bool,
}

impl<'t> Scientific<'t> {
    /// Parses an unsigned number in scientific notation.
    fn parse(text: &'t [u8]) -> Option<Self> {
        let (whole, rest) = digits(text);
        let (mark, fraction, rest) = match rest {
            [mark @ (b'.' | b','), rest @ ..] => {
                let (fraction, rest) = digits(rest);
                (Some(*mark), fraction, rest)
            }
            _ => (None, &[][..], rest),
        };
        let [b'e' | b'E', exponent @ ..] = rest else {
            return None;
        };
        let is_signed = matches!(exponent, [b'+' | b'-', ..]);
        let exponent: i32 = std::str::from_utf8(exponent).ok()?.parse().ok()?;
        let is_sound = is_whole(whole)
            && (mark != Some(b',') || !fraction.is_empty())
            && exponent.unsigned_abs() <= MAX_EXPONENT;
        is_sound.then_some(Self {
            whole,
            mark,
            fraction,
            exponent,
            is_signed,
        })
    }
}

/// Whether `body` is the shortest round-trip form of its double, as most programs write it. A fast path for `is_exact`.
fn is_shortest(body: &[u8]) -> bool {
    let number = std::str::from_utf8(body).ok();
    let number = number.filter(|text| text.len() < MAX_DIGITS);
    let number = number.and_then(|text| text.parse::<f64>().ok());
    number.is_some_and(|number| ryu_js::Buffer::new().format(number).as_bytes() == body)
}

/// Whether a number survives a round trip through a double, when printed with the same number of digits.
fn is_exact(whole: &[u8], fraction: &[u8], exponent: i32) -> bool {
    let zeros = |digits: &[u8]| digits.iter().take_while(|digit| **digit == b'0').count();
    let leading = match zeros(whole) {
        all if all == whole.len() => all + zeros(fraction),
        some => some,
    };
    let significant = whole.len() + fraction.len() - leading;
    if significant <= SAFE_DIGITS {
        return true;
    }
    if significant > MAX_DIGITS || fraction.is_empty() {
        return false;
    }
    let mut text = [0; 2 * MAX_DIGITS + 16];
    let number = write_into(&mut text, |out| {
        out.write_all(whole)?;
        out.write_all(b".")?;
        out.write_all(fraction)?;
        write!(out, "e{exponent}")
    });
    let number = number.and_then(|text| std::str::from_utf8(text).ok()?.parse().ok());
    let Some(number) = number.filter(|number: &f64| number.is_finite()) else {
        return false;
    };
    let mut text = [0; 2 * MAX_DIGITS + 16];
    let places = significant - 1;
    let printed = write_into(&mut text, |out| write!(out, "{number:.places$e}"));
    printed.is_some_and(|printed| {
        let printed = printed.iter().filter(|byte| **byte != b'.');
        let digits = whole.iter().chain(fraction).skip(leading);
        printed.take(significant).eq(digits)
    })
}

/// Runs `write` on `buffer` and returns the written bytes, or `None` if they do not fit.
fn write_into(
    buffer: &mut [u8],
    write: impl FnOnce(&mut &mut [u8]) -> std::io::Result<()>,
) -> Option<&[u8]> {
    let remaining = buffer.len();
    let mut rest = &mut *buffer;
    write(&mut rest).ok()?;
    let written = remaining - rest.len();
    Some(&buffer[..written])
}

/// Classifies a number with thousands separators: `1,234,567.8`, `1.234.567,8`, `1 234 567`, `1'234.50`.
fn grouped(body: &[u8]) -> Option<Candidates> {
    let (lead, mut rest) = digits(body);
    if lead.len() > 3 || !matches!(lead, [b'1'..=b'9', ..]) {
        return None;
    }
    let mark = GROUP_MARKS.iter().find(|mark| rest.starts_with(mark))?;
    let mut count = lead.len();
    while let Some(group) = rest.strip_prefix(*mark) {
        let (group, after) = digits(group);
        if group.len() != 3 {
            return None;
        }
        count += 3;
        rest = after;
    }
    let (readings, fraction) = match rest {
        [] if *mark == b"," => (POINT, rest),
        [] if *mark == b"." => (COMMA, rest),
        [] => (POINT | COMMA, rest),
        [b'.', fraction @ ..] if *mark != b"." => (POINT, fraction),
        [b',', fraction @ ..] if *mark != b"," => (COMMA, fraction),
        _ => return None,
    };
    let is_number = digits(fraction).1.is_empty()
        && rest.is_empty() == fraction.is_empty()
        && count + fraction.len() <= SAFE_DIGITS;
    // Telephone numbers and the like have three digits in each group.
    let marks = match lead.len() == 3 && rest.is_empty() {
        true => LIKE_CODE,
        false => LIKE_AMOUNT,
    };
    is_number.then_some(Candidates {
        readings,
        marks: marks | NOT_JSON,
    })
}

/// Splits a number with a currency or a unit, such as `-€5` or `12 kg`, into the number and the unit.
pub(super) fn split_unit(text: &[u8]) -> Option<(Vec<u8>, &str)> {
    const MAX_UNIT_BYTES: usize = 8;
    const CURRENCIES: [char; 5] = ['$', '€', '£', '¥', '₹'];
    let text = str::from_utf8(text).ok()?.trim();
    let (sign, body) = text.split_at(usize::from(text.starts_with('-')));
    let (number, unit) = match body.strip_prefix(CURRENCIES) {
        Some(number) => (number.trim_start(), &body[..body.len() - number.len()]),
        None => body.split_at(body.rfind(|it: char| it.is_ascii_digit())? + 1),
    };
    let unit = unit.trim();
    // `1.png` is a file.
    let is_unit = unit.len() <= MAX_UNIT_BYTES
        && unit.starts_with(|it: char| {
            it.is_alphabetic() || "%°".contains(it) || CURRENCIES.contains(&it)
        });
    let number = is_unit.then(|| [sign, number].concat().into_bytes())?;
    read(&number).map(|_| (number, unit))
}

/// Appends `text`, read in this `reading`, as a JSON number with the same digits.
pub(super) fn write(text: &[u8], reading: u8, json: &mut Vec<u8>) {
    let decimal = if reading == COMMA { b',' } else { b'.' };
    let body = unsigned(text);
    if body.len() < text.len() && text[0] != b'+' {
        json.push(b'-');
    }
    if let Some(number) = Scientific::parse(body) {
        return write_scientific(&number, json);
    }
    if body.first() == Some(&decimal) {
        json.push(b'0');
    }
    for byte in body.trim_suffix(b".") {
        if byte.is_ascii_digit() {
            json.push(*byte);
        } else if *byte == decimal {
            json.push(b'.');
        }
    }
}

/// Appends the number in plain notation, unless it is tiny, or so large that JavaScript would get its digits as a string.
fn write_scientific(number: &Scientific<'_>, json: &mut Vec<u8>) {
    const NEAR: i32 = 20;
    let whole_digits = (number.whole.len()).saturating_add_signed(number.exponent as isize);
    if number.exponent < -NEAR || whole_digits > SAFE_DIGITS {
        json.extend_from_slice(number.whole);
        if !number.fraction.is_empty() {
            json.push(b'.');
            json.extend_from_slice(number.fraction);
        }
        json.extend_from_slice(format!("e{}", number.exponent).as_bytes());
        return;
    }
    let shift = number.exponent.unsigned_abs() as usize;
    let mut plain = [number.whole, number.fraction].concat();
    let mut point = number.whole.len();
    if number.exponent < 0 {
        let zeros = (shift + 1).saturating_sub(point);
        plain.splice(0..0, std::iter::repeat_n(b'0', zeros));
        point = point + zeros - shift;
    } else {
        point += shift;
        plain.resize(plain.len().max(point), b'0');
    }
    let leading = plain[..point - 1]
        .iter()
        .take_while(|digit| **digit == b'0');
    let leading = leading.count();
    json.extend_from_slice(&plain[leading..point]);
    if point < plain.len() {
        json.push(b'.');
        json.extend_from_slice(&plain[point..]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns `text` as a JSON number in the decimal-point and in the decimal-comma reading.
    fn both(text: &str) -> (String, String) {
        crate::table::candidates::in_both_readings(text, [POINT, COMMA], read, write)
    }

    #[test]
    fn numbers_keep_their_digits() {
        for (text, point, comma) in [
            ("0", "0", "0"),
            ("-12", "-12", "-12"),
            ("9.50", "9.50", ""),
            ("9,50", "", "9.50"),
            ("-.5", "-0.5", ""),
            ("1.234", "1.234", "1234"),
            ("0.123", "0.123", ""),
            ("1,234,567.80", "1234567.80", ""),
            ("1.234.567,80", "", "1234567.80"),
            ("1 234,5", "", "1234.5"),
            ("1\u{a0}234", "1234", "1234"),
            ("1'234.50", "1234.50", ""),
            ("9007199254740992", "9007199254740992", "9007199254740992"),
            ("0.30000000000000004", "0.30000000000000004", ""),
            ("5.488135039273247529e-01", "0.5488135039273247529", ""),
            ("1.25E+02", "125", ""),
            ("1.2e3", "1200", ""),
            ("12e-3", "0.012", "0.012"),
            ("6.02e+23", "6.02e23", ""),
            ("1e18", "1e18", "1e18"),
            ("1e-300", "1e-300", "1e-300"),
            ("+20", "20", "20"),
            ("+.5", "0.5", ""),
            ("5.", "5", ""),
            ("1.e-05", "0.00001", ""),
        ] {
            assert_eq!(both(text), (point.into(), comma.into()), "{text}");
        }
    }

    #[test]
    fn lossy_or_malformed_numbers_are_not_parsed() {
        for text in [
            "01234",
            "00",
            "-",
            ".",
            "+",
            "+-5",
            "5,",
            "12345678901234567",
            "12345678901234568",
            "1e-999",
            "9e308",
            "1e999",
            "1e",
            "1.2.3",
            "12,34,567",
            "1 2345",
            "1.234,567.8",
            "192.168.0.1",
            "12 kg",
        ] {
            assert_eq!(read(text.as_bytes()), None, "{text}");
        }
    }
}
