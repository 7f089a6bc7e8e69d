//! The options of GNU parallel that `cluster map` has, and the place where its own options end.

use std::ffi::OsString;
use std::io::{self, IsTerminal};

use super::interpreter;
use super::template::Word;
use crate::terminal::failure::Failure;
use crate::terminal::output;

const SEPARATORS: [&str; 4] = [":::", ":::+", "::::", "::::+"];
/// Options of `cluster map` that are about tables, or about results that are values. Some have a namesake in GNU parallel.
const INAPPLICABLE: &str = "arg args-json bom comment delimiter detach encoding file-column filtered format header incremental \
    json list merged missing mixed-columns on-shard-error output-name ragged raw-formulas reducer sheet totals types quote";

#[derive(Debug, clap::Args)]
pub(crate) struct ParallelArgs {
    /// With :::, read values from this file, one per line (repeatable)
    #[arg(short = 'a', long, value_name = "FILE", requires = "command_lines")]
    pub(super) arg_file: Vec<String>,
    /// With ::: or a pipe, values end with NUL and not with a line break
    #[arg(short = '0', long, requires = "command_lines")]
    pub(super) null: bool,
    /// With ::: or a pipe, split each value into {1}, {2}, … at this text, such as , or '\t'
    #[arg(short = 'C', long, value_name = "TEXT", requires = "command_lines")]
    pub(super) colsep: Option<String>,
    /// With ::: or a pipe, pass each word of the command as it is, without a shell's splitting and quoting
    #[arg(short = 'q', id = "quote_command", requires = "command_lines")]
    pub(super) quote: bool,
    /// Has no effect: output is always in the order of the values
    #[arg(short = 'k', long)]
    keep_order: bool,
    /// Set by [`rearranged`].
    #[arg(long, hide = true)]
    pub(crate) command_lines: bool,
}

/// The options that a scan has passed.
#[derive(Default)]
struct Options {
    /// The long names of the known ones.
    names: Vec<String>,
    unknown: Option<String>,
}

impl Options {
    /// Returns the index of the first of `words` that is neither an option nor its value.
    fn scan(&mut self, words: &[String], map: &clap::Command) -> usize {
        let mut at = 0;
        while let Some(word) = words.get(at).filter(|it| is_option(it)) {
            at += 1 + usize::from(self.read(word, map));
        }
        at.min(words.len())
    }

    /// Notes the options in a word, such as `--colsep` or `-k0`. Returns whether the next word is the value of one.
    fn read(&mut self, word: &str, map: &clap::Command) -> bool {
        let known = || map.get_arguments();
        // Each option, and whether more follows it in the word.
        let options = match word.strip_prefix("--") {
            Some(long) => {
                let name = long.split('=').next();
                vec![(known().find(|it| it.get_long() == name), long.contains('='))]
            }
            None => Vec::from_iter(word.char_indices().skip(1).map(|(at, name)| {
                let option = known().find(|it| it.get_short() == Some(name));
                (option, at + 1 < word.len())
            })),
        };
        for (option, has_more) in options {
            let Some(option) = option else {
                self.unknown.get_or_insert_with(|| word.to_owned());
                break;
            };
            self.names.extend(option.get_long().map(str::to_owned));
            if option.get_action().takes_values() {
                return !has_more;
            }
        }
        false
    }

    fn has(&self, name: &str) -> bool {
        self.names.iter().any(|it| it == name)
    }

    fn check(&self) -> Result<(), Failure> {
        let inapplicable = INAPPLICABLE.split(' ').find(|it| self.has(it));
        let problem = match (&self.unknown, inapplicable) {
            (Some(word), _) => format!(
                "cluster map has no option {word}. If it is one of the program, put it after the program"
            ),
            (None, Some(name)) => {
                format!(
                    "--{name} needs --input, and does not apply to ::: or to values from a pipe"
                )
            }
            (None, None) => return Ok(()),
        };
        Err(Failure::usage(output::one_line(&problem)))
    }
}

/// Returns the index of the word with which the values begin, or the number of words.
pub(super) fn first_separator(words: &[String]) -> usize {
    let found = words.iter().position(|it| SEPARATORS.contains(&&**it));
    found.unwrap_or(words.len())
}

fn is_option(word: &str) -> bool {
    word.starts_with('-') && !matches!(word, "-" | "--")
}

/// Returns whether standard input may have values. A terminal and `/dev/null` have none.
fn is_piped() -> bool {
    #[cfg(unix)]
    if std::fs::metadata("/dev/stdin")
        .is_ok_and(|it| std::os::unix::fs::FileTypeExt::is_char_device(&it.file_type()))
    {
        return false;
    }
    !io::stdin().is_terminal()
}

fn names_input(word: &str) -> bool {
    matches!(word.split('=').next(), Some("--input" | "--grid"))
}

/// Returns whether a word is a long option of `cluster map`.
fn is_ours(word: &str, map: &clap::Command) -> bool {
    let name = word.strip_prefix("--").and_then(|it| it.split('=').next());
    name.is_some() && map.get_arguments().any(|it| it.get_long() == name)
}

/// Returns whether the words after the program have a placeholder where `cluster map --input` takes none.
fn has_placeholder(words: &[String], map: &clap::Command) -> bool {
    let mut words = words.iter().take_while(|it| *it != "--");
    while let Some(word) = words.next() {
        if is_ours(word, map) && !word.starts_with("--input") {
            if Options::default().read(word, map) {
                words.next();
            }
        } else if !Word::parse(word).is_ok_and(|it| it.constant().is_some()) {
            return true;
        }
    }
    false
}

/// Rewrites the `words` after `cluster map` as `--command-lines OPTIONS PROGRAM -- ARGUMENTS ::: VALUES`. Returns `None`
/// if they do not have the form of GNU parallel.
///
/// As there, the options come before the program, and all words after it are the program's. Only a `--` directly after
/// the program is not, as in `cluster run`.
pub(crate) fn rearranged(
    words: &[OsString],
    map: &clap::Command,
) -> Result<Option<Vec<OsString>>, Failure> {
    rearranged_with(words, map, is_piped())
}

fn rearranged_with(
    words: &[OsString],
    map: &clap::Command,
    is_piped: bool,
) -> Result<Option<Vec<OsString>>, Failure> {
    let texts = Vec::from_iter(words.iter().map(|it| it.to_string_lossy().into_owned()));
    let (command, sources) = texts.split_at(first_separator(&texts));
    let mut options = Options::default();
    let before = options.scan(command, map);
    let program = before + usize::from(command.get(before).is_some_and(|it| it == "--"));
    let Some(rest) = command.get(program + 1..) else {
        return Ok(None);
    };
    let has_values = !sources.is_empty() || options.has("arg-file");
    // Standard input may be a pipe by accident, as in a script, and then `PROGRAM --input FILE` keeps its meaning.
    let is_certain =
        has_values || interpreter::is_typed(&command[program]) || has_placeholder(rest, map);
    let flags = if is_certain {
        &command[..program]
    } else {
        command
    };
    let mut flags = flags.iter().take_while(|it| *it != "--");
    let selects_other_form = |word: &String| names_input(word) || word == "-h" || word == "--help";
    if flags.any(selects_other_form) || !(has_values || is_piped) {
        return Ok(None);
    }
    options.check()?;
    let dashes = rest.iter().position(|it| it == "--");
    let dashes = dashes.filter(|at| program == before && (*at == 0 || is_option(&rest[0])));
    let dashes = dashes.filter(|_| !interpreter::is_typed(&command[program]));
    let refused = |text: String| Err(Failure::usage(output::one_line(&text)));
    let leading = &rest[..dashes.unwrap_or(0)];
    if let Some(word) = leading.iter().find(|it| is_ours(it, map)) {
        return refused(format!(
            "{word} before -- may be an option of cluster map or of the program. Put ours before the program; \
             for the program's, write `PROGRAM -- {word} … -- …`"
        ));
    }
    let is_separated = dashes == Some(0);
    if !is_separated && let Some(word) = sources.iter().find(|it| is_ours(it, map)) {
        return refused(format!(
            "{word} would be a value here; put it before the program. If it is a value, write `PROGRAM -- ARGUMENTS ::: VALUES`"
        ));
    }
    let parts: [&[OsString]; 4] = [
        &["--command-lines".into()],
        &words[..before],
        &[words[program].clone(), "--".into()],
        &words[program + 1 + usize::from(is_separated)..],
    ];
    Ok(Some(parts.concat()))
}

#[cfg(test)]
mod tests {
    use clap::{Arg, Args};

    use super::*;

    /// Returns the rearranged words of a command whose standard input is a pipe, without the first.
    fn piped(line: &str) -> Result<Option<String>, String> {
        let others = ["input", "seed", "args-json"].map(|it| Arg::new(it).long(it));
        let map = ParallelArgs::augment_args(clap::Command::new("map").args(others));
        let words = Vec::from_iter(line.split(' ').map(OsString::from));
        let words = rearranged_with(&words, &map, true).map_err(Failure::into_text)?;
        Ok(words.map(|it| it[1..].join(" ".as_ref()).into_string().unwrap()))
    }

    #[test]
    fn words_after_the_program_are_its_own() {
        for (line, expected) in [
            ("a.py --input {}", "a.py -- --input {}"),
            ("a.py --input={.}.x", "a.py -- --input={.}.x"),
            ("a.py --input x -h {}", "a.py -- --input x -h {}"),
            ("python3 a.py --input", "python3 -- a.py --input"),
            ("python3 -u a.py -- {}", "python3 -- -u a.py -- {}"),
            ("a.py --fast -- {}", "a.py -- --fast -- {}"),
            ("a.py -- --seed 5 -- {}", "a.py -- --seed 5 -- {}"),
            ("-k0a list a.py", "-k0a list a.py --"),
        ] {
            assert_eq!(piped(line), Ok(Some(expected.into())), "{line}");
        }
    }

    #[test]
    fn a_map_over_input_keeps_its_meaning_beside_a_pipe() {
        for line in [
            "a.py --input -",
            "a.py --input x --args-json {}",
            "a.wasm --input x -- {}",
            "a.py --help",
        ] {
            assert_eq!(piped(line), Ok(None), "{line}");
        }
    }

    #[test]
    fn an_option_that_may_be_either_is_refused_by_name() {
        for (line, name) in [("a.py --seed 5 -- {}", "--seed"), ("-kj4 a.py", "-kj4")] {
            assert!(piped(line).unwrap_err().contains(name), "{line}");
        }
    }
}
