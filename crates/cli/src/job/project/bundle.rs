//! The runs of esbuild for one program: their options and errors.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Seek, Write};
use std::path::Path;
use std::process::Command;

use serde::Deserialize;
use shared::browser_support::oldest_versions;
use tempfile::TempDir;

use super::globals::{self, Globals};
use super::positions::Origins;
use super::wasm_imports::WasmImport;
use super::{builtins, script};
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// Nothing is minified: error messages contain identifiers, and `positions` reads the comments.
const OPTIONS: &str = "--bundle --format=esm --platform=browser \
    --sourcemap=inline --sources-content=false --log-level=error --log-limit=5 --color=false \
    --define:global=globalThis --loader:.wasm=binary --loader:.bin=binary --loader:.csv=text";
/// The variables of a function. A script has those of its command line.
const ENVIRONMENT: [&str; 2] = [
    "process.env=__variables",
    "process.env.NODE_ENV=\"production\"",
];
const BUILTINS_PREFIX: &str = "node-builtins-";
const SOURCE_MAP_COMMENT: &str = "//# sourceMappingURL=data:application/json;base64,";

/// Pairs of an esbuild error fragment and the advice to append.
const ADVICE: [(&str, &str); 4] = [
    (
        "Could not resolve \".",
        "check the path, which is relative to the importing file",
    ),
    (
        "Could not resolve",
        "install the package with `npm install NAME`",
    ),
    (
        "Top-level return",
        "a program with imports must export a default function",
    ),
    (
        "No loader is configured",
        "pass other kinds of files with --file",
    ),
];

#[derive(Debug)]
pub(super) struct Bundle {
    pub(super) code: String,
    pub(super) origins: Origins,
    pub(super) wasm: Vec<WasmImport>,
    pub(super) uses_fs: bool,
    /// The code of the user's files and of packages, without Node's modules.
    pub(super) own_code: String,
}

/// The part of esbuild's metafile that lists each input's imports.
#[derive(Default, Deserialize)]
struct Metafile {
    inputs: BTreeMap<String, Input>,
}

#[derive(Deserialize)]
struct Input {
    imports: Vec<Import>,
}

#[derive(Deserialize)]
struct Import {
    path: String,
    kind: String,
}

impl Metafile {
    fn wasm_of_packages(&self, root: &Path) -> Vec<WasmImport> {
        let mut found = BTreeMap::new();
        for (importer, input) in self
            .inputs
            .iter()
            .filter(|(it, _)| it.contains("node_modules/"))
        {
            let is_wasm = |it: &&Import| {
                it.kind != "require-call" && it.path.starts_with('.') && it.path.ends_with(".wasm")
            };
            let imports = input.imports.iter().filter(is_wasm);
            let read = imports.flat_map(|it| WasmImport::read(root, importer, &it.path));
            found.extend(read.map(|it| (it.specifier.clone(), it)));
        }
        found.into_values().collect()
    }
}

/// Bundles `entry`, which is in `root`; or `text` under that name. A `script` has its directory on a device.
pub(super) fn run(
    esbuild: &Path,
    root: &Path,
    entry: &Path,
    text: Option<&str>,
    script: Option<&str>,
) -> Result<Bundle, Failure> {
    let name = entry.file_name().unwrap_or_default().to_string_lossy();
    let failed = |reason: &dyn std::fmt::Display| {
        Failure::message(format!("Cannot bundle {name}: {reason}"))
    };
    let unwritten = |error: io::Error| failed(&error);
    let generated = TempDir::with_prefix(BUILTINS_PREFIX).map_err(unwritten)?;
    let generated = generated.path();
    let random = generated.file_name().unwrap_or_default().to_string_lossy();
    builtins::write_stand_ins(generated).map_err(unwritten)?;
    let run = |options: &[String]| {
        let mut command = Command::new(esbuild);
        // NODE_PATH is searched last, so an installed package such as `buffer` wins.
        command.current_dir(root).env("NODE_PATH", generated);
        let browsers = oldest_versions()
            .into_iter()
            .map(|(name, major)| format!("{name}{major}"));
        command.arg(format!("--target={}", Vec::from_iter(browsers).join(",")));
        command.args(OPTIONS.split(' ')).args(options);
        let modules = builtins::names().filter(|name| !name.contains('/'));
        command.args(modules.map(|name| format!("--alias:node:{name}={name}")));
        match text {
            Some(text) => command
                .arg(format!("--sourcefile={name}"))
                .args(script.map(|_| script::loader(&name)))
                .stdin(file_with(text).map_err(unwritten)?),
            None => command.arg(format!("./{name}")),
        };
        let ran = command.output();
        let ran =
            ran.map_err(|error| failed(&format!("{} does not start: {error}", esbuild.display())))?;
        match ran.status.success() {
            true => Ok(ran),
            false => Err(failed(&errors(&String::from_utf8_lossy(&ran.stderr)))),
        }
    };

    // The command line has no plugins, so a first run only lists the imports.
    let (metafile, linker) = (
        generated.join("meta.json"),
        generated.join("cluster-linker.js"),
    );
    run(&[
        "--external:*.wasm".to_owned(),
        format!("--define:{}", ENVIRONMENT[1]),
        format!("--metafile={}", metafile.display()),
        format!(
            "--outfile={}",
            generated.join("cluster-unused.js").display()
        ),
    ])?;
    let metafile = fs::read(metafile).unwrap_or_default();
    let metafile: Metafile = serde_json::from_slice(&metafile).unwrap_or_default();
    let inputs = metafile.inputs.keys();
    let used = Vec::from_iter(
        inputs.filter_map(|it| it.split_once(&*random)?.1.strip_circumfix('/', ".js")),
    );
    let mut globals = Globals::default();
    globals.add(text.unwrap_or_default(), true);
    for path in metafile.inputs.keys().filter(|it| !it.contains(&*random)) {
        let code = fs::read_to_string(root.join(path)).unwrap_or_default();
        globals.add(&code, !path.contains("node_modules/"));
    }
    // Code that imports one of Node's modules is written for Node.
    globals.buffer |= used.iter().any(|it| builtins::has_polyfill(it));
    if script.is_some() || globals.need_polyfills() {
        let are_written =
            builtins::write_polyfills(generated, root, script.is_some()).map_err(unwritten)?;
        if !are_written && script.is_some() {
            return Err(failed(&"a script needs Node's built-in modules"));
        }
        globals.buffer &= are_written;
    }
    let (injected, definitions) = match script {
        Some(_) => (script::PRELUDE.to_owned(), globals.script_definitions()),
        None => {
            let environment = ENVIRONMENT.map(str::to_owned).to_vec();
            (
                globals.module(),
                [environment, globals.definitions()].concat(),
            )
        }
    };
    let wasm = metafile.wasm_of_packages(root);
    let mut options = Vec::from_iter(wasm.iter().map(|it| format!("--external:{}", it.specifier)));
    options.extend(definitions.iter().map(|it| format!("--define:{it}")));
    if !injected.is_empty() {
        let file = generated.join("cluster-globals.js");
        fs::write(&file, injected).map_err(unwritten)?;
        options.push(format!("--inject:{}", file.display()));
    }
    let links = String::from_iter(wasm.iter().enumerate().map(|(id, it)| it.linker(id)));
    if !links.is_empty() {
        fs::write(&linker, links).map_err(unwritten)?;
        options.push(format!("--inject:{}", linker.display()));
    }
    let ran = run(&options)?;
    let printed = String::from_utf8_lossy(&ran.stdout);
    let (code, map) = printed.rsplit_once(SOURCE_MAP_COMMENT).unwrap_or_default();
    if script.is_none() && !code.contains(" as default") && !code.contains("export default") {
        return Err(failed(
            &"it has no default export; write `export default (item) => …`",
        ));
    }
    // The directory's random name would give each bundle another hash. The length stays, and so do all columns.
    let fixed = format!("{BUILTINS_PREFIX:_<0$}", random.len());
    let name_of = |path: &str| match path.split_once(&*random) {
        Some((_, module)) => Some(format!("node:{}", module.trim_start_matches('/'))),
        None => (path == name || root.join(path).is_file()).then(|| path.to_owned()),
    };
    let origins = Origins::read(code, map.trim(), name_of);
    let mut code = globals::with_locations(code, script.unwrap_or("/"), name_of);
    let mut is_builtin = false;
    let own_code = code.split_inclusive('\n').filter(|line| {
        if let Some(name) = line.trim().strip_prefix("// ").and_then(name_of) {
            is_builtin = name.starts_with("node:");
        }
        !is_builtin
    });
    let own_code = own_code.collect();
    if script.is_some() {
        code = script::as_function(&code);
    }
    let redirect = |code: String, it: &WasmImport| {
        code.replace(
            &format!("\"{}\"", it.specifier),
            &format!("\"{}\"", it.loader_url()),
        )
    };
    Ok(Bundle {
        code: wasm.iter().fold(code.replace(&*random, &fixed), redirect),
        wasm,
        own_code,
        uses_fs: used.iter().any(|it| it.starts_with("fs")),
        origins: origins.ok_or_else(|| failed(&"its source map is invalid"))?,
    })
}

fn file_with(text: &str) -> io::Result<fs::File> {
    let mut file = tempfile::tempfile()?;
    file.write_all(text.as_bytes())?;
    file.rewind()?;
    Ok(file)
}

/// A line `FILE:LINE: MESSAGE` for each error in esbuild's log, whose own advice names flags that `cluster` lacks.
fn errors(log: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for error in log.split("[ERROR] ").skip(1) {
        let message = error.lines().next().unwrap_or_default();
        let position = error
            .lines()
            .nth(2)
            .and_then(|line| line.trim().strip_suffix(':'));
        let position = position.and_then(|position| position.rsplit_once(':'));
        let position = position.map_or_else(String::new, |(line, _)| format!("{line}: "));
        let advice = ADVICE.iter().find(|(part, _)| message.contains(part));
        let advice = advice.map_or_else(String::new, |(_, advice)| format!("; {advice}"));
        lines.push(output::one_line(&format!("{position}{message}{advice}")));
    }
    match lines.is_empty() {
        true => output::one_line(log.trim()),
        false => lines.join("\n"),
    }
}
