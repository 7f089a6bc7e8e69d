//! The names that a program takes from its item and from its arguments.
//!
//! The source is searched, not parsed, so a form that is not recognised may read any field.

use std::collections::BTreeSet;

use shared::language::Language;

/// A program's use of its item or its arguments, from the least to the most that it may read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Use {
    /// The program takes fields by their literal names, or nothing.
    Fields,
    /// The program also returns the whole, or copies it into an object.
    PassedOn,
    /// The program may read any field.
    Unknown,
}

/// Whether `letter` can be part of a name in JavaScript or Python.
pub fn is_in_word(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '_' | '$')
}

/// Splits `text` after its first word, which may be empty.
fn split_word(text: &str) -> (&str, &str) {
    let text = text.trim_start();
    text.split_at(text.find(|it| !is_in_word(it)).unwrap_or(text.len()))
}

/// Returns the text before and after each place where `name` is a word.
fn mentions<'c>(code: &'c str, name: &'c str) -> impl Iterator<Item = (&'c str, &'c str)> {
    let places = code.match_indices(name);
    let places = places.map(move |(at, _)| (&code[..at], &code[at + name.len()..]));
    places.filter(|(before, after)| !before.ends_with(is_in_word) && !after.starts_with(is_in_word))
}

/// The same, without the places where it is a property.
fn occurrences<'c>(code: &'c str, name: &'c str) -> impl Iterator<Item = (&'c str, &'c str)> {
    mentions(code, name).filter(|(before, _)| !before.ends_with('.') || before.ends_with("..."))
}

fn without_comment_lines(code: &str, language: Language) -> String {
    let is_comment = |line: &str| match language {
        Language::Python => line.starts_with('#') || line.starts_with("\"\"\""),
        Language::Javascript | Language::Wasm => {
            line.starts_with("//") || line.starts_with("/*") && line.ends_with("*/")
        }
    };
    Vec::from_iter(code.lines().filter(|it| !is_comment(it.trim()))).join("\n")
}

/// Classifies the use of `args`, also as a property of the job. Also returns the arguments that the program visibly reads.
pub fn arguments_use(code: &str, language: Language) -> (Use, BTreeSet<String>) {
    let code = without_comment_lines(code, language);
    let (mut widest, mut read) = (Use::Fields, BTreeSet::new());
    for (before, after) in mentions(&code, "args") {
        // A pattern takes the arguments apart in `(item, { args: { rate } }) =>`.
        let pattern = after.strip_prefix(':').map(str::trim_start);
        let pattern = pattern.and_then(|it| it.strip_prefix('{')?.split_once('}'));
        let found = match pattern {
            Some((names, _)) if !names.contains(['[', '{']) && !names.contains("...") => {
                read.extend(names_in_list(names));
                Use::Fields
            }
            _ if is_in_declaring_pattern(after) => Use::Fields,
            _ => {
                let before = before.trim_end_matches(|it| is_in_word(it) || it == '.');
                use_between(before.trim_end(), after, &mut read)
            }
        };
        widest = widest.max(found);
    }
    (widest, read)
}

/// Whether a name before `after` is only declared, as in `(item, { args }) =>` or `const { args } = job`.
fn is_in_declaring_pattern(after: &str) -> bool {
    let is_in_list = |it: char| is_in_word(it) || it == ',' || it.is_whitespace();
    let rest = after.trim_start_matches(is_in_list).strip_prefix('}');
    let rest = rest.map(|it| it.trim_start().trim_prefix(')').trim_start());
    rest.is_some_and(|it| it.starts_with(['=', '{']))
}

/// Classifies the use of the item. Also returns the names that the program visibly takes: fields, and in Python all parameters but the item's.
pub fn item_use(code: &str, language: Language, columns: &[String]) -> (Use, BTreeSet<String>) {
    let mut taken = BTreeSet::new();
    let code = without_comment_lines(code, language);
    let entries = match language {
        Language::Python => python_parameters(&code),
        Language::Javascript | Language::Wasm => javascript_parameters(&code),
    };
    let Some(entries) = entries else {
        return (Use::Unknown, taken);
    };
    // Of several public functions, none gets the item: they belong to a script.
    let is_entry_point = entries.len() == 1;
    // The text from each declaration on is known by its length.
    let declared = Vec::from_iter(entries.iter().map(|it| it.trim_start().len()));
    let mut names = BTreeSet::from(["item", "arguments"]);
    for parameters in entries {
        let (name, rest) = split_word(parameters);
        let list = rest.split(')').next().unwrap_or_default();
        let list = list.split("=>").next().unwrap_or_default();
        let is_pattern = name.is_empty() && list.starts_with('{');
        if list.contains("**") || list.contains("...") || is_pattern && list.contains('[') {
            return (Use::Unknown, taken);
        }
        if is_pattern {
            taken.extend(names_in_list(&rest[1..]));
        } else if language == Language::Python && is_entry_point {
            let is_item = |it: &String| it == name && !columns.contains(it);
            taken.extend(names_in_list(parameters).filter(|it| !is_item(it)));
        }
        // Python passes a field to a parameter of its name, unless the function looks into it.
        let is_field = language == Language::Python
            && columns.iter().any(|it| it == name)
            && !occurrences(&code, name).any(|(_, after)| after.starts_with(['[', '.']));
        if !name.is_empty() && !is_field {
            names.insert(name);
        }
    }
    let mut widest = Use::Fields;
    for name in names {
        for (before, after) in occurrences(&code, name) {
            if !declared.contains(&(name.len() + after.len())) {
                widest = widest.max(use_between(before.trim_end(), after, &mut taken));
            }
        }
    }
    (widest, taken)
}

/// Returns the first word of each element of a list of parameters or a pattern, given the text after its opening bracket.
fn names_in_list(text: &str) -> impl Iterator<Item = String> {
    let (mut starts, mut depth) = (vec![0], 0);
    for (at, letter) in text.char_indices() {
        match letter {
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' if depth == 0 => break,
            ')' | ']' | '}' => depth -= 1,
            ',' if depth == 0 => starts.push(at + 1),
            _ => {}
        }
    }
    let elements = starts.into_iter().map(|at| &text[at..]);
    let names = elements.map(|it| literal(it, &[':']).unwrap_or(split_word(it).0));
    names.filter(|it| !it.is_empty()).map(str::to_owned)
}

/// Classifies one mention of the item or the arguments, and adds the fields that it names to `taken`.
fn use_between(before: &str, after: &str, taken: &mut BTreeSet<String>) -> Use {
    let after = after.trim_prefix("?.");
    let key = (after.strip_prefix('[')).or_else(|| after.strip_prefix(".get("));
    let (property, rest) = split_word(after.trim_prefix('.'));
    let field = match key {
        Some(key) => literal(key, &[']', ')', ',']),
        None => Some(property).filter(|it| {
            !after.starts_with(char::is_whitespace) && !it.is_empty() && !rest.starts_with('(')
        }),
    };
    let is_whole = after
        .trim_start_matches(' ')
        .chars()
        .next()
        .is_none_or(|it| ",;}\n".contains(it));
    let ends_with = |starts: &[&str]| starts.iter().any(|it| before.ends_with(it));
    if let Some(field) = field {
        taken.insert(field.to_owned());
        Use::Fields
    } else if is_whole && let Some(pattern) = plain_pattern(before) {
        taken.extend(names_in_list(pattern));
        Use::Fields
    } else if is_whole && ends_with(&["return", "=>", "...", "**"]) {
        Use::PassedOn
    } else {
        Use::Unknown
    }
}

/// Returns the content of the string literal at the start of `text`, if one of `ends` follows it.
fn literal<'c>(text: &'c str, ends: &[char]) -> Option<&'c str> {
    let mut letters = text.trim_start().chars();
    let quote = letters.next().filter(|it| matches!(it, '"' | '\''))?;
    let (content, rest) = letters.as_str().split_once(quote)?;
    rest.trim_start().starts_with(ends).then_some(content)
}

/// Returns the text between the braces, if `before` ends like `{ width, margin = 0.5 } =`.
fn plain_pattern(before: &str) -> Option<&str> {
    let unclosed = before.strip_suffix('=')?.trim_end().strip_suffix('}')?;
    let start = unclosed.trim_end_matches(|it: char| !"{}[".contains(it));
    let pattern = &unclosed[start.len()..];
    (start.ends_with('{') && !pattern.contains("...")).then_some(pattern)
}

/// Returns the code from the first parameter on, for each function that may get the item.
fn python_parameters(code: &str) -> Option<Vec<&str>> {
    /// More functions than this have no single entry point, and would make the search slow.
    const MAX_FUNCTIONS: usize = 8;
    let is_top_level = |before: &str| {
        let before = before.trim_suffix("async ");
        before.is_empty() || before.ends_with('\n')
    };
    let functions = occurrences(code, "def").filter(|(before, _)| is_top_level(before));
    let mut functions = Vec::from_iter(functions.map(|(_, after)| split_word(after)));
    let has_run = functions.iter().any(|(name, _)| *name == "run");
    functions.retain(|(name, _)| *name == "run" || !has_run && !name.starts_with('_'));
    // The function may also be imported or assigned.
    if !has_run && occurrences(code, "run").next().is_some() || functions.len() > MAX_FUNCTIONS {
        return None;
    }
    (functions.into_iter())
        .map(|(_, rest)| rest.trim_start().strip_prefix('('))
        .collect()
}

/// The same for the default export. A body has none, and gets the global `item`.
fn javascript_parameters(code: &str) -> Option<Vec<&str>> {
    let exported = match (
        code.rsplit_once("export default"),
        code.rsplit_once(" as default"),
    ) {
        (Some((_, function)), _) => function,
        (None, Some((before, _))) => &code[before.trim_end_matches(is_in_word).len()..],
        (None, None) => {
            // A body that does not name the item may return a function, which is called with it.
            let has_function = code.contains("=>") || code.contains("function");
            let is_body = !code.contains("export")
                && (!has_function || occurrences(code, "item").next().is_some());
            return is_body.then(Vec::new);
        }
    };
    let parameters = parameters_of(exported).or_else(|| {
        let (name, _) = split_word(exported);
        let mut places = occurrences(code, name).filter(|_| !name.is_empty());
        places.find_map(|(before, after)| {
            match before.trim_end_matches([' ', '*']).ends_with("function") {
                true => after.trim_start().strip_prefix('('),
                false => parameters_of(after.trim_start().strip_prefix('=')?),
            }
        })
    });
    parameters.map(|it| vec![it])
}

/// Returns the code from the first parameter on, if it starts with a function.
fn parameters_of(code: &str) -> Option<&str> {
    let code = match split_word(code) {
        ("async", rest) => rest,
        _ => code,
    };
    match split_word(code) {
        ("function", rest) => rest.split_once('(').map(|(_, parameters)| parameters),
        ("", rest) => rest.strip_prefix('('),
        (_, rest) => rest.trim_start().starts_with("=>").then_some(code),
    }
}
