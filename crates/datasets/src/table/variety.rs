//! The variety of a column's values and words.
//!
//! Text has many different words. A column with the same few words among different values has measurements, and marks
//! such as `ND` or `absent` for those that are missing, however often the marks occur.

use std::collections::BTreeSet;

/// The most words that are marks beside as many values.
const FEW_WORDS: usize = 3;
/// More words than that, and codes such as `G` or `B2`, are marks only among this many values.
const MANY_VALUES: usize = 10;
const VALUES_PER_WORD: usize = 4;
/// A column with more different words is text.
const MAX_WORDS: usize = 8;
/// A column of few different values is not searched for further ones beyond this many cells.
const SAMPLE_VALUES: u64 = 1000;

#[derive(Debug, Default)]
pub(super) struct Variety {
    values: BTreeSet<Vec<u8>>,
    value_cells: u64,
    words: BTreeSet<Vec<u8>>,
    repeats_word: bool,
}

impl Variety {
    pub(super) fn add_value(&mut self, text: &[u8]) {
        self.value_cells += 1;
        if self.value_cells <= SAMPLE_VALUES && self.values.len() < MAX_WORDS * VALUES_PER_WORD {
            self.values.insert(text.to_vec());
        }
    }

    /// Returns whether the column has had this word before.
    pub(super) fn repeats(&mut self, text: &[u8]) -> bool {
        let is_known = self.words.contains(text);
        self.repeats_word |= is_known;
        is_known
    }

    pub(super) fn add_word(&mut self, text: &[u8]) {
        if !self.has_many_words() {
            self.words.insert(text.to_vec());
        }
    }

    pub(super) fn has_many_words(&self) -> bool {
        self.words.len() > MAX_WORDS
    }

    pub(super) fn are_words_marks(&self) -> bool {
        let (words, values) = (self.words.len(), self.values.len());
        let is_code = |word: &Vec<u8>| word.len() == 1 || word.iter().any(u8::is_ascii_digit);
        if words <= FEW_WORDS && !self.words.iter().any(is_code) {
            values > words || values == words && self.repeats_word
        } else {
            !self.has_many_words() && values >= MANY_VALUES.max(VALUES_PER_WORD * words)
        }
    }
}
