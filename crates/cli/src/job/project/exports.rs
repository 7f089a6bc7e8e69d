//! The `exports` field of `package.json`, by which a package gives its files other names.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

/// The conditions that hold for a bundle, the most specific first.
const CONDITIONS: [&str; 4] = ["browser", "import", "module", "default"];

/// Splits `NAME/PATH` or `@SCOPE/NAME/PATH` after the name.
pub(super) fn split_package(specifier: &str) -> Option<(&str, &str)> {
    let mut slashes = specifier.match_indices('/');
    let (end, _) = slashes.nth(usize::from(specifier.starts_with('@')))?;
    Some((&specifier[..end], &specifier[end + 1..]))
}

/// The path that a package in `node_modules` exports as `specifier`. The caller must check that it may be read.
pub(super) fn resolve(node_modules: &Path, specifier: &str) -> Option<PathBuf> {
    let (name, path) = split_package(specifier)?;
    let package = node_modules.join(name);
    let manifest = fs::read(package.join("package.json")).ok()?;
    let manifest: Value = serde_json::from_slice(&manifest).ok()?;
    let (exports, key) = (manifest["exports"].as_object()?, format!("./{path}"));
    if let Some(entry) = exports.get(&key) {
        return Some(package.join(target_of(entry)?));
    }
    let patterns = exports.iter().filter_map(|(pattern, entry)| {
        let (start, end) = pattern.split_once('*')?;
        let matched = key.strip_circumfix(start, end)?;
        Some(((start.len(), end.len()), matched, entry))
    });
    let (_, matched, entry) = patterns.max_by_key(|(lengths, ..)| *lengths)?;
    Some(package.join(target_of(entry)?.replace('*', matched)))
}

fn target_of(entry: &Value) -> Option<&str> {
    match entry {
        Value::Array(choices) => choices.iter().find_map(target_of),
        Value::Object(choices) => CONDITIONS
            .iter()
            .find_map(|it| target_of(choices.get(*it)?)),
        Value::String(path) => Some(path),
        Value::Null | Value::Bool(_) | Value::Number(_) => None,
    }
}
