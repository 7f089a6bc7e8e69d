//! Content-hashed asset names, and the templates that refer to them.
//!
//! `{{asset:NAME}}` becomes `assets/<stem>-<hash>.<ext>`, for use in a page. `{{sibling:NAME}}` becomes
//! `./<stem>-<hash>.<ext>`, for use in another asset. `{{later:NAME}}` is the same for an asset that loads on demand
//! and does not count towards the page's budget. The hash covers the final bytes, so assets can be cached for ever.
//! `{{oldest:chrome}}` becomes the oldest supported version of that browser.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, bail, ensure};

use crate::digest::hex_sha256;

const OLDEST_BROWSERS: &str = include_str!("../../../shared/oldest-browsers.json");

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Asset {
    /// `<stem>-<hash>.<ext>`.
    pub(crate) file_name: String,
    /// The served bytes, with all references resolved.
    pub(crate) bytes: Vec<u8>,
    /// The names of the assets that it refers to.
    refers_to: BTreeSet<String>,
}

#[derive(Debug)]
enum Source {
    Verbatim(Vec<u8>),
    Template(String),
    Generated { text: String, refers_to: String },
}

#[derive(Debug, Default)]
pub(crate) struct Assets {
    sources: BTreeMap<String, Source>,
    resolved: BTreeMap<String, Asset>,
}

#[derive(Debug)]
pub(crate) struct Page {
    pub(crate) html: String,
    /// The names of the assets that the page loads, directly or indirectly.
    pub(crate) needs: BTreeSet<String>,
}

impl Assets {
    /// Adds an asset that is served unchanged. Templates refer to it by `name`, which must be unique.
    pub(crate) fn add(&mut self, name: impl Into<String>, bytes: impl Into<Vec<u8>>) -> Result<()> {
        self.insert(name.into(), Source::Verbatim(bytes.into()))
    }

    /// Adds a text asset whose `{{…}}` references are resolved.
    pub(crate) fn add_template(
        &mut self,
        name: impl Into<String>,
        text: impl Into<String>,
    ) -> Result<()> {
        self.insert(name.into(), Source::Template(text.into()))
    }

    /// Adds a generated script, in which braces are not references. Each occurrence of the asset name `refers_to` in it
    /// is replaced by that asset's hashed file name.
    pub(crate) fn add_generated(
        &mut self,
        name: impl Into<String>,
        text: impl Into<String>,
        refers_to: impl Into<String>,
    ) -> Result<()> {
        let (text, refers_to) = (text.into(), refers_to.into());
        self.insert(name.into(), Source::Generated { text, refers_to })
    }

    fn insert(&mut self, name: String, source: Source) -> Result<()> {
        ensure!(
            !self.sources.contains_key(&name),
            "two assets are called {name}"
        );
        self.sources.insert(name, source);
        Ok(())
    }

    /// Resolves all assets and returns them by name. Fails on a missing or circular reference.
    pub(crate) fn all(&mut self) -> Result<&BTreeMap<String, Asset>> {
        let names: Vec<String> = self.sources.keys().cloned().collect();
        for name in names {
            self.resolve(&name, &mut Vec::new())?;
        }
        Ok(&self.resolved)
    }

    /// Resolves the references of a page. Fails on a missing or circular one.
    pub(crate) fn page(&mut self, template: &str) -> Result<Page> {
        let mut needs = BTreeSet::new();
        let html = self.fill(template, &mut needs, &mut Vec::new())?;
        let mut open: Vec<String> = needs.iter().cloned().collect();
        while let Some(name) = open.pop() {
            for inner in &self.resolved[&name].refers_to {
                if needs.insert(inner.clone()) {
                    open.push(inner.clone());
                }
            }
        }
        Ok(Page { html, needs })
    }

    fn resolve(&mut self, name: &str, above: &mut Vec<String>) -> Result<()> {
        if self.resolved.contains_key(name) {
            return Ok(());
        }
        ensure!(
            !above.iter().any(|outer| outer == name),
            "{name} refers to itself by way of {}",
            above.join(", ")
        );
        let source = self.sources.get(name);
        let mut refers_to = BTreeSet::new();
        let bytes = match source.with_context(|| format!("no asset is called {name}"))? {
            Source::Verbatim(bytes) => bytes.clone(),
            Source::Template(text) => {
                let text = text.clone();
                above.push(name.to_owned());
                let filled = self.fill(&text, &mut refers_to, above)?;
                above.pop();
                filled.into_bytes()
            }
            Source::Generated {
                text,
                refers_to: inner,
            } => {
                let (text, inner) = (text.clone(), inner.clone());
                self.resolve(&inner, above)?;
                let text = text.replace(&inner, &self.resolved[&inner].file_name);
                refers_to.insert(inner);
                text.into_bytes()
            }
        };
        let asset = Asset {
            file_name: hashed_name(name, &bytes),
            bytes,
            refers_to,
        };
        self.resolved.insert(name.to_owned(), asset);
        Ok(())
    }

    fn fill(
        &mut self,
        text: &str,
        refers_to: &mut BTreeSet<String>,
        above: &mut Vec<String>,
    ) -> Result<String> {
        let mut filled = String::with_capacity(text.len());
        let mut rest = text;
        while let Some((before, after)) = rest.split_once("{{") {
            let (mark, after) = after.split_once("}}").context("a {{ is not closed by }}")?;
            filled.push_str(before);
            rest = after;
            let (prefix, name) = match mark.split_once(':') {
                Some(("oldest", browser)) => {
                    let versions: serde_json::Value = OLDEST_BROWSERS.parse()?;
                    let version = versions
                        .get(browser)
                        .with_context(|| format!("no browser is called {browser}"))?;
                    filled.push_str(&version.to_string());
                    continue;
                }
                Some(("asset", name)) => ("assets/", name),
                Some(("sibling" | "later", name)) => ("./", name),
                _ => bail!("nothing is known to put in for {{{{{mark}}}}}"),
            };
            self.resolve(name, above)?;
            if !mark.starts_with("later:") {
                refers_to.insert(name.to_owned());
            }
            filled.push_str(prefix);
            filled.push_str(&self.resolved[name].file_name);
        }
        filled.push_str(rest);
        Ok(filled)
    }
}

fn hashed_name(name: &str, bytes: &[u8]) -> String {
    let hash = &hex_sha256(bytes)[..16];
    match name.rsplit_once('.') {
        Some((stem, extension)) => format!("{stem}-{hash}.{extension}"),
        None => format!("{name}-{hash}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assets(sources: &[(&str, &str)]) -> Assets {
        let mut assets = Assets::default();
        for (name, text) in sources {
            assets.add_template(*name, *text).unwrap();
        }
        assets
    }

    fn file_name(assets: &mut Assets, name: &str) -> String {
        assets.all().unwrap()[name].file_name.clone()
    }

    #[test]
    fn asset_hash_changes_with_its_dependencies() {
        let name = |leaf| {
            let mut assets = assets(&[
                ("page.js", "import '{{sibling:leaf.js}}'"),
                ("leaf.js", leaf),
            ]);
            file_name(&mut assets, "page.js")
        };
        assert_eq!(name("1"), name("1"));
        assert_ne!(name("1"), name("2"));
    }

    #[test]
    fn page_dependencies_are_transitive() {
        let mut assets = assets(&[
            ("a.js", "import '{{sibling:b.js}}'"),
            ("b.js", "1"),
            ("other.js", "2"),
        ]);
        let page = assets.page("<script src=\"{{asset:a.js}}\">").unwrap();
        assert_eq!(page.needs, ["a.js", "b.js"].map(String::from).into());
        let inner = file_name(&mut assets, "a.js");
        assert_eq!(page.html, format!("<script src=\"assets/{inner}\">"));
    }

    #[test]
    fn lazy_assets_are_not_page_dependencies() {
        let mut assets = assets(&[("a.js", "import('{{later:b.js}}')"), ("b.js", "1")]);
        let page = assets.page("{{asset:a.js}}").unwrap();
        assert_eq!(page.needs, ["a.js".to_owned()].into());
        let inner = file_name(&mut assets, "b.js");
        assert_eq!(
            assets.all().unwrap()["a.js"].bytes,
            format!("import('./{inner}')").into_bytes()
        );
    }

    #[test]
    fn circular_missing_and_malformed_references_fail() {
        let mut circle = assets(&[("a.js", "{{sibling:b.js}}"), ("b.js", "{{sibling:a.js}}")]);
        assert!(circle.all().unwrap_err().to_string().contains("itself"));
        for template in ["{{asset:missing.css}}", "{{broker}}", "{{asset:x"] {
            assert!(assets(&[]).page(template).is_err(), "{template}");
        }
    }

    #[test]
    fn duplicate_asset_name_is_an_error() {
        let mut assets = assets(&[("a.css", "")]);
        assert!(assets.add("a.css", "").is_err());
        assert!(assets.add_template("a.css", "").is_err());
    }

    #[test]
    fn generated_script_refers_to_its_hashed_module() {
        let mut assets = Assets::default();
        assets.add("a_bg.wasm", [0]).unwrap();
        let text = "let o = {{}}; new URL('a_bg.wasm', import.meta.url)";
        assets.add_generated("a.js", text, "a_bg.wasm").unwrap();
        let page = assets.page("{{asset:a.js}}").unwrap();
        assert_eq!(page.needs, ["a.js", "a_bg.wasm"].map(String::from).into());
        let hashed = file_name(&mut assets, "a_bg.wasm");
        let script = &assets.all().unwrap()["a.js"].bytes;
        assert_eq!(*script, text.replace("a_bg.wasm", &hashed).into_bytes());
    }

    #[test]
    fn asset_added_as_bytes_is_not_expanded_as_a_template() {
        let mut assets = Assets::default();
        assets.add("bound.js", "let a = {{}};").unwrap();
        assert_eq!(assets.all().unwrap()["bound.js"].bytes, b"let a = {{}};");
    }
}
