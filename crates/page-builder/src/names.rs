//! Names that pages can spare: the binder ends the name of each import with sixteen random digits,
//! which no compression shortens, and they stand in the script and in the module alike.

use std::collections::HashMap;

use anyhow::{Result, bail};

/// Digits at the end of an import's name.
const DIGITS: usize = 16;
const MARK: &str = "__wb";

/// Gives the imports names that compress: the same in `script` and `module`, and as long as before, so
/// that no length in the module changes.
///
/// # Errors
/// A name stands in the script and not exactly once in the module.
pub(crate) fn simplify(script: &mut String, module: &mut [u8]) -> Result<()> {
    let mut counts: HashMap<String, u32> = HashMap::new();
    let marks = places(module, MARK.as_bytes());
    for name in names(script) {
        let begin = &name[..name.len() - DIGITS];
        let count = counts.entry(begin.to_owned()).or_default();
        let simple = format!("{begin}{count:0DIGITS$}");
        *count += 1;
        let is_here = |place: &&usize| module[**place..].starts_with(name.as_bytes());
        let found: Vec<&usize> = marks.iter().filter(is_here).collect();
        let [&place] = found[..] else {
            bail!("{name} does not stand once in the module");
        };
        module[place..place + name.len()].copy_from_slice(simple.as_bytes());
        *script = script.replace(&name, &simple);
    }
    Ok(())
}

/// The names of imports that end in random digits, each once.
fn names(script: &str) -> Vec<String> {
    let words = script.split(|it: char| !(it.is_ascii_alphanumeric() || it == '_'));
    let mut names: Vec<String> = Vec::new();
    for word in words.filter(|word| word.starts_with(MARK)) {
        let digits = word.rsplit('_').next().unwrap_or_default();
        let is_random = digits.len() == DIGITS && digits.bytes().all(|it| it.is_ascii_hexdigit());
        if is_random && !names.iter().any(|name| name == word) {
            names.push(word.to_owned());
        }
    }
    names
}

fn places(bytes: &[u8], wanted: &[u8]) -> Vec<usize> {
    let windows = bytes.windows(wanted.len()).enumerate();
    let found = windows.filter(|(_, window)| *window == wanted);
    found.map(|(place, _)| place).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_apart_and_as_long_as_they_were() {
        let mut script = "x = { __wbg_new_0123456789abcdef: 1, __wbg_new_fedcba9876543210: 2, \
                          __wbindgen_init: 3 }"
            .to_owned();
        let mut module =
            b"\x1a__wbg_new_fedcba9876543210\0\x1a__wbg_new_0123456789abcdef\0".to_vec();
        let length = module.len();
        simplify(&mut script, &mut module).unwrap();
        assert!(script.contains("{ __wbg_new_0000000000000000: 1, __wbg_new_0000000000000001: 2"));
        assert!(script.contains("__wbindgen_init: 3"));
        assert_eq!(module.len(), length);
        assert!(module.starts_with(b"\x1a__wbg_new_0000000000000001\0"));
        assert!(module.ends_with(b"\x1a__wbg_new_0000000000000000\0"));
    }

    #[test]
    fn a_name_that_the_module_does_not_import_is_no_guess() {
        let mut script = "__wbg_new_0123456789abcdef".to_owned();
        assert!(simplify(&mut script, &mut [0; 64]).is_err());
    }
}
