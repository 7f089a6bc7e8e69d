//! The packages on offer at one moment, and the resolution of a job's requirements against them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use http_api::PackageView;
use shared::ids::Digest32;

use super::requirement::{Requirement, normalised};
use super::wheels::Metadata;

/// Maximum packages named in an error.
const MAX_NAMED: usize = 20;

/// A wheel on offer.
#[derive(Debug)]
pub(crate) struct Wheel {
    pub(crate) metadata: Metadata,
    pub(crate) source: Source,
}

/// The origin of a wheel's bytes.
#[derive(Debug)]
pub(crate) enum Source {
    /// The operator's file, which is hashed on first use.
    Directory {
        path: PathBuf,
        hash: OnceLock<Digest32>,
    },
    /// An entry of the lock file.
    Lock { file_name: String, hash: Digest32 },
}

impl Wheel {
    const fn is_local(&self) -> bool {
        matches!(self.source, Source::Directory { .. })
    }
}

/// Wheels by normalised name.
#[derive(Debug, Default)]
pub(crate) struct Catalog {
    wheels: BTreeMap<String, Arc<Wheel>>,
    /// The package for each normalised import name.
    providers: BTreeMap<String, String>,
}

impl Catalog {
    /// Builds the catalog. A later wheel takes precedence, both for its name and for its modules.
    pub(super) fn new(wheels: impl IntoIterator<Item = Arc<Wheel>>) -> Self {
        let mut catalog = Self::default();
        for wheel in wheels {
            let name = &wheel.metadata.name;
            let modules = wheel.metadata.imports.iter();
            catalog
                .providers
                .extend(modules.map(|it| (normalised(it), name.clone())));
            catalog.wheels.insert(name.clone(), wheel);
        }
        catalog
    }

    pub(crate) fn views(&self) -> Vec<PackageView> {
        let view = |(name, wheel): (&String, &Arc<Wheel>)| {
            let mut imports = wheel.metadata.imports.clone();
            imports.retain(|it| self.providers.get(&normalised(it)) == Some(name));
            PackageView {
                name: name.clone(),
                version: wheel.metadata.version.clone(),
                imports,
            }
        };
        self.wheels.iter().map(view).collect()
    }

    /// Returns the wheels that a job needs besides its uploaded ones, which take precedence.
    pub(crate) fn resolve<'a>(
        &'a self,
        requirements: &'a [Requirement],
        uploaded: &'a [Arc<Metadata>],
    ) -> Result<BTreeMap<&'a str, &'a Arc<Wheel>>, String> {
        let mut open: Vec<(&str, Option<&str>)> = Vec::new();
        let versions: BTreeMap<&str, &str> = uploaded
            .iter()
            .map(|it| (&*it.name, &*it.version))
            .collect();
        for requirement in requirements {
            let name = &requirement.name;
            let is_package = self.wheels.contains_key(name) || versions.contains_key(&**name);
            let name = self
                .providers
                .get(name)
                .filter(|_| !is_package)
                .unwrap_or(name);
            let offered = self.wheels.get(name).map(|it| &*it.metadata.version);
            if let Some(version) = versions.get(&**name).copied().or(offered) {
                requirement.check(version)?;
            }
            open.push((name, None));
        }
        open.extend(uploaded.iter().flat_map(|it| self.needs_of(it, false)));
        let mut found = BTreeMap::new();
        let mut missing = BTreeSet::new();
        while missing.len() < MAX_NAMED
            && let Some((name, needed_by)) = open.pop()
        {
            if versions.contains_key(name) {
                continue;
            }
            let Some(wheel) = self.wheels.get(name) else {
                missing.insert(needed_by.map_or_else(
                    || format!("'{name}'"),
                    |by| format!("'{name}', which '{by}' needs"),
                ));
                continue;
            };
            if found.insert(name, wheel).is_none() {
                open.extend(self.needs_of(&wheel.metadata, wheel.is_local()));
            }
        }
        if missing.is_empty() {
            return Ok(found);
        }
        Err(format!(
            "This server has no package {}; it has {}. Upload a wheel (--package FILE.whl, or POST /api/files and name \
             its hash), or ask the operator to put it in the 'wheels' directory of DATA_DIR.",
            Vec::from_iter(missing).join(", "),
            self.summary()
        ))
    }

    /// Lists a wheel's dependencies, each with the wheel's name. An optional dependency of the operator's wheel is
    /// never downloaded, since the server may be offline.
    fn needs_of<'a>(
        &'a self,
        wheel: &'a Metadata,
        is_local: bool,
    ) -> impl Iterator<Item = (&'a str, Option<&'a str>)> {
        let is_available = move |name: &str| {
            self.wheels
                .get(name)
                .is_some_and(|it| it.is_local() || !is_local)
        };
        let needs = wheel.needs.iter();
        let needs = needs.filter(move |(name, is_optional)| !is_optional || is_available(name));
        needs.map(|(name, _)| (name.as_str(), Some(wheel.name.as_str())))
    }

    fn summary(&self) -> String {
        match self.wheels.len() {
            0 => "none".into(),
            1..=MAX_NAMED => Vec::from_iter(self.wheels.keys().map(String::as_str)).join(", "),
            count => format!("the {count} that GET /api/packages lists"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn metadata(name: &str, needs: &[(&str, bool)]) -> Metadata {
        Metadata {
            name: name.into(),
            version: "1.10".into(),
            needs: needs
                .iter()
                .map(|(name, is_optional)| ((*name).into(), *is_optional))
                .collect(),
            imports: vec![format!("{name}_module")],
            tags: Vec::new(),
        }
    }

    fn resolve(asked: &[&str], uploaded: Vec<Metadata>) -> Result<String, String> {
        let wheels = [
            metadata("pandas", &[("numpy", false), ("tzdata", true)]),
            metadata("numpy", &[]),
            metadata("broken", &[("gone", false)]),
        ];
        let catalog = Catalog::new(wheels.map(|metadata| {
            let source = Source::Directory {
                path: "x.whl".into(),
                hash: OnceLock::new(),
            };
            Arc::new(Wheel { metadata, source })
        }));
        let asked = asked
            .iter()
            .filter_map(|it| Requirement::parse(it).transpose());
        let asked = asked.collect::<Result<Vec<_>, _>>()?;
        let uploaded = Vec::from_iter(uploaded.into_iter().map(Arc::new));
        Ok(Vec::from_iter(catalog.resolve(&asked, &uploaded)?.into_keys()).join(" "))
    }

    #[test]
    fn dependencies_are_resolved_and_missing_ones_named() {
        assert_eq!(resolve(&["pandas"], vec![]).unwrap(), "numpy pandas");
        assert_eq!(resolve(&["numpy_module"], vec![]).unwrap(), "numpy");
        let error = resolve(&["broken"], vec![]).unwrap_err();
        let words = "no package 'gone', which 'broken' needs; it has broken, numpy";
        assert!(error.contains(words), "{error}");
        let ours = || metadata("ours", &[("core", false), ("numpy", false)]);
        assert_eq!(
            resolve(&["ours"], vec![ours(), metadata("core", &[])]).unwrap(),
            "numpy"
        );
        let error = resolve(&[], vec![ours()]).unwrap_err();
        assert!(error.contains("'core', which 'ours' needs"), "{error}");
    }

    #[test]
    fn version_pins_are_checked_and_extras_rejected() {
        let asked = ["NumPy >=1.9, <2", "colorama; os_name == 'nt'"];
        assert_eq!(resolve(&asked, vec![]).unwrap(), "numpy");
        for (asked, words) in [
            (
                "numpy==1.1",
                "requires numpy==1.1, but devices would get version 1.10",
            ),
            ("ours>2", "requires ours>2, but"),
            ("pandas[excel]", "asks for extras"),
            ("numpy=1", "is not a requirement"),
            (
                "numpy @ https://example.test/numpy.whl",
                "is not a requirement",
            ),
            ("", "is not a requirement"),
        ] {
            let error = resolve(&[asked], vec![metadata("ours", &[])]).unwrap_err();
            assert!(error.contains(words), "{error}");
        }
    }
}
