//! Parsing of the API key field.

/// Extracts the key from the input, which may also be a whole `CLIENT_API_KEY=…` line from `secrets.env`.
pub fn typed_key(text: &str) -> &str {
    let text = text.trim();
    let text = text.trim_prefix("export ");
    let value = ["CLIENT_API_KEY_MNEMONIC", "CLIENT_API_KEY"]
        .iter()
        .find_map(|name| text.strip_prefix(name)?.trim_start().strip_prefix('='));
    let value = value.unwrap_or(text).trim();
    ['"', '\'']
        .iter()
        .find_map(|&quote| value.strip_circumfix(quote, quote))
        .unwrap_or(value)
        .trim()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_is_extracted_from_a_pasted_env_line() {
        for (typed, key) in [
            (" abc-_9 ", "abc-_9"),
            ("CLIENT_API_KEY=abc\n", "abc"),
            ("export CLIENT_API_KEY = \"abc\"", "abc"),
            ("CLIENT_API_KEY_MNEMONIC='lamp river'", "lamp river"),
            ("'lamp river'", "lamp river"),
            ("\"", "\""),
            ("CLIENT_API_KEYS=abc", "CLIENT_API_KEYS=abc"),
            ("", ""),
        ] {
            assert_eq!(typed_key(typed), key, "{typed}");
        }
    }
}
