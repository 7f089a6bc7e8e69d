//! The bill of materials of a release, beside its packages.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::tools;

/// Writes it onto the shelf.
pub(super) fn write(shelf: &Path) -> Result<PathBuf> {
    const VERSION: &str = env!("CARGO_PKG_VERSION");
    let path = shelf.join(format!("cluster-{VERSION}.cdx.json"));
    let packages = third_party::all(&tools::root())?;
    fs::write(&path, third_party::bill(VERSION, &packages))?;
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

    const JUDGE: &str = "
import sys
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
fault = JsonStrictValidator(SchemaVersion.V1_6).validate_str(open(sys.argv[1]).read())
sys.exit(fault and str(fault))
";

    #[test]
    fn the_bill_is_as_its_standard_wants_it_and_names_what_is_built_in() {
        let folder = tempfile::tempdir().unwrap();
        let path = write(folder.path()).unwrap();
        let mut judge = Command::new(ensure_judge().unwrap());
        let judged = judge.args(["-c", JUDGE]).arg(&path).output().unwrap();
        let said = String::from_utf8_lossy(&judged.stderr);
        assert!(judged.status.success(), "{said}");
        let bill = fs::read_to_string(path).unwrap();
        for part in [
            "pkg:cargo/axum@",
            "pkg:npm/%40codemirror/state@",
            "pkg:generic/Pyodide@",
        ] {
            assert!(bill.contains(part), "{part}");
        }
    }
}
