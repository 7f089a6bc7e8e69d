//! A command with placeholders. GNU parallel hands its words to a shell, so they are split and unquoted as a shell would.

use std::path::Path;

use super::expansions::{OPAQUE, expansion_in, is_descriptor, survives_quotes};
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
    /// The placeholders between quotes, each with its quote.
    quoted: Vec<(Part, char)>,
    /// The words directly before `<` or `>`.
    touching: Vec<Word>,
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
    let digits = &inner[..inner.len() - suffix.len()];
    let (position, suffix) = match digits {
        "" => (Some(0), suffix),
        digits => (digits.parse().ok(), suffix.trim_ascii_start()),
    };
    let is_unsupported = match suffix {
        "%" => true,
        "#" => !digits.is_empty(),
        suffix if suffix.starts_with('=') => text.contains("=}"),
        _ => position == Some(0) && digits.len() > 1,
    };
    if position.is_some() && is_unsupported {
        return Err(Failure::usage(output::one_line(&format!(
            "{{{inner}}} is not supported. The placeholders are {{}}, {{.}}, {{/}}, {{//}}, {{/.}}, {{#}}, and {{1}}, {{1.}} and so on"
        ))));
    }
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
        // The word as a shell sees it when it looks for expansions.
        let mut bare = String::new();
        while let Some(first) = rest.chars().next() {
            if let Some((part, length)) = placeholder(rest)? {
                self.quoted.extend(quote.map(|it| (part.clone(), it)));
                word.push(part);
                bare.push(OPAQUE);
                rest = &rest[length..];
                continue;
            }
            rest = &rest[first.len_utf8()..];
            match (quote, first) {
                (Some(open), _) if first == open => quote = None,
                (None, '\'' | '"') => {
                    quote = Some(first);
                    word.push(Part::Text(String::new()));
                    bare.push(OPAQUE);
                }
                // On Windows it separates the parts of a path.
                (None, '\\') if cfg!(windows) => word.push(Part::Text("/".into())),
                (None | Some('"'), '\\') if rest.starts_with('\n') => rest = &rest[1..],
                (None, '\\') if rest == " " || placeholder(rest)?.is_some() => {
                    return Err(needs_shell("a \\ before a value or at its end"));
                }
                (None | Some('"'), '\\')
                    if quote.is_none() || rest.starts_with(['"', '\\', '$', '`']) =>
                {
                    let mut characters = rest.chars();
                    word.push(Part::Text(String::from_iter(characters.next())));
                    bare.push(OPAQUE);
                    rest = characters.as_str();
                }
                (None, '<' | '>') if is_descriptor(&bare) => {
                    return Err(needs_shell(&format!("the redirection {bare}{first}")));
                }
                (None, ' ' | '\t' | '<' | '>') => {
                    if let Some(syntax) = expansion_in(&std::mem::take(&mut bare)) {
                        return Err(needs_shell(syntax));
                    }
                    if !first.is_whitespace() && word.constant().is_none() {
                        self.touching.push(word.clone());
                    }
                    if !word.0.is_empty() {
                        self.add(std::mem::take(&mut word), redirection.take())?;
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
                _ => {
                    word.push(Part::Text(first.into()));
                    bare.extend(quote.is_none().then_some(first));
                }
            }
        }
        match quote.or(redirection) {
            Some(open) => Err(Failure::usage(format!(
                "The command ends within a {open}. To pass it to the program as it is, add -q"
            ))),
            None => Ok(()),
        }
    }

    fn add(&mut self, word: Word, redirection: Option<char>) -> Result<(), Failure> {
        let Some(sign) = redirection else {
            self.words.push(word);
            return Ok(());
        };
        let path = match sign {
            '<' => &mut self.stdin,
            _ => &mut self.stdout,
        };
        match path.replace(word) {
            Some(_) => Err(needs_shell(&format!("a second {sign}"))),
            None => Ok(()),
        }
    }

    /// Fails for values with which a shell would read the command differently.
    pub(super) fn check(&self, number: usize, values: &[String]) -> Result<(), Failure> {
        let refused = |text: String| Err(Failure::usage(output::one_line(&text)));
        for (part, quote) in &self.quoted {
            let texts = Word(vec![part.clone()]).expand(number, values);
            if texts.len() > 1 || !texts.iter().all(|it| survives_quotes(it, *quote)) {
                return refused(format!(
                    "A placeholder is between {quote} quotes, where GNU parallel and a shell would garble '{}'. \
                     Remove those quotes: each value stays one argument without them",
                    texts.join(" ")
                ));
            }
        }
        for word in &self.touching {
            if let Some(text) = (word.expand(number, values).pop()).filter(|it| is_descriptor(it)) {
                return refused(format!(
                    "A shell would read {text} directly before < or > as a descriptor; put a space between them"
                ));
            }
        }
        for word in self.stdin.iter().chain(&self.stdout) {
            let count = word.expand(number, values).len();
            if count != 1 {
                return refused(format!(
                    "A redirection needs one file, but gets {count} for the values '{}'; choose one with {{1}}",
                    values.join(" ")
                ));
            }
        }
        Ok(())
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

#[cfg(test)]
mod tests {
    use super::*;

    fn arguments(command: &str, value: &str) -> Result<Vec<String>, String> {
        let values = Vec::from_iter(value.split('\t').map(String::from));
        let template = Template::parse("tool.wasm", &[command.into()], false);
        let template = template.map_err(Failure::into_text)?;
        template.check(1, &values).map_err(Failure::into_text)?;
        let words = template.words.iter().skip(1);
        Ok(words.flat_map(|it| it.expand(1, &values)).collect())
    }

    #[test]
    fn what_bash_would_read_differently_is_refused_by_name() {
        for (command, value, name) in [
            ("{}_R{1,2}.fq", "a", "{a,b}"),
            ("{'x',{}}", "a", "{a,b}"),
            ("{1..{}}", "3", "{1..3}"),
            ("{}_R[12].fq", "a", "wildcard"),
            ("of=~/x", "a", "has ~"),
            ("path=a:~", "a", "has ~"),
            ("3>log", "a", "3>"),
            ("0<{}", "a", "0<"),
            ("{fd}>log", "a", "{fd}>"),
            ("{}>log", "7", "descriptor"),
            ("> a > b", "a", "second >"),
            ("> {}", "a\tb", "gets 2"),
            (r#""{}""#, "a:b", "between \" quotes"),
            ("'{}'", "a b", "between ' quotes"),
            (r"\{}", "a", r"a \ before"),
            (r"a\", "a", r"a \ before"),
            ("{1#}", "a", "{1#} is not supported"),
        ] {
            let error = arguments(command, value).unwrap_err();
            assert!(error.contains(name), "{command}: {error}");
        }
    }

    #[test]
    fn what_bash_leaves_alone_reaches_the_program() {
        for (command, expected) in [
            (r#"'{1,2}' {1\,2} "[1]" \[1]"#, "{1,2}|{1,2}|[1]|[1]"),
            ("{a} {..} a[ ] [] {},{}", "{a}|{..}|a[|]|[]|v.x,v.x"),
            ("--to=~ a~ a='~'", "--to=~|a~|a=~"),
            (r#""3">log"#, "3"),
            ("{}>log", "v.x"),
            (r#""{}" '{.}' {1 .}"#, "v.x|v|v"),
            ("a\\\nb", "ab"),
        ] {
            let found = arguments(command, "v.x").map(|it| it.join("|"));
            assert_eq!(found.as_deref(), Ok(expected), "{command}");
        }
    }
}
