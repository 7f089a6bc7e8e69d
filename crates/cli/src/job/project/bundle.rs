//! One run of esbuild: its options, the stand-ins for Node's built-in modules, and its errors.

use std::fs;
use std::io::{self, Seek, Write};
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use super::positions::Origins;
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// Nothing is minified: error messages contain identifiers, and `positions` reads the comments.
const OPTIONS: &str = "--bundle --format=esm --platform=browser --target=es2022 \
    --sourcemap=inline --sources-content=false --log-level=error --log-limit=5 --color=false \
    --define:global=globalThis --define:process.env={} --define:process.env.NODE_ENV=\"production\" \
    --loader:.wasm=binary --loader:.bin=binary --loader:.csv=text";
const NODE_BUILTINS: &str = "assert assert/strict async_hooks buffer child_process cluster console constants crypto dgram \
    diagnostics_channel dns dns/promises domain events fs fs/promises http http2 https inspector module net os path \
    path/posix path/win32 perf_hooks process punycode querystring readline readline/promises repl stream \
    stream/consumers stream/promises stream/web string_decoder timers timers/promises tls tty url util util/types v8 vm \
    wasi worker_threads zlib";
const BUILTIN_SOURCE: &str = include_str!("node_builtin.js");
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
}

/// Bundles `entry`, which is in `root`; or `text` under that name.
pub(super) fn run(
    esbuild: &Path,
    root: &Path,
    entry: &Path,
    text: Option<&str>,
) -> Result<Bundle, Failure> {
    let name = entry.file_name().unwrap_or_default().to_string_lossy();
    let failed = |reason: &dyn std::fmt::Display| {
        Failure::message(format!("Cannot bundle {name}: {reason}"))
    };
    let builtins = write_builtins().map_err(|error| failed(&error))?;
    let mut command = Command::new(esbuild);
    // NODE_PATH is searched last, so an installed package such as `buffer` wins.
    command.current_dir(root).env("NODE_PATH", builtins.path());
    command.args(OPTIONS.split(' '));
    let modules = NODE_BUILTINS.split(' ').filter(|name| !name.contains('/'));
    command.args(modules.map(|name| format!("--alias:node:{name}={name}")));
    match text {
        Some(text) => command
            .arg(format!("--sourcefile={name}"))
            .stdin(file_with(text).map_err(|error| failed(&error))?),
        None => command.arg(format!("./{name}")),
    };
    let ran = command.output();
    let ran =
        ran.map_err(|error| failed(&format!("{} does not start: {error}", esbuild.display())))?;
    if !ran.status.success() {
        return Err(failed(&errors(&String::from_utf8_lossy(&ran.stderr))));
    }
    let printed = String::from_utf8_lossy(&ran.stdout);
    let (code, map) = printed.rsplit_once(SOURCE_MAP_COMMENT).unwrap_or_default();
    if !code.contains(" as default") && !code.contains("export default") {
        return Err(failed(
            &"it has no default export; write `export default (item) => …`",
        ));
    }
    // The directory's random name would give each bundle another hash. The length stays, and so do all columns.
    let random = builtins
        .path()
        .file_name()
        .unwrap_or_default()
        .to_string_lossy();
    let fixed = format!("{BUILTINS_PREFIX:_<0$}", random.len());
    let name_of = |path: &str| match path.split_once(&*random) {
        Some((_, module)) => Some(format!("node:{}", module.trim_start_matches('/'))),
        None => (path == name || root.join(path).is_file()).then(|| path.to_owned()),
    };
    let origins = Origins::read(code, map.trim(), name_of);
    Ok(Bundle {
        code: code.replace(&*random, &fixed),
        origins: origins.ok_or_else(|| failed(&"its source map is invalid"))?,
    })
}

fn write_builtins() -> io::Result<TempDir> {
    let directory = TempDir::with_prefix(BUILTINS_PREFIX)?;
    fs::write(directory.path().join("cluster-builtin.js"), BUILTIN_SOURCE)?;
    for name in NODE_BUILTINS.split(' ') {
        let path = directory.path().join(format!("{name}.js"));
        fs::create_dir_all(path.parent().unwrap_or(directory.path()))?;
        fs::write(
            path,
            format!("module.exports = require('cluster-builtin').builtin('{name}');"),
        )?;
    }
    Ok(directory)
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
