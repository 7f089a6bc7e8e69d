//! The values of the command lines: lists after `:::`, files after `::::`, or standard input.

use std::fs;
use std::io::{self, Read};
use std::path::Path;

use indicatif::HumanCount;

use super::arguments::{ParallelArgs, first_separator};
use crate::connection::upload::unreadable;
use crate::job::{device_path, input};
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// This machine keeps about a kilobyte for each command line until its result has arrived.
const MAX_ROWS: usize = 1_000_000;

/// The characters that GNU parallel trims from a column.
const SPACES: [char; 6] = [' ', '\t', '\n', '\x0b', '\x0c', '\r'];

/// The values of one command line.
type Row = Vec<String>;

/// Returns each combination of the sources' values, of which the last varies fastest. `words` start with a separator.
pub(super) fn read(options: &ParallelArgs, mut words: &[String]) -> Result<Vec<Row>, Failure> {
    let end = if options.null { '\0' } else { '\n' };
    let colsep = options.colsep.as_deref().map(separator).transpose()?;
    let rows_in = |text: &str| {
        Vec::from_iter(text.split_terminator(end).map(|value| {
            match &colsep {
                Some(colsep) => value
                    .split(colsep)
                    .map(|it| it.trim_matches(SPACES).into())
                    .collect(),
                None => vec![as_on_device(value)],
            }
        }))
    };
    let mut sources = Vec::new();
    for path in &options.arg_file {
        sources.push(rows_in(&text_of(path)?));
    }
    while let Some((kind, rest)) = words.split_first() {
        if kind.ends_with('+') && !options.arg_file.is_empty() {
            return Err(Failure::usage(format!(
                "{kind} cannot be combined with -a, because GNU parallel then links other sources; write `:::: FILE` for `-a FILE`"
            )));
        }
        let (list, later) = rest.split_at(first_separator(rest));
        let texts: Result<Vec<_>, _> = match kind.starts_with("::::") {
            true => list.iter().map(|path| text_of(path)).collect(),
            false => Ok(vec![listed(list, end)]),
        };
        for rows in texts?.iter().map(|text| rows_in(text)) {
            match sources.pop_if(|_| kind.ends_with('+')) {
                Some(left) => sources.push(linked(left, rows)),
                None => sources.push(rows),
            }
        }
        words = later;
    }
    if sources.is_empty() {
        sources.push(rows_in(&text_of("-")?));
    }
    combined(sources)
}

fn listed(words: &[String], end: char) -> String {
    let expanded = |word: &String| match cfg!(windows) {
        // No shell has expanded the patterns.
        true => Vec::from_iter(
            input::expand(word)
                .iter()
                .map(|it| it.display().to_string()),
        ),
        false => vec![word.clone()],
    };
    String::from_iter(
        words
            .iter()
            .flat_map(expanded)
            .map(|it| format!("{it}{end}")),
    )
}

fn as_on_device(value: &str) -> String {
    let value = value
        .strip_suffix('\r')
        .filter(|_| cfg!(windows))
        .unwrap_or(value);
    match cfg!(windows) && Path::new(value).exists() {
        true => device_path::with_slashes(value),
        false => value.to_owned(),
    }
}

fn text_of(path: &str) -> Result<String, Failure> {
    let mut bytes = Vec::new();
    let read = match path {
        "-" => io::stdin().read_to_end(&mut bytes),
        path => fs::File::open(path).and_then(|mut file| file.read_to_end(&mut bytes)),
    };
    read.map_err(|error| unreadable(Path::new(path), &error))?;
    String::from_utf8(bytes).map_err(|error| {
        let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let number = valid.split(|byte| matches!(byte, b'\n' | 0)).count();
        Failure::usage(output::one_line(&format!(
            "Value {number} of {path} is not UTF-8, which devices need for arguments; rename the file or convert the list"
        )))
    })
}

/// Reads `--colsep`, which in GNU parallel is a regular expression.
fn separator(typed: &str) -> Result<String, Failure> {
    let refused = || {
        Failure::usage(output::one_line(&format!(
            "--colsep {typed}: regular expressions are not supported; give a text such as , or '\\t' or '\\|'"
        )))
    };
    let (mut text, mut characters) = (String::new(), typed.chars());
    while let Some(character) = characters.next() {
        text.push(match character {
            '\\' => match characters.next() {
                Some('t') => '\t',
                Some(escaped) if escaped.is_ascii_punctuation() => escaped,
                Some(_) | None => return Err(refused()),
            },
            special if ".[]()*+?|^${".contains(special) => return Err(refused()),
            plain => plain,
        });
    }
    Some(text).filter(|it| !it.is_empty()).ok_or_else(refused)
}

fn linked(left: Vec<Row>, right: Vec<Row>) -> Vec<Row> {
    if left.is_empty() && right.is_empty() {
        return Vec::new();
    }
    let pairs = filled(left).into_iter().zip(filled(right));
    pairs.map(|(left, right)| [left, right].concat()).collect()
}

/// Beside other sources, an empty one counts as one empty value.
fn filled(source: Vec<Row>) -> Vec<Row> {
    match source.is_empty() {
        true => vec![vec![String::new()]],
        false => source,
    }
}

fn combined(sources: Vec<Vec<Row>>) -> Result<Vec<Row>, Failure> {
    if sources.iter().all(Vec::is_empty) {
        return Ok(Vec::new());
    }
    let sources = Vec::from_iter(sources.into_iter().map(filled));
    let count = sources.iter().map(Vec::len).fold(1, usize::saturating_mul);
    if count > MAX_ROWS {
        return Err(Failure::usage(format!(
            "The values give {} command lines, and the limit is {}; divide them among several commands, or use --input or --grid",
            HumanCount(count as u64),
            HumanCount(MAX_ROWS as u64)
        )));
    }
    let mut rows = vec![Row::new()];
    for source in sources {
        let extended = |row: &Row| Vec::from_iter(source.iter().map(|it| [&row[..], it].concat()));
        rows = rows.iter().flat_map(extended).collect();
    }
    if rows.iter().flatten().any(|value| value.contains('\0')) {
        return Err(Failure::usage(
            "A value contains a NUL character; if NUL separates the values, add -0",
        ));
    }
    Ok(rows)
}
