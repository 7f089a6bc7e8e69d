//! JavaScript and TypeScript projects: programs that import local files and npm packages.
//!
//! The bundle travels as a job file, so its size is not limited like a program's. The program itself is one import.

mod builtins;
mod bundle;
mod detect;
mod download;
mod esbuild;
mod exports;
mod globals;
mod library_files;
mod lock;
mod positions;
mod registry;
mod script;
mod wasm_imports;

use std::fs;
use std::path::{Path, PathBuf};

use shared::ids::Digest32;

use crate::terminal::failure::Failure;
use bundle::Bundle;
use detect::Bundling;
pub(crate) use download::{Missing, cache_directory, store};
pub(crate) use library_files::{LibraryFiles, is_model};
pub(crate) use lock::Lock;

/// The directory of the job files that are generated for a program. `sandbox/trampoline/environment/web/web.js` has the same name.
pub(crate) const GENERATED: &str = ".cluster";

/// Code that may load a file at run time.
const LOADERS: [&str; 8] = [
    "fetch(",
    "fetch.",
    "fetch;",
    "fetch,",
    "import(",
    "importScripts",
    "new Worker",
    "XMLHttpRequest",
];

/// Code by which a package finds its own files for `fs`. The first is its `__dirname`.
const OWN_LOCATIONS: [&str; 2] = ["\"/node_modules/", "import.meta.url"];

/// A program that is bundled, or that may load library files.
#[derive(Debug)]
pub(crate) struct Project {
    /// The bundle's name among the job's files. It contains the bundle's hash.
    pub(crate) bundle_name: String,
    /// A program that devices run as it is, as a module. Only discovery runs have it, under `bundle_name`.
    pub(crate) unbundled: Option<String>,
    /// The `.wasm` files that the bundle imports, by their names among the job's files.
    pub(crate) imported: Vec<(String, PathBuf)>,
    /// A module to import before the bundle.
    preload: Option<String>,
    /// `None` for a program from standard input.
    pub(crate) lock_path: Option<PathBuf>,
    /// `None` if the bundle cannot load files.
    pub(crate) library_files: Option<LibraryFiles>,
    /// The bundled files that belong to no package.
    pub(crate) own_sources: Vec<PathBuf>,
}

/// Job files by name, with their text.
pub(crate) type GeneratedFiles = Vec<(String, String)>;

impl Project {
    /// Bundles the program at `path`, whose text is `code`, if it needs that. Returns `None` if devices can run it as it
    /// is, and it names no library file. A script, which runs as a command, has its `directory` on a device.
    pub(crate) fn build(
        path: &str,
        code: &str,
        directory: Option<&str>,
    ) -> Result<Option<(Self, GeneratedFiles)>, Failure> {
        let mut shape = detect::shape(Path::new(path), code);
        if directory.is_some() {
            shape.bundling = Bundling::Required;
        }
        if shape.bundling == Bundling::Unneeded && !loads_files(code) {
            return Ok(None);
        }
        let unreadable = |error| Failure::message(format!("Cannot read '{path}': {error}"));
        // A pipe such as `<(…)` has no directory, and cannot be read again.
        let path = if Path::new(path).is_file() { path } else { "-" };
        let entry = match path {
            "-" => fs::canonicalize(".").map(|directory| directory.join("stdin.js")),
            path => fs::canonicalize(path),
        };
        let entry = entry.map_err(unreadable)?;
        let root = entry.parent().unwrap_or(&entry);
        let text = match shape.is_function_body {
            _ if directory.is_some() => Some(script::entry(path, code)?),
            true => Some(format!(
                "export default async function(_,{{args,console}}){{{}\n}}",
                code.replacen("#!", "//", usize::from(code.starts_with("#!")))
            )),
            false => (path == "-").then(|| code.to_owned()),
        };
        let run =
            |esbuild: PathBuf| bundle::run(&esbuild, root, &entry, text.as_deref(), directory);
        let bundle = match shape.bundling {
            Bundling::Unneeded => None,
            Bundling::Optional => esbuild::find(root).and_then(run).ok(),
            Bundling::Required => Some(esbuild::find(root).and_then(run)?),
        };
        let Some(bundle) = bundle else {
            let module = text.unwrap_or_else(|| code.to_owned());
            let project = Self::new(path, root, &module, None);
            let project = project.library_files.is_some().then_some(Self {
                unbundled: Some(module),
                ..project
            });
            return Ok(project.map(|project| (project, Vec::new())));
        };
        let project = Self {
            imported: Vec::from_iter(
                bundle
                    .wasm
                    .iter()
                    .map(|it| (it.name.clone(), it.path.clone())),
            ),
            preload: pdfjs_worker(code, &bundle.origins.sources),
            ..Self::new(path, root, &bundle.code, Some(&bundle))
        };
        let origins = serde_json::to_string(&bundle.origins).expect("positions are JSON");
        let mut files = vec![
            (format!("{}.positions", project.bundle_name), origins),
            (project.bundle_name.clone(), bundle.code),
        ];
        for wasm in &bundle.wasm {
            // The sandbox looks for the positions of every generated module, and would report them as missing.
            let positions = r#"{"sources":[],"positions":[]}"#.to_owned();
            files.push((format!("{}.mjs.positions", wasm.name), positions));
            files.push((format!("{}.mjs", wasm.name), wasm.loader()));
        }
        Ok(Some((project, files)))
    }

    fn new(path: &str, root: &Path, module: &str, bundle: Option<&Bundle>) -> Self {
        let sources = bundle.map_or(&[][..], |it| &it.origins.sources);
        let code = bundle.map_or(module, |it| &it.own_code);
        let uses_fs = bundle.is_some_and(|it| it.uses_fs);
        let reads_packages = uses_fs && OWN_LOCATIONS.iter().any(|it| code.contains(it));
        let hash = Digest32::of(module.as_bytes()).to_string();
        let library_files = LibraryFiles::new(root, sources);
        let own_sources = sources.iter().filter(|it| !it.contains("node_modules"));
        Self {
            bundle_name: format!("{GENERATED}/bundle-{}.mjs", &hash[..32]),
            unbundled: None,
            imported: Vec::new(),
            preload: None,
            own_sources: own_sources.map(|it| root.join(it)).collect(),
            lock_path: (path != "-").then(|| format!("{path}.lock").into()),
            library_files: Some(library_files)
                .filter(|it| (loads_files(code) || reads_packages) && it.may_serve(code)),
        }
    }

    /// A JavaScript expression for the program's function. CommonJS may export it as `exports.default`.
    pub(crate) fn main_function(&self) -> String {
        let main = format!(
            "await import('./{}').then(({{ default: main }}) => main?.default ?? main)",
            self.bundle_name
        );
        match &self.preload {
            Some(module) => format!("(await import({}), {main})", serde_json::json!(module)),
            None => main,
        }
    }
}

pub(crate) fn loads_files(code: &str) -> bool {
    LOADERS.iter().any(|it| code.contains(it))
}

/// The worker module of PDF.js, unless the program provides it. In Node the library finds it by itself, so programs
/// written for Node do not name it; elsewhere it uses one that was imported before.
fn pdfjs_worker(code: &str, sources: &[String]) -> Option<String> {
    if code.contains("workerSrc") || sources.iter().any(|it| it.contains("/pdf.worker.")) {
        return None;
    }
    sources.iter().find_map(|source| {
        let (directory, name) = source.rsplit_once('/')?;
        let is_pdfjs =
            directory.contains("/pdfjs-dist/") && matches!(name, "pdf.mjs" | "pdf.min.mjs");
        is_pdfjs.then(|| format!("./{directory}/pdf.worker.min.mjs"))
    })
}
