//! The `--args-json` parser: inline JSON, `@FILE` or standard input. Undoes common shell quoting damage.

use http_api::Args;
use serde_json::error::Category;

use crate::job::text_file;
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// The start of the error message, which scripts match.
const WRONG: &str = "--args-json must be valid JSON";
/// Limit on the characters of invalid JSON quoted in the message.
const MAX_SHOWN: usize = 60;

/// Parses the value of `--args-json`.
pub(crate) fn read(typed: &str) -> Result<Args, Failure> {
    let path = match typed {
        "-" => Some("-"),
        typed => typed.strip_prefix('@'),
    };
    let text = path
        .map(|path| text_file::read(path, http_api::encoding::text))
        .transpose();
    let text = text
        .map_err(|error| Failure::message(format!("Cannot read --args-json {typed}: {error}")))?;
    let text = text.as_deref().unwrap_or(typed);
    let text = text.trim_prefix('\u{feff}');
    let read = Args::from_text(text);
    read.or_else(|error| repaired(text).ok_or_else(|| Failure::usage(explained(text, &error))))
}

/// Undoes unambiguous quoting damage: cmd.exe keeps single quotes, and some PowerShell versions keep the backslashes
/// that others need before `"`.
fn repaired(text: &str) -> Option<Args> {
    let text = text.trim();
    let bare = text
        .strip_prefix('\'')
        .and_then(|text| text.strip_suffix('\''))
        .unwrap_or(text);
    let unescaped = bare.replace("\\\"", "\"").replace("\\\\", "\\");
    let read = Args::from_text(bare).or_else(|_| Args::from_text(&unescaped));
    read.ok()
}

/// Builds the error message: the position, the text as received, and the likely cause.
fn explained(text: &str, error: &serde_json::Error) -> String {
    if error.classify() == Category::Eof {
        return format!("{WRONG}{}", output::hint("it ends too early"));
    }
    let advice = if text.contains(['“', '”', '„']) {
        "; its quotes are curly, and JSON knows only \""
    } else if !text.contains('"') && text.contains('\'') {
        "; JSON knows only \" for quotes"
    } else if !text.contains('"') && text.contains([':', ',']) {
        "; the shell has taken its quotes away: write it into a file, and give --args-json @FILE"
    } else {
        ""
    };
    let mut shown: String = output::one_line(text).chars().take(MAX_SHOWN).collect();
    if shown.len() < text.len() {
        shown.push('…');
    }
    format!("{WRONG}: {error} of {shown}{advice}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unambiguous_shell_quoting_damage_is_repaired() {
        for (typed, meant) in [
            (r#"{"n":12}"#, r#"{"n":12}"#),
            (r#"{\"n\":12}"#, r#"{"n":12}"#),
            (r#"'{"n":12}'"#, r#"{"n":12}"#),
            (r#"'{\"n\":\"a\\\"b\"}'"#, r#"{"n":"a\"b"}"#),
            ("\u{feff}[1]", "[1]"),
        ] {
            assert_eq!(read(typed).unwrap().text(), meant, "{typed}");
        }
    }

    #[test]
    fn invalid_json_error_shows_position_and_cause() {
        for (typed, words) in [
            ("{n:12}", "line 1 column 2 of {n:12}; the shell has taken"),
            (r#"{"n":12,}"#, r#"line 1 column 9 of {"n":12,}"#),
            ("{“n”:12}", "; its quotes are curly"),
            ("{'n':12}", "; JSON knows only \""),
        ] {
            let text = read(typed).unwrap_err().into_text();
            let text = text
                .strip_prefix("--args-json must be valid JSON: ")
                .unwrap();
            assert!(text.contains(words), "{text}");
        }
    }
}
