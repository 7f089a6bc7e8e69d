//! Removal of comments and indentation from scripts and style sheets.
//!
//! Strings, templates and regular expressions are copied unchanged. Source that the scanner cannot classify with
//! certainty fails the build.

// Comments must go before files are hashed: JSDoc types contain placeholders and cyclic references, which
// content-hashed names cannot resolve. The sandbox script must also be ASCII.

use anyhow::{Context, Result, ensure};

/// Keywords after which a slash starts a regular expression.
const BEFORE_REGEX: [&str; 15] = [
    "await",
    "case",
    "default",
    "delete",
    "do",
    "else",
    "in",
    "instanceof",
    "new",
    "of",
    "return",
    "throw",
    "typeof",
    "void",
    "yield",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Syntax {
    JavaScript,
    Css,
}

pub(crate) fn compact(source: &str, syntax: Syntax) -> Result<String> {
    let mut scanner = Scanner {
        rest: source,
        syntax,
        output: String::new(),
        braces: Vec::new(),
    };
    while !scanner.rest.is_empty() {
        let line = scanner.rest.lines().next().unwrap_or_default();
        scanner.step().with_context(|| format!("at `{line}`"))?;
    }
    ensure!(scanner.braces.is_empty(), "a brace is not closed");
    Ok(scanner.output)
}

struct Scanner<'a> {
    rest: &'a str,
    syntax: Syntax,
    output: String,
    /// For each open brace, whether it began a template's `${…}`.
    braces: Vec<bool>,
}

impl<'a> Scanner<'a> {
    fn step(&mut self) -> Result<()> {
        let (rest, is_script) = (self.rest, self.syntax == Syntax::JavaScript);
        let first = rest.chars().next().context("there is no more source")?;
        match first {
            '/' if rest.starts_with("/*") => {
                let length = rest[2..].find("*/").context("a comment is not closed")?;
                let comment = self.skip(length + 4);
                self.separate(comment.contains('\n'));
            }
            '/' if is_script && rest.starts_with("//") => {
                self.skip(rest.find('\n').unwrap_or(rest.len()));
            }
            '/' if is_script && self.starts_regex()? => self.copy(regex_length(rest)?),
            '\'' | '"' => self.copy(string_length(rest, first)?),
            '`' if is_script => self.copy_template_part()?,
            '}' if self.braces.pop().context("a brace is not opened")? => {
                self.copy_template_part()?;
            }
            '{' => {
                self.braces.push(false);
                self.copy(1);
            }
            'u' if !is_script
                && rest.starts_with("url(")
                && !rest[4..].starts_with(['\'', '"']) =>
            {
                self.copy(rest.find(')').context("a URL is not closed")?);
            }
            ' ' | '\t' | '\r' | '\n' => {
                self.skip(1);
                self.separate(first == '\n');
            }
            _ => self.copy(first.len_utf8()),
        }
        Ok(())
    }

    fn skip(&mut self, length: usize) -> &'a str {
        let (skipped, rest) = self.rest.split_at(length);
        self.rest = rest;
        skipped
    }

    fn copy(&mut self, length: usize) {
        let text = self.skip(length);
        self.output.push_str(text);
    }

    /// Emits one space or line break. A line break can end a statement, so it stays unless punctuation precedes it.
    fn separate(&mut self, is_line_break: bool) {
        self.output
            .truncate(self.output.trim_end_matches(' ').len());
        if self.output.is_empty() || self.output.ends_with('\n') {
            return;
        }
        if !is_line_break {
            self.output.push(' ');
        } else if self.output.ends_with(['{', '(', ',', ';']) {
            self.rest = self.rest.trim_start();
        } else {
            self.output.push('\n');
        }
    }

    /// Copies from a backtick or closing brace up to the next `${` or the closing backtick.
    fn copy_template_part(&mut self) -> Result<()> {
        let is_end = |&(at, char): &(usize, char)| char == '`' || self.rest[at..].starts_with("${");
        let end = unescaped(self.rest).find(is_end);
        let (at, char) = end.context("a template is not closed")?;
        if char == '$' {
            self.braces.push(true);
        }
        self.copy(at + if char == '$' { 2 } else { 1 });
        Ok(())
    }

    /// Tells a regular expression from a division by the preceding token. After some tokens only a parser could, so
    /// a slash must look like one or the other: only a division is followed by a space.
    fn starts_regex(&self) -> Result<bool> {
        let before = self.output.trim_end();
        let is_word = |char: char| char.is_alphanumeric() || "_$".contains(char);
        let word = before.rsplit(|char| !is_word(char)).next().unwrap_or("");
        let follows_value = match word {
            "" => {
                before.ends_with([')', ']', '}', '\'', '"', '`'])
                    || before.ends_with("++")
                    || before.ends_with("--")
            }
            word => !BEFORE_REGEX.contains(&word),
        };
        ensure!(
            !follows_value || self.rest.starts_with("/ ") || self.rest.starts_with("/= "),
            "ambiguous slash: put a space after a division, or parentheses around a regular expression"
        );
        Ok(!follows_value)
    }
}

/// The characters after the first with their offsets, without escape sequences.
fn unescaped(text: &str) -> impl Iterator<Item = (usize, char)> {
    let mut is_escaped = false;
    text.char_indices().skip(1).filter(move |&(_, char)| {
        let is_plain = !is_escaped && char != '\\';
        is_escaped = !is_escaped && char == '\\';
        is_plain
    })
}

fn string_length(text: &str, quote: char) -> Result<usize> {
    let mut line = unescaped(text).take_while(|&(_, char)| char != '\n');
    let end = line.find(|&(_, char)| char == quote);
    Ok(end.context("a string is not closed")?.0 + 1)
}

fn regex_length(text: &str) -> Result<usize> {
    let mut is_in_class = false;
    let mut line = unescaped(text).take_while(|&(_, char)| char != '\n');
    let end = line.find(|&(_, char)| {
        is_in_class = char == '[' || (is_in_class && char != ']');
        char == '/' && !is_in_class
    });
    Ok(end.context("a regular expression is not closed")?.0 + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script(source: &str) -> String {
        compact(source, Syntax::JavaScript).unwrap()
    }

    #[test]
    fn comments_and_indentation_are_removed() {
        let css = "/* A page:\n   calm. */\n\n:root {\n  --url: url(http://x/*); /* y */\n  content: '/*';\n}\n";
        let short = ":root {--url: url(http://x/*);content: '/*';}\n";
        assert_eq!(compact(css, Syntax::Css).unwrap(), short);
        assert_eq!(
            script("  // x\n  a = 'b  c' // it's d\n  e\n"),
            "a = 'b  c'\ne\n"
        );
        assert_eq!(script("return/**/a /*\n*/ b"), "return a\nb");
    }

    #[test]
    fn comment_markers_in_literals_delete_nothing() {
        for source in [
            "glob('out/*.png'); guard(); glob('*/')",
            "a = \"\\\"//\"; guard()",
            "a = `\n  // one\n  /* ${b({c: `/*`})} \\` */`; guard()",
            "a = /[/*']\\//.test(b); guard(); c = /\\*/",
            "a = b / c + '/*' + (d) / 2; guard(); return /'/",
        ] {
            assert_eq!(script(source), source);
        }
    }

    #[test]
    fn compacting_rejects_ambiguous_or_unclosed_javascript() {
        for source in [
            "if (a) /'/.test(b)",
            "a /* b",
            "'a\n'",
            "`${a`",
            "a = /b\n/",
            "{",
            "}",
        ] {
            assert!(compact(source, Syntax::JavaScript).is_err(), "{source}");
        }
    }
}
