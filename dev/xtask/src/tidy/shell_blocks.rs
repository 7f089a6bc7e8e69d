//! Shell blocks of the documents: each must mean the same when it is pasted into an interactive bash or zsh as it does
//! in a script.

use super::{File, numbered};

/// The languages of blocks that consist of commands.
const SCRIPTS: [&str; 4] = ["sh", "bash", "zsh", "shell"];
/// The language of blocks that show commands after a prompt, and their output.
const TRANSCRIPT: &str = "console";

const COMMENT: &str = "zsh takes a comment for arguments; move it into the prose";
const PATTERN: &str = "zsh fails on a `?` or `[` that matches no file; quote it";
const HISTORY: &str = "an interactive shell expands `!`; put it in single quotes";

pub(super) fn check(files: &[File]) -> Vec<String> {
    let mut faults = Vec::new();
    for file in files.iter().filter(|file| file.path.ends_with(".md")) {
        // The scanner exists only within a block of commands.
        let mut block: Option<(&str, Scanner)> = None;
        for (number, line) in numbered(&file.text) {
            let line = line.trim_start();
            if let Some(language) = line.strip_prefix("```") {
                let has_commands = SCRIPTS.contains(&language) || language == TRANSCRIPT;
                block = has_commands.then(|| (language, Scanner::default()));
            } else if let Some((language, scanner)) = &mut block {
                let is_output =
                    *language == TRANSCRIPT && !line.starts_with("$ ") && !scanner.is_continued;
                if !is_output && let Some(fault) = scanner.scan(line) {
                    faults.push(format!("{}:{number}: {fault}", file.path));
                }
            }
        }
    }
    faults
}

/// The state of the shell's lexer between two lines.
#[derive(Default)]
struct Scanner {
    open_quote: Option<char>,
    /// The line that ends the current here-document.
    delimiter: Option<String>,
    /// Whether the next line belongs to the same command.
    is_continued: bool,
}

impl Scanner {
    /// Reads one line, and returns its first fault.
    fn scan(&mut self, line: &str) -> Option<&'static str> {
        if self.delimiter.is_some() {
            self.delimiter.take_if(|delimiter| delimiter == line);
            return None;
        }
        let mut fault = None;
        let mut previous = ' ';
        let mut characters = line.chars();
        while let Some(character) = characters.next() {
            match (self.open_quote, character) {
                (Some(quote), _) if quote == character => self.open_quote = None,
                (Some('\''), _) => {}
                (_, '\\') => {
                    characters.next();
                }
                (_, '!') => fault = fault.or(Some(HISTORY)),
                (Some(_), _) => {}
                (None, '\'' | '"') => self.open_quote = Some(character),
                (None, '#') if previous.is_whitespace() => return Some(COMMENT),
                (None, '?' | '[') if previous != '$' => fault = fault.or(Some(PATTERN)),
                (None, '<') if previous == '<' => {
                    let word = characters.as_str().split_whitespace().next();
                    self.delimiter = word.map(|word| word.trim_matches(['\'', '"']).to_owned());
                }
                (None, _) => {}
            }
            previous = character;
        }
        self.is_continued = line.ends_with('\\') || self.open_quote.is_some();
        fault
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::file;

    fn faults(language: &str, lines: &str) -> Vec<String> {
        let text = format!("# Title\n```{language}\n{lines}\n```\n# Why?\n");
        check(&[file("a.md", &text)])
    }

    #[test]
    fn lines_that_an_interactive_shell_misreads_are_reported() {
        for (language, lines, line, fault) in [
            ("sh", "cargo xtask demo    # it's slow", 3, COMMENT),
            ("bash", "ls\n# a comment\nls", 4, COMMENT),
            ("sh", "cat > a <<'EOF'\nEOF\nls # a", 5, COMMENT),
            ("console", "$ ls \\\n    -l # long", 4, COMMENT),
            ("sh", "pip install cluster-client[local]", 3, PATTERN),
            ("sh", "curl $api/results?follow=1", 3, PATTERN),
            ("sh", "echo \"done!now\"", 3, HISTORY),
        ] {
            let expected = format!("a.md:{line}: {fault}");
            assert_eq!(faults(language, lines), [expected], "{lines}");
        }
    }

    #[test]
    fn quoted_text_output_and_other_languages_pass() {
        for (language, lines) in [
            ("sh", "pip install \"a[b]\" git+URL#subdirectory=c"),
            ("sh", "echo 'a # b!\n# c?' \\# \"it's $?\"; echo $?"),
            ("sh", "cat > a.py <<'EOF'\n# it's a[0]\nEOF"),
            ("console", "$ cluster logs\n[log] it's # 1\n$ ls"),
            ("python", "print(a[0])  # a comment"),
        ] {
            assert_eq!(faults(language, lines), [""; 0], "{lines}");
        }
    }
}
