//! URL path normalisation.

/// Normalises a path to a leading and no trailing slash; empty for the root. `None` if it is invalid or would need URL
/// escaping.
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
