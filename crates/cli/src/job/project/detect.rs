//! Detection of programs that need bundling.
//!
//! Programs that run without it must be sent unchanged, including those with a pasted library that tests for `module`
//! or defines its own `require`.

use std::path::Path;

const COMPILED_EXTENSIONS: [&str; 5] = ["ts", "mts", "cts", "tsx", "jsx"];
const NODE_GLOBALS: [&str; 4] = ["Buffer", "process", "__dirname", "__filename"];
/// A slash after one of these tokens starts a regular expression.
const BEFORE_REGEXP: &str = "( , = : [ ! & | ? { } ; > return typeof case";
/// Stands for any string, template or regular expression.
const LITERAL: &str = "\"";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Bundling {
    Unneeded,
    /// The program has only dynamic imports, which may also name job files, or seems to use Node's globals.
    Optional,
    Required,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Shape {
    pub(super) bundling: Bundling,
    /// Whether the program exports nothing, and so runs from the top for each shard.
    pub(super) is_function_body: bool,
}

pub(super) fn shape(path: &Path, code: &str) -> Shape {
    let tokens = tokens(code);
    let at = |index: usize| tokens.get(index).map_or("", |(text, _)| *text);
    let uses = |word: &'static str| {
        let indices = (0..tokens.len()).filter(move |&index| at(index) == word);
        indices.filter(move |index| at(index.wrapping_sub(1)) != ".")
    };
    let is_top = |index: &usize| tokens[*index].1 == 0;
    // A word is free if it is not declared, not a parameter and not tested with `typeof`.
    let is_free = |word| {
        uses(word).all(|index| {
            matches!(at(index + 1), "(" | "." | ":" | "[")
                && !matches!(at(index.wrapping_sub(1)), "function" | "typeof")
        })
    };
    let has_import = uses("import")
        .filter(is_top)
        .any(|index| !matches!(at(index + 1), "(" | "."));
    let has_export = uses("export").any(|index| is_top(&index));
    let has_reexport = has_export
        && uses("from")
            .filter(is_top)
            .any(|index| at(index + 1) == LITERAL);
    let calls = |word| uses(word).any(|index| at(index + 1) == "(" && at(index + 2) == LITERAL);
    let is_declared = |word| {
        uses(word)
            .filter(is_top)
            .any(|index| matches!(at(index.wrapping_sub(1)), "const" | "let" | "var"))
    };
    let is_tested = |word| uses(word).any(|index| at(index.wrapping_sub(1)) == "typeof");
    let is_commonjs = !has_export
        && ["module", "exports"].into_iter().any(|word| {
            uses(word).filter(is_top).any(|index| at(index + 1) == ".")
                && !is_declared(word)
                && !is_tested(word)
        });
    let extension = path.extension().unwrap_or_default();
    let is_compiled = COMPILED_EXTENSIONS
        .iter()
        .any(|it| extension.eq_ignore_ascii_case(it));
    let has_require = calls("require") && is_free("require");
    let uses_node = NODE_GLOBALS.into_iter().any(|word| {
        // A declaration, a parameter or a test has other neighbours.
        let is_use = |index: usize| match at(index.wrapping_sub(1)) {
            "const" | "let" | "var" | "typeof" => false,
            before => {
                at(index + 1) == "."
                    || matches!(before, "new" | "instanceof")
                    || word.starts_with("__")
            }
        };
        uses(word).next().is_some() && uses(word).all(is_use)
    });
    // A program that is one expression has no form that could be bundled.
    let uses_node = uses_node && (has_export || uses("return").any(|index| is_top(&index)));
    let bundling = if is_compiled || has_import || has_reexport || is_commonjs || has_require {
        Bundling::Required
    } else if calls("import") || uses_node {
        Bundling::Optional
    } else {
        Bundling::Unneeded
    };
    Shape {
        bundling,
        is_function_body: !(has_import || has_export || is_commonjs),
    }
}

/// Returns whether a program has a default export, as the function of `--input` has.
pub(super) fn exports_default(code: &str) -> bool {
    let tokens = tokens(code);
    (tokens.windows(2)).any(|pair| pair == [("export", 0), ("default", 0)])
}

/// Words and punctuation with their bracket depth, without comments.
fn tokens(code: &str) -> Vec<(&str, usize)> {
    let is_word = |it: char| it.is_alphanumeric() || matches!(it, '_' | '$');
    let mut tokens: Vec<(&str, usize)> = Vec::new();
    // `$` stands for the `${` of a template.
    let mut brackets = Vec::new();
    let mut rest = code.trim_start();
    while let Some(first) = rest.chars().next() {
        let previous = tokens.last().map_or(";", |(text, _)| text);
        let closed = matches!(first, ')' | ']' | '}').then(|| brackets.pop());
        let depth = brackets.len();
        let until = |end: &str| rest.find(end).map_or(rest.len(), |at| at + end.len());
        let (length, token) = match first {
            '/' if rest.starts_with("//") => (until("\n"), None),
            '/' if rest.starts_with("/*") => (until("*/"), None),
            '/' if BEFORE_REGEXP.split(' ').any(|it| it == previous) => {
                (literal_length(rest, '/'), Some(LITERAL))
            }
            '"' | '\'' => (literal_length(rest, first), Some(LITERAL)),
            _ if first == '`' || closed == Some(Some('$')) => {
                let length = literal_length(rest, '`');
                if rest[..length].ends_with("${") {
                    brackets.push('$');
                }
                (length, Some(LITERAL))
            }
            _ => {
                if matches!(first, '(' | '[' | '{') {
                    brackets.push(first);
                }
                let word = rest.find(|it| !is_word(it)).unwrap_or(rest.len());
                let length = word.max(first.len_utf8());
                (length, Some(&rest[..length]))
            }
        };
        tokens.extend(token.map(|token| (token, depth)));
        rest = rest[length..].trim_start();
    }
    tokens
}

/// The bytes from the opening character of `text` through `quote`, or through the `${` of a template.
fn literal_length(text: &str, quote: char) -> usize {
    let mut is_in_class = false;
    let mut characters = text.char_indices().skip(1);
    while let Some((at, character)) = characters.next() {
        match character {
            '\\' => drop(characters.next()),
            '[' | ']' if quote == '/' => is_in_class = character == '[',
            '\n' if quote != '`' => return at,
            '$' if quote == '`' && text[at..].starts_with("${") => return at + 2,
            _ if character == quote && !is_in_class => return at + 1,
            _ => {}
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn self_contained_programs_are_sent_unchanged() {
        for code in [
            "return item * 2",
            "// import x from 'y'\n/* require('z') */ export default () => 1",
            "const t = `\nimport a from 'b' ${`module.exports = ${1}`} require('c')`; return t",
            "return /[/']import x from 'y'/.test('é') && item.import.require('x')",
            "if (typeof module !== 'undefined') module.exports = f; return f(item)",
            "const module = { exports: {} }; module.exports = 1; return module.exports",
            "const f = typeof require === 'function' ? require('fs') : null; return 1",
            "return (function (require, module) { module.exports = require('./a') })(r, m)",
            "export default () => import(import.meta.url + name)",
            "return `é\\",
        ] {
            let found = shape(Path::new("a.js"), code);
            assert_eq!(found.bundling, Bundling::Unneeded, "{code}");
        }
    }

    #[test]
    fn imports_commonjs_and_typescript_are_bundled() {
        use Bundling::{Optional, Required};
        for (name, code, bundling, is_function_body) in [
            ("a.js", "import './b.js'\nexport default f", Required, false),
            ("a.mjs", "export { default } from './b.js'", Required, false),
            ("a.cjs", "module.exports = () => 1", Required, false),
            ("a.js", "exports.default = () => 1", Required, false),
            ("a.js", "return require('b').f(item)", Required, true),
            ("a.TS", "export default (): number => 1", Required, false),
            ("a.js", "return Buffer.from(item)", Optional, true),
            ("a.js", "return (await import('./b.js')).x", Optional, true),
        ] {
            let expected = Shape {
                bundling,
                is_function_body,
            };
            assert_eq!(shape(Path::new(name), code), expected, "{code}");
        }
    }
}
