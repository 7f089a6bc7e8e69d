//! Build tools: the README names the oldest that work, and the Dockerfile has those or newer ones.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use build_pages::OLDEST_NODE;

const DOCKERFILE: &str = "deploy/Dockerfile";
/// The major version of the package `nodejs` in each release of Debian.
const NODE_OF_DEBIAN: [(&str, u32); 2] = [("bookworm", 18), ("trixie", 20)];

pub(super) fn check(root: &Path) -> Result<Vec<String>> {
    let read = |path: &str| fs::read_to_string(root.join(path)).context(path.to_owned());
    let (readme, dockerfile) = (read("README.md")?, read(DOCKERFILE)?);
    Ok(fault(&readme, &dockerfile).into_iter().collect())
}

fn fault(readme: &str, dockerfile: &str) -> Option<String> {
    if !readme.contains(&format!("Node.js {OLDEST_NODE} or later")) {
        return Some(format!(
            "README.md: must ask for Node.js {OLDEST_NODE} or later"
        ));
    }
    let tag = word_after(dockerfile, "FROM rust:");
    let rust = word_after(readme, "[Rust](https://rustup.rs) ");
    if !tag.starts_with(&format!("{rust}-")) {
        return Some(format!(
            "{DOCKERFILE}: must build with the README's Rust {rust}"
        ));
    }
    match NODE_OF_DEBIAN.iter().find(|(name, _)| tag.ends_with(name)) {
        Some((_, node)) if *node >= OLDEST_NODE => None,
        Some((name, node)) => Some(format!(
            "{DOCKERFILE}: {name} has Node.js {node}, and the build needs {OLDEST_NODE}"
        )),
        None => Some(format!(
            "{DOCKERFILE}: add the Node.js of {tag} to {}",
            file!()
        )),
    }
}

fn word_after<'t>(text: &'t str, label: &str) -> &'t str {
    let rest = text.split_once(label).unwrap_or_default().1;
    rest.split_whitespace().next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_must_have_the_tools_of_the_readme() {
        let readme =
            format!("[Rust](https://rustup.rs) 1.95 or later, Node.js {OLDEST_NODE} or later");
        let of = |tag: &str| fault(&readme, &format!("FROM rust:{tag} AS build"));
        assert_eq!(of("1.95-slim-trixie"), None);
        assert!(of("1.95-slim-bookworm").unwrap().contains("Node.js 18"));
        assert!(of("1.94-slim-trixie").unwrap().contains("Rust 1.95"));
        assert!(of("1.95-alpine").unwrap().contains("add the Node.js"));
        assert!(
            fault("Node.js 8 or later", "")
                .unwrap()
                .starts_with("README")
        );
    }
}
