//! Parsing of a typed invite: its words, its short code or a whole link.

/// Returns the invite's URL relative to the base path; `None` for empty input. The server normalises words and codes.
pub(super) fn path(text: &str) -> Option<String> {
    let text = text.trim().trim_end_matches('/');
    let last = text.rsplit('/').next()?;
    if last.starts_with("worker?") {
        return Some(last.to_owned());
    }
    // Chat apps append queries and fragments to links.
    let typed = last.split(['?', '#']).next()?;
    (!typed.is_empty()).then(|| format!("j/{typed}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typed_words_codes_and_links_map_to_invite_paths() {
        for (typed, expected) in [
            (" Lamp, river  zoo.\n", Some("j/Lamp, river  zoo.")),
            ("K7M-2XQA", Some("j/K7M-2XQA")),
            ("http://192.168.1.5:8080/j/k7m2xqa", Some("j/k7m2xqa")),
            (
                "https://grid.example/j/k7m2xqa?from=chat#x",
                Some("j/k7m2xqa"),
            ),
            (
                "https://grid.example/x/p/lamp-river-zoo/",
                Some("j/lamp-river-zoo"),
            ),
            (
                "https://grid.example/x/worker?invite=v1.a.b",
                Some("worker?invite=v1.a.b"),
            ),
            ("  ", None),
            ("/?", None),
        ] {
            assert_eq!(path(typed).as_deref(), expected, "{typed}");
        }
    }
}
