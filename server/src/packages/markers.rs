//! PEP 508 environment markers, evaluated for the Python that devices run.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use pep440_rs::{Version, VersionSpecifier};

/// The values that `platform` and `sys` report in the Pyodide that devices run.
static ENVIRONMENT: LazyLock<BTreeMap<&str, &str>> = LazyLock::new(|| {
    let text =
        include_str!("../../../clients/python/src/cluster_client/_packing/_packages/markers.json");
    let mut values: BTreeMap<_, _> = serde_json::from_str(text).expect("the tests parse it");
    values.insert("extra", "");
    values
});
const OPERATORS: [&str; 10] = [
    "===", "==", "!=", "<=", ">=", "~=", "<", ">", "in", "not in",
];
const MAX_DEPTH: usize = 16;

/// Evaluates a marker. Returns `None` if it is malformed.
pub(super) fn holds(marker: &str) -> Option<bool> {
    let mut parser = Parser { rest: marker };
    let holds = parser.any(0)?;
    parser.rest.trim().is_empty().then_some(holds)
}

struct Parser<'a> {
    rest: &'a str,
}

impl<'a> Parser<'a> {
    fn take(&mut self, token: &str) -> bool {
        let rest = self.rest.trim_start().strip_prefix(token);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn any(&mut self, depth: usize) -> Option<bool> {
        let mut holds = self.all(depth)?;
        while self.take("or") {
            holds |= self.all(depth)?;
        }
        Some(holds)
    }

    fn all(&mut self, depth: usize) -> Option<bool> {
        let mut holds = self.term(depth)?;
        while self.take("and") {
            holds &= self.term(depth)?;
        }
        Some(holds)
    }

    fn term(&mut self, depth: usize) -> Option<bool> {
        if depth < MAX_DEPTH && self.take("(") {
            let holds = self.any(depth + 1)?;
            return self.take(")").then_some(holds);
        }
        let left = self.value()?;
        let operator = OPERATORS.into_iter().find(|it| self.take(it))?;
        compare(left, operator, self.value()?)
    }

    fn value(&mut self) -> Option<&'a str> {
        if let Some(quote) = ["'", "\""].into_iter().find(|it| self.take(it)) {
            let (text, rest) = self.rest.split_once(quote)?;
            self.rest = rest;
            return Some(text);
        }
        let (_, value) = ENVIRONMENT.iter().find(|(name, _)| self.take(name))?;
        Some(value)
    }
}

fn compare(left: &str, operator: &str, right: &str) -> Option<bool> {
    let specifier = format!("{operator}{right}").parse::<VersionSpecifier>();
    if let (Ok(version), Ok(specifier)) = (left.parse::<Version>(), specifier) {
        return Some(specifier.contains(&version));
    }
    match operator {
        "==" | "===" => Some(left == right),
        "!=" => Some(left != right),
        "in" => Some(right.contains(left)),
        "not in" => Some(!right.contains(left)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn environment_matches_the_shipped_runtime() {
        let lock = include_str!("../../../worker-wasm/languages/python/pyodide-lock.json");
        let lock: serde_json::Value = serde_json::from_str(lock).unwrap();
        let info = |name: &str| lock["info"][name].as_str().unwrap();
        let (platform, release) = info("platform").split_once('_').unwrap();
        for (name, value) in [
            ("sys_platform", platform),
            ("platform_release", &release.replace('_', ".")),
            ("platform_machine", info("arch")),
            ("python_full_version", info("python")),
            ("implementation_version", info("python")),
        ] {
            assert_eq!(holds(&format!("{name} == '{value}'")), Some(true), "{name}");
        }
    }

    #[test]
    fn markers_are_evaluated_for_devices() {
        for (marker, expected) in [
            ("sys_platform == \"emscripten\"", Some(true)),
            ("sys_platform!='emscripten'", Some(false)),
            ("python_version < '3.9'", Some(false)),
            (
                "'3.9' <= python_version and 'wasm' in platform_machine",
                Some(true),
            ),
            (
                "os_name == 'posix' or os_name == 'nt' and extra == 'a'",
                Some(true),
            ),
            (
                "(os_name == 'posix' or os_name == 'nt') and extra == 'a'",
                Some(false),
            ),
            ("platform_system not in 'Linux Darwin'", Some(true)),
            ("colour == 'red'", None),
            ("(os_name == 'posix'", None),
            ("os_name == 'posix' x", None),
            (&"(".repeat(100_000), None),
        ] {
            assert_eq!(holds(marker), expected, "{marker}");
        }
    }
}
