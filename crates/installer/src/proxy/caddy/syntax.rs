//! Caddyfile parser: lines of words, and blocks from a `{` (at the end of a line or on its own) to a `}`.
//!
//! It does not interpret directives, and only receives text that Caddy has accepted.

/// A line with its words, and with its block if it has one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) words: Vec<String>,
    /// Line number, from 1.
    pub(super) number: usize,
    /// Byte offset after the line's last word or `{`.
    pub(super) end: usize,
    pub(super) block: Option<Vec<Line>>,
}

impl Line {
    /// Returns the first word; empty for the global options block.
    pub(super) fn name(&self) -> &str {
        self.words.first().map_or("", String::as_str)
    }
}

struct Word {
    text: String,
    line: usize,
    /// The line on which the word ends; quoted strings and heredocs can span lines.
    last_line: usize,
    end: usize,
    /// Whether the word opens or closes a block.
    is_brace: bool,
}

pub(super) fn parse(text: &[u8]) -> Vec<Line> {
    let words = Reader {
        text,
        at: 0,
        line: 1,
    }
    .words();
    let mut words = words.into_iter().peekable();
    let mut all = Vec::new();
    while words.peek().is_some() {
        all.append(&mut lines(&mut words));
    }
    all
}

/// Returns a file's top-level imports of files and snippets.
pub(super) fn imports(text: &[u8]) -> Vec<String> {
    let lines = parse(text).into_iter();
    lines
        .filter(|line| line.words.len() > 1 && line.name() == "import")
        .map(|mut line| line.words.swap_remove(1))
        .collect()
}

/// Parses lines up to the end of the block or file.
fn lines(words: &mut std::iter::Peekable<std::vec::IntoIter<Word>>) -> Vec<Line> {
    let mut found: Vec<Line> = Vec::new();
    let mut current: Option<Line> = None;
    let mut last_line = 0;
    while let Some(word) = words.next() {
        if word.is_brace && word.text == "}" {
            break;
        }
        // A logical line continues across a line break after a trailing comma, or with an opening brace.
        let goes_on = |line: &Line| {
            last_line == word.line
                || word.is_brace
                || line.words.last().is_some_and(|last| last.ends_with(','))
        };
        if !current.as_ref().is_some_and(goes_on) {
            found.extend(current.take());
        }
        let line = current.get_or_insert_with(|| Line {
            words: Vec::new(),
            number: word.line,
            end: 0,
            block: None,
        });
        line.end = word.end;
        last_line = word.last_line;
        if word.is_brace {
            line.block = Some(lines(words));
            found.extend(current.take());
        } else {
            line.words.push(word.text);
        }
    }
    found.extend(current);
    found
}

struct Reader<'a> {
    text: &'a [u8],
    at: usize,
    line: usize,
}

impl Reader<'_> {
    fn words(mut self) -> Vec<Word> {
        let mut found: Vec<Word> = Vec::new();
        while let Some(byte) = self.peek() {
            if byte.is_ascii_whitespace() {
                self.next();
                continue;
            }
            if byte == b'#' {
                while self.peek().is_some_and(|byte| byte != b'\n') {
                    self.next();
                }
                continue;
            }
            let line = self.line;
            let (text, is_bare) = match byte {
                b'"' | b'`' => (self.quoted(byte), false),
                _ => (self.bare(), true),
            };
            let is_first = found.last().is_none_or(|last| last.last_line != line);
            let is_last = self.is_at_end_of_line();
            let is_brace = is_bare && (text == "{" && is_last || text == "}" && is_first);
            found.push(Word {
                text,
                line,
                last_line: self.line,
                end: self.at,
                is_brace,
            });
        }
        found
    }

    fn peek(&self) -> Option<u8> {
        self.text.get(self.at).copied()
    }

    fn next(&mut self) -> Option<u8> {
        let byte = self.peek()?;
        self.at += 1;
        self.line += usize::from(byte == b'\n');
        Some(byte)
    }

    fn quoted(&mut self, quote: u8) -> String {
        self.next();
        let mut word = Vec::new();
        while let Some(byte) = self.next() {
            match byte {
                b'\\' if quote == b'"' && self.peek() == Some(b'"') => word.extend(self.next()),
                _ if byte == quote => break,
                _ => word.push(byte),
            }
        }
        String::from_utf8_lossy_owned(word)
    }

    fn bare(&mut self) -> String {
        let mut word = Vec::new();
        while let Some(byte) = self.peek().filter(|byte| !byte.is_ascii_whitespace()) {
            word.push(byte);
            self.next();
        }
        if let Some(marker) = word.strip_prefix(b"<<").filter(|marker| !marker.is_empty()) {
            let marker = marker.to_owned();
            return self.here_document(&marker);
        }
        String::from_utf8_lossy_owned(word)
    }

    /// Reads a heredoc, up to the line that starts with `marker`.
    fn here_document(&mut self, marker: &[u8]) -> String {
        let start = self.at;
        while let Some(byte) = self.next() {
            let rest = self.text[self.at..].trim_ascii_start();
            if byte == b'\n' && rest.starts_with(marker) {
                let text = String::from_utf8_lossy(&self.text[start..self.at]).into_owned();
                self.at = self.text.len() - rest.len() + marker.len();
                return text;
            }
        }
        String::new()
    }

    fn is_at_end_of_line(&self) -> bool {
        let rest = self.text[self.at..].split(|byte| *byte == b'\n').next();
        let rest = rest.unwrap_or_default().trim_ascii();
        rest.is_empty() || rest.starts_with(b"#")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str) -> String {
        fn show(lines: &[Line]) -> String {
            let lines = lines.iter().map(|line| {
                let block = line.block.as_ref();
                let block = block.map_or(String::new(), |block| format!("{{{}}}", show(block)));
                format!("{}{block}", line.words.join("|"))
            });
            lines.collect::<Vec<_>>().join(";")
        }
        show(&parse(text.as_bytes()))
    }

    #[test]
    fn lines_and_blocks_are_parsed() {
        assert_eq!(
            shown(
                "{\n\tadmin off\n}\na.example, # more\nb.example {\n\trespond \"{ hi }\" 200\n}\n"
            ),
            "{admin|off};a.example,|b.example{respond|{ hi }|200}"
        );
    }

    #[test]
    fn braces_in_placeholders_quotes_and_heredocs_are_ignored() {
        assert_eq!(
            shown("{$DOMAIN} {\r\n header_up Host {host} # {\r\n x `a\n}` \"it\\\"s\"\r\n}\r\n"),
            "{$DOMAIN}{header_up|Host|{host};x|a\n}|it\"s}"
        );
        assert_eq!(
            shown("a {\n respond <<END\n }\n {\n END 200\n log\n}"),
            "a{respond|\n }\n {\n|200;log}"
        );
    }

    #[test]
    fn line_end_offset_follows_opening_brace() {
        let text = b"a.example { # main\n}";
        assert_eq!(&text[..parse(text)[0].end], b"a.example {");
    }

    #[test]
    fn a_brace_may_stand_on_a_line_of_its_own() {
        let text = "{\n log\n}\na\n{ # main\n log\n}\nb\n{\n}";
        assert_eq!(shown(text), "{log};a{log};b{}");
        assert!(text[..parse(text.as_bytes())[1].end].ends_with("a\n{"));
    }

    #[test]
    fn a_single_site_needs_no_braces() {
        assert_eq!(shown("a.example\n\nfile_server\n"), "a.example;file_server");
    }
}
