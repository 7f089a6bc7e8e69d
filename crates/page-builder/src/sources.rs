//! The hand-written page sources and the sandbox's scripts.
//!
//! A `.html` file is a page, and every other file beside it is an asset. The sandbox's scripts are inlined into
//! `sandbox.html`, whose CSP allows them by hash.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use build_pages::Mode;

use crate::assets::{Assets, Page};
use crate::esbuild::{self, Esbuild};
use crate::tools::files_below;
use crate::{gallery, licences, trampoline};

/// The directories of the volunteer's pages, and of the others.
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
    for directory in PAGE_DIRS.iter().chain([&SANDBOX_DIR, &esbuild::MANIFESTS]) {
        files.extend(files_in(&root.join(directory))?);
    }
    files.extend(files_below(&root.join(SANDBOX_DIR).join("trampoline"))?);
    files.extend(gallery::files(root)?);
    files.extend([EDITOR_FILE, SECRET_SCANNER, SECRET_PATTERNS].map(|it| root.join(it)));
    Ok(files)
}

/// The sources of one build.
pub(crate) struct Sources<'a> {
    pub(crate) root: &'a Path,
    pub(crate) mode: Mode,
    pub(crate) esbuild: &'a Esbuild,
}

impl Sources<'_> {
    /// Reads every source file that is not a page as an asset. `runtimes` is the version of the runtime bundles.
    pub(crate) fn collect(&self, runtimes: &str) -> Result<Assets> {
        let mut assets = Assets::default();
        if self.mode != Mode::WorkerOnly {
            self.add_parts_of_dashboard(&mut assets)?;
        }
        for file in self.page_files()? {
            let name = name_of(&file);
            match extension(&file) {
                "html" => {}
                _ if RUNTIME_PARTS.contains(&&*name) => {}
                _ if name == RUNTIME_SCRIPT => {
                    let names = RUNTIME_PARTS.into_iter().chain([RUNTIME_SCRIPT]);
                    let parts = names.map(|it| read(&file.with_file_name(it)));
                    let script = self.esbuild.script(&parts.collect::<Result<String>>()?)?;
                    assets.add_template(name, substitute(&script, "{{runtimes}}", runtimes)?)?;
                }
                "css" | "js" => assets.add_template(name, self.minified(&file)?)?,
                "webmanifest" => assets.add_template(name, read(&file)?)?,
                _ => assets.add(name, fs::read(&file)?)?,
            }
        }
        Ok(assets)
    }

    /// Adds the dashboard's assets that lie outside `PAGE_DIRS`.
    fn add_parts_of_dashboard(&self, assets: &mut Assets) -> Result<()> {
        assets.add(EDITOR, read(&self.root.join(EDITOR_FILE))?)?;
        let scanner = self.root.join(SECRET_SCANNER);
        assets.add(name_of(&scanner), self.minified(&scanner)?)?;
        let patterns = read(&self.root.join(SECRET_PATTERNS))?;
        assets.add("secret-patterns.js", format!("export default {patterns}"))?;
        gallery::add(self.root, assets)
    }

    /// Returns the pages by file name, with their references resolved. `math` is the module that the sandbox embeds.
    pub(crate) fn pages(
        &self,
        assets: &mut Assets,
        licences: &str,
        math: &[u8],
    ) -> Result<Vec<(String, Page)>> {
        let mut pages = Vec::new();
        for file in self.page_files()? {
            if extension(&file) == "html" {
                let page = assets.page(&read(&file)?);
                let mut page = page.with_context(|| file.display().to_string())?;
                let name = name_of(&file);
                if name == licences::PAGE {
                    page.html = substitute(&page.html, licences::MARK, licences)?;
                }
                pages.push((name, page));
            }
        }
        let sandbox = sandbox(&self.root.join(SANDBOX_DIR), assets, math, self.esbuild)?;
        pages.push(("sandbox.html".into(), sandbox));
        Ok(pages)
    }

    fn page_files(&self) -> Result<Vec<PathBuf>> {
        let directories = match self.mode {
            Mode::WorkerOnly => &PAGE_DIRS[..1],
            Mode::Quick | Mode::Small | Mode::WithinBudget => &PAGE_DIRS,
        };
        let files = directories.iter().map(|it| files_in(&self.root.join(it)));
        Ok(files.collect::<Result<Vec<_>>>()?.concat())
    }

    fn minified(&self, file: &Path) -> Result<String> {
        let minified = match extension(file) {
            "css" => self.esbuild.style_sheet(&read(file)?),
            _ => self.esbuild.script(&read(file)?),
        };
        minified.with_context(|| file.display().to_string())
    }
}

fn sandbox(directory: &Path, assets: &mut Assets, math: &[u8], esbuild: &Esbuild) -> Result<Page> {
    let trampoline = trampoline::script(&directory.join("trampoline"), esbuild)?;
    // The trampoline is embedded as text, which compresses well. The broker passes it to `btoa`, so it must be ASCII.
    ensure!(trampoline.is_ascii(), "the trampoline is not all ASCII");
    let trampoline = serde_json::to_string(&trampoline)?;
    let broker = esbuild.script_with_its_names(&read(&directory.join("broker.js"))?)?;
    let broker = substitute(&broker, "{{libm}}", &BASE64.encode(math))?;
    let broker = substitute(&broker, r#""{{trampoline}}""#, &trampoline)?;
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

    fn sandbox_with(main: &str) -> Result<Page> {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir_all(directory.path().join("trampoline/boundary")).unwrap();
        for (name, text) in [
            ("sandbox.html", "<script>{{broker}}</script>"),
            ("broker.js", "run('{{trampoline}}', '{{libm}}');"),
            (
                "trampoline/boundary/start.js",
                "export function startExecutor() {} // It starts.",
            ),
            ("trampoline/boundary/api.js", ""),
            ("trampoline/main.js", main),
        ] {
            fs::write(directory.path().join(name), text).unwrap();
        }
        let (mut assets, esbuild) = (Assets::default(), esbuild::installed());
        sandbox(directory.path(), &mut assets, b"\0asm", &esbuild)
    }

    #[test]
    fn sandbox_page_inlines_its_scripts() {
        assert_eq!(
            sandbox_with("say('é')").unwrap().html,
            r#"<script>run("(()=>{'use strict';function startExecutor(){}startExecutor(()=>{say(\"\\xE9\");})})();\n//# sourceURL=sandbox","AGFzbQ==");
</script>"#
        );
    }

    #[test]
    fn end_tag_in_a_string_does_not_end_the_sandbox_script() {
        let html = sandbox_with("say('</script>')").unwrap().html;
        assert_eq!(html.matches("</script").count(), 1, "{html}");
    }

    #[test]
    fn sandbox_script_with_html_markers_or_non_ascii_is_rejected() {
        for script in ["say('<!--')", "say(/é/)"] {
            assert!(sandbox_with(script).is_err(), "{script}");
        }
    }
}
