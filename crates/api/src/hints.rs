//! Hints about likely mistakes in a script, derived from its code and its run.
//!
//! Hints never change a result. A new hint must not appear for a correct script.

use shared::job::DOWNGRADED_HINT;
use shared::language::Language;
use shared::task::JobSpec;

use super::RunEnvelope;

/// Returns the hints to add to the notes of a single run.
pub fn hints(spec: &JobSpec, run: &RunEnvelope) -> Vec<String> {
    let script = match spec {
        JobSpec::RunJs(script) => script,
        JobSpec::Program(program) if program.language == Language::Javascript => &program.run,
        JobSpec::Add(_) | JobSpec::Program(_) => return Vec::new(),
    };
    let hint = match &run.error {
        Some(error) => {
            let message = error.message.as_str();
            if matches!(spec, JobSpec::RunJs(run) if run.is_downgraded()) {
                Some(DOWNGRADED_HINT.to_owned())
            } else if lacks_brain(&script.code, message) {
                Some("__BRAIN__ exists only in shards, and this job was a single run.".to_owned())
            } else if ["module ", "exports ", "require "]
                .iter()
                .any(|it| message.starts_with(it))
            {
                Some("A script is the body of a function: it ends with `return` and its result. There are no other modules.".to_owned())
            } else {
                let place = error.stack.as_deref();
                place.and_then(|place| foreign_character(&script.code, place))
            }
        }
        None if run.ok && run.return_type == "undefined" => {
            nothing_returned(&script.code, !run.logs.is_empty())
        }
        None => None,
    };
    hint.into_iter().collect()
}

/// Returns whether an error comes from the missing `__BRAIN__`. Some engines' messages do not name the variable.
fn lacks_brain(code: &str, message: &str) -> bool {
    let is_unguarded = code.contains("__BRAIN__") && !code.contains("__BRAIN__ ?");
    message.contains("__BRAIN__") || (is_unguarded && message.contains("undefined"))
}

fn nothing_returned(code: &str, has_printed: bool) -> Option<String> {
    let mut functions = code.lines().filter_map(defined_function);
    if let Some(name) = functions.find(|name| words(code).filter(|word| word == name).count() == 1)
    {
        return Some(format!(
            "{name} is defined, but never called: end with `return {name}(args)`."
        ));
    }
    // A declaration or a `return` suggests that the script computed a value and meant to return it.
    let mut words = words(code);
    let is_lost = words.any(|word| matches!(word, "return" | "const" | "let" | "var"));
    (is_lost && !has_printed).then(|| {
        "Nothing was returned: a script ends with `return` and a value, which must start on the same line."
            .to_owned()
    })
}

fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|it: char| !(it.is_alphanumeric() || matches!(it, '_' | '$')))
}

/// Returns the name of the function that an unindented line defines.
fn defined_function(line: &str) -> Option<&str> {
    let is_identifier_char = |it: char| it.is_alphanumeric() || matches!(it, '_' | '$');
    let name_of = |text: &'_ str| {
        text.find(|it| !is_identifier_char(it))
            .filter(|end| *end > 0)
    };
    let line = line.trim_prefix("async ");
    if let Some(rest) = line.strip_prefix("function") {
        let rest = rest.trim_start_matches([' ', '*']);
        return name_of(rest).map(|end| &rest[..end]);
    }
    let rest = ["const ", "let ", "var "]
        .iter()
        .find_map(|it| line.strip_prefix(it))?;
    let (name, value) = rest.split_at(name_of(rest)?);
    let value = value.trim_start().strip_prefix('=')?.trim_start();
    let value = value.trim_prefix("async").trim_start();
    let parameters = value.split("=>").next().filter(|it| it.len() < value.len());
    let is_function = value.starts_with("function")
        || parameters.map(str::trim).is_some_and(|it| {
            (it.starts_with('(') && it.ends_with(')'))
                || (!it.is_empty() && it.chars().all(is_identifier_char))
        });
    is_function.then_some(name)
}

/// Finds word processor characters in the line of a compile error: curly quotes, dashes and invisible spaces. `place`
/// is the error's stack.
pub fn foreign_character(code: &str, place: &str) -> Option<String> {
    let mut numbers = place
        .strip_prefix("job.js:")?
        .split(':')
        .map(str::parse::<usize>);
    let (line, column) = (numbers.next()?.ok()?, numbers.next()?.ok()?);
    let text = code.lines().nth(line.checked_sub(1)?)?;
    let is_foreign = |it: &char| matches!(it, '\u{2000}'..='\u{206f}' | '\u{ff01}'..='\u{ff5e}' | '\u{ad}' | '\u{b4}');
    let found = text
        .chars()
        .skip(column.saturating_sub(1))
        .find(is_foreign)?;
    let shown = match found {
        '\u{200b}'..='\u{200f}' | '\u{2060}'..='\u{206f}' | '\u{ad}' => {
            "an invisible character".to_owned()
        }
        found => format!("the character {found}"),
    };
    Some(format!(
        "Line {line} has {shown} (U+{:04X}), which is not valid in code.",
        u32::from(found)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_return_gets_a_hint() {
        let hint_text = |code| nothing_returned(code, false).unwrap_or_default();
        for code in [
            "const k = 2;\nfunction main(args) { return k }",
            "const main = async () => 5\n",
            "let main = function () {}",
            "const main = ({ a }) => a;\nconst other = [1].map((main_) => 1);",
            "async function main() {}\n",
        ] {
            assert!(
                hint_text(code).starts_with("main is defined, but never called"),
                "{code}: {}",
                hint_text(code)
            );
        }
        for code in [
            "const x = 5 * 5;",
            "return\n 5",
            "const a = 1 // onereturn a",
            "const y = a.map(x => 1)",
        ] {
            assert!(
                hint_text(code).starts_with("Nothing was returned"),
                "{code}: {}",
                hint_text(code)
            );
        }
        assert_eq!(hint_text("args.seen = true"), "");
        assert_eq!(hint_text("console.log(1)"), "");
        assert_eq!(nothing_returned("const x = 1; console.log(x)", true), None);
        assert_eq!(nothing_returned("function f() {}\nf()", true), None);
    }

    #[test]
    fn word_processor_characters_get_a_hint() {
        for (code, place, words) in [
            (
                "return “hello”",
                "job.js:1:8",
                "Line 1 has the character “ (U+201C)",
            ),
            (
                "let q;\nconst a – 5",
                "job.js:2:7",
                "Line 2 has the character – (U+2013)",
            ),
            (
                "a\u{200b}b",
                "job.js:1:2",
                "Line 1 has an invisible character (U+200B)",
            ),
        ] {
            let hint_text = foreign_character(code, place).unwrap();
            assert!(hint_text.starts_with(words), "{hint_text}");
        }
        assert_eq!(foreign_character("return ]", "job.js:1:8"), None);
        assert_eq!(
            foreign_character("return '“'", "Error: x\n at job.js:1:1"),
            None
        );
        assert_eq!(foreign_character("x", "job.js:0:0"), None);
    }
}
