//! Bundles the ES modules of `worker-wasm/sandbox/trampoline/` into the one script that an executor runs.
//!
//! `worker-wasm/sandbox/modules.test.mjs` checks that their imports respect the layers.

use std::path::Path;

use anyhow::{Context, Result};

use crate::esbuild::Esbuild;

/// A statement that the bundle has between the boundary and the other layers.
const END_OF_BOUNDARY: &str = "endOfBoundary();";
/// The bundle's last statement, without which esbuild might drop or rename that function.
const START: &str = "startExecutor();";

/// Returns a script in which all modules outside the boundary are one function, which `startExecutor` gets.
pub(crate) fn script(directory: &Path, esbuild: &Esbuild) -> Result<String> {
    let entry = format!(
        "import {{ startExecutor }} from './boundary/start.js';
         import './boundary/api.js';
         import 'data:text/javascript,{END_OF_BOUNDARY}';
         import './main.js';
         {START}"
    );
    let bundle = esbuild.bundle(&entry, directory)?;
    let modules = bundle.trim_end().strip_suffix(START);
    let parts = modules.and_then(|it| it.split_once(END_OF_BOUNDARY));
    let (boundary, layers) = parts.context("the bundle lacks the statements of its entry")?;
    // Without a name, each frame of a stack trace would repeat the script's `data:` URL, which is its whole text.
    Ok(format!(
        "(()=>{{'use strict';{boundary}startExecutor(()=>{{{layers}}})}})();\n//# sourceURL=sandbox"
    ))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::esbuild;

    #[test]
    fn only_the_boundary_runs_before_the_executor_starts() {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("boundary")).unwrap();
        for (name, source) in [
            ("boundary/start.js", "export function startExecutor() {}"),
            ("boundary/port.js", "export const post = open();"),
            ("boundary/api.js", "export { post } from './port.js';"),
            (
                "main.js",
                "import { post } from './boundary/api.js'; post(1);",
            ),
        ] {
            fs::write(directory.path().join(name), source).unwrap();
        }
        assert_eq!(
            script(directory.path(), &esbuild::installed()).unwrap(),
            "(()=>{'use strict';function startExecutor(){}var post=open();\
             startExecutor(()=>{post(1);})})();\n//# sourceURL=sandbox"
        );
    }
}
