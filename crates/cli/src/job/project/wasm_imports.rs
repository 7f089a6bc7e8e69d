//! The `.wasm` files that packages import. Each becomes a job file, and a generated module that loads it.
//!
//! Bundlers give such an import the instance's exports (webpack), its address (Vite) or its bytes (esbuild). The module
//! serves all three: its default export is bytes whose text form is the address.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde_json::json;
use shared::ids::Digest32;
use wasmparser::{BinaryReaderError, Parser, Payload, TypeRef};

use super::GENERATED;

const JOB_URL: &str = "https://job.invalid";

#[derive(Debug)]
pub(super) struct WasmImport {
    /// Relative to the project, starting with `./` or `../`.
    pub(super) specifier: String,
    pub(super) path: PathBuf,
    /// The name of its job file. That of the loader has `.mjs` appended.
    pub(super) name: String,
    /// `None` if it imports anything but functions of the files beside it, and so is not meant to be linked.
    interface: Option<Interface>,
}

#[derive(Debug, Default)]
struct Interface {
    modules: BTreeSet<String>,
    exports: Vec<String>,
}

impl WasmImport {
    /// Reads the file that `importer`, a path from `root`, imports by the relative path `imported`.
    pub(super) fn read(root: &Path, importer: &str, imported: &str) -> io::Result<Self> {
        let mut parts = Vec::from_iter(importer.split('/'));
        parts.pop();
        for part in imported.split('/').filter(|it| *it != ".") {
            if parts.pop_if(|last| part == ".." && *last != "..").is_none() {
                parts.push(part);
            }
        }
        let path = root.join(parts.join("/"));
        let bytes = fs::read(&path)?;
        let prefix = if parts.first() == Some(&"..") {
            ""
        } else {
            "./"
        };
        Ok(Self {
            specifier: format!("{prefix}{}", parts.join("/")),
            name: format!("{GENERATED}/{}.wasm", Digest32::of(&bytes)),
            interface: interface_of(&bytes, &path).ok().flatten(),
            path,
        })
    }

    pub(super) fn loader_url(&self) -> String {
        format!("{JOB_URL}/{}.mjs", self.name)
    }

    /// The loader runs before the bundle, so imported functions are looked up when they are called.
    pub(super) fn loader(&self) -> String {
        let mut code = format!(
            "const url = '{JOB_URL}/{}';\nconst bytes = new Uint8Array(await (await fetch(url)).arrayBuffer());\n\
             export default Object.defineProperty(bytes, 'toString', {{ value: () => url }});\n",
            self.name
        );
        let Some(interface) = &self.interface else {
            return code;
        };
        code += "export const $linked = {};\n\
            const lazy = (get) => new Proxy({}, { get: (_, name) => get(name) });\n\
            const imports = lazy((module) => lazy((name) => (...given) => $linked[module][name](...given)));\n\
            const { exports } = (await WebAssembly.instantiate(bytes, imports)).instance;\n";
        let exports = interface.exports.iter().enumerate();
        code.extend(exports.map(|(at, name)| {
            format!("const e{at} = exports.{name};\nexport {{ e{at} as {name} }};\n")
        }));
        code
    }

    /// Returns code for the bundle that gives the loader its imports. `id` makes its variables unique.
    pub(super) fn linker(&self, id: usize) -> String {
        let modules = self.interface.iter().flat_map(|it| &it.modules).enumerate();
        let lines = modules.map(|(at, module)| {
            let (path, url) = (self.path.with_file_name(module), self.loader_url());
            let path = json!(path.to_string_lossy().trim_start_matches(r"\\?\"));
            format!(
                "import * as m{id}_{at} from {path};\nimport {{ $linked as l{id}_{at} }} from '{url}';\nl{id}_{at}[{}] = m{id}_{at};\n",
                json!(module)
            )
        });
        lines.collect()
    }
}

fn interface_of(bytes: &[u8], path: &Path) -> Result<Option<Interface>, BinaryReaderError> {
    let is_identifier = |name: &str| {
        let is_part = |it: char| it.is_ascii_alphanumeric() || it == '_';
        name != "default"
            && name.starts_with(|it: char| !it.is_ascii_digit())
            && name.chars().all(is_part)
    };
    let mut interface = Interface::default();
    for payload in Parser::new(0).parse_all(bytes) {
        let payload = payload?;
        if let Payload::ImportSection(imports) = payload {
            for import in imports.into_imports() {
                let import = import?;
                let is_beside =
                    import.module.starts_with("./") && path.with_file_name(import.module).is_file();
                if !is_beside || !matches!(import.ty, TypeRef::Func(_)) {
                    return Ok(None);
                }
                interface.modules.insert(import.module.to_owned());
            }
        } else if let Payload::ExportSection(exports) = payload {
            for export in exports {
                let name = export?.name;
                interface
                    .exports
                    .extend(is_identifier(name).then(|| name.to_owned()));
            }
            break;
        }
    }
    Ok(Some(interface))
}
