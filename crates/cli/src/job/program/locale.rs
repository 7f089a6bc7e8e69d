//! The locale of a JavaScript job: that of `--locale`, or else this machine's.

use shared::job::is_locale_tag;

use crate::terminal::failure::Failure;

/// The variables that name a locale, in their order of precedence. Node.js reads the same ones.
const VARIABLES: [&str; 3] = ["LC_ALL", "LC_MESSAGES", "LANG"];

/// Reads the value of `--locale`.
pub(super) fn read(text: &str) -> Result<String, Failure> {
    tag_of(text).ok_or_else(|| {
        Failure::usage(format!(
            "--locale needs a language tag, such as en-US or de-DE, not '{text}'"
        ))
    })
}

/// Returns the locale that the environment or else the system names; `None` if that is no language, like `C`.
pub(super) fn local() -> Option<String> {
    let mut set = VARIABLES.iter().filter_map(|it| std::env::var(it).ok());
    let set = set.find(|it| !it.is_empty());
    tag_of(&set.or_else(sys_locale::get_locale)?)
}

/// Accepts a BCP 47 tag, and the POSIX form `de_DE.UTF-8@euro`.
fn tag_of(text: &str) -> Option<String> {
    let tag = text.split(['.', '@']).next()?.replace('_', "-");
    is_locale_tag(&tag).then_some(tag)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn posix_names_become_tags_unless_they_name_no_language() {
        for (text, tag) in [
            ("de_DE.UTF-8", Some("de-DE")),
            ("fr_FR@euro", Some("fr-FR")),
            ("zh-Hant-TW", Some("zh-Hant-TW")),
            ("en-US-u-hc-h23", Some("en-US-u-hc-h23")),
            ("C.UTF-8", None),
            ("POSIX", None),
            ("de-", None),
            ("", None),
        ] {
            assert_eq!(tag_of(text).as_deref(), tag, "{text}");
        }
    }
}
