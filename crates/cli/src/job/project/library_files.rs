//! The files that libraries load at run time, by address: files of installed packages, and models.
//!
//! Addresses come from job code, so nothing else on this machine may be reachable through them.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use shared::ids::Digest32;

use super::download::Missing;
use super::{download, esbuild, exports};
use crate::terminal::failure::Failure;

const HUB: &str = "https://huggingface.co";
/// The ends of prefixes below which npm packages are served as `NAME/PATH`, with or without a version.
const CDNS: [&str; 2] = [".jsdelivr.net/npm/", "/unpkg.com/"];
const NODE_MODULES: &str = "node_modules";

#[derive(Debug)]
pub(crate) struct LibraryFiles {
    /// The program's directory.
    root: PathBuf,
    /// The files of packages in the bundle.
    sources: Vec<PathBuf>,
}

impl LibraryFiles {
    pub(super) fn new(root: &Path, sources: &[String]) -> Self {
        let sources = sources
            .iter()
            .filter(|source| source.contains(NODE_MODULES));
        Self {
            root: root.to_owned(),
            sources: sources.map(|source| root.join(source)).collect(),
        }
    }

    /// Returns whether the bundle could refer to a library file.
    pub(super) fn may_serve(&self, bundle: &str) -> bool {
        let mut marks = CDNS.iter().chain(&[HUB, NODE_MODULES]);
        !self.sources.is_empty() || marks.any(|mark| bundle.contains(mark))
    }

    /// The local file for an address, which is relative unless it is on another host. A model's file is downloaded,
    /// unless it is cached and not `refresh`ed.
    pub(crate) fn locate(
        &self,
        address: &str,
        refresh: bool,
    ) -> Result<Result<PathBuf, Missing>, Failure> {
        match model_path(address) {
            Some(path) => model_file(path, refresh),
            None => Ok(self.package_file(address).ok_or(Missing::NotFound)),
        }
    }

    /// Returns advice for an address without a file; `None` for a model file, since those are often optional.
    pub(crate) fn advice(address: &str) -> Option<String> {
        match cdn_path(address) {
            Some((package, ..)) => Some(format!("run `npm install {package}`")),
            None if is_model(address) => None,
            // Only an address that is no local path needs `NAME=PATH`.
            None if address.contains("://") || address.starts_with("node_modules/") => Some(
                format!("if the program needs it, add --file {address}=PATH"),
            ),
            None => Some("if the program needs it, send it with --file".to_owned()),
        }
    }

    /// Returns files to serve in place of those at some `addresses`, for a job without WebGPU.
    ///
    /// transformers.js loads ONNX Runtime's Asyncify build, except in Safari before 26, whose memory it exhausts. Job code
    /// cannot tell its browser, so all devices get the plain build, which lacks only WebGPU.
    pub(crate) fn cpu_substitutes<'a>(
        &self,
        addresses: impl Iterator<Item = &'a String>,
    ) -> Vec<(String, PathBuf)> {
        let is_transformers = |source: &PathBuf| {
            source
                .ancestors()
                .any(|it| it.ends_with("@huggingface/transformers"))
        };
        let substitutes = addresses.filter_map(|address| {
            let (directory, extension) = address.split_once("/ort-wasm-simd-threaded.asyncify.")?;
            let plain = format!("{directory}/ort-wasm-simd-threaded.{extension}");
            let is_default = address.starts_with("https://cdn.jsdelivr.net/npm/onnxruntime-web@");
            Some((
                address.clone(),
                self.package_file(&plain).filter(|_| is_default)?,
            ))
        });
        let substitutes: Vec<_> = substitutes.collect();
        // The script and the module work only as a pair.
        match substitutes.len() == 2 && self.sources.iter().any(is_transformers) {
            true => substitutes,
            false => Vec::new(),
        }
    }

    fn package_file(&self, address: &str) -> Option<PathBuf> {
        let installed = |path: PathBuf| self.installed(&path);
        let packages = self.package_directories();
        if let Some((name, version, path)) = cdn_path(address) {
            let mut copies: Vec<_> = packages.iter().map(|it| it.join(name)).collect();
            copies.sort_by_key(|copy| esbuild::version_of(copy).as_deref() != Some(version));
            let found = copies.iter().find_map(|copy| installed(copy.join(path)));
            // On another host, the address may only look like that of a package.
            if found.is_some() || CDNS.iter().any(|cdn| address.contains(cdn)) {
                return found;
            }
        }
        if !address.contains("://") {
            // A URL drops the leading `..` of a path.
            let by_path = self.root.ancestors().map(|it| it.join(address));
            // `new URL('package/file', import.meta.url)`, from any directory of the project.
            let ends = address.match_indices('/').map(|(at, _)| &address[at + 1..]);
            let ends = [address].into_iter().chain(ends);
            let ends = ends.flat_map(|end| packages.iter().map(move |it| (it, end)));
            let by_package = ends.clone().map(|(packages, end)| packages.join(end));
            let by_export = ends.filter_map(|(packages, end)| exports::resolve(packages, end));
            if let Some(path) = by_path
                .chain(by_package)
                .chain(by_export)
                .find_map(installed)
            {
                return Some(path);
            }
        }
        // Emscripten looks for its files beside the page, or on the site that the library's README names.
        let name = address
            .rsplit('/')
            .next()
            .filter(|name| *name != "package.json")?;
        self.sources.iter().find_map(|source| {
            let path = installed(source.with_file_name(name))?;
            let code = fs::read_to_string(source).ok()?;
            code.contains(name).then_some(path)
        })
    }

    /// The `node_modules` directories of the project, then those that hold its bundled packages.
    fn package_directories(&self) -> Vec<PathBuf> {
        let holders = self.sources.iter().flat_map(|source| source.ancestors());
        let holders: BTreeSet<_> = holders.filter(|it| it.ends_with(NODE_MODULES)).collect();
        let own = self.root.ancestors().map(|it| it.join(NODE_MODULES));
        own.chain(holders.into_iter().map(Path::to_owned)).collect()
    }

    /// The real path, if that is a file of a package, not hidden, and not in the project itself. A linked package
    /// lies outside `node_modules`, and so counts as the user's own files.
    fn installed(&self, path: &Path) -> Option<PathBuf> {
        let real = fs::canonicalize(path).ok().filter(|real| real.is_file())?;
        let holder = real.ancestors().find(|it| it.ends_with(NODE_MODULES))?;
        let parts: Vec<_> = real.strip_prefix(holder).ok()?.iter().collect();
        let is_hidden = parts
            .iter()
            .any(|part| part.as_encoded_bytes().starts_with(b"."));
        let is_scoped = parts.first()?.as_encoded_bytes().starts_with(b"@");
        let package = holder.join(
            parts
                .iter()
                .take(1 + usize::from(is_scoped))
                .collect::<PathBuf>(),
        );
        (!is_hidden && package.is_dir() && !self.root.starts_with(&package)).then(|| real.clone())
    }
}

pub(crate) fn is_model(address: &str) -> bool {
    model_path(address).is_some()
}

/// `[OWNER/]NAME/resolve/REVISION/FILE` of an address on the hub.
fn model_path(address: &str) -> Option<&str> {
    let path = address.strip_prefix(HUB)?.strip_prefix('/')?;
    let parts: Vec<&str> = path.split('/').collect();
    let is_plain = |part: &&str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        let part = part.replace("%2F", "");
        !part.is_empty() && !part.starts_with('.') && part.bytes().all(is_allowed)
    };
    let resolve = parts.iter().position(|part| *part == "resolve")?;
    let is_file = matches!(resolve, 1 | 2) && parts.len() > resolve + 2;
    (is_file && parts.iter().all(is_plain)).then_some(path)
}

/// Package, version and path of an address on a CDN: a known one, or any host with paths like `[npm/]NAME@VERSION/PATH`.
fn cdn_path(address: &str) -> Option<(&str, &str, &str)> {
    let (_, path) = address.strip_prefix("https://")?.split_once('/')?;
    let rest = path.trim_prefix("npm/");
    let (name, path) = exports::split_package(rest)?;
    let prefix = address.strip_suffix(rest)?;
    match name.rsplit_once('@') {
        Some((name, version)) if !name.is_empty() => {
            Some((name, version.trim_start_matches('v'), path))
        }
        Some(_) | None => {
            (CDNS.iter().any(|cdn| prefix.ends_with(cdn))).then_some((name, "", path))
        }
    }
}

fn model_file(path: &str, refresh: bool) -> Result<Result<PathBuf, Missing>, Failure> {
    let url = format!("{}/{path}", download::base_url(&["HF_ENDPOINT"], HUB)?);
    let directory = download::cache_directory("models")?;
    let cached = directory.join(Digest32::of(url.as_bytes()).to_string());
    if refresh || !cached.is_file() {
        match download::get(&url, &directory)? {
            Ok(file) => download::store(file, &cached, 0o644)?,
            Err(missing) => return Ok(Err(missing)),
        }
    }
    Ok(Ok(cached))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_of_models_on_the_hub_are_models() {
        for (path, expected) in [
            (
                "/Xenova/all-MiniLM-L6-v2/resolve/main/onnx/model.onnx",
                true,
            ),
            ("/gpt2/resolve/refs%2Fpr%2F1/config.json", true),
            ("/datasets/a/b/resolve/main/x.csv", false),
            ("/a/b/resolve/main/../../../api/whoami", false),
            ("/a/b/resolve/main/%2e%2e/x", false),
            ("/a/b/resolve/main", false),
            (".example/a/b/resolve/main/x", false),
        ] {
            assert_eq!(is_model(&format!("{HUB}{path}")), expected, "{path}");
        }
    }

    #[cfg(unix)]
    #[test]
    fn addresses_reach_installed_packages_and_none_of_the_users_files() {
        let directory = tempfile::tempdir().unwrap();
        let root = fs::canonicalize(directory.path()).unwrap();
        for (name, text) in [
            ("secret.txt", ""),
            ("own/secret.txt", ""),
            ("node_modules/.cache/secret.txt", ""),
            ("node_modules/a/.env", ""),
            ("node_modules/a/dist/a.js", "load('a.wasm')"),
            ("node_modules/a/dist/a.wasm", "a"),
            ("node_modules/a/dist/unnamed.json", ""),
            (
                "node_modules/a/package.json",
                r#"{"exports": {
                    "./x.bin": {"node": "./.env", "browser": ["./dist/a.wasm"]},
                    "./w/*": null, "./w/*.bin": "./dist/*.wasm", "./out": "./../../secret.txt"
                }}"#,
            ),
            ("node_modules/@s/b/package.json", r#"{"version":"1.0.0"}"#),
            ("node_modules/@s/b/b.bin", "b1"),
            (
                "node_modules/a/node_modules/@s/b/package.json",
                r#"{"version":"2.0.0"}"#,
            ),
            ("node_modules/a/node_modules/@s/b/b.bin", "b2"),
        ] {
            fs::create_dir_all(root.join(name).parent().unwrap()).unwrap();
            fs::write(root.join(name), text).unwrap();
        }
        std::os::unix::fs::symlink(root.join("own"), root.join("node_modules/linked")).unwrap();
        let sources = [
            "node_modules/a/dist/a.js",
            "node_modules/a/node_modules/@s/b/b.js",
        ];
        let files = LibraryFiles::new(&root, &sources.map(str::to_owned));
        let text = |address: &str| {
            files
                .package_file(address)
                .map(|it| fs::read_to_string(it).unwrap())
        };
        for (address, expected) in [
            ("node_modules/a/dist/a.wasm", "a"),
            ("src/a/dist/a.wasm", "a"),
            ("a.wasm", "a"),
            ("https://a.example/dist/a.wasm", "a"),
            ("https://unpkg.com/@s/b/b.bin", "b1"),
            ("https://fastly.jsdelivr.net/npm/@s/b/b.bin", "b1"),
            ("https://a.example/@s/b@2.0.0/b.bin", "b2"),
            ("https://a.example/site@2/a.wasm", "a"),
            ("src/a/x.bin", "a"),
            ("a/w/a.bin", "a"),
            ("https://cdn.jsdelivr.net/npm/@s/b@v2.0.0/b.bin", "b2"),
        ] {
            assert_eq!(text(address).as_deref(), Some(expected), "{address}");
        }
        for address in [
            "secret.txt",
            "unnamed.json",
            root.join("secret.txt").to_str().unwrap(),
            "node_modules/a/../../secret.txt",
            "node_modules/a/.env",
            "a/out",
            "https://a.example/@s/b/b.bin",
            "node_modules/.cache/secret.txt",
            "node_modules/linked/secret.txt",
            "https://unpkg.com/a@1/../../secret.txt",
        ] {
            assert_eq!(text(address), None, "{address}");
        }
    }
}
