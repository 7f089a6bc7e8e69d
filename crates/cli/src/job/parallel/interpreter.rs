//! The program of a command, and the interpreter that may be typed before it.

use std::path::Path;

use super::template::Template;
use crate::job::program::R_ADVICE;
use crate::terminal::failure::Failure;
use crate::terminal::output;

const PYTHON: [&str; 1] = ["py"];
const JAVASCRIPT: [&str; 6] = ["js", "mjs", "cjs", "ts", "mts", "cts"];
/// These change nothing here: output arrives when its item ends, and bytecode is not fetched.
const PYTHON_OPTIONS: [&str; 4] = ["-u", "-B", "-uB", "-Bu"];

/// Returns the extensions of the scripts that an interpreter runs, or `None` if `word` names none.
fn extensions_of(word: &str) -> Option<&'static [&'static str]> {
    match word {
        "python" | "python3" => Some(&PYTHON),
        "node" => Some(&JAVASCRIPT),
        _ => None,
    }
}

/// Returns whether a command's first word is an interpreter, or a quoted command that starts with one.
pub(super) fn is_typed(word: &str) -> bool {
    word.split(' ').next().and_then(extensions_of).is_some()
}

fn has_extension(program: &str, extensions: &[&str]) -> bool {
    let extension = Path::new(program).extension().unwrap_or_default();
    (extensions.iter()).any(|it| extension.eq_ignore_ascii_case(it))
}

pub(super) fn is_python(program: &str) -> bool {
    has_extension(program, &PYTHON)
}

/// Returns whether a program is Python or JavaScript.
pub(crate) fn is_script(program: &str) -> bool {
    is_python(program) || has_extension(program, &JAVASCRIPT)
}

/// Removes the words up to the program from `template`, and returns the program.
pub(super) fn take_program(template: &mut Template) -> Result<String, Failure> {
    let first = template.take_program()?;
    let problem = if let Some(extensions) = extensions_of(&first) {
        let mut script = template.take_program()?;
        while extensions == PYTHON && PYTHON_OPTIONS.contains(&script.as_str()) {
            script = template.take_program()?;
        }
        if script.starts_with('-') {
            format!(
                "Devices have no option {script} for {first}; name a script directly after {first}"
            )
        } else if has_extension(&script, extensions) {
            return Ok(script);
        } else {
            format!(
                "Devices cannot run {script} with {first}; name a .{} script",
                extensions[0]
            )
        }
    } else if first.contains('=') && !Path::new(&first).is_file() {
        format!(
            "{first} needs a shell, and devices have none; write --env {first} before the program"
        )
    } else if is_script(&first) || has_extension(&first, &["wasm"]) {
        return Ok(first);
    } else if ["R", "Rscript"].contains(&first.as_str()) || has_extension(&first, &["r"]) {
        format!("Devices cannot run {first}; {R_ADVICE}")
    } else {
        format!(
            "Devices cannot run {first}. Name a .py, .js or .ts script, or a .wasm build of the program for WASI preview 1"
        )
    };
    Err(Failure::usage(output::one_line(&problem)))
}
