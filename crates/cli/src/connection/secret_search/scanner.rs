//! A scanner that finds secrets by the name beside them, or by their shape.
//!
//! Both clients have the same algorithm, which `docs/dev/SECRETS.md` describes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::LazyLock;

use aho_corasick::{AhoCorasick, Input, MatchKind};

use super::patterns::{AnyOf, Form, PATTERNS, Shape, snake_case};

/// How many bytes before and after a word belong to its context.
const BEFORE_BYTES: usize = 128;
const AFTER_BYTES: usize = 384;
const MAX_NAME_BYTES: usize = 64;
const MAX_CACHED_NAMES: usize = 4096;

/// The words of the shapes, and then those of names. Listing their usual cases is faster than ignoring case.
static WORDS: LazyLock<AhoCorasick> = LazyLock::new(|| {
    let shapes = PATTERNS.shapes.iter().map(|it| it.word.clone());
    let cases = |word: &String| {
        let capitalized = word[..1].to_uppercase() + &word[1..];
        [word.clone(), capitalized, word.to_uppercase()]
    };
    let words = AhoCorasick::builder()
        .match_kind(MatchKind::LeftmostFirst)
        .build(shapes.chain(PATTERNS.words.iter().flat_map(cases)));
    words.expect("a few words are far below the automaton's limits")
});

/// Each form, with the patterns of the text before and after its name. The forms of configuration files come first.
static FORMS: LazyLock<Vec<(&Form, AnyOf, AnyOf)>> = LazyLock::new(|| {
    let with_patterns = |form: &'static Form| {
        let after = anchored(&[&*form.separator, &PATTERNS.literals[&form.literal]].concat());
        (form, vec![form.before.clone()].into(), after)
    };
    let forms = PATTERNS.configuration.forms.iter().chain(&PATTERNS.forms);
    forms.map(with_patterns).collect()
});

static SHAPES: LazyLock<Vec<(&Shape, AnyOf)>> = LazyLock::new(|| {
    let shapes = PATTERNS.shapes.iter();
    shapes.map(|it| (it, anchored(&it.pattern))).collect()
});

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Finding {
    /// The name by which the user allows it.
    pub(super) name: String,
    /// A noun phrase for messages, without the value.
    pub(super) description: String,
    pub(super) value: String,
}

/// Scans one stream of bytes.
#[derive(Clone)]
pub(super) struct Scanner {
    /// A name with this many different values is a column of a table.
    column_values: usize,
    /// Whether unquoted values are text and not code.
    is_configuration: bool,
    values: BTreeMap<String, BTreeSet<Vec<u8>>>,
    found: BTreeSet<Finding>,
    /// A cache of [`secret_values`].
    names: BTreeMap<String, Option<&'static AnyOf>>,
    held: Vec<u8>,
    /// The position in `held` up to which words have been judged.
    start: usize,
    is_utf_16: Option<bool>,
}

impl Scanner {
    pub(super) const fn new(column_values: usize) -> Self {
        Self {
            column_values,
            is_configuration: false,
            values: BTreeMap::new(),
            found: BTreeSet::new(),
            names: BTreeMap::new(),
            held: Vec::new(),
            start: 0,
            is_utf_16: None,
        }
    }

    /// Tells the scanner the stream's file, whose name may show that it has no code.
    pub(super) fn set_file(&mut self, path: &Path) {
        let name = path.file_name().unwrap_or_default().to_ascii_lowercase();
        self.is_configuration = (PATTERNS.configuration.files).matches(name.as_encoded_bytes());
    }

    /// Scans the next bytes, except for the last few, whose context is incomplete.
    pub(super) fn push(&mut self, mut bytes: &[u8]) {
        if self.is_utf_16.is_none() {
            let marks: [&[u8]; 3] = [b"\xff\xfe", b"\xfe\xff", b"\xef\xbb\xbf"];
            let mark = marks.into_iter().find(|it| bytes.starts_with(it));
            let mark_bytes = mark.map_or(0, <[u8]>::len);
            (self.is_utf_16, bytes) = (Some(mark_bytes == 2), &bytes[mark_bytes..]);
        }
        match self.is_utf_16 {
            Some(true) => self.held.extend(bytes.iter().filter(|it| **it != 0)),
            Some(false) | None => self.held.extend_from_slice(bytes),
        }
        self.scan(self.held.len().saturating_sub(AFTER_BYTES));
    }

    pub(super) fn finish(&mut self) {
        self.scan(self.held.len());
    }

    pub(super) fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.found.iter().filter(|it| !self.is_column(&it.name))
    }

    fn is_column(&self, name: &str) -> bool {
        (self.values.get(name)).is_some_and(|it| it.len() >= self.column_values)
    }

    /// Judges the words that begin before `end`, and drops the bytes that later words do not need.
    fn scan(&mut self, end: usize) {
        if end <= self.start {
            return;
        }
        let mut held = std::mem::take(&mut self.held);
        let words = WORDS.find_iter(Input::new(&held).range(self.start..));
        for word in words.take_while(|it| it.start() < end) {
            let at = word.start();
            let before = &held[at.saturating_sub(BEFORE_BYTES)..at];
            let after = &held[at..held.len().min(at + AFTER_BYTES)];
            let finding = match SHAPES.get(word.pattern().as_usize()) {
                Some((shape, pattern)) => judge_shape(shape, pattern, after),
                None => self.judge_name(before, after),
            };
            let is_identifier =
                |it: &Finding| !self.is_configuration && PATTERNS.identifiers.matches(&it.value);
            let finding = finding.filter(|it| !is_identifier(it));
            self.found.extend(finding);
        }
        held.drain(..end.saturating_sub(BEFORE_BYTES));
        (self.held, self.start) = (held, end.min(BEFORE_BYTES));
    }

    /// `after` begins with a word that may be part of a name.
    fn judge_name(&mut self, before: &[u8], after: &[u8]) -> Option<Finding> {
        let (before, name, after) = split_at_name(before, after)?;
        if self.names.len() == MAX_CACHED_NAMES {
            self.names.clear();
        }
        let secrets = self.names.entry(name.clone());
        let secrets = (*secrets.or_insert_with(|| secret_values(&name)))?;
        if self.is_column(&name) {
            return None;
        }
        let (before, after) = (unescaped(before), unescaped(after));
        let line = before.rsplit(|it| *it == b'\n').next()?;
        let forms = match self.is_configuration {
            true => &FORMS[..],
            false => &FORMS[PATTERNS.configuration.forms.len()..],
        };
        let (form, value) = forms.iter().find_map(|(form, start, rest)| {
            Some((form, rest.group(&after).filter(|_| start.matches(line))?))
        })?;
        if form.code.iter().any(|it| PATTERNS.code[it].matches(value)) {
            return None;
        }
        let values = self.values.entry(name.clone()).or_default();
        values.insert(value.to_owned());
        let is_secret = secrets.matches(value) && PATTERNS.values[&form.value].matches(value);
        (is_secret && !is_placeholder(value)).then(|| Finding {
            description: format!("a value for {name}"),
            name,
            value: String::from_utf8_lossy(value).into_owned(),
        })
    }
}

fn judge_shape(shape: &Shape, pattern: &AnyOf, after: &[u8]) -> Option<Finding> {
    let after = unescaped(after);
    let value = pattern.group(&after).filter(|it| !is_placeholder(it))?;
    Some(Finding {
        name: shape.name.clone(),
        description: shape.description.clone(),
        value: String::from_utf8_lossy(value).into_owned(),
    })
}

/// Takes the name that spans the boundary of two texts out of them.
fn split_at_name<'t>(before: &'t [u8], after: &'t [u8]) -> Option<(&'t [u8], String, &'t [u8])> {
    let is_in_name = |byte: &&u8| byte.is_ascii_alphanumeric() || b"_-".contains(byte);
    let start = before.len() - before.iter().rev().take_while(is_in_name).count();
    let end = after.iter().take_while(is_in_name).count();
    let run = [&before[start..], &after[..end]].concat();
    // The letter of an escape such as `\n` is not part of the name, nor are the dashes of an option.
    let escaped = usize::from(before[..start].ends_with(b"\\"));
    let skipped = escaped + run[escaped..].iter().take_while(|it| **it == b'-').count();
    let name = String::from_utf8(run[skipped..].to_vec()).ok()?;
    Some((before.get(..start + skipped)?, name, &after[end..]))
}

/// Returns the pattern of the values that are secrets under a name, or `None` if the name suggests no secret.
fn secret_values(name: &str) -> Option<&'static AnyOf> {
    let words = snake_case(name);
    if name.len() > MAX_NAME_BYTES || PATTERNS.references.matches(&words) {
        return None;
    }
    let class = PATTERNS.names.iter().find(|it| it.name.matches(&words))?;
    Some(&PATTERNS.values[&class.value])
}

fn is_placeholder(value: &[u8]) -> bool {
    value.len() < PATTERNS.min_length || PATTERNS.placeholders.matches(value.to_ascii_lowercase())
}

/// Undoes the escapes of any number of JSON strings around a text. Also drops carriage returns, and makes tabs spaces.
fn unescaped(text: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(text.len());
    let mut backslashes = 0;
    for &byte in text {
        let is_escaped = backslashes > 0 && b"nrt\"".contains(&byte);
        if is_escaped {
            plain.truncate(plain.len() - backslashes);
        }
        backslashes = if byte == b'\\' { backslashes + 1 } else { 0 };
        match (is_escaped, byte) {
            (true, b'r') | (_, b'\r') => {}
            (true, b't') | (_, b'\t') => plain.push(b' '),
            (true, b'n') => plain.push(b'\n'),
            _ => plain.push(byte),
        }
    }
    plain
}

fn anchored(pattern: &str) -> AnyOf {
    vec![format!("^(?:{pattern})")].into()
}
