//! The import statements of Python source text.

/// A name that a statement imports. After `from`, it may be an attribute and not a module.
#[derive(Debug)]
pub(super) struct Import {
    /// Absolute and dotted.
    pub(super) module: String,
    /// Whether the import is guarded by `except ImportError` or `if TYPE_CHECKING`.
    pub(super) is_optional: bool,
}

/// A logical line, without comments and string literals.
#[derive(Default)]
struct Line {
    indent: usize,
    text: String,
}

/// The imports of `code`, each after its parent packages. Relative ones start from `package`.
pub(super) fn of(code: &str, package: &str) -> Vec<Import> {
    let lines = logical_lines(code);
    let mut imports = Vec::new();
    // The indentation of the block header that makes imports optional.
    let mut guard = None;
    for (number, line) in lines.iter().enumerate() {
        guard = guard.filter(|indent| line.indent > *indent);
        if guard.is_none() && is_guard(line, &lines[number + 1..]) {
            guard = Some(line.indent);
        }
        for name in line
            .text
            .split([';', ':'])
            .flat_map(|it| names_in(it, package))
        {
            let ends = name
                .match_indices('.')
                .map(|(end, _)| end)
                .chain([name.len()]);
            imports.extend(ends.map(|end| Import {
                module: name[..end].to_owned(),
                is_optional: guard.is_some(),
            }));
        }
    }
    imports
}

fn is_guard(line: &Line, rest: &[Line]) -> bool {
    let header = line.text.split(':').next().unwrap_or_default().trim();
    if header != "try" {
        return matches!(header, "if TYPE_CHECKING" | "if typing.TYPE_CHECKING");
    }
    let outer = rest.iter().filter(|it| it.indent <= line.indent);
    let mut handlers =
        outer.take_while(|it| it.indent == line.indent && it.text.starts_with("except"));
    handlers.any(|it| it.text.contains("ImportError") || it.text.contains("ModuleNotFoundError"))
}

fn names_in(statement: &str, package: &str) -> Vec<String> {
    let words = Vec::from_iter(statement.split_whitespace());
    let (origin, members) = match &words[..] {
        ["import", members @ ..] => (String::new(), members),
        ["from", origin, "import", members @ ..] => (absolute(origin, package), members),
        _ => return Vec::new(),
    };
    let members = members.join(" ");
    let members = members
        .split(',')
        .filter_map(|it| it.split_whitespace().next());
    let names = members.map(|member| {
        format!("{origin}.{member}")
            .trim_matches(['.', '*'])
            .to_owned()
    });
    let is_identifier =
        |part: &str| !part.is_empty() && part.chars().all(|it| it.is_alphanumeric() || it == '_');
    names
        .filter(|name| name.split('.').all(is_identifier))
        .collect()
}

fn absolute(origin: &str, package: &str) -> String {
    let relative = origin.trim_start_matches('.');
    match origin.len() - relative.len() {
        0 => origin.to_owned(),
        dots => {
            let base = package.rsplitn(dots, '.').last().unwrap_or_default();
            format!("{base}.{relative}").trim_matches('.').to_owned()
        }
    }
}

fn logical_lines(code: &str) -> Vec<Line> {
    let mut lines = Vec::new();
    let (mut line, mut depth) = (Line::default(), 0_usize);
    let mut rest = code;
    while let Some(next) = rest.chars().next() {
        let here = rest;
        rest = &rest[next.len_utf8()..];
        match next {
            '#' => rest = &rest[rest.find('\n').unwrap_or(rest.len())..],
            '\'' | '"' => {
                rest = after_string(here);
                line.text.push('"');
            }
            '\n' if depth == 0 => lines.push(std::mem::take(&mut line)),
            '\\' => {
                rest = rest
                    .trim_start_matches('\r')
                    .strip_prefix('\n')
                    .unwrap_or(rest)
            }
            '(' | '[' | '{' => {
                depth += 1;
                line.text.push(' ');
            }
            ')' | ']' | '}' => depth = depth.saturating_sub(1),
            _ if next.is_whitespace() && line.text.is_empty() => line.indent += 1,
            _ => line.text.push(next),
        }
    }
    lines.push(line);
    lines.retain(|line| !line.text.is_empty());
    lines
}

/// The text after the string literal that `text` starts with.
fn after_string(text: &str) -> &str {
    let is_long = text.starts_with("'''") || text.starts_with("\"\"\"");
    let (quote, body) = text.split_at(if is_long { 3 } else { 1 });
    let mut characters = body.char_indices();
    while let Some((at, character)) = characters.next() {
        if let Some(rest) = body[at..].strip_prefix(quote) {
            return rest;
        }
        match character {
            '\\' => _ = characters.next(),
            '\n' if !is_long => return &body[at..],
            _ => {}
        }
    }
    ""
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(code: &str) -> String {
        let names = of(code, "pkg.sub").into_iter();
        let names = names.map(|it| it.module + if it.is_optional { "?" } else { "" });
        Vec::from_iter(names).join(" ")
    }

    #[test]
    fn imports_are_found_except_in_strings_and_comments() {
        for (code, expected) in [
            ("import a.b as c, d\r\n", "a a.b d"),
            ("def run(): x = 1; import a", "a"),
            ("from a import(b as c,  # import no\n  d,\n)", "a a.b a a.d"),
            ("from a import *\nimport b, \\\n  c", "a b c"),
            ("from . import a", "pkg pkg.sub pkg.sub.a"),
            ("from ..b import a", "pkg pkg.b pkg.b.a"),
            (
                "'''\nimport no\n'''\nx = \"\\\"; import no(\"\nimport a",
                "a",
            ),
            ("important = 'ä'\nimport ../secret\nx = '", ""),
        ] {
            assert_eq!(found(code), expected, "{code}");
        }
    }

    #[test]
    fn guarded_imports_are_optional() {
        let code = "try:\n  import a\nexcept (OSError, ImportError):\n  import b\n\
                    try: import c\nexcept ValueError: pass\nif TYPE_CHECKING:\n  import d\nimport e";
        assert_eq!(found(code), "a? b c d? e");
    }
}
