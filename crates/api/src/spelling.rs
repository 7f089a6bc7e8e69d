//! Suggests the intended name for a mistyped one.

/// Similarity from which a name counts as a typo of another; 1 is identical.
const MIN_SIMILARITY: f64 = 0.76;

/// Returns the known name of which `name` is probably a typo.
pub fn probably_meant<'k>(name: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
    let name = name.to_ascii_uppercase();
    let similarity = |known: &str| strsim::normalized_damerau_levenshtein(&name, known);
    // Skip names whose length alone rules out a match: edit distance costs the product of both lengths.
    let length = name.chars().count();
    let has_similar_length = |known: &&str| {
        let other = known.chars().count();
        length.min(other) as f64 >= MIN_SIMILARITY * length.max(other) as f64
    };
    let known = known.into_iter().filter(has_similar_length);
    let scored = known.map(|known| (similarity(known), known));
    let best = scored.max_by(|(one, _), (other, _)| one.total_cmp(other));
    best.filter(|(score, _)| *score >= MIN_SIMILARITY)
        .map(|(_, known)| known)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mistyped_name_gets_a_suggestion() {
        let known = ["PORT", "CLIENT_API_KEY", "TRUST_PROXY", "LOG_LEVEL"];
        for (name, meant) in [
            ("CLIENT_APIKEY", Some("CLIENT_API_KEY")),
            ("TRUST_PROXIES", Some("TRUST_PROXY")),
            ("LOG_LEVLE", Some("LOG_LEVEL")),
            ("port", Some("PORT")),
            ("POSTGRES_PASSWORD", None),
            ("RUST_LOG", None),
            ("CLIENT_API_KEY_MNEMONIC", None),
        ] {
            assert_eq!(probably_meant(name, known), meant, "{name}");
        }
    }
}
