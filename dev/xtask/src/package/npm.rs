//! The JavaScript client as an npm tarball, already compiled, so that installing it needs neither git nor scripts.

use std::fs;
use std::process::Command;

use anyhow::Result;

use super::Staging;
use crate::{clients, tools};

/// Packs `cluster-client-<version>.tgz`. It is compiled in the staging directory, as `dist/` may have stale files.
pub(super) fn pack(staging: &Staging<'_>) -> Result<()> {
    let client = clients::directory("js");
    tools::ensure_node_modules(&client)?;
    let mut tsc = Command::new("node");
    tsc.arg("node_modules/@typescript/native/bin/tsc")
        .args(["--project", "tsconfig.build.json", "--outDir"])
        .arg(staging.files.join("dist"));
    tools::run(tsc.current_dir(&client))?;
    for file in ["package.json", "README.md", "LICENSE"] {
        fs::copy(client.join(file), staging.files.join(file))?;
    }
    let npm = || {
        let mut npm = Command::new(tools::NPM);
        npm.arg("--loglevel=warn").current_dir(&staging.files);
        npm
    };
    tools::run(npm().args(["pkg", "delete", "scripts", "devDependencies"]))?;
    tools::run(
        npm()
            .args(["pack", "--pack-destination"])
            .arg(staging.output_dir),
    )
}
