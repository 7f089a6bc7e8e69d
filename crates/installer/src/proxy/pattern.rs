//! Test of whether a web server's regular expression targets a path, even without containing it literally.

use regex::Regex;

/// An arbitrary path that no pattern targets.
const ANYTHING: &str = "b7f0c2d9";

/// Whether a pattern targets a path: it contains the path, or matches under it but not next to it. A catch-all such as
/// `\.php$` does not.
pub(super) fn targets_path(pattern: &str, path: &str) -> bool {
    let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
    let names = Regex::new(&format!(r"(?i)\b{}\b", regex::escape(name)));
    if names.is_ok_and(|names| names.is_match(pattern)) {
        return true;
    }
    // Web servers support syntax that the `regex` crate lacks, such as `(?!`.
    let Ok(pattern) = Regex::new(&format!("(?i){pattern}")) else {
        return false;
    };
    ["", "/", "/x"].iter().any(|end| {
        pattern.is_match(&format!("{path}{end}"))
            && !pattern.is_match(&format!("{parent}/{ANYTHING}{end}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn regex_targets_path_it_names_or_matches_specifically() {
        for pattern in [
            "^/cluster/(.*)$",
            "^/(cluster|api)/v[0-9]+/",
            "^/Cluster",
            "^/[Cc]luster",
            "^/cl",
            "^/(?!shop)cluster/",
        ] {
            assert!(targets_path(pattern, "/cluster"), "{pattern}");
        }
        for pattern in [r"\.(css|js)$", r"/\.", "^/", "^/clusters/", "^/(?!shop)"] {
            assert!(!targets_path(pattern, "/cluster"), "{pattern}");
        }
        assert!(targets_path("^/a/b[0-9]*/", "/a/b"));
        assert!(!targets_path("^/a/", "/a/b"));
    }
}
