//! nginx configuration parser: directives, blocks and their byte offsets.
//!
//! It does not interpret directives. It only receives text that nginx has accepted, so it skips malformed input instead
//! of reporting it.

/// A directive with its arguments, and with its block if it has one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Directive {
    pub(super) name: String,
    pub(super) arguments: Vec<String>,
    pub(super) block: Option<Block>,
    /// The line on which the directive starts, from 1.
    pub(super) line: usize,
}

/// The contents of a pair of braces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Block {
    /// Byte offset after the `{`.
    pub(super) start: usize,
    pub(super) directives: Vec<Directive>,
}

pub(super) fn parse(text: &[u8]) -> Vec<Directive> {
    let mut reader = Reader { text, at: 0 };
    let mut all = Vec::new();
    // A stray `}` ends `directives` early; continue after it.
    while reader.at < text.len() {
        all.append(&mut reader.directives());
    }
    all
}

enum Token {
    Word(String),
    Open,
    Close,
    End,
}

struct Reader<'a> {
    text: &'a [u8],
    at: usize,
}

impl Reader<'_> {
    /// Parses directives up to the end of the block or file.
    fn directives(&mut self) -> Vec<Directive> {
        let mut found = Vec::new();
        let mut words: Vec<String> = Vec::new();
        let mut line = 0;
        while let Some((token, start)) = self.token() {
            let block = match token {
                Token::Word(word) => {
                    if words.is_empty() {
                        line = self.line(start);
                    }
                    words.push(word);
                    continue;
                }
                Token::Close => return found,
                Token::End => None,
                Token::Open => Some(self.block(&words)),
            };
            if words.is_empty() {
                continue;
            }
            let name = words.remove(0);
            let arguments = std::mem::take(&mut words);
            found.push(Directive {
                name,
                arguments,
                block,
                line,
            });
        }
        found
    }

    fn block(&mut self, words: &[String]) -> Block {
        let start = self.at;
        let is_lua = words
            .first()
            .is_some_and(|name| name.ends_with("_by_lua_block"));
        let directives = if is_lua {
            self.skip_lua();
            Vec::new()
        } else {
            self.directives()
        };
        Block { start, directives }
    }

    /// Returns the next token and its byte offset.
    fn token(&mut self) -> Option<(Token, usize)> {
        loop {
            let start = self.at;
            let byte = self.next()?;
            let token = match byte {
                b' ' | b'\t' | b'\r' | b'\n' => continue,
                b'#' => {
                    self.skip_line();
                    continue;
                }
                b';' => Token::End,
                b'{' => Token::Open,
                b'}' => Token::Close,
                b'"' | b'\'' => Token::Word(self.quoted(byte)),
                _ => {
                    self.at = start;
                    Token::Word(self.bare())
                }
            };
            return Some((token, start));
        }
    }

    fn next(&mut self) -> Option<u8> {
        let byte = self.text.get(self.at).copied()?;
        self.at += 1;
        Some(byte)
    }

    fn quoted(&mut self, quote: u8) -> String {
        let mut word = Vec::new();
        while let Some(byte) = self.next() {
            match byte {
                b'\\' => word.extend(self.next()),
                _ if byte == quote => break,
                _ => word.push(byte),
            }
        }
        String::from_utf8_lossy_owned(word)
    }

    /// Reads an unquoted word. The brace of `${name}` is part of the word.
    fn bare(&mut self) -> String {
        let mut word = Vec::new();
        while let Some(&byte) = self.text.get(self.at) {
            match byte {
                b' ' | b'\t' | b'\r' | b'\n' | b';' => break,
                b'{' if word.last() != Some(&b'$') => break,
                _ => word.push(byte),
            }
            self.at += 1;
            if byte == b'\\' {
                word.extend(self.next());
            }
        }
        String::from_utf8_lossy_owned(word)
    }

    fn skip_line(&mut self) {
        while self.next().is_some_and(|byte| byte != b'\n') {}
    }

    /// Skips to the end of a Lua block, whose strings and comments may contain braces.
    fn skip_lua(&mut self) {
        let mut depth = 1;
        while depth > 0 {
            let Some(byte) = self.next() else { return };
            match byte {
                b'{' => depth += 1,
                b'}' => depth -= 1,
                b'"' | b'\'' => {
                    self.quoted(byte);
                }
                b'-' if self.text[self.at..].starts_with(b"-") => self.skip_line(),
                _ => (),
            }
        }
    }

    fn line(&self, at: usize) -> usize {
        let before = &self.text[..at];
        1 + before.iter().filter(|byte| **byte == b'\n').count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Renders directives as `name argument|argument{…}`; top-level ones start with their line number.
    fn shown(text: &str) -> String {
        fn show(directive: &Directive) -> String {
            let block = directive.block.as_ref().map_or(String::new(), |block| {
                let inner: Vec<_> = block.directives.iter().map(show).collect();
                format!("{{{}}}", inner.join(";"))
            });
            format!(
                "{} {}{block}",
                directive.name,
                directive.arguments.join("|")
            )
        }
        let all = parse(text.as_bytes());
        let lines: Vec<_> = all
            .iter()
            .map(|directive| format!("{}:{}", directive.line, show(directive)))
            .collect();
        lines.join(" ")
    }

    #[test]
    fn directives_and_blocks_are_parsed() {
        assert_eq!(
            shown("user www;\nhttp{server{listen 80;}\n}"),
            "1:user www 2:http {server {listen 80}}"
        );
    }

    #[test]
    fn syntax_in_quotes_comments_and_variables_is_ignored() {
        assert_eq!(
            shown("a '{ ;' \"it's \\\" }\" # } ;\n b#c ${d}e\\;f;"),
            "1:a { ;|it's \" }|b#c|${d}e\\;f"
        );
        assert_eq!(
            shown("location ~ \\.(js|css)$ { }"),
            "1:location ~|\\.(js|css)${}"
        );
    }

    #[test]
    fn lua_blocks_are_skipped() {
        assert_eq!(
            shown("content_by_lua_block { -- it's }\n x = \"}\" if a then { } end }\nb;"),
            "1:content_by_lua_block {} 3:b "
        );
    }

    #[test]
    fn carriage_returns_are_whitespace() {
        assert_eq!(shown("listen\r\n80;\r\nb;\r\n"), "1:listen 80 3:b ");
    }

    #[test]
    fn block_start_offset_follows_opening_brace() {
        let all = parse(b"server { }");
        assert_eq!(all[0].block.as_ref().unwrap().start, 8);
    }

    #[test]
    fn nginx_parser_skips_malformed_input() {
        assert_eq!(shown("} a; ; {b;} 'c"), "1:a ");
    }
}
