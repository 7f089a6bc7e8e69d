//! The SBOM file of a release.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::tools;

/// Writes the SBOM into `output_dir`.
pub(super) fn write(output_dir: &Path) -> Result<PathBuf> {
    const VERSION: &str = env!("CARGO_PKG_VERSION");
    let path = output_dir.join(format!("cluster-{VERSION}.cdx.json"));
    let packages = third_party::all(&tools::root())?;
    fs::write(&path, third_party::sbom(VERSION, &packages))?;
    Ok(path)
}

/// Sees to it that there is a Python that knows CycloneDX, with which the test of the bill judges it. Where it is.
pub(crate) fn ensure_judge() -> Result<PathBuf> {
    let folder = tools::target_dir()?.join("cyclonedx");
    let package = "cyclonedx-python-lib[json-validation]==11.14.0";
    tools::ensure_python_program(&folder, "jsonschema", &[package], &tools::root())?;
    Ok(folder.join("bin/python"))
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
        let folder = tempfile::tempdir().unwrap();
        let path = write(folder.path()).unwrap();
        let mut validator = Command::new(ensure_judge().unwrap());
        let validated = validator
            .args(["-c", VALIDATOR])
            .arg(&path)
            .output()
            .unwrap();
        let said = String::from_utf8_lossy(&validated.stderr);
        assert!(validated.status.success(), "{said}");
        let sbom = fs::read_to_string(path).unwrap();
        for part in [
            "pkg:cargo/axum@",
            "pkg:npm/%40codemirror/state@",
            "pkg:generic/Pyodide@",
        ] {
            assert!(sbom.contains(part), "{part}");
        }
    }
}
