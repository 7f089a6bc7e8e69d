//! Result names that last from run to run. Of several items that want one name, the first to have had it keeps it.

use std::collections::{BTreeMap, HashSet};
use std::path::Path;

use sdk::views::field;
use shared::ids::Digest32;

use super::history::ItemHash;
use crate::job::delivery::Renames;

/// For each item in order: a key for it and the name that it wants, and that name.
#[derive(Debug, Default)]
pub(super) struct Names(Vec<(String, String)>);

impl Names {
    pub(super) fn push(&mut self, item: &str, hash: &ItemHash, wanted: String) {
        // A file stays the same item when its content changes.
        let has_file = field(item, "file").is_some_and(|it| it.get().starts_with('{'));
        let file = has_file.then(|| field(item, "name")).flatten();
        let file = file.and_then(|name| serde_json::from_str::<String>(name.get()).ok());
        let identity = [
            file.as_deref().map_or(&hash[..], str::as_bytes),
            wanted.as_bytes(),
        ]
        .join(&0);
        self.0
            .push((Digest32::of(&identity).to_string()[..24].to_owned(), wanted));
    }

    /// Returns the items that get another name than they want, and updates `known` to the names of this run.
    pub(super) fn assign(self, known: &mut BTreeMap<String, String>) -> Renames {
        let mut taken = HashSet::new();
        let kept = self
            .0
            .iter()
            .map(|(key, _)| known.remove(key).filter(|it| taken.insert(it.clone())));
        let kept = Vec::from_iter(kept);
        let (mut renames, mut assigned) = (Renames::new(), BTreeMap::new());
        for (index, ((key, wanted), kept)) in (0..).zip(self.0.into_iter().zip(kept)) {
            let name = kept.unwrap_or_else(|| {
                let mut name = wanted.clone();
                while !taken.insert(name.clone()) {
                    let extension = Path::new(&name).extension().map_or(0, |it| it.len() + 1);
                    name.insert_str(
                        name.floor_char_boundary(name.len() - extension),
                        &format!("-{index}"),
                    );
                }
                name
            });
            renames.extend((name != wanted).then(|| (index, name.clone())));
            assigned.entry(key).or_insert(name);
        }
        known.retain(|_, name| !taken.contains(name));
        known.append(&mut assigned);
        renames
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newcomer_does_not_take_the_name_of_an_earlier_result() {
        let mut known = BTreeMap::new();
        let mut run = |items: &str| {
            let mut names = Names::default();
            for item in items.bytes() {
                names.push("null", &[item; 16], "a.txt".into());
            }
            format!("{:?}", names.assign(&mut known))
        };
        assert_eq!(run("y"), "{}");
        assert_eq!(run("xy"), r#"{0: "a-0.txt"}"#);
        assert_eq!(run("x"), r#"{0: "a-0.txt"}"#);
        assert_eq!(run("wxy"), r#"{0: "a-0-0.txt", 1: "a-0.txt"}"#);
    }
}
