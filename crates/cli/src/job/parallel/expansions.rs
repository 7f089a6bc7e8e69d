//! Recognises the words that bash would expand although none of their characters is special by itself.

/// Stands for a quoted character or a placeholder, to which a shell gives no meaning.
pub(super) const OPAQUE: char = '\0';

/// Returns the syntax by which bash would expand a word. `bare` has only the word's unquoted characters, and [`OPAQUE`]
/// for the others.
pub(super) fn expansion_in(bare: &str) -> Option<&'static str> {
    let enclosed = |open, close| Some(bare.split_once(open)?.1.rsplit_once(close)?.0);
    let assigned = bare.split_once('=').filter(|(name, _)| {
        // A placeholder may complete the name.
        is_name(&name.trim_end_matches('+').replace(OPAQUE, "_"))
    });
    if enclosed('{', '}').is_some_and(|it| it.contains(',')) {
        Some("braces with a list, as in {a,b}")
    } else if enclosed('{', '}').is_some_and(|it| it.contains("..") && it != "..") {
        Some("braces with a range, as in {1..3}")
    } else if enclosed('[', ']').is_some_and(|it| !it.is_empty()) {
        Some("the wildcard […]")
    } else if assigned.is_some_and(|(_, value)| value.split(':').any(|it| it.starts_with('~'))) {
        Some("~")
    } else {
        None
    }
}

/// Returns whether bash reads a word directly before `<` or `>` as the descriptor to redirect.
pub(super) fn is_descriptor(bare: &str) -> bool {
    let variable = bare.strip_prefix('{').and_then(|it| it.strip_suffix('}'));
    variable.is_some_and(is_name) || !bare.is_empty() && bare.bytes().all(|it| it.is_ascii_digit())
}

fn is_name(text: &str) -> bool {
    text.starts_with(|it: char| !it.is_ascii_digit())
        && text
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || it == '_')
}

/// Returns whether a value reaches the program unchanged from a placeholder between these quotes. GNU parallel puts
/// single quotes around all but the plainest values. Those become text between double quotes, and end single ones.
pub(super) fn survives_quotes(value: &str, quote: char) -> bool {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "-_.+/".contains(it);
    let is_inert = |it: char| !it.is_ascii() || ":=@%,^!".contains(it);
    !value.is_empty() && (value.chars()).all(|it| is_plain(it) || quote == '\'' && is_inert(it))
}
