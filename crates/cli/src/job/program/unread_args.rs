//! The check that a JavaScript program reads each `--arg`, so that a misspelt one cannot leave a default in force.
//!
//! It looks at the text around each `args`. Any use that it does not recognise may read every argument.

use std::collections::BTreeSet;

use crate::terminal::failure::Failure;

const ARGS: &str = "args";

/// Refuses a `NAME=VALUE` of `pairs` that `code` never reads.
pub(super) fn check(code: &str, pairs: &[String]) -> Result<(), Failure> {
    let Some(read) = names_read(code) else {
        return Ok(());
    };
    let mut names = pairs.iter().filter_map(|it| Some(it.split_once('=')?.0));
    let Some(name) = names.find(|name| !read.contains(name)) else {
        return Ok(());
    };
    let advice = match read.is_empty() {
        true => format!("read it as args.{name}"),
        false => format!("it reads {}", Vec::from_iter(read).join(", ")),
    };
    Err(Failure::usage(format!(
        "The program does not take --arg {name}; {advice}"
    )))
}

/// Returns the arguments that `code` may read; `None` if that may be any.
fn names_read(code: &str) -> Option<BTreeSet<&str>> {
    let mut names = BTreeSet::new();
    for (at, _) in code.match_indices(ARGS) {
        let (before, after) = (&code[..at], &code[at + ARGS.len()..]);
        let line = before.rsplit(['\n', ';']).next().unwrap_or_default();
        let is_word = !before.ends_with(is_in_name) && !after.starts_with(is_in_name);
        if is_word && !line.trim_start().starts_with("//") {
            names.extend(names_at(before, after)?);
        }
    }
    Some(names)
}

/// Returns the names that one use of `args`, between these texts, reads; `None` if it passes `args` on.
fn names_at<'c>(before: &'c str, after: &'c str) -> Option<Vec<&'c str>> {
    // `{ args: { rate } }`
    if let Some(pattern) = after.strip_prefix(':') {
        return names_in(pattern.trim_start().strip_prefix('{')?.split_once('}')?.0);
    }
    let after = after.trim_start().trim_start_matches('?');
    if let Some(key) = after.trim_start_matches('.').strip_prefix('[') {
        let (name, rest) = key.strip_prefix(['"', '\''])?.split_once(['"', '\''])?;
        return rest.starts_with(']').then(|| vec![name]);
    }
    if let Some(property) = after.strip_prefix('.') {
        return Some(words(property).take(1).collect());
    }
    // `const { rate } = args`, or `= job.args`
    let target = before.trim_end_matches(|it| is_in_name(it) || it == '.');
    if let Some(target) = target.trim_end().strip_suffix('=') {
        return names_in(target.trim_end().strip_suffix('}')?.rsplit_once('{')?.1);
    }
    // `(item, { args }) =>` and `const { args } = job` only declare it.
    let rest =
        after.trim_start_matches(|it: char| is_in_name(it) || it == ',' || it.is_whitespace());
    let rest = rest.strip_prefix('}')?.trim_start();
    let rest = rest.trim_prefix(')').trim_start();
    rest.starts_with(['=', '{']).then(Vec::new)
}

/// Returns the words of a destructuring pattern; `None` if it has a rest element, a computed key or a nested pattern.
fn names_in(pattern: &str) -> Option<Vec<&str>> {
    let is_plain = !pattern.contains("...") && !pattern.contains(['[', '{', '}']);
    is_plain.then(|| words(pattern).collect())
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|it| !is_in_name(it));
    words.filter(|word| word.starts_with(|it: char| !it.is_ascii_digit()))
}

fn is_in_name(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '_' | '$')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn takes(code: &str, name: &str) -> bool {
        check(code, &[format!("{name}=1")]).is_ok()
    }

    #[test]
    fn misspelt_argument_is_refused() {
        for code in [
            "return item * (args.rate ?? 0.25)",
            "return args?.rate + args['other']",
            "return args?.[\"rate\"]",
            "// Takes its args from --arg.\nconst { unit = 'kg', rate = 0.25 } = args",
            "export default (item, job) => { const { rate } = job.args; return rate }",
            "export default (item, { args, units }) => args.rate",
            "export default function (item, { args }) { return args.rate }",
            "export default (item, { args: { rate = 0.25 } }) => rate",
            "export default (item, job) => { const { args } = job; return args.rate }",
        ] {
            assert!(takes(code, "rate") && !takes(code, "rat"), "{code}");
        }
        assert!(!takes("const rate = 0.25; return rate", "rate"));
    }

    #[test]
    fn program_that_passes_its_args_on_takes_any() {
        for code in [
            "return args",
            "return { args }",
            "return model({ ...args }) + args.rate",
            "return args[item.key]",
            "return args['r' + 'at']",
            "const { rate, ...rest } = args",
            "const { rat, box = {}, rate } = args",
            "const options = args",
            "const options = item ? args : {}",
            "export default (item, { args: options }) => options.rat",
        ] {
            assert!(takes(code, "rat"), "{code}");
        }
    }
}
