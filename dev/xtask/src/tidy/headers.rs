//! Module headers: each starts by naming the thing, not with a question word.

use crate::source::File;

const QUESTION_WORDS: [&str; 9] = [
    "What", "Who", "Whoever", "How", "Whether", "When", "Where", "Which", "Why",
];

pub(super) fn check(files: &[File]) -> Vec<String> {
    let problem = |file: &File| {
        let first = file.text.strip_prefix("//! ")?.split([' ', ',']).next()?;
        let problem = format!(
            "{}:1: start the header with a noun, not \"{first}\"",
            file.path
        );
        QUESTION_WORDS.contains(&first).then_some(problem)
    };
    files.iter().filter_map(problem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::file;

    #[test]
    fn header_starting_with_a_question_word_is_reported() {
        let files = [
            file("a.rs", "//! Who may join."),
            file("b.rs", "//! Whole numbers."),
        ];
        assert_eq!(
            check(&files),
            ["a.rs:1: start the header with a noun, not \"Who\""]
        );
    }
}
