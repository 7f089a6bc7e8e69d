//! A Python program's needs: its sibling modules, its declared dependencies, and the packages that it imports.

mod imports;
mod pip;
mod script_metadata;
mod versions;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use http_api::PackageList;
use sdk::Client;
use shared::ids::Digest32;
use shared::language::Language;

use super::{Program, ProgramArgs};
use crate::connection::upload::unreadable;
use crate::terminal::failure::Failure;

impl Program {
    /// Adds the files and packages of a Python program to the request.
    pub(crate) fn add_python_needs(
        &mut self,
        args: &ProgramArgs,
        client: &Client,
    ) -> Result<(), Failure> {
        let (Some(Language::Python), Some(path)) = (self.request.language, &args.program) else {
            return Ok(());
        };
        let code = match &self.request.program {
            Some(hash) => read(&self.files[hash].0)?,
            None => self.request.code.clone().unwrap_or_default(),
        };
        let declared = script_metadata::dependencies(&code);
        let mut declared = declared.map_err(|error| Failure::usage(format!("{path}: {error}")))?;
        let directory = Path::new(path).parent().unwrap_or(Path::new(""));
        let modules = self.add_siblings(code, directory)?;
        let is_name = |package: &String| package.parse::<Digest32>().is_err();
        if declared.is_empty() && modules.is_empty() && !self.request.packages.iter().any(is_name) {
            return Ok(());
        }
        let PackageList { packages: offered } = client.packages()?;

        // A `--package NAME` that the server lacks is fetched like a declared dependency.
        let names = offered
            .iter()
            .flat_map(|it| it.imports.iter().chain([&it.name]));
        let names: BTreeSet<String> = names.map(|name| pip::name_in(name)).collect();
        let is_lacking = |it: &mut String| is_name(it) && !names.contains(&pip::name_in(it));
        declared.extend(self.request.packages.extract_if(.., is_lacking));

        let own = args.package.iter().map(Path::new);
        let own = own.filter(|it| it.extension().is_some_and(|end| end == "whl"));
        let own = own.filter_map(|it| it.file_name()?.to_str()?.split('-').next());
        let available = own.chain(offered.iter().map(|it| &*it.name));
        let imported = offered
            .iter()
            .filter(|it| it.imports.iter().any(|name| modules.contains(name)));
        let imported = Vec::from_iter(imported.map(|it| it.name.clone()));
        let named = self.request.packages.iter().filter(|it| is_name(it));
        let used = Vec::from_iter(named.chain(&declared).chain(&imported).cloned());
        let resolved = pip::resolve(declared, &available.map(pip::name_in).collect())?;
        versions::OnDevices::new(&offered, &resolved.wheels, &args.package).check(&used)?;
        for wheel in &resolved.wheels {
            let hash = self.named_library_file(wheel)?;
            self.request.packages.push(hash);
        }
        self.downloads = resolved.directory;
        self.request.packages.extend(resolved.requirements);
        self.request.packages.extend(imported);
        Ok(())
    }

    /// Adds the modules in `directory` that `code` imports, directly or not. Returns the other top-level modules that
    /// they require.
    fn add_siblings(
        &mut self,
        code: String,
        directory: &Path,
    ) -> Result<BTreeSet<String>, Failure> {
        let (mut required, mut own) = (BTreeSet::new(), BTreeSet::new());
        let mut seen = BTreeSet::new();
        let mut pending = vec![(code, String::new())];
        while let Some((code, package)) = pending.pop() {
            for import in imports::of(&code, &package) {
                let top = import
                    .module
                    .split('.')
                    .next()
                    .unwrap_or_default()
                    .to_owned();
                if let Some((name, path)) = self.file_of(&import.module, directory) {
                    if seen.insert(name.clone()) {
                        let package = name.rsplit_once('/').map_or("", |(package, _)| package);
                        pending.push((read(&path)?, package.replace('/', ".")));
                        let hash = self.named_file(&path)?;
                        self.request.files.insert(name, hash);
                        self.origin.add_sent(&path);
                    }
                    own.insert(top);
                } else if !import.is_optional {
                    required.insert(top);
                }
            }
            self.origin.add_code(&code);
        }
        Ok(&required - &own)
    }

    /// The job file name and local path of a module. A file given with `--file` takes precedence.
    fn file_of(&self, module: &str, directory: &Path) -> Option<(String, PathBuf)> {
        let stem = module.replace('.', "/");
        let names = [format!("{stem}/__init__.py"), format!("{stem}.py")];
        names.into_iter().find_map(|name| {
            let given = self
                .request
                .files
                .get(&name)
                .and_then(|hash| self.files.get(hash));
            let path = given.map_or_else(|| directory.join(&name), |(path, _)| path.clone());
            path.is_file().then_some((name, path))
        })
    }
}

/// Reads a module only to find its imports and dependencies. Devices get its bytes.
fn read(path: &Path) -> Result<String, Failure> {
    let bytes = fs::read(path).map_err(|error| unreadable(path, &error))?;
    let code = String::from_utf8_lossy(&bytes);
    Ok(code.trim_start_matches('\u{feff}').to_owned())
}
