//! The SBOM file of a release.

use std::fs;
use std::path::PathBuf;

use anyhow::Result;

use super::{Staging, VERSION, file_name};
use crate::tools;

/// Writes the SBOM. Its name has the platform, because the linked crates depend on it.
pub(super) fn pack(staging: &Staging<'_>) -> Result<()> {
    let path = staging.output_dir.join(file_name("cluster") + ".cdx.json");
    let sbom = third_party::sbom(VERSION, staging.third_party);
    Ok(fs::write(path, sbom)?)
}

/// Installs the CycloneDX validator for the SBOM test if it is missing. Returns the Python that has it.
pub(crate) fn ensure_sbom_validator() -> Result<PathBuf> {
    let directory = tools::target_dir()?.join("cyclonedx");
    let package = "cyclonedx-python-lib[json-validation]==11.14.0";
    tools::ensure_python_program(&directory, "jsonschema", &[package], &tools::root())?;
    Ok(directory.join("bin/python"))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    const VALIDATOR: &str = "
import sys
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
fault = JsonStrictValidator(SchemaVersion.V1_6).validate_str(open(sys.argv[1]).read())
sys.exit(fault and str(fault))
";

    #[test]
    fn the_sbom_is_valid_cyclonedx_and_lists_the_dependencies() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("sbom.json");
        let sbom = third_party::sbom(VERSION, &third_party::all(&tools::root()).unwrap());
        fs::write(&path, &sbom).unwrap();
        let mut validator = Command::new(ensure_sbom_validator().unwrap());
        let validated = validator
            .args(["-c", VALIDATOR])
            .arg(&path)
            .output()
            .unwrap();
        let said = String::from_utf8_lossy(&validated.stderr);
        assert!(validated.status.success(), "{said}");
        for part in [
            "pkg:cargo/axum@",
            "pkg:npm/%40codemirror/state@",
            "pkg:generic/Pyodide@",
        ] {
            assert!(sbom.contains(part), "{part}");
        }
    }
}
