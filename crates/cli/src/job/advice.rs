//! Error messages adapted to the command line: they name the user's file, and the flags that help.
//!
//! Workers and the server know neither. To them every program is `job.py` or similar, and options are query parameters.

use http_api::ReducerView;
use shared::reduce::Parameter;
use shared::wire::FailureKind;

use crate::terminal::failure::Failure;
use crate::terminal::output;

/// The file names that workers give to programs, one per language.
const FILES: [&str; 3] = ["job.js", "job.py", "job.wasm"];

/// Returns the advice for a kind of failure, as a line to append to its message.
pub(crate) fn note(kind: FailureKind) -> String {
    let advice = match kind {
        FailureKind::Timeout => {
            "it ran longer than --timeout-ms allows: raise that, or look for an infinite loop"
        }
        FailureKind::LoadTimeout => "a --timeout-ms above that also allows more time for loading",
        FailureKind::MissingPackage | FailureKind::MissingModule => {
            "name it with --package NAME, list it as a dependency in a `# /// script` block (PEP 723), or send a wheel with --package FILE.whl"
        }
        FailureKind::IndexOverflow => "Python on devices is 32-bit: keep each object below 2 GB",
        FailureKind::OutOfMemory => {
            "a device has less than 2 GB for a program: work on smaller parts"
        }
        FailureKind::Recursion => "the recursion is too deep: check its base case, or use a loop",
        FailureKind::Invalid
        | FailureKind::Differs
        | FailureKind::OutputLost
        | FailureKind::NotNumeric
        | FailureKind::Other => return String::new(),
    };
    format!("\nNote: {advice}")
}

/// Returns the advice for a result in which a field of `reducer` is no number.
pub(crate) fn for_missing_number(reducer: &ReducerView) -> String {
    const COLLECT: &str = "keep each result with `--reducer collect`";
    let name = &reducer.name;
    let fields = match reducer.parameters.get("fields") {
        Some(Parameter::Texts(fields)) => fields.as_slice(),
        Some(Parameter::Text(_) | Parameter::Number(_)) | None => &[],
    };
    match name.as_str() {
        // These ignore null, so NaN cannot be the cause.
        "top" | "bottom" | "min" | "max" => {
            format!("name a number that the program returns, like `--reducer {name}:FIELD`")
        }
        _ if fields.iter().any(|it| it == "*") => format!(
            "`*` takes every field but text labels, and NaN arrives as null. Return a number there, name only the \
             fields that you need, like `--reducer {name}:FIELD,FIELD`, or {COLLECT}"
        ),
        "sum" if fields == ["hits", "samples"] => format!(
            "the default reducer adds up `hits` and `samples`, and NaN arrives as null. Return both as numbers, name \
             other fields, like `--reducer sum:FIELD`, or {COLLECT}"
        ),
        _ => format!(
            "every result needs a number in that field, and NaN arrives as null. Return one, name another field in \
             `--reducer`, or {COLLECT}"
        ),
    }
}

/// Puts the job's `name` in place of the generic file name in its failure.
pub(crate) fn with(failure: Failure, name: Option<&str>) -> Failure {
    let Failure::WithReason(reason, mut text) = failure else {
        return failure;
    };
    for file in FILES {
        let ending = file.trim_start_matches("job");
        if let Some(name) = name.filter(|name| name.ends_with(ending)) {
            text = named(&text, file, &output::one_line(name));
        }
    }
    Failure::WithReason(reason, text)
}

/// Replaces `file` with `name`. A syntax error that names no file gets `name` as a prefix.
fn named(text: &str, file: &str, name: &str) -> String {
    // In a WebAssembly error, the position after `job.wasm` belongs to the source file named on the line before.
    let text = match file {
        "job.wasm" => text.replace(&format!("\n{file}:"), ":"),
        _ => text.to_owned(),
    };
    match text.contains(file) {
        true => text.replace(file, name),
        false if text.contains("SyntaxError") => format!("{name}: {text}"),
        false => text,
    }
}

/// Reading options, which have the same names as query parameters and as flags.
const OPTIONS: [&str; 13] = [
    "merged",
    "missing",
    "ragged",
    "totals",
    "list",
    "format",
    "types",
    "header",
    "delimiter",
    "quote",
    "comment",
    "encoding",
    "sheet",
];

/// Rewrites the query parameters in a message about a dataset as flags: `header=3` becomes `--header 3`.
///
/// A message may start with the name of an option, and has its advice after the last semicolon. The rest can quote the
/// user's data, and is left alone.
pub(crate) fn with_flags(message: &str) -> String {
    let (problem, advice) = message.split_at(message.rfind("; ").unwrap_or(message.len()));
    let mut advice = advice.to_owned();
    // A mark for missing values and a column name may need shell quoting.
    if let Some((before, rest)) = advice.split_once(" missing=")
        && let Some((mark, after)) = rest.split_once(" if that ")
    {
        advice = format!(
            "{before} --missing {} if that {after}",
            output::shell_quoted(mark)
        );
    }
    let mut parts = advice.split(" types=");
    let mut advice = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        advice += &match part.rsplit_once(':') {
            Some((column, rest)) => format!(" --types {}:{rest}", output::shell_quoted(column)),
            None => format!(" --types {part}"),
        };
    }
    for option in OPTIONS {
        advice = advice.replace(&format!(" {option}="), &format!(" --{option} "));
    }
    let starts_with_option = problem
        .split(' ')
        .next()
        .is_some_and(|word| OPTIONS.contains(&word));
    format!(
        "{}{problem}{advice}",
        if starts_with_option { "--" } else { "" }
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::terminal::failure::Reason;

    fn adapted(text: &str, name: &str) -> String {
        let Failure::WithReason(_, text) = with(
            Failure::WithReason(Reason::JobFailed, text.into()),
            Some(name),
        ) else {
            panic!("the failure lost its reason");
        };
        text
    }

    #[test]
    fn advice_names_flags_instead_of_query_parameters() {
        for (message, expected) in [
            (
                "Line 1 is 'a header=1'; header=1 fixes it",
                "Line 1 is 'a header=1'; --header 1 fixes it",
            ),
            (
                "Text; types=Pay (£):number helps",
                "Text; --types 'Pay (£)':number helps",
            ),
            (
                "Odd; set missing=? if that is so, types=a b:number, or types=a b:text.",
                "Odd; set --missing '?' if that is so, --types 'a b':number, or --types 'a b':text.",
            ),
            (
                "Odd; set quote=none, or quote=double.",
                "Odd; set --quote none, or --quote double.",
            ),
            (
                "sheet does not apply; remove it.",
                "--sheet does not apply; remove it.",
            ),
        ] {
            assert_eq!(with_flags(message), expected);
        }
    }

    #[test]
    fn error_names_the_users_file() {
        assert_eq!(
            adapted("File \"job.py\", line 3", "score.py"),
            "File \"score.py\", line 3"
        );
        assert_eq!(adapted("at job.js:2:1", "Run of Monday"), "at job.js:2:1");
        assert_eq!(
            adapted("SyntaxError in line 2", "a.js"),
            "a.js: SyntaxError in line 2"
        );
        assert_eq!(
            adapted("boom\nat b.rs\njob.wasm:2:9", "b.wasm"),
            "boom\nat b.rs:2:9"
        );
    }
}
