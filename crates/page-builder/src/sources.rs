//! The hand-written page sources and the sandbox's scripts.
//!
//! A `.html` file is a page, and every other file beside it is an asset. The sandbox's scripts are inlined into
//! `sandbox.html`, whose CSP allows them by hash.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use crate::assets::{Assets, Page};
use crate::compact::{Syntax, compact};
use crate::gallery;
use crate::licences;
use crate::trampoline;

const PAGE_DIRS: [&str; 3] = [
    "worker-wasm/pages",
    "client-wasm/pages",
    "client-wasm/plain",
];
/// The dashboard's editor as bundled by `cargo xtask editor`, and its asset name.
const EDITOR_FILE: &str = "client-wasm/editor/bundle.js";
pub(crate) const EDITOR: &str = "editor.js";
/// The dashboard searches for secrets with the scanner of the JavaScript client, and the patterns of all senders.
const SECRET_SCANNER: &str = "clients/js/src/secret-scanner.js";
const SECRET_PATTERNS: &str = "clients/python/src/cluster_client/_transport/secret_patterns.json";
/// The sandbox's `Math`, as compiled by `cargo xtask math`.
pub(crate) const MATH_FILE: &str = "worker-wasm/libm/libm.wasm";
/// The entry point of the runtime's Web Worker, and the scripts that are put in front of it to save requests.
const RUNTIME_SCRIPT: &str = "worker-runtime.js";
const RUNTIME_PARTS: [&str; 5] = [
    "data-account.js",
    "downloads.js",
    "file-cache.js",
    "jit-probe.js",
    "result-uploads.js",
];
/// The sources of the iframe in which job code runs.
const SANDBOX_DIR: &str = "worker-wasm/sandbox";

/// Lists all source files of `dist/` other than the compiled modules, in a stable order.
pub(crate) fn files(root: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for directory in PAGE_DIRS.iter().chain([&SANDBOX_DIR]) {
        files.extend(files_in(&root.join(directory))?);
    }
    let modules = root.join(SANDBOX_DIR).join("trampoline");
    files.extend(trampoline::files(&modules)?);
    files.extend(gallery::files(root)?);
    files.extend([EDITOR_FILE, SECRET_SCANNER, SECRET_PATTERNS].map(|it| root.join(it)));
    Ok(files)
}

/// Reads every source file that is not a page as an asset. `runtimes` is the version of the runtime bundles.
pub(crate) fn collect(root: &Path, runtimes: &str) -> Result<Assets> {
    let mut assets = Assets::default();
    let editor = root.join(EDITOR_FILE);
    let editor = fs::read(&editor).with_context(|| editor.display().to_string())?;
    assets.add(EDITOR, editor)?;
    let scanner = root.join(SECRET_SCANNER);
    assets.add(name_of(&scanner), read_compact(&scanner)?)?;
    let patterns = read(&root.join(SECRET_PATTERNS))?;
    assets.add("secret-patterns.js", format!("export default {patterns}"))?;
    gallery::add(root, &mut assets)?;
    for directory in PAGE_DIRS {
        for file in files_in(&root.join(directory))? {
            match extension(&file) {
                "html" => {}
                _ if RUNTIME_PARTS.contains(&&*name_of(&file)) => {}
                _ if name_of(&file) == RUNTIME_SCRIPT => {
                    let names = RUNTIME_PARTS.into_iter().chain([RUNTIME_SCRIPT]);
                    let parts = names.map(|name| read_compact(&file.with_file_name(name)));
                    let script = parts.collect::<Result<String>>()?;
                    assets.add_template(
                        RUNTIME_SCRIPT,
                        substitute(&script, "{{runtimes}}", runtimes)?,
                    )?;
                }
                "css" | "js" => {
                    assets.add_template(name_of(&file), read_compact(&file)?)?;
                }
                "webmanifest" => {
                    assets.add_template(name_of(&file), fs::read_to_string(&file)?)?;
                }
                _ => assets.add(name_of(&file), fs::read(&file)?)?,
            }
        }
    }
    Ok(assets)
}

/// Returns the pages by file name, with their references resolved. `math` is the module that the sandbox embeds.
pub(crate) fn pages(
    root: &Path,
    assets: &mut Assets,
    licences: &str,
    math: &[u8],
) -> Result<Vec<(String, Page)>> {
    let mut pages = Vec::new();
    for directory in PAGE_DIRS {
        for file in files_in(&root.join(directory))? {
            if extension(&file) == "html" {
                let page = assets.page(&fs::read_to_string(&file)?);
                let mut page = page.with_context(|| file.display().to_string())?;
                let name = name_of(&file);
                if name == licences::PAGE {
                    page.html = substitute(&page.html, licences::MARK, licences)?;
                }
                pages.push((name, page));
            }
        }
    }
    pages.push((
        "sandbox.html".into(),
        sandbox(&root.join(SANDBOX_DIR), assets, math)?,
    ));
    Ok(pages)
}

fn sandbox(directory: &Path, assets: &mut Assets, math: &[u8]) -> Result<Page> {
    let trampoline = trampoline::script(&directory.join("trampoline"))?;
    // The trampoline is embedded as text, which compresses well. The broker passes it to `btoa`, so it must be ASCII.
    ensure!(trampoline.is_ascii(), "the trampoline is not all ASCII");
    let trampoline = serde_json::to_string(&trampoline)?;
    let broker = read_compact(&directory.join("broker.js"))?;
    let broker = substitute(&broker, "{{libm}}", &BASE64.encode(math))?;
    let broker = substitute(&broker, "{{trampoline}}", &trampoline)?;
    ensure!(
        !["</script", "<!--"].iter().any(|it| broker.contains(it)),
        "the sandbox's script would not end where its element does"
    );
    let page = assets.page(&substitute(
        &read(&directory.join("sandbox.html"))?,
        "{{broker}}",
        "\u{0}",
    )?)?;
    Ok(Page {
        html: page.html.replace('\u{0}', &broker),
        ..page
    })
}

fn read(file: &Path) -> Result<String> {
    fs::read_to_string(file).with_context(|| file.display().to_string())
}

fn read_compact(file: &Path) -> Result<String> {
    let syntax = match extension(file) {
        "css" => Syntax::Css,
        _ => Syntax::JavaScript,
    };
    compact(&read(file)?, syntax).with_context(|| file.display().to_string())
}

fn substitute(template: &str, mark: &str, text: &str) -> Result<String> {
    ensure!(
        template.matches(mark).count() == 1,
        "{mark} must stand exactly once in its template"
    );
    Ok(template.replace(mark, text))
}

/// The files directly in `directory`, without tests and type declarations.
fn files_in(directory: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(directory).with_context(|| directory.display().to_string())?;
    let mut files = Vec::new();
    for entry in entries {
        let entry = entry?;
        let name = name_of(&entry.path());
        let is_for_checks = name.ends_with(".test.mjs") || name.ends_with(".d.ts");
        if entry.file_type()?.is_file() && !is_for_checks {
            files.push(entry.path());
        }
    }
    files.sort();
    Ok(files)
}

fn extension(file: &Path) -> &str {
    let extension = file.extension().unwrap_or_default();
    extension.to_str().unwrap_or_default()
}

fn name_of(file: &Path) -> String {
    let name = file.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sandbox_page_inlines_its_scripts() {
        let directory = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| fs::write(directory.path().join(name), text).unwrap();
        write("sandbox.html", "<script>{{broker}}</script>");
        write(
            "broker.js",
            "const T = {{trampoline}}, U = {{}}, M = '{{libm}}';",
        );
        fs::create_dir_all(directory.path().join("trampoline/boundary")).unwrap();
        write("trampoline/boundary/start.js", "// It starts.\n");
        write("trampoline/main.js", "\"it's\"\n");
        let page = sandbox(directory.path(), &mut Assets::default(), b"\0asm").unwrap();
        assert_eq!(
            page.html,
            "<script>const T = \"(() => {\\n'use strict';\\nstartExecutor(() => {\\n\\\"it's\\\"\\n});\\n})();\\n//# sourceURL=sandbox\", U = {{}}, M = 'AGFzbQ==';</script>"
        );
    }

    #[test]
    fn sandbox_script_with_html_markers_or_non_ascii_is_rejected() {
        let directory = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| fs::write(directory.path().join(name), text).unwrap();
        write("sandbox.html", "<script>{{broker}}</script>");
        write("broker.js", "btoa({{trampoline}}, '{{libm}}')");
        fs::create_dir_all(directory.path().join("trampoline/boundary")).unwrap();
        write("trampoline/boundary/start.js", "");
        for (script, is_fine) in [
            ("1", true),
            ("'</script>'", false),
            ("'<!--'", false),
            ("'\u{e9}'", false),
            ("`// text`", true),
        ] {
            write("trampoline/main.js", script);
            let page = sandbox(directory.path(), &mut Assets::default(), &[]);
            assert_eq!(page.is_ok(), is_fine, "{script}");
        }
    }
}
