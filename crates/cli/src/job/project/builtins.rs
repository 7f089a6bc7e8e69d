//! Node's built-in modules in a bundle. Those that only compute come from `@jspm/core`; the others throw when used.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::{download, esbuild, registry};
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// `crypto` is not among them: it would add 3.5 MB to each library that only probes for it.
const PURE: &str = "assert assert/strict buffer events path path/posix punycode querystring stream stream/promises \
    string_decoder url util util/types zlib";
const OTHERS: &str = "async_hooks child_process cluster console constants crypto dgram diagnostics_channel dns \
    dns/promises domain fs fs/promises http http2 https inspector module net os path/win32 perf_hooks process readline \
    readline/promises repl stream/consumers stream/web timers timers/promises tls tty v8 vm wasi worker_threads";
const STAND_INS: &str = include_str!("node_builtin.js");

const VERSION: &str = "2.1.0";
const SHA512: &str =
    "3sRl+pkyFY/kLmHl0cgHiFp2xEqErA8N3ECjMs7serSUBmoJ70lBa0PG5t0IM6WJgdZNyyI0R8YFfi5wM8+mzg==";
const MODULES: &str = "nodelibs/browser";
/// The package runs `process.nextTick` on a timer. Timers end with their shard, which would block its queue for good.
const NEXT_TICK: (&str, &str) = ("setTimeout(drainQueue, 0)", "queueMicrotask(drainQueue)");

pub(super) fn names() -> impl Iterator<Item = &'static str> {
    PURE.split(' ').chain(OTHERS.split(' '))
}

pub(super) fn is_pure(name: &str) -> bool {
    PURE.split(' ').any(|it| it == name)
}

pub(super) fn write_stand_ins(directory: &Path) -> io::Result<()> {
    fs::write(directory.join("cluster-builtin.js"), STAND_INS)?;
    for name in names() {
        let code = format!("module.exports = require('cluster-builtin').builtin('{name}');");
        write(&directory.join(format!("{name}.js")), &code)?;
    }
    Ok(())
}

/// Replaces the stand-ins of the pure modules. Many programs import one without using it, so a failed download is no error.
pub(super) fn write_pure(directory: &Path, root: &Path) -> io::Result<()> {
    let modules = match package(root) {
        Ok(package) => package.join(MODULES),
        Err(error) => {
            output::err(&output::one_line(&format!(
                "Note: Node's built-in modules need `npm install @jspm/core@{VERSION}`. {}",
                error.into_text()
            )));
            return Ok(());
        }
    };
    // Copied, so that the bundle and its hash do not depend on where the package is.
    let copy = |name: &str| {
        let code = fs::read_to_string(modules.join(name))?.replace(NEXT_TICK.0, NEXT_TICK.1);
        write(&directory.join("cluster-polyfills").join(name), &code)
    };
    for entry in fs::read_dir(&modules)? {
        if let Some(name) = entry?
            .file_name()
            .to_str()
            .filter(|it| it.starts_with("chunk-"))
        {
            copy(name)?;
        }
    }
    for name in PURE.split(' ') {
        copy(&format!("{name}.js"))?;
        let code = format!(
            "module.exports = require('cluster-builtin').completed('{name}', require('cluster-polyfills/{name}.js'));"
        );
        write(&directory.join(format!("{name}.js")), &code)?;
    }
    Ok(())
}

/// Returns the project's own copy of the package, or one that is downloaded at most once.
fn package(root: &Path) -> Result<PathBuf, Failure> {
    let is_pinned = |it: &PathBuf| esbuild::version_of(it).as_deref() == Some(VERSION);
    let mut installed = root
        .ancestors()
        .map(|it| it.join("node_modules/@jspm/core"));
    if let Some(package) = installed.find(is_pinned) {
        return Ok(package);
    }
    let tools = download::cache_directory("tools")?;
    let package = tools.join(format!("jspm-core-{VERSION}"));
    if !is_pinned(&package) {
        output::err(&format!(
            "Note: downloading Node's built-in modules, @jspm/core {VERSION}, once"
        ));
        let mut archive = registry::archive(("jspm", "core", VERSION), SHA512, &tools)?;
        let unpacked = TempDir::new_in(&tools).and_then(|staging| {
            archive.unpack(&staging)?;
            fs::rename(staging.path().join("package"), &package)
        });
        // Another command may have been quicker.
        if !is_pinned(&package) {
            unpacked.map_err(|error| download::unwritable(&package, &error))?;
        }
    }
    Ok(package)
}

fn write(path: &Path, code: &str) -> io::Result<()> {
    path.parent().map(fs::create_dir_all).transpose()?;
    fs::write(path, code)
}
