//! The sandbox's scripts with names and blanks that cost a first visit less.
//!
//! Lives here: a reader of our own style of JavaScript, which keeps texts on their line, begins a pattern only behind
//! `= `, and has no templates. What it cannot tell from a property keeps its name.

use std::collections::{BTreeMap, BTreeSet};

/// Tests take the sandbox apart by the lines that have these names.
const KEPT: [&str; 14] = [
    "EXECUTOR",
    "answers",
    "answer",
    "event",
    "eventData",
    "guardCanvas",
    "guardKeys",
    "guardTimer",
    "harden",
    "left",
    "load",
    "message",
    "openDoors",
    "removeGlobals",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Token<'a> {
    Word(&'a str),
    /// A text or a pattern, with its quotes.
    Text(&'a str),
    Sign(char),
    Blank,
}

/// The same script with short names for what it declares, and without blanks around signs.
pub(crate) fn shorten(script: &str) -> String {
    let tokens = tokens(script);
    let names = short_names(&tokens);
    let mut short = String::with_capacity(script.len());
    for (at, token) in tokens.iter().enumerate() {
        match token {
            Token::Word(word) => short.push_str(names.get(word).map_or(word, String::as_str)),
            Token::Text(text) => short.push_str(text),
            Token::Sign(sign) => short.push(*sign),
            Token::Blank => {
                let is_word = |at: usize| matches!(tokens.get(at), Some(Token::Word(_)));
                let is_sign = |at: usize| matches!(tokens.get(at), Some(Token::Sign('+' | '-')));
                let (before, after) = (at.wrapping_sub(1), at + 1);
                if (is_word(before) && is_word(after)) || (is_sign(before) && is_sign(after)) {
                    short.push(' ');
                }
            }
        }
    }
    short
}

fn is_of_names(it: char) -> bool {
    it.is_ascii_alphanumeric() || matches!(it, '_' | '$')
}

fn tokens(script: &str) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    let mut rest = script;
    while let Some(first) = rest.chars().next() {
        let is_pattern = first == '/' && tokens.ends_with(&[Token::Sign('='), Token::Blank]);
        let (token, length) = if is_of_names(first) {
            let length = rest.find(|it| !is_of_names(it)).unwrap_or(rest.len());
            (Token::Word(&rest[..length]), length)
        } else if is_pattern || matches!(first, '\'' | '"') {
            let length = quoted_length(rest, first);
            (Token::Text(&rest[..length]), length)
        } else if first == ' ' {
            (Token::Blank, 1)
        } else {
            (Token::Sign(first), first.len_utf8())
        };
        tokens.push(token);
        rest = &rest[length..];
    }
    tokens
}

/// Up to the same sign again, unless a backslash is before it, or it is one of a pattern's `[/]`.
fn quoted_length(text: &str, quote: char) -> usize {
    let (mut is_escaped, mut is_in_class) = (false, false);
    let end = text.char_indices().skip(1).find(|(_, it)| {
        if std::mem::take(&mut is_escaped) {
            return false;
        }
        match it {
            '\\' => is_escaped = true,
            '[' => is_in_class = quote == '/',
            ']' => is_in_class = false,
            _ => {}
        }
        *it == quote && !is_in_class
    });
    end.map_or(text.len(), |(at, _)| at + 1)
}

/// New names for those that are declared and nowhere something else, such as a property.
fn short_names<'a>(tokens: &[Token<'a>]) -> BTreeMap<&'a str, String> {
    let solid: Vec<Token<'a>> = tokens
        .iter()
        .copied()
        .filter(|token| !matches!(token, Token::Blank | Token::Sign('\n')))
        .collect();
    let (mut declared, mut fixed) = (Vec::new(), BTreeSet::from(KEPT));
    let mut used = BTreeSet::new();
    let mut brackets = Vec::new();
    for (at, token) in solid.iter().enumerate() {
        let before = at.checked_sub(1).map(|at| solid[at]);
        let after = solid.get(at + 1).copied();
        match *token {
            Token::Sign(sign @ ('(' | '[' | '{')) => brackets.push(sign),
            Token::Sign(')' | ']' | '}') => {
                brackets.pop();
            }
            Token::Word(word) => {
                used.insert(word);
                let is_member = brackets.last() == Some(&'{')
                    && matches!(before, Some(Token::Sign('{' | ',')))
                    && matches!(after, Some(Token::Sign(',' | '}' | '(' | '=')));
                let is_property =
                    before == Some(Token::Sign('.')) || after == Some(Token::Sign(':'));
                if is_member || is_property {
                    fixed.insert(word);
                }
                if let Some(Token::Word("const" | "let" | "function")) = before {
                    declared.push(word);
                }
                if before == Some(Token::Word("function")) && after == Some(Token::Sign('(')) {
                    let parameters = solid[at + 2..].iter();
                    let parameters = parameters.take_while(|token| **token != Token::Sign(')'));
                    declared.extend(parameters.filter_map(|token| match token {
                        Token::Word(word) => Some(*word),
                        Token::Text(_) | Token::Sign(_) | Token::Blank => None,
                    }));
                }
            }
            // No text here is run as code that sees these names.
            Token::Text(_) | Token::Sign(_) | Token::Blank => {}
        }
    }
    let letters = || ('a'..='z').chain('A'..='Z');
    let pairs = letters().flat_map(|one| letters().map(move |two| format!("{one}{two}")));
    let short = letters().map(String::from).chain(pairs);
    let mut short =
        short.filter(|name| !used.contains(name.as_str()) && !KEYWORDS.contains(&name.as_str()));
    let mut names = BTreeMap::new();
    for word in declared {
        if word.len() > 2 && !fixed.contains(word) && !names.contains_key(word) {
            names.insert(
                word,
                short
                    .next()
                    .expect("there are fewer names than pairs of letters"),
            );
        }
    }
    names
}

/// Words of the language that are as short.
const KEYWORDS: [&str; 5] = ["as", "do", "if", "in", "of"];

#[cfg(test)]
mod tests {
    use super::shorten;

    #[test]
    fn names_become_short_where_they_are_nothing_else() {
        let script = "const { apply } = Reflect;\nconst LONG = /LONGER 'x/g;\nfunction describe(value, status) {\n\
                      const text = value.text + - -1;\nreturn { status, note: LONG, text: 'value  \\' status' };\n}\n\
                      const status = describe(LONG, apply);\n";
        assert_eq!(
            shorten(script),
            "const{apply}=Reflect;\nconst a=/LONGER 'x/g;\nfunction b(c,status){\n\
             const text=c.text+ - -1;\nreturn{status,note:a,text:'value  \\' status'};\n}\n\
             const status=b(a,apply);\n"
        );
    }
}
