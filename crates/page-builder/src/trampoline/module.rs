//! The imports, exports and top-level names of one module.
//!
//! Only a statement that starts in the first column counts as top-level. Anything but these forms is an error:
//! `import 'PATH';`, `import { NAMES } from 'PATH';`, `export { NAMES } from 'PATH';`, and `export` before a declaration.

use anyhow::{Context, Result, ensure};

const DECLARATIONS: [&str; 5] = ["const ", "let ", "class ", "function ", "async function "];

#[derive(Debug, Default)]
pub(super) struct Module {
    pub(super) imports: Vec<Import>,
    pub(super) declared: Vec<String>,
    pub(super) exported: Vec<String>,
    /// The source without its imports and `export` keywords.
    pub(super) code: String,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Import {
    pub(super) names: Vec<String>,
    /// The module's path below the trampoline's directory.
    pub(super) from: String,
}

impl Module {
    /// `name` is the module's path below the trampoline's directory, with slashes.
    pub(super) fn parse(name: &str, source: &str) -> Result<Self> {
        let mut module = Self::default();
        let mut lines = source.lines();
        while let Some(line) = lines.next() {
            if line.starts_with("import ") || line.starts_with("export {") {
                let mut statement = line.to_owned();
                while !statement.ends_with(';') {
                    statement += lines.next().context("an import has no semicolon")?;
                }
                let import = Import::parse(name, &statement);
                let import = import.with_context(|| format!("cannot read `{statement}`"))?;
                if line.starts_with("export") {
                    module.exported.extend(import.names.iter().cloned());
                }
                module.imports.push(import);
                continue;
            }
            let code = line.trim_prefix("export ");
            let names = declared_names(code);
            if code != line {
                ensure!(!names.is_empty(), "cannot read `{line}`");
                module.exported.extend(names.iter().cloned());
            }
            module.declared.extend(names);
            module.code.extend([code, "\n"]);
        }
        Ok(module)
    }
}

impl Import {
    fn parse(importer: &str, statement: &str) -> Option<Self> {
        let (_, rest) = statement.strip_suffix("';")?.split_once(' ')?;
        let (list, specifier) = match rest.strip_prefix('{') {
            Some(rest) => rest.split_once("} from '")?,
            None => ("", rest.strip_prefix('\'')?),
        };
        let names = list.split(',').map(str::trim).filter(|it| !it.is_empty());
        let names: Vec<String> = names.map(str::to_owned).collect();
        // The modules share one scope, so a name cannot be changed with `as`.
        if !names.iter().all(|name| leading_name(name) == name) {
            return None;
        }
        let mut path: Vec<&str> = importer.split('/').collect();
        path.pop();
        for part in specifier.split('/') {
            match part {
                "." => {}
                ".." => drop(path.pop()?),
                part => path.push(part),
            }
        }
        let from = path.join("/");
        Some(Self { names, from })
    }
}

/// Returns the names that a line declares: one, or those of a flat destructuring pattern.
fn declared_names(line: &str) -> Vec<String> {
    let Some(rest) = DECLARATIONS.iter().find_map(|it| line.strip_prefix(it)) else {
        return Vec::new();
    };
    let Some(pattern) = rest.strip_prefix(['{', '[']) else {
        return vec![leading_name(rest).to_owned()];
    };
    let members = pattern.split(['}', ']']).next().unwrap_or_default();
    let variables = members.split(',').filter_map(|it| it.rsplit(':').next());
    variables.map(|it| it.trim().to_owned()).collect()
}

fn leading_name(text: &str) -> &str {
    let is_part = |char: char| char.is_ascii_alphanumeric() || "_$".contains(char);
    &text[..text.find(|char| !is_part(char)).unwrap_or(text.len())]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn imports_and_declarations_are_read() {
        let source = "import {\r\n  a, b,\r\n} from '../../values/x.js';\nimport './y.js';\n\
                      export const { c, key: d } = a;\nexport async function e() {\n  const inner = 1;\n}\nlet [f, g] = b;\n";
        let module = Module::parse("environment/web/z.js", source).unwrap();
        let imports = module.imports.iter();
        let imports: Vec<_> = imports.map(|it| (it.names.join(" "), &*it.from)).collect();
        assert_eq!(
            imports,
            [
                ("a b".into(), "values/x.js"),
                (String::new(), "environment/web/y.js")
            ]
        );
        assert_eq!(module.exported, ["c", "d", "e"]);
        assert_eq!(module.declared, ["c", "d", "e", "f", "g"]);
        assert!(module.code.starts_with("const { c, key: d } = a;\nasync"));
    }

    #[test]
    fn other_forms_are_rejected() {
        for source in [
            "import { a as b } from './x.js';",
            "import * as a from './x.js';",
            "import a from './x.js';",
            "import { a } from '../x.js';",
            "import { a } from './x.js'",
            "export default 1;",
            "export { a };",
        ] {
            assert!(Module::parse("main.js", source).is_err(), "{source}");
        }
    }
}
