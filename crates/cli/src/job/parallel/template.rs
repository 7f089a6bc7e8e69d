//! A command with placeholders. GNU parallel hands its words to a shell, so they are split and unquoted as a shell would.

use std::path::Path;

use crate::terminal::failure::Failure;
use crate::terminal::output;

/// Characters that a shell interprets. Devices have no shell.
const SHELL_SYNTAX: &str = "|&;()$`*?\n";

/// Selects a part of a path.
type Selector = fn(&str) -> &str;

const SELECTORS: [(&str, Selector); 5] = [
    ("", |path| path),
    (".", without_extension),
    ("/", base_name),
    ("//", directory_name),
    ("/.", |path| without_extension(base_name(path))),
];

#[derive(Debug, Clone)]
enum Part {
    Text(String),
    /// `{#}`.
    Number,
    /// The position counts from 1, or from the end if it is negative. 0 stands for all values.
    Value(isize, Selector),
}

/// An argument with placeholders.
#[derive(Debug, Clone, Default)]
pub(super) struct Word(Vec<Part>);

#[derive(Debug, Default)]
pub(super) struct Template {
    pub(super) words: Vec<Word>,
    /// The paths after `<` and `>`.
    pub(super) stdin: Option<Word>,
    pub(super) stdout: Option<Word>,
}

fn base_name(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}

fn without_extension(path: &str) -> &str {
    let split = path.rsplit_once('.').filter(|(_, end)| !end.contains('/'));
    split.map_or(path, |(start, _)| start)
}

fn directory_name(path: &str) -> &str {
    let parent = path.trim_end_matches('/').rsplit_once('/');
    match parent.map_or("", |(parent, _)| parent.trim_end_matches('/')) {
        "" if path.starts_with('/') => "/",
        "" => ".",
        parent => parent,
    }
}

/// Returns the placeholder at the start of `text`, and its length.
fn placeholder(text: &str) -> Result<Option<(Part, usize)>, Failure> {
    let Some((inner, _)) = text.strip_prefix('{').and_then(|it| it.split_once('}')) else {
        return Ok(None);
    };
    let suffix = inner.trim_start_matches(|it: char| it.is_ascii_digit() || it == '-');
    if inner == "%" || (suffix.starts_with('=') && text.contains("=}")) {
        return Err(Failure::usage(output::one_line(&format!(
            "{{{inner}}} is not supported. The placeholders are {{}}, {{.}}, {{/}}, {{//}}, {{/.}}, {{#}}, and {{1}}, {{1.}} and so on"
        ))));
    }
    let position = match &inner[..inner.len() - suffix.len()] {
        "" => Some(0),
        digits => digits.parse().ok(),
    };
    let selector = SELECTORS.iter().find(|(name, _)| *name == suffix);
    let part = match position.zip(selector) {
        Some((position, (_, selector))) => Some(Part::Value(position, *selector)),
        None => (inner == "#").then_some(Part::Number),
    };
    Ok(part.map(|part| (part, inner.len() + 2)))
}

impl Word {
    /// Reads a word in which only placeholders have a meaning.
    pub(super) fn parse(mut text: &str) -> Result<Self, Failure> {
        let mut word = Self(vec![Part::Text(String::new())]);
        while let Some(first) = text.chars().next() {
            let plain = (Part::Text(first.into()), first.len_utf8());
            let (part, length) = placeholder(text)?.unwrap_or(plain);
            word.push(part);
            text = &text[length..];
        }
        Ok(word)
    }

    fn push(&mut self, part: Part) {
        match (self.0.last_mut(), part) {
            (Some(Part::Text(text)), Part::Text(more)) => text.push_str(&more),
            (_, part) => self.0.push(part),
        }
    }

    /// Returns the text of a word without placeholders.
    pub(super) fn constant(&self) -> Option<&str> {
        match &self.0[..] {
            [Part::Text(text)] => Some(text),
            _ => None,
        }
    }

    /// Fills in the placeholders. Several values become several arguments, and a position without a value becomes none.
    pub(super) fn expand(&self, number: usize, values: &[String]) -> Vec<String> {
        let mut words: Vec<String> = Vec::new();
        for part in &self.0 {
            let texts = match part {
                Part::Text(text) => vec![text.clone()],
                Part::Number => vec![number.to_string()],
                Part::Value(position, select) => {
                    let index = match position.is_negative() {
                        true => values.len().checked_add_signed(*position),
                        false => position.unsigned_abs().checked_sub(1),
                    };
                    let chosen = values.iter().enumerate();
                    let chosen = chosen.filter(|(at, _)| *position == 0 || Some(*at) == index);
                    chosen.map(|(_, it)| select(it).to_owned()).collect()
                }
            };
            let mut texts = texts.into_iter();
            if let Some(last) = words.last_mut() {
                last.extend(texts.next());
            }
            words.extend(texts);
        }
        words
    }
}

fn needs_shell(syntax: &str) -> Failure {
    Failure::usage(output::one_line(&format!(
        "The command has {syntax}, which needs a shell, and devices have none; only `< FILE` and `> FILE` work. \
         To pass it to the program as it is, add -q"
    )))
}

impl Template {
    pub(super) fn literal(arguments: &[String]) -> Self {
        let words = arguments.iter().cloned();
        Self {
            words: words.map(|it| Word(vec![Part::Text(it)])).collect(),
            ..Self::default()
        }
    }

    /// The first word of the result is the program.
    pub(super) fn parse(
        program: &str,
        arguments: &[String],
        is_quoted: bool,
    ) -> Result<Self, Failure> {
        let mut template = Self::default();
        match is_quoted || Path::new(program).is_file() {
            true => template.words.push(Word(vec![Part::Text(program.into())])),
            false => template.split(&format!("{program} "))?,
        }
        if is_quoted {
            for argument in arguments {
                template.words.push(Word::parse(argument)?);
            }
        } else {
            template.split(&format!("{} ", arguments.join(" ")))?;
        }
        Ok(template)
    }

    /// Adds the words and redirections of a line that ends with a space.
    fn split(&mut self, mut rest: &str) -> Result<(), Failure> {
        let (mut word, mut quote, mut redirection) = (Word::default(), None, None);
        while let Some(first) = rest.chars().next() {
            if let Some((part, length)) = placeholder(rest)? {
                word.push(part);
                rest = &rest[length..];
                continue;
            }
            rest = &rest[first.len_utf8()..];
            match (quote, first) {
                (Some(open), _) if first == open => quote = None,
                (None, '\'' | '"') => {
                    quote = Some(first);
                    word.push(Part::Text(String::new()));
                }
                // On Windows it separates the parts of a path.
                (None, '\\') if cfg!(windows) => word.push(Part::Text("/".into())),
                (None | Some('"'), '\\')
                    if quote.is_none() || rest.starts_with(['"', '\\', '$', '`']) =>
                {
                    let mut characters = rest.chars();
                    word.push(Part::Text(String::from_iter(characters.next())));
                    rest = Some(characters.as_str())
                        .filter(|it| !it.is_empty())
                        .unwrap_or(" ");
                }
                (None, '>') if matches!(word.constant(), Some("1" | "2")) => {
                    return Err(needs_shell("a redirection by number"));
                }
                (None, ' ' | '\t' | '<' | '>') => {
                    if !word.0.is_empty() {
                        let word = std::mem::take(&mut word);
                        match redirection.take() {
                            Some('<') => self.stdin = Some(word),
                            Some(_) => self.stdout = Some(word),
                            None => self.words.push(word),
                        }
                    }
                    if !first.is_whitespace()
                        && let Some(before) = redirection.replace(first)
                    {
                        return Err(needs_shell(&format!("{before}{first}")));
                    }
                }
                (None, '~' | '#') if word.0.is_empty() => {
                    return Err(needs_shell(&first.to_string()));
                }
                (Some('"'), '$' | '`') => return Err(needs_shell(&first.to_string())),
                (None, _) if SHELL_SYNTAX.contains(first) => {
                    return Err(needs_shell(&first.to_string()));
                }
                _ => word.push(Part::Text(first.into())),
            }
        }
        match quote.or(redirection) {
            Some(open) => Err(Failure::usage(format!(
                "The command ends within a {open}. To pass it to the program as it is, add -q"
            ))),
            None => Ok(()),
        }
    }

    pub(super) fn take_program(&mut self) -> Result<String, Failure> {
        let first = self
            .words
            .first()
            .and_then(Word::constant)
            .map(str::to_owned);
        let program = first.ok_or_else(|| {
            Failure::usage("Missing PROGRAM, which is the same for all values, such as convert.py")
        })?;
        self.words.remove(0);
        Ok(program)
    }

    /// Appends the values if no placeholder takes them. `has_stdin` is set by `--stdin item`.
    pub(super) fn complete(&mut self, has_stdin: bool) {
        let all = Word(vec![Part::Value(0, SELECTORS[0].1)]);
        if has_stdin {
            self.stdin = Some(all.clone());
        }
        let mut words = self.words.iter().chain(&self.stdin).chain(&self.stdout);
        if words.all(|it| it.constant().is_some()) {
            self.words.push(all);
        }
    }
}
