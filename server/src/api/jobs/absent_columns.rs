//! Refuses JavaScript that calculates with a column which its table lacks.
//!
//! Such a field is `undefined`, so that `row.weight > 1` is false without an error. Python raises one by itself.

use http_api::program_reads::{Use, is_in_word, item_use};
use http_api::{DataFormat, DatasetView};
use shared::language::Language;

use crate::http::problem::ApiError;

const OPERATORS: [char; 7] = ['<', '>', '+', '-', '*', '/', '%'];
/// The most column names in the message.
const MAX_NAMES: usize = 20;
/// The most absent fields that are examined, because each costs a search of the program.
const MAX_FIELDS: usize = 50;

pub(super) fn check(dataset: &DatasetView, language: Language, code: &str) -> Result<(), ApiError> {
    let is_table = matches!(
        dataset.format,
        DataFormat::Csv | DataFormat::Xlsx | DataFormat::Grid
    );
    if !is_table || language != Language::Javascript {
        return Ok(());
    }
    let columns = Vec::from_iter(dataset.columns.iter().map(|it| it.name.clone()));
    let (Use::Fields | Use::PassedOn, taken) = item_use(code, language, &columns) else {
        return Ok(());
    };
    // `arguments.length` looks like a field.
    let is_field = |name: &str| name != "length" || !code.contains("arguments.length");
    let absent = taken
        .iter()
        .filter(|it| !columns.contains(it) && is_field(it));
    match absent.take(MAX_FIELDS).find(|it| is_only_operand(code, it)) {
        None => Ok(()),
        Some(name) => Err(ApiError::BadRequest(format!(
            "The program calculates with '{name}', which is not among the columns: {}. Correct the name, or give it a \
             default, as in (item[\"{name}\"] ?? 0).",
            columns[..columns.len().min(MAX_NAMES)].join(", ")
        ))),
    }
}

/// Whether each use of a field has an operator beside it. Any other use may test for the field, or give it a value.
fn is_only_operand(code: &str, name: &str) -> bool {
    let places = code.match_indices(name);
    let places = places.map(|(at, _)| (&code[..at], &code[at + name.len()..]));
    let places = places
        .filter(|(before, after)| !before.ends_with(is_in_word) && !after.starts_with(is_in_word));
    let (properties, variables): (Vec<_>, Vec<_>) =
        places.partition(|(before, _)| before.ends_with(['.', '"', '\'']));
    let uses = match (&properties[..], &variables[..]) {
        // A pattern without a default declares the variable.
        ([], [(_, after), uses @ ..]) if after.trim_start().starts_with([',', '}']) => uses,
        (properties, _) => properties,
    };
    let is_operand = |(before, after): &(&str, &str)| {
        let before = before.trim_end_matches(|it| is_in_word(it) || ".[\"'".contains(it));
        let before = before.trim_end_matches(' ');
        let after = after.trim_start_matches(['"', '\'', ']', ' ']);
        before.ends_with(OPERATORS) && !["=>", "//", "*/"].iter().any(|it| before.ends_with(it))
            || after.starts_with(OPERATORS)
                && !["//", "/*", "*/"].iter().any(|it| after.starts_with(it))
    };
    !uses.is_empty() && uses.iter().all(is_operand)
}
