//! Terminal output: results go to stdout, everything else to stderr.
//!
//! Much of the text comes from servers, workers and programs. Control characters and bidirectional overrides are
//! replaced in everything printed, and [`one_line`] stops untrusted text from imitating our own lines.

use std::io::{self, IsTerminal, Write};
use std::sync::OnceLock;

use console::{Term, truncate_str};
use sdk::views::RunView;
use serde::Serialize;
use serde_json::Value;
use serde_json::value::RawValue;

/// The first error of printing on stdout, other than a closed pipe (`cluster … | head`).
static WRITE_ERROR: OnceLock<io::Error> = OnceLock::new();

/// Prints lines on stdout. An error is kept for [`finish`].
pub(crate) fn out(lines: &str) {
    keep_error(try_out(lines));
}

/// Prints lines on stdout, for a caller that must act if they are lost.
pub(crate) fn try_out(lines: &str) -> io::Result<()> {
    writeln!(std::io::stdout().lock(), "{}", sanitized(lines))
}

fn keep_error(written: io::Result<()>) {
    if let Err(error) = written
        && error.kind() != io::ErrorKind::BrokenPipe
    {
        WRITE_ERROR.get_or_init(|| error);
    }
}

/// Flushes stdout. Returns the first error with which any output was lost.
pub(crate) fn finish() -> Option<&'static io::Error> {
    keep_error(std::io::stdout().flush());
    WRITE_ERROR.get()
}

/// Prints trusted text on stdout without sanitising it, so that colour escapes are kept.
pub(crate) fn picture(lines: &str) {
    // This query enables escape sequences in a Windows console as a side effect.
    Term::stdout().features().colors_supported();
    keep_error(writeln!(std::io::stdout().lock(), "{lines}"));
}

/// Prints indented JSON on stdout.
pub(crate) fn json(value: &Value) {
    out(&json_text(value));
}

/// Redraws the whole terminal with `lines`, or only prints them if stdout is not a terminal.
pub(crate) fn screen(lines: &[String]) -> io::Result<()> {
    let terminal = Term::stdout();
    if !terminal.is_term() {
        lines.iter().for_each(|line| out(line));
        return Ok(());
    }
    let (height, width) = terminal.size();
    terminal.move_cursor_to(0, 0)?;
    for line in lines.iter().take(usize::from(height).saturating_sub(1)) {
        terminal.clear_line()?;
        let line = one_line(line);
        terminal.write_line(&truncate_str(&line, usize::from(width), "…"))?;
    }
    terminal.clear_to_end_of_screen()
}

/// Returns a writer to stdout, which sanitises the bytes only if stdout is a terminal.
pub(crate) fn results() -> Box<dyn Write> {
    match std::io::stdout().is_terminal() {
        true => Box::new(Terminal),
        false => Box::new(std::io::stdout().lock()),
    }
}

/// A writer to stdout that replaces control characters.
struct Terminal;

impl Write for Terminal {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = sanitized(&String::from_utf8_lossy(bytes));
        std::io::stdout().lock().write_all(text.as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        std::io::stdout().flush()
    }
}

/// A writer of a program's own standard error, which sanitises the bytes only for a terminal.
#[derive(Debug)]
pub(crate) struct ProgramErrors;

impl Write for ProgramErrors {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match is_interactive() {
            true => {
                io::stderr().write_all(sanitized(&String::from_utf8_lossy(bytes)).as_bytes())?
            }
            false => io::stderr().write_all(bytes)?,
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Returns whether stderr is a terminal.
pub(crate) fn is_interactive() -> bool {
    io::stderr().is_terminal()
}

/// Prints lines on stderr.
pub(crate) fn err(lines: &str) {
    let _ = writeln!(std::io::stderr().lock(), "{}", sanitized(lines));
}

/// Returns a `Note:` line to append to a message, or "" if stderr is not a terminal.
pub(crate) fn hint(text: &str) -> String {
    match is_interactive() {
        true => format!("\nNote: {text}"),
        false => String::new(),
    }
}

/// Prints a `Note:` line, only if stderr is a terminal.
pub(crate) fn note(text: &str) {
    if is_interactive() {
        err(&format!("Note: {text}"));
    }
}

/// Makes untrusted text safe within one line: line breaks and tabs become spaces, and other control characters are
/// replaced.
pub(crate) fn one_line(text: &str) -> String {
    sanitized(text).replace(['\n', '\t'], " ")
}

/// Formats a count with its noun: `1 item`, `2 items`.
pub(crate) fn counted(number: u64, singular: &str) -> String {
    format!("{number} {singular}{}", if number == 1 { "" } else { "s" })
}

/// Returns whether a character is a control character or a bidirectional override.
fn is_terminal_control(it: char) -> bool {
    it.is_control() || matches!(it, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Replaces control characters, except line breaks and tabs, with U+FFFD.
pub(crate) fn sanitized(lines: &str) -> String {
    let plain = |it: char| match it {
        '\n' | '\t' => it,
        it if is_terminal_control(it) => char::REPLACEMENT_CHARACTER,
        it => it,
    };
    lines.replace("\r\n", "\n").chars().map(plain).collect()
}

/// Formats indented JSON, also escaping the control characters that JSON allows in strings.
pub(crate) fn json_text(value: &Value) -> String {
    let text = serde_json::to_string_pretty(value).expect("a JSON value can be printed");
    escaped(&text)
}

/// As [`json_text`], for JSON that may have a result. With an infinity, which a [`Value`] cannot hold, it stays on one line.
pub(crate) fn indented(json: &RawValue) -> String {
    formatted(json, json_text)
}

fn formatted(json: &RawValue, format: impl Fn(&Value) -> String) -> String {
    match serde_json::from_str(json.get()) {
        Ok(value) => format(&value),
        // In JSON, these characters can only be whitespace between tokens.
        Err(_) => escaped(&json.get().replace(['\n', '\r', '\t'], " ")),
    }
}

/// Escapes the control characters in JSON text as `\uXXXX`, except line breaks.
pub(crate) fn escaped(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for it in json.chars() {
        if is_terminal_control(it) && it != '\n' {
            escaped.push_str(&format!("\\u{:04x}", u32::from(it)));
        } else {
            escaped.push(it);
        }
    }
    escaped
}

/// Formats a string without quotes, and any other value as JSON.
pub(crate) fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => {
            json_text(value)
        }
    }
}

/// Returns the name that an enum's variant has in the API.
pub(crate) fn api_name(variant: impl Serialize) -> String {
    plain(&serde_json::to_value(variant).expect("a variant's name is JSON"))
}

/// Formats a job's result for display: a string as it is, a run envelope as lines, anything else as JSON.
pub(crate) fn result_text(result: &RawValue) -> String {
    let Some(run) = RunView::of(result) else {
        return formatted(result, plain);
    };
    let mut lines = vec![
        format!("ok={} exitCode={}", run.ok, run.exit_code),
        format!("durationMs={}", run.duration_ms),
    ];
    if !run.output.text.is_empty() {
        lines.push(format!("output:\n{}", run.output.text));
    }
    if let Some(error) = &run.error {
        lines.push(format!("error: {}", one_line(&error.message)));
    }
    let value = formatted(&run.return_value, |it| escaped(&it.to_string()));
    lines.push(format!("returnValue: {value}"));
    lines.join("\n")
}

/// Quotes a word for this system's shell, if it needs that.
pub(crate) fn shell_quoted(word: &str) -> String {
    http_api::OptionStyle::LOCAL_FLAGS.quoted(word)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{one_line, sanitized};

    fn result_text(result: &serde_json::Value) -> String {
        super::result_text(&serde_json::value::to_raw_value(result).unwrap())
    }

    #[test]
    fn result_with_an_infinity_is_printed_on_one_line() {
        let json = "{\"ok\":true,\"exitCode\":0,\"returnValue\":[1e999,\n1]}";
        let text = super::result_text(serde_json::from_str(json).unwrap());
        assert!(text.ends_with("\nreturnValue: [1e999, 1]"), "{text}");
    }

    #[test]
    fn terminal_control_characters_are_replaced() {
        assert_eq!(
            sanitized("a\tb\r\n\u{1b}]0;x\u{7}\u{9b}2J\rc\u{7f}\u{202e}d"),
            "a\tb\n\u{fffd}]0;x\u{fffd}\u{fffd}2J\u{fffd}c\u{fffd}\u{fffd}d"
        );
        assert_eq!(one_line("a\nResult: 1\r\n\u{e9}"), "a Result: 1 \u{e9}");
        assert_eq!(
            result_text(&json!({"a": "\u{1b}\u{9b}\u{7f}"})),
            "{\n  \"a\": \"\\u001b\\u009b\\u007f\"\n}"
        );
    }

    #[test]
    fn run_envelope_is_formatted_as_lines() {
        let envelope = json!({
            "ok": true, "exitCode": 0, "durationMs": 12, "returnType": "object",
            "returnValue": {"hits": 785}, "output": {"text": "[log] half way"}, "error": null,
        });
        assert_eq!(
            result_text(&envelope),
            "ok=true exitCode=0\ndurationMs=12\noutput:\n[log] half way\nreturnValue: {\"hits\":785}"
        );
    }

    #[test]
    fn a_failed_run_shows_its_error_and_no_empty_output() {
        let envelope = json!({
            "ok": false, "exitCode": 1, "durationMs": 3, "returnValue": null,
            "output": {"text": ""}, "error": {"message": "boom", "stack": null},
        });
        assert_eq!(
            result_text(&envelope),
            "ok=false exitCode=1\ndurationMs=3\nerror: boom\nreturnValue: null"
        );
    }

    #[test]
    fn other_results_are_text_or_indented_json() {
        assert_eq!(result_text(&json!("done")), "done");
        assert_eq!(result_text(&json!(42)), "42");
        assert_eq!(
            result_text(&json!({"z": 1, "a": 2})),
            "{\n  \"z\": 1,\n  \"a\": 2\n}"
        );
    }
}
