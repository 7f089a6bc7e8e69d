//! Joins the ES modules of `worker-wasm/sandbox/trampoline/` into the one script that an executor runs.
//!
//! Their top-level names are unique, so joining them means dropping `import` and `export`, and putting each module after
//! those that it imports. `worker-wasm/sandbox/modules.test.mjs` checks, with a parser, that a module uses no name
//! that it has not imported.

mod module;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::compact::{Syntax, compact};
use crate::tools::files_below;
use module::Module;

/// The layers from the bottom up. A module may import from its own and from lower ones.
const LAYERS: [&str; 5] = ["boundary/", "values/", "environment/", "shards/", MAIN];
/// The only module of the boundary that other layers may import.
const BOUNDARY_API: &str = "boundary/api.js";
/// The module that exports `startExecutor`, which gets the other layers as a function.
const START: &str = "boundary/start.js";
const MAIN: &str = "main.js";

/// Lists the modules below `directory`, in a stable order.
pub(crate) fn files(directory: &Path) -> Result<Vec<PathBuf>> {
    let mut found = files_below(directory)?;
    found.retain(|path| path.extension().is_some_and(|it| it == "js"));
    Ok(found)
}

/// Returns the script, without comments and indentation.
pub(crate) fn script(directory: &Path) -> Result<String> {
    let mut modules = BTreeMap::new();
    for file in files(directory)? {
        let name = file.strip_prefix(directory)?.to_string_lossy();
        let name = name.replace('\\', "/");
        let module = Module::parse(&name, &fs::read_to_string(&file)?);
        modules.insert(name.clone(), module.context(name)?);
    }
    join(&modules).context("the modules of the trampoline cannot be joined")
}

fn join(modules: &BTreeMap<String, Module>) -> Result<String> {
    check_unique_names(modules)?;
    let mut order = Vec::new();
    for entry in [START, MAIN] {
        ensure!(modules.contains_key(entry), "{entry} is missing");
        visit(modules, entry, &mut Vec::new(), &mut order)?;
    }
    for name in modules.keys() {
        ensure!(order.contains(&name.as_str()), "nothing imports {name}");
    }
    let (mut boundary, mut layers) = (String::new(), String::new());
    for name in order {
        let code = compact(&modules[name].code, Syntax::JavaScript);
        let part = match layer_of(name)? {
            0 => &mut boundary,
            _ => &mut layers,
        };
        part.push_str(&code.with_context(|| name.to_owned())?);
    }
    // Without a name, each frame of a stack trace would repeat the script's `data:` URL, which is its whole text.
    Ok(format!(
        "(() => {{\n'use strict';\n{boundary}startExecutor(() => {{\n{layers}}});\n}})();\n//# sourceURL=sandbox"
    ))
}

fn check_unique_names(modules: &BTreeMap<String, Module>) -> Result<()> {
    let mut owners = BTreeMap::new();
    for (name, module) in modules {
        for declared in &module.declared {
            let owner = *owners.entry(declared).or_insert(name);
            ensure!(owner == name, "both {owner} and {name} declare {declared}");
        }
    }
    Ok(())
}

/// Checks the imports of a module, and appends it to `order` after them. `path` has the modules that lead to it.
fn visit<'a>(
    modules: &'a BTreeMap<String, Module>,
    name: &'a str,
    path: &mut Vec<&'a str>,
    order: &mut Vec<&'a str>,
) -> Result<()> {
    ensure!(
        !path.contains(&name),
        "the imports have a cycle: {} -> {name}",
        path.join(" -> ")
    );
    if order.contains(&name) {
        return Ok(());
    }
    path.push(name);
    for import in &modules[name].imports {
        let from = &import.from;
        let provider = modules.get(from);
        let provider =
            provider.with_context(|| format!("{name} imports {from}, which is missing"))?;
        for wanted in &import.names {
            ensure!(
                provider.exported.contains(wanted),
                "{name} imports {wanted}, which {from} does not export"
            );
        }
        check_layers(name, from)?;
        visit(modules, from, path, order)?;
    }
    path.pop();
    order.push(name);
    Ok(())
}

fn check_layers(importer: &str, imported: &str) -> Result<()> {
    let (own, other) = (layer_of(importer)?, layer_of(imported)?);
    ensure!(
        other <= own,
        "{importer} imports {imported}, which is in a higher layer"
    );
    ensure!(
        own == 0 || other > 0 || imported == BOUNDARY_API,
        "{importer} imports {imported}, but may use the boundary only through {BOUNDARY_API}"
    );
    Ok(())
}

fn layer_of(name: &str) -> Result<usize> {
    let layer = LAYERS.iter().position(|it| name.starts_with(it));
    layer.with_context(|| format!("{name} is in none of the layers {LAYERS:?}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const VALID: [(&str, &str); 5] = [
        (START, "export function startExecutor() {}\n"),
        ("boundary/port.js", "let port;\nexport const post = 1;\n"),
        (BOUNDARY_API, "export { post } from './port.js';\n"),
        (
            "values/text.js",
            "// Texts.\nimport { post } from '../boundary/api.js';\nexport const text = post;\n",
        ),
        (MAIN, "import { text } from './values/text.js';\ntext;\n"),
    ];

    fn joined(changes: &[(&str, &str)]) -> Result<String> {
        let directory = tempfile::tempdir().unwrap();
        for (name, source) in VALID.iter().chain(changes) {
            let file = directory.path().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, source).unwrap();
        }
        script(directory.path())
    }

    #[test]
    fn modules_follow_their_imports_and_the_upper_layers_become_a_function() {
        assert_eq!(
            joined(&[]).unwrap(),
            "(() => {\n'use strict';\nfunction startExecutor() {}\nlet port;const post = 1;\
             startExecutor(() => {\nconst text = post;text;});\n})();\n//# sourceURL=sandbox"
        );
    }

    #[test]
    fn broken_imports_fail_the_build() {
        for (name, source, error) in [
            (
                MAIN,
                "import { txt } from './values/text.js';\n",
                "main.js imports txt, which values/text.js does not export",
            ),
            (MAIN, "import './lost.js';\n", "lost.js, which is missing"),
            (
                BOUNDARY_API,
                "export { post, port } from './port.js';\n",
                "imports port, which boundary/port.js does not export",
            ),
            (
                MAIN,
                "import { post } from './boundary/port.js';\n",
                "only through boundary/api.js",
            ),
            (START, "import '../values/text.js';\n", "in a higher layer"),
            (
                "boundary/port.js",
                "import './api.js';\nexport const post = 1;\n",
                "boundary/api.js -> boundary/port.js -> boundary/api.js",
            ),
            ("values/other.js", "function text() {}\n", "declare text"),
            ("values/other.js", "", "nothing imports values/other.js"),
        ] {
            let found = format!("{:#}", joined(&[(name, source)]).unwrap_err());
            assert!(found.contains(error), "{found}");
        }
    }
}
