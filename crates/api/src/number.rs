//! Numbers printed as ECMAScript prints them.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use shared::limits::MAX_SAFE_INTEGER;

/// An f64 that serialises as `JSON.stringify` writes it: `1`, not `1.0`; `1e+21`, not `1e21`. A non-finite value
/// becomes `null`, which is read back as NaN. For JSON only.
#[derive(Debug, Clone, Copy, PartialEq, PartialOrd)]
pub struct JsNumber(pub f64);

impl Serialize for JsNumber {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let value = self.0;
        if !value.is_finite() {
            return serializer.serialize_none();
        }
        if value.trunc() == value && value.abs() <= MAX_SAFE_INTEGER as f64 {
            return serializer.serialize_i64(value as i64);
        }
        fraction(value, serializer)
    }
}

#[cfg(not(target_family = "wasm"))]
fn fraction<S: Serializer>(value: f64, serializer: S) -> Result<S::Ok, S::Error> {
    let text = ryu_js::Buffer::new().format_finite(value).to_owned();
    serde_json::value::RawValue::from_string(text)
        .expect("a printed number is JSON")
        .serialize(serializer)
}

/// Uses serde's own float format: `ryu_js` would add 10 kB to a page, and pages send numbers only to the server, which
/// accepts any format.
#[cfg(target_family = "wasm")]
fn fraction<S: Serializer>(value: f64, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_f64(value)
}

impl<'de> Deserialize<'de> for JsNumber {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Option::<f64>::deserialize(deserializer).map(|value| Self(value.unwrap_or(f64::NAN)))
    }
}

/// Returns the digits of the first integer in a JSON text whose magnitude exceeds 2⁵³, and which JavaScript may
/// therefore round.
pub fn long_integer(json: &[u8]) -> Option<&str> {
    /// 2⁵³.
    const EXACT: &[u8] = b"9007199254740992";
    let (mut is_in_text, mut at) = (false, 0);
    while let Some(byte) = json.get(at) {
        let mut length = 1;
        match byte {
            b'"' => is_in_text = !is_in_text,
            b'\\' => length = 2,
            b'0'..=b'9' if !is_in_text => {
                let is_of_number = |it: &&u8| it.is_ascii_digit() || b".eE+-".contains(it);
                length = json[at..].iter().take_while(is_of_number).count();
                let number = &json[at..at + length];
                if (length, number) > (EXACT.len(), EXACT) && number.iter().all(u8::is_ascii_digit)
                {
                    return std::str::from_utf8(number).ok();
                }
            }
            _ => {}
        }
        at += length;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::{JsNumber, long_integer};

    #[test]
    fn long_integer_finds_only_integers_above_2_pow_53() {
        let short = r#"[9007199254740992, "\"12345678901234567", 0.12345678901234567, 12345678901234567e3]"#;
        assert_eq!(long_integer(short.as_bytes()), None);
        let long = br#"{"a\\": 1, "id": -9007199254740993}"#;
        assert_eq!(long_integer(long), Some("9007199254740993"));
    }

    #[test]
    fn numbers_are_printed_as_json_stringify_prints_them() {
        for (value, text) in [
            (0.0, "0"),
            (-0.0, "0"),
            (785_398.0, "785398"),
            (-9_007_199_254_740_991.0, "-9007199254740991"),
            (1e16, "10000000000000000"),
            (123_456_789_012_345_680_000.0, "123456789012345680000"),
            (1e21, "1e+21"),
            (0.1, "0.1"),
            (1e-6, "0.000001"),
            (1e-7, "1e-7"),
            (5e-324, "5e-324"),
            (f64::MAX, "1.7976931348623157e+308"),
            (f64::INFINITY, "null"),
            (f64::NAN, "null"),
        ] {
            assert_eq!(serde_json::to_string(&JsNumber(value)).unwrap(), text);
        }
    }

    #[test]
    fn js_numbers_round_trip() {
        for value in [0.0, 0.1, 1e21, f64::MAX, -5e-324] {
            let text = serde_json::to_string(&JsNumber(value)).unwrap();
            assert_eq!(serde_json::from_str::<JsNumber>(&text).unwrap().0, value);
        }
        assert!(serde_json::from_str::<JsNumber>("null").unwrap().0.is_nan());
    }
}
