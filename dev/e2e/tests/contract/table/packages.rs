//! The list of Python packages.

use serde_json::json;
use testkit::artifacts;

use crate::response::Expect;
use crate::row::{Stage, get, row};

/// Checks a lock file with one package. Listing it downloads nothing.
pub(crate) fn stage() -> Stage {
    let lock = artifacts::root().join("dev/e2e/tests/contract/table/packages-lock.json");
    let list = json!({"packages": [{"name": "pillow", "version": "12.2.0", "imports": ["PIL"]}]});
    Stage {
        name: "Python packages",
        settings: vec![
            ("PYTHON_PACKAGES_URL", "http://127.0.0.1:1/".into()),
            ("PYTHON_PACKAGES_LOCK", lock.display().to_string()),
        ],
        rows: vec![row(
            "12",
            "the packages of the lock file",
            get("/api/packages"),
            Expect::json(200, list),
        )],
    }
}
