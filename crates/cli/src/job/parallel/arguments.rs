//! The options of GNU parallel that `cluster map` has, and the place where its own options end.

use std::ffi::OsString;
use std::io::{self, IsTerminal};

use crate::terminal::failure::Failure;
use crate::terminal::output;

const SEPARATORS: [&str; 4] = [":::", ":::+", "::::", "::::+"];
/// Options of `cluster map` that are about tables, or about results that are values. Some have a namesake in GNU parallel.
const INAPPLICABLE: &str = "arg args-json bom comment delimiter detach encoding file-column format header incremental \
    json list missing on-shard-error output-name ragged raw-formulas reducer sheet totals types quote";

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
            at += 1;
            let mut known = map.get_arguments();
            let (option, has_value) = match word.strip_prefix("--") {
                Some(long) => {
                    let name = long.split('=').next();
                    (known.find(|it| it.get_long() == name), long.contains('='))
                }
                None => {
                    let name = word.chars().nth(1);
                    (known.find(|it| it.get_short() == name), word.len() > 2)
                }
            };
            match option {
                Some(option) => {
                    at += usize::from(option.get_action().takes_values() && !has_value);
                    self.names.extend(option.get_long().map(str::to_owned));
                }
                None => drop(self.unknown.get_or_insert_with(|| word.clone())),
            }
        }
        at.min(words.len())
    }

    fn has(&self, name: &str) -> bool {
        self.names.iter().any(|it| it == name)
    }

    fn check(&self) -> Result<(), Failure> {
        let inapplicable = INAPPLICABLE.split(' ').find(|it| self.has(it));
        let problem = match (&self.unknown, inapplicable) {
            (Some(word), _) => format!(
                "cluster map has no option {word}. If it is one of the program, write `PROGRAM -- {word} …`"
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

/// Rewrites the `words` after `cluster map` as `--command-lines OPTIONS PROGRAM -- ARGUMENTS ::: VALUES`. Returns `None`
/// if they do not have the form of GNU parallel.
///
/// As there, the options come before the program. They may also follow it if `--` ends them.
pub(crate) fn rearranged(
    words: &[OsString],
    map: &clap::Command,
) -> Result<Option<Vec<OsString>>, Failure> {
    let texts = Vec::from_iter(words.iter().map(|it| it.to_string_lossy().into_owned()));
    let (command, sources) = texts.split_at(first_separator(&texts));
    let mut options = Options::default();
    let before = options.scan(command, map);
    let program = before + usize::from(command.get(before).is_some_and(|it| it == "--"));
    let Some(rest) = command.get(program + 1..) else {
        return Ok(None);
    };
    let dashes = rest.iter().position(|it| it == "--");
    let dashes = dashes.filter(|at| program == before && (*at == 0 || is_option(&rest[0])));
    let own = &rest[..dashes.unwrap_or(0)];
    let scanned = options.scan(own, map);
    let names_input = |word: &String| matches!(word.split('=').next(), Some("--input" | "--grid"));
    let asks_for_help = |word: &String| matches!(word.as_str(), "-h" | "--help");
    let has_values = !sources.is_empty() || options.has("arg-file");
    let flags = if has_values { own } else { rest };
    let mut flags = (command[..program].iter().chain(flags)).take_while(|it| *it != "--");
    if flags.any(|it| names_input(it) || asks_for_help(it)) || !(has_values || is_piped()) {
        return Ok(None);
    }
    options.unknown = options.unknown.or(own.get(scanned).cloned());
    options.check()?;
    let is_ours = |word: &&String| {
        let name = word.strip_prefix("--").and_then(|it| it.split('=').next());
        name.is_some() && map.get_arguments().any(|it| it.get_long() == name)
    };
    if let Some(word) = sources.iter().find(is_ours).filter(|_| dashes.is_none()) {
        return Err(Failure::usage(output::one_line(&format!(
            "{word} would be a value here; put it before the program. If it is a value, write `PROGRAM -- ARGUMENTS ::: VALUES`"
        ))));
    }
    let after = program + 1;
    let parts: [&[OsString]; 5] = [
        &["--command-lines".into()],
        &words[..before],
        &words[after..after + own.len()],
        &[words[program].clone(), "--".into()],
        &words[after + dashes.map_or(0, |at| at + 1)..],
    ];
    Ok(Some(parts.concat()))
}
