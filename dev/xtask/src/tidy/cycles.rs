//! Import cycles: sibling modules, each with everything below it, must depend on each other in one direction.
//!
//! A module may use its parent and its children. Test modules may use anything.

use std::collections::{BTreeMap, BTreeSet};

use syn::visit::{self, Visit};
use syn::{Attribute, ItemMod, ItemUse, UseTree};

use crate::source::File;

/// A path from the crate root.
type ModulePath = Vec<String>;

/// The modules of one crate, and the paths that they mention.
#[derive(Debug, Default)]
struct Crate {
    modules: BTreeSet<ModulePath>,
    /// Each path as it is written, with the module that it is written in.
    mentions: Vec<(ModulePath, Vec<String>)>,
    /// The path that a `use` binds to a name, by module and name.
    imports: BTreeMap<(ModulePath, String), Vec<String>>,
}

pub(super) fn check(files: &[File]) -> Vec<String> {
    let is_root = |path: &&str| path.ends_with("src/lib.rs") || path.ends_with("src/main.rs");
    let roots = files.iter().map(|file| file.path.as_str()).filter(is_root);
    roots.flat_map(|root| cycles_in(files, root)).collect()
}

fn cycles_in(files: &[File], root: &str) -> Vec<String> {
    let mut reader = Reader {
        files,
        directory: root.rsplit_once('/').map_or("", |(directory, _)| directory),
        module: Vec::new(),
        found: Crate::default(),
    };
    reader.read(root);
    let edges = reader.found.sibling_edges();
    let on_a_cycle = edges.keys().filter(|(from, to)| reaches(&edges, to, from));
    let describe = |edge @ (from, to): &(ModulePath, ModulePath)| {
        let (from, to, example) = (from.join("::"), to.join("::"), &edges[edge]);
        format!("{root}: import cycle through {from} -> {to} ({example})")
    };
    on_a_cycle.map(describe).collect()
}

/// Dependencies between siblings, each with one example of its cause.
type Edges = BTreeMap<(ModulePath, ModulePath), String>;

fn reaches(edges: &Edges, start: &ModulePath, goal: &ModulePath) -> bool {
    let (mut seen, mut open) = (BTreeSet::new(), vec![start]);
    while let Some(module) = open.pop() {
        if seen.insert(module) {
            let outgoing = edges.keys().filter(|(from, _)| from == module);
            open.extend(outgoing.map(|(_, to)| to));
        }
    }
    seen.contains(goal)
}

impl Crate {
    fn sibling_edges(&self) -> Edges {
        let mut edges = Edges::new();
        for (from, path) in &self.mentions {
            let to = self.resolve(from, path);
            let common = from.iter().zip(&to).take_while(|(a, b)| a == b).count();
            if common < from.len().min(to.len()) {
                let example = format!("{} uses {}", from.join("::"), path.join("::"));
                edges.insert((from[..=common].to_vec(), to[..=common].to_vec()), example);
            }
        }
        edges
    }

    /// The module that defines what `path` names, following re-exports. `from` itself for another crate's item.
    fn resolve(&self, from: &[String], path: &[String]) -> ModulePath {
        let mut module = from.to_vec();
        for (index, segment) in path.iter().enumerate() {
            let child = [&module[..], std::slice::from_ref(segment)].concat();
            match segment.as_str() {
                "crate" => module.clear(),
                "super" => drop(module.pop()),
                "self" => {}
                _ if self.modules.contains(&child) => module = child,
                // A name that this module imports counts where it is imported.
                _ if index == 0 => break,
                _ => match self.imports.get(&(module.clone(), segment.clone())) {
                    Some(import) => module = self.resolve(&module, import),
                    None => break,
                },
            }
        }
        module
    }
}

/// Walks the module tree of a crate.
struct Reader<'a> {
    files: &'a [File],
    directory: &'a str,
    module: ModulePath,
    found: Crate,
}

impl Reader<'_> {
    /// A file that does not parse is the compiler's to report.
    fn read(&mut self, path: &str) {
        let file = self.files.iter().find(|file| file.path == path);
        if let Some(syntax) = file.and_then(|file| syn::parse_file(&file.text).ok()) {
            self.visit_file(&syntax);
        }
    }

    fn import(&mut self, prefix: &[String], tree: &UseTree) {
        let extended = |name: &syn::Ident| [prefix, &[name.to_string()]].concat();
        let (path, name) = match tree {
            UseTree::Path(it) => return self.import(&extended(&it.ident), &it.tree),
            UseTree::Group(it) => return it.items.iter().for_each(|it| self.import(prefix, it)),
            UseTree::Name(it) => (extended(&it.ident), it.ident.to_string()),
            UseTree::Rename(it) => (extended(&it.ident), it.rename.to_string()),
            UseTree::Glob(_) => (prefix.to_vec(), "*".to_owned()),
        };
        self.found
            .imports
            .insert((self.module.clone(), name), path.clone());
        self.found.mentions.push((self.module.clone(), path));
    }
}

impl Visit<'_> for Reader<'_> {
    fn visit_item_mod(&mut self, item: &ItemMod) {
        if item.attrs.iter().any(is_test_only) {
            return;
        }
        self.module.push(item.ident.to_string());
        self.found.modules.insert(self.module.clone());
        match item.content {
            Some(_) => visit::visit_item_mod(self, item),
            None => self.read(&format!("{}/{}.rs", self.directory, self.module.join("/"))),
        }
        self.module.pop();
    }

    fn visit_item_use(&mut self, item: &ItemUse) {
        self.import(&[], &item.tree);
    }

    fn visit_path(&mut self, path: &syn::Path) {
        let segments = path.segments.iter().map(|it| it.ident.to_string());
        self.found
            .mentions
            .push((self.module.clone(), segments.collect()));
        visit::visit_path(self, path);
    }

    /// `pub(in path)` is no dependency.
    fn visit_visibility(&mut self, _: &syn::Visibility) {}
}

fn is_test_only(attribute: &Attribute) -> bool {
    let list = attribute.meta.require_list();
    list.is_ok_and(|list| list.path.is_ident("cfg") && list.tokens.to_string() == "test")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::file;

    fn cycles(a: &str, b: &str) -> Vec<String> {
        check(&[
            file(
                "x/src/lib.rs",
                "mod a; mod b; pub use a::inner::Thing; struct Own;",
            ),
            file("x/src/a.rs", "pub mod inner;"),
            file("x/src/a/inner.rs", a),
            file("x/src/b.rs", b),
        ])
    }

    #[test]
    fn a_cycle_is_found_through_submodules_re_exports_and_inline_paths() {
        assert_eq!(
            cycles(
                "fn f() { super::super::b::g() }",
                "use crate::{Own, Thing};"
            ),
            [
                "x/src/lib.rs: import cycle through a -> b (a::inner uses super::super::b::g)",
                "x/src/lib.rs: import cycle through b -> a (b uses crate::Thing)",
            ]
        );
    }

    #[test]
    fn parents_tests_and_one_direction_are_no_cycle() {
        let b = "use crate::Own; #[cfg(test)] mod tests { use crate::a; }";
        assert_eq!(cycles("use crate::b;", b), [""; 0]);
    }
}
