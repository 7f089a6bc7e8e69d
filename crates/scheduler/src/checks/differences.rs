//! Examples of results that differ, for the job's author.
//!
//! A vote has only a digest and the start of its value. Two long values often differ further on, so the first value of
//! each undecided shard is kept whole, within a budget.

use std::collections::BTreeMap;

use shared::job::Redundancy;

use super::vote_set::{EXCERPT_CHARS, Vote, is_unanimous};
use crate::event::DeviceIdentity;

/// Once the kept values of a job have this size, no more are added.
const MAX_KEPT_BYTES: usize = 4 << 20;
/// The characters of a long value that are shown on each side of the first difference.
const CONTEXT_CHARS: usize = EXCERPT_CHARS / 2;
/// The starts of binary data in a result: base64, and the hash of a stored file. Neither tells a reader anything.
const BINARY_TAGS: [&str; 2] = [r#"{"$bytes":""#, r#"{"$file":""#];
const BINARY_PLACEHOLDER: &str = "<binary data>";

#[derive(Debug)]
struct KeptValue {
    device: DeviceIdentity,
    digest: [u8; 16],
    value: String,
}

#[derive(Debug)]
struct Example {
    text: String,
    /// The text shows the place at which the values differ.
    is_exact: bool,
}

/// The part of two differing values that a message can show.
enum Contrast {
    /// A part of each, in which they differ.
    Texts([String; 2]),
    /// The first difference lies in binary data, which is not shown.
    Binary,
    /// Only their common start is known.
    Start(String),
}

impl Contrast {
    fn of_texts(texts: [String; 2]) -> Self {
        let [one, other] = texts.map(|it| with_visible_spaces(&it));
        match one == other {
            true => Self::Start(one),
            false => Self::Texts([one, other]),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Differences {
    kept: BTreeMap<u64, KeptValue>,
    kept_bytes: usize,
    within_class: Option<Example>,
    across_classes: Option<Example>,
}

impl Differences {
    /// Returns two results that differ, from devices of one numeric class.
    pub(super) fn within_class(&self) -> Option<String> {
        self.within_class.as_ref().map(|it| it.text.clone())
    }

    /// Returns two results that differ, from devices of different numeric classes.
    pub(super) fn across_classes(&self) -> Option<String> {
        self.across_classes.as_ref().map(|it| it.text.clone())
    }

    /// Compares the whole `value` of a vote with the one that is kept for its shard, or else keeps it.
    pub(super) fn note_value(&mut self, shard: u64, vote: &Vote, value: &str, wanted: Redundancy) {
        let Some(first) = self.kept.get(&shard) else {
            if value.len() > EXCERPT_CHARS && self.kept_bytes < MAX_KEPT_BYTES {
                self.kept_bytes += value.len();
                let kept = KeptValue {
                    device: vote.device,
                    digest: vote.digest,
                    value: value.to_owned(),
                };
                self.kept.insert(shard, kept);
            }
            return;
        };
        if first.digest != vote.digest {
            let devices = [first.device, vote.device];
            let values = [&*first.value, value].map(|it| wanted.comparable(it));
            let shown = values.each_ref().map(|it| without_binary_data(it));
            if shown[0] == shown[1] && values[0] != values[1] {
                self.note(devices, Contrast::Binary);
            } else {
                let excerpts = around_difference(&shown[0], &shown[1]);
                self.note(devices, Contrast::of_texts(excerpts));
            }
        }
    }

    /// Compares the excerpts of a shard's votes.
    pub(super) fn note_votes(&mut self, vote_set: &[Vote]) {
        if is_unanimous(vote_set) {
            return;
        }
        for (position, vote) in vote_set.iter().enumerate() {
            let earlier = vote_set[..position].iter();
            for other in earlier.filter(|it| it.digest != vote.digest) {
                let shown = [other, vote].map(|it| without_binary_data(&it.excerpt));
                let contrast = match shown[0] == shown[1] && other.excerpt != vote.excerpt {
                    true => Contrast::Binary,
                    false => Contrast::of_texts(shown),
                };
                self.note([other.device, vote.device], contrast);
            }
        }
    }

    /// Drops the value of a shard that is decided, or has left this node.
    pub(super) fn forget(&mut self, shard: u64) {
        if let Some(kept) = self.kept.remove(&shard) {
            self.kept_bytes -= kept.value.len();
        }
    }

    fn note(&mut self, devices: [DeviceIdentity; 2], contrast: Contrast) {
        let example = match devices[0].is_like(devices[1]) {
            true => &mut self.within_class,
            false => &mut self.across_classes,
        };
        let is_exact = !matches!(contrast, Contrast::Start(_));
        if example.as_ref().is_some_and(|it| it.is_exact || !is_exact) {
            return;
        }
        let browsers = match devices.map(|it| it.browser) {
            [Some(first), Some(second)] if first != second => Some((first, second)),
            _ => None,
        };
        let text = match (contrast, browsers) {
            (Contrast::Start(start), _) => format!("two values that start with {start}"),
            (Contrast::Binary, Some((first, second))) => {
                format!("two values whose binary data differs ({first} and {second})")
            }
            (Contrast::Binary, None) => "two values whose binary data differs".to_owned(),
            (Contrast::Texts([one, other]), Some((first, second))) => {
                format!("{one} ({first}) and {other} ({second})")
            }
            (Contrast::Texts([one, other]), None) => format!("{one} and {other}"),
        };
        *example = Some(Example { text, is_exact });
    }
}

/// Replaces each piece of binary data in a JSON text, which may be cut off, with a placeholder.
fn without_binary_data(json: &str) -> String {
    BINARY_TAGS.iter().fold(json.to_owned(), |text, tag| {
        let mut pieces = text.split(tag);
        let mut shown = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            shown.push_str(BINARY_PLACEHOLDER);
            shown.push_str(piece.split_once('}').map_or("…", |(_, after)| after));
        }
        shown
    })
}

/// Escapes the spaces that look like a plain one. Browsers differ in them, for example before the `PM` of a time.
fn with_visible_spaces(json: &str) -> String {
    let shown = json
        .chars()
        .map(|it| match it.is_whitespace() && it != ' ' {
            true => format!("\\u{:04x}", u32::from(it)),
            false => it.to_string(),
        });
    shown.collect()
}

/// Returns the element or field of each JSON text in which the two first differ.
fn around_difference(one: &str, other: &str) -> [String; 2] {
    let pairs = one.chars().zip(other.chars());
    let common = pairs.take_while(|(a, b)| a == b);
    let common_bytes: usize = common.map(|(it, _)| it.len_utf8()).sum();
    let before = one[..common_bytes].char_indices().rev().take(CONTEXT_CHARS);
    let before = before.take_while(|(_, it)| !",[{".contains(*it));
    let start = before.last().map_or(common_bytes, |(at, _)| at);
    // If one list only goes on where the other ends, its next element is the difference.
    let ends_here = |text: &str| text[common_bytes..].starts_with(is_delimiter);
    let skipped = usize::from(ends_here(one) && ends_here(other));
    [one, other].map(|text| {
        let after = text[common_bytes..].char_indices().take(CONTEXT_CHARS);
        let after = after.take_while(|(at, it)| *at < skipped || !is_delimiter(*it));
        let end = common_bytes + after.map(|(_, it)| it.len_utf8()).sum::<usize>();
        let mark = |is_cut| if is_cut { "…" } else { "" };
        let (opening, closing) = (mark(start > 0), mark(end < text.len()));
        format!("{opening}{}{closing}", &text[start..end])
    })
}

const fn is_delimiter(character: char) -> bool {
    matches!(character, ',' | ']' | '}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unusual_spaces_are_escaped() {
        assert_eq!(with_visible_spaces("ä 2:07\u{202f}PM"), r"ä 2:07\u202fPM");
    }

    #[test]
    fn binary_data_is_replaced() {
        for (json, expected) in [
            (r#"{"$bytes":"AAD4/w=="}"#, "<binary data>"),
            (r#"{"$file":"ab12","json":true}"#, "<binary data>"),
            (
                r#"[{"$file":"ab12"},1,{"$bytes":"AAD4…"#,
                "[<binary data>,1,<binary data>…",
            ),
            (r#""{\"$bytes\":\"x\"}""#, r#""{\"$bytes\":\"x\"}""#),
        ] {
            assert_eq!(without_binary_data(json), expected);
        }
    }

    #[test]
    fn only_the_part_that_differs_is_shown() {
        for (one, other, expected) in [
            ("[1,2.51,3]", "[1,2.52,4]", ["…2.51…", "…2.52…"]),
            (
                r#"{"a":1,"ü":"ä"}"#,
                r#"{"a":1,"ü":"ö"}"#,
                [r#"…"ü":"ä"…"#, r#"…"ü":"ö"…"#],
            ),
            ("[1,2]", "[1,2,3]", ["…2]", "…2,3…"]),
            ("[1.5,3]", "[1.51,3]", ["…1.5…", "…1.51…"]),
            ("12", "123", ["12", "123"]),
        ] {
            assert_eq!(around_difference(one, other), expected);
        }
        let long = |middle| format!("\"{0}{middle}{0}\"", "é".repeat(500));
        let [one, other] = around_difference(&long('a'), &long('b'));
        assert!(one.contains('a') && other.contains('b'));
        assert_eq!(one.chars().count(), 2 * CONTEXT_CHARS + 2);
    }
}
