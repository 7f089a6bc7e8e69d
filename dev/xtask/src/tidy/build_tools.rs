//! Build tools: the README names the oldest that work, and the Dockerfile has those.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use build_pages::OLDEST_NODE;

const DOCKERFILE: &str = "deploy/Dockerfile";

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
    let rust = word_after(readme, "[Rust](https://rustup.rs) ");
    let images = [format!("rust:{rust}-"), format!("node:{OLDEST_NODE}-")];
    let is_missing = |image: &&String| !dockerfile.contains(&format!("FROM {image}"));
    let missing = images.iter().find(is_missing)?;
    Some(format!(
        "{DOCKERFILE}: must build with the README's tools, from an image {missing}…"
    ))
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
            format!("[Rust](https://rustup.rs) 1.100 or later, Node.js {OLDEST_NODE} or later");
        let of = |rust, node| {
            fault(
                &readme,
                &format!("FROM node:{node}-slim\nFROM rust:{rust}-slim"),
            )
        };
        assert_eq!(of("1.100", OLDEST_NODE), None);
        assert!(of("1.99", OLDEST_NODE).unwrap().contains("rust:1.100"));
        assert!(of("1.100", 18).unwrap().contains("node:"));
        assert!(
            fault("Node.js 8 or later", "")
                .unwrap()
                .starts_with("README")
        );
    }
}
