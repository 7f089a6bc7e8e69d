//! Inline script metadata (PEP 723).

use pep440_rs::{Version, VersionSpecifiers};
use serde::Deserialize;

/// The version of Python on devices.
const PYTHON: [u64; 3] = [3, 14, 2];

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct Metadata {
    dependencies: Vec<String>,
    requires_python: Option<VersionSpecifiers>,
}

/// The requirements in the `script` block of `code`, after checking that devices have the Python that it asks for.
pub(super) fn dependencies(code: &str) -> Result<Vec<String>, String> {
    let metadata = match &blocks(code)[..] {
        [] => Metadata::default(),
        [block] => toml::from_str(block)
            .map_err(|error| format!("the `# /// script` block is invalid: {}", error.message()))?,
        _ => return Err("there are several `# /// script` blocks; merge them into one".into()),
    };
    let python = Version::new(PYTHON);
    match metadata.requires_python.filter(|it| !it.contains(&python)) {
        Some(required) => Err(format!(
            "it requires Python {required}, but devices run {python}; change requires-python"
        )),
        None => Ok(metadata.dependencies),
    }
}

/// The content of each closed `script` block.
fn blocks(code: &str) -> Vec<String> {
    let lines = Vec::from_iter(code.lines());
    let content = |line: &&str| match *line {
        "#" => Some(String::new()),
        _ => line.strip_prefix("# ").map(str::to_owned),
    };
    let starts = (0..lines.len()).filter(|at| lines[*at] == "# /// script");
    let block = |start: usize| {
        let comments = Vec::from_iter(lines[start + 1..].iter().map_while(content));
        let end = comments.iter().rposition(|it| it == "///")?;
        Some(comments[..end].join("\n"))
    };
    starts.filter_map(block).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(content: &str) -> String {
        format!(
            "#!/usr/bin/env python\r\n# /// script\r\n{content}\r\n# ///\r\n# a comment\r\nx = 1\r\n"
        )
    }

    #[test]
    fn script_block_lists_dependencies() {
        let content = "# requires-python = '>=3.10'\n# dependencies = [\n#   'numpy>=2',  # fast\n# ]\n#\n# [tool.x]\n# y = 1";
        assert_eq!(dependencies(&block(content)).unwrap(), ["numpy>=2"]);
        let unclosed = "# /// script\n# dependencies = ['a']\nx = 1\n# ///";
        assert!(dependencies(unclosed).unwrap().is_empty());
    }

    #[test]
    fn invalid_script_block_is_rejected() {
        for (code, words) in [
            (
                block("# requires-python = '<3.13'"),
                "requires Python <3.13, but devices run 3.14.2",
            ),
            (block("# dependencies = 'numpy'"), "block is invalid"),
            (block("#").repeat(2), "several"),
        ] {
            let error = dependencies(&code).unwrap_err();
            assert!(error.contains(words), "{error}");
        }
    }

    #[test]
    fn python_version_matches_the_pyodide_lock_file() {
        let lock = include_str!("../../../../../../worker-wasm/languages/python/pyodide-lock.json");
        let lock: serde_json::Value = serde_json::from_str(lock).unwrap();
        assert_eq!(lock["info"]["python"], Version::new(PYTHON).to_string());
    }
}
