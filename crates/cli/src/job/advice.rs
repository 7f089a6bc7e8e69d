//! Error messages adapted to the command line: they name the user's file, and the flags that help.
//!
//! Workers and the server know neither. To them every program is `job.py` or similar.

use http_api::{JobState, ReducerView, TaskView};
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

fn named(text: &str, file: &str, name: &str) -> String {
    // In a WebAssembly error, the position after `job.wasm` belongs to the source file named on the line before.
    match file {
        "job.wasm" => text.replace(&format!("\n{file}:"), ":").replace(file, name),
        _ => text.replace(file, name),
    }
}

/// Returns the program's file as a prefix for a failure of this kind, if the program did not start. Such an error has
/// a line, but no stack that names the file.
pub(crate) fn file_prefix(state: &JobState, kind: FailureKind) -> String {
    let name = match &state.task {
        TaskView::RunJs(task) if kind == FailureKind::Invalid => task.name.as_deref(),
        TaskView::RunJs(_) | TaskView::Add { .. } => None,
    };
    let is_source = |name: &&str| name.ends_with(".js") || name.ends_with(".py");
    (name.filter(is_source)).map_or_default(|name| format!("{}: ", output::one_line(name)))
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
    fn error_names_the_users_file() {
        assert_eq!(
            adapted("File \"job.py\", line 3", "score.py"),
            "File \"score.py\", line 3"
        );
        assert_eq!(adapted("at job.js:2:1", "Run of Monday"), "at job.js:2:1");
        assert_eq!(
            adapted("boom\nat b.rs\njob.wasm:2:9", "b.wasm"),
            "boom\nat b.rs:2:9"
        );
    }
}
