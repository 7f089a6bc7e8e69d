//! Truncation that readers can see.

/// Shortens `text` to `max_chars` characters, the last of which is then `…`, and frees the rest.
pub fn truncate(text: &mut String, max_chars: usize) {
    let mut starts = text.char_indices().skip(max_chars.saturating_sub(1));
    if let (Some((end, _)), Some(_)) = (starts.next(), starts.next()) {
        text.truncate(end);
        text.push('…');
        text.shrink_to_fit();
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_longer_text_gets_an_ellipsis() {
        for (text, expected) in [("", ""), ("äöü", "äöü"), ("äöüß", "äö…"), ("äö…", "äö…")]
        {
            let mut text = text.to_owned();
            super::truncate(&mut text, 3);
            assert_eq!(text, expected);
        }
    }
}
