//! URL path normalisation.

/// A path with a leading and without a trailing slash; empty for the root. `None` for what is none, or
/// has other characters than may stand in a URL as they are.
pub(crate) fn normal_path(text: &str) -> Option<String> {
    let path = text.trim_matches('/');
    if path.is_empty() {
        return text.chars().all(|c| c == '/').then(String::new);
    }
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '~' | '-');
    let is_segment = |segment: &str| {
        !segment.is_empty() && segment.chars().all(allowed) && !matches!(segment, "." | "..")
    };
    path.split('/').all(is_segment).then(|| format!("/{path}"))
}
