//! A job's request for a package: a PEP 508 requirement such as `numpy>=2`.

use pep440_rs::VersionSpecifiers;

use super::markers;

/// A package that a job asks for.
#[derive(Debug)]
pub(crate) struct Requirement {
    /// Normalised; the name of a package or of a module in one.
    pub(super) name: String,
    versions: VersionSpecifiers,
}

impl Requirement {
    /// Returns `None` if the requirement's marker excludes devices.
    pub(crate) fn parse(text: &str) -> Result<Option<Self>, String> {
        let invalid =
            || format!("packages: '{text}' is not a requirement such as 'numpy' or 'numpy>=2'.");
        let (requirement, marker) = text.split_once(';').unwrap_or((text, ""));
        if !marker.is_empty() && !markers::holds(marker).ok_or_else(invalid)? {
            return Ok(None);
        }
        let (name, versions) = split_name(requirement);
        if versions.starts_with('[') {
            return Err(format!(
                "packages: '{text}' asks for extras, which the server cannot resolve. Name '{name}' and the packages of the extras instead."
            ));
        }
        let versions = versions.trim_matches(['(', ')']).parse();
        match versions {
            Ok(versions) if !name.is_empty() => Ok(Some(Self { name, versions })),
            Ok(_) | Err(_) => Err(invalid()),
        }
    }

    /// Fails if the requirement excludes this version.
    pub(super) fn check(&self, version: &str) -> Result<(), String> {
        let Self { name, versions } = self;
        if versions.is_empty() || version.parse().is_ok_and(|it| versions.contains(&it)) {
            return Ok(());
        }
        Err(format!(
            "The job requires {name}{versions}, but devices would get version {version}. Allow that version, or upload a wheel of the one you need (--package FILE.whl)."
        ))
    }
}

/// Splits a requirement into its normalised name and the rest.
pub(super) fn split_name(requirement: &str) -> (String, &str) {
    let requirement = requirement.trim();
    let end = requirement.find(|it: char| !it.is_ascii_alphanumeric() && !"-_.".contains(it));
    let (name, rest) = requirement.split_at(end.unwrap_or(requirement.len()));
    (normalised(name), rest.trim_start())
}

/// Normalises a package name as in PEP 503.
pub(super) fn normalised(name: &str) -> String {
    let parts = name.split(['-', '_', '.']).filter(|part| !part.is_empty());
    parts.collect::<Vec<_>>().join("-").to_lowercase()
}
