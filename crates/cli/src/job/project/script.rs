//! A Node script as a program: a function that evaluates the script's whole bundle, once for each command line.

use super::detect;
use crate::terminal::failure::Failure;

/// The first module of the bundle. `__line`, `__run` and `__kept` are those of [`as_function`].
pub(super) const PRELUDE: &str = "require('fs');
__run.finish = require('node_script').startProcess(__line, {
  polyfill: require('cluster-polyfills/fs.js'), events: require('events'), path: require('path'),
  process: require('process'), stream: require('stream'), util: require('util'),
}, __kept);";

/// Returns the script's text, in which the tests for being the main module hold. All columns stay.
pub(super) fn entry(path: &str, code: &str) -> Result<String, Failure> {
    if detect::exports_default(code) && !code.contains("process.argv") {
        return Err(Failure::usage(format!(
            "{path} exports a function, and so takes no command line. Pass its data with --input, and values with --arg"
        )));
    }
    let code = code.replacen("#!", "//", usize::from(code.starts_with("#!")));
    Ok(code
        .replace("require.main", "      module")
        .replace("import.meta.main", "            true"))
}

/// Returns the esbuild option for the language of a script that it reads from standard input.
pub(super) fn loader(name: &str) -> &'static str {
    match name.to_lowercase().ends_with("ts") {
        true => "--loader=ts",
        false => "--loader=js",
    }
}

/// Wraps a bundle, without moving any of its lines.
pub(super) fn as_function(bundle: &str) -> String {
    // A script's exports come last, and mean nothing. That of CommonJS is the call that runs it.
    let body = match bundle.rsplit_once("\nexport default require_") {
        Some((body, call)) => format!("{body}\nrequire_{call}"),
        None => (bundle.rsplit_once("\nexport {\n").map_or(bundle, |it| it.0)).to_owned(),
    };
    format!(
        "const __kept = {{}}; export default (__line) => {{ const __run = {{}}; \
         const __evaluated = (async () => {{ {body}\n\
         }})(); return __run.finish?.(__evaluated) ?? __evaluated; }};\n"
    )
}
