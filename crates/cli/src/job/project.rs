//! JavaScript and TypeScript projects: programs that import local files and npm packages.
//!
//! The bundle travels as a job file, so its size is not limited like a program's. The program itself is one import.

mod bundle;
mod detect;
mod download;
mod esbuild;
mod library_files;
mod lock;
mod positions;

use std::fs;
use std::path::{Path, PathBuf};

use shared::ids::Digest32;

use crate::terminal::failure::Failure;
use detect::Bundling;
pub(crate) use library_files::{LibraryFiles, is_model};
pub(crate) use lock::Lock;

/// The directory of the job files that are generated for a program. `sandbox/trampoline/web.js` has the same name.
pub(crate) const GENERATED: &str = ".cluster";

/// Code that may load a file at run time.
const LOADERS: [&str; 7] = [
    "fetch(",
    "fetch.",
    "fetch;",
    "fetch,",
    "import(",
    "importScripts",
    "new Worker",
];

/// A bundled program.
#[derive(Debug)]
pub(crate) struct Project {
    /// The bundle's name among the job's files. It contains the bundle's hash.
    pub(crate) bundle_name: String,
    /// A module to import before the bundle.
    preload: Option<String>,
    /// `None` for a program from standard input.
    pub(crate) lock_path: Option<PathBuf>,
    /// `None` if the bundle cannot load files.
    pub(crate) library_files: Option<LibraryFiles>,
}

/// Job files by name, with their text.
pub(crate) type GeneratedFiles = [(String, String); 2];

impl Project {
    /// Bundles the program at `path`, whose text is `code`. Returns `None` if devices can run it as it is.
    pub(crate) fn build(path: &str, code: &str) -> Result<Option<(Self, GeneratedFiles)>, Failure> {
        let shape = detect::shape(Path::new(path), code);
        if shape.bundling == Bundling::Unneeded {
            return Ok(None);
        }
        let unreadable = |error| Failure::message(format!("Cannot read '{path}': {error}"));
        let entry = match path {
            "-" => fs::canonicalize(".").map(|directory| directory.join("stdin.js")),
            path => fs::canonicalize(path),
        };
        let entry = entry.map_err(unreadable)?;
        let root = entry.parent().unwrap_or(&entry);
        let text = match shape.is_function_body {
            true => Some(format!(
                "export default async function(_,{{args,console}}){{{}\n}}",
                code.replacen("#!", "//", usize::from(code.starts_with("#!")))
            )),
            false => (path == "-").then(|| code.to_owned()),
        };
        let bundled = esbuild::find(root)
            .and_then(|esbuild| bundle::run(&esbuild, root, &entry, text.as_deref()));
        let bundle = match bundled {
            Err(_) if shape.bundling == Bundling::Optional => return Ok(None),
            bundled => bundled?,
        };
        let hash = Digest32::of(bundle.code.as_bytes()).to_string();
        let bundle_name = format!("{GENERATED}/bundle-{}.mjs", &hash[..32]);
        let library_files = LibraryFiles::new(root, &bundle.origins.sources);
        let loads_files = LOADERS.iter().any(|it| bundle.code.contains(it))
            && library_files.may_serve(&bundle.code);
        let origins = serde_json::to_string(&bundle.origins).expect("positions are JSON");
        let files = [
            (format!("{bundle_name}.positions"), origins),
            (bundle_name.clone(), bundle.code),
        ];
        let project = Self {
            bundle_name,
            preload: pdfjs_worker(code, &bundle.origins.sources),
            lock_path: (path != "-").then(|| format!("{path}.lock").into()),
            library_files: loads_files.then_some(library_files),
        };
        Ok(Some((project, files)))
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
