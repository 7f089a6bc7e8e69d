//! The fields of the job forms, and their validation errors.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Field {
    /// The program's source code.
    Code,
    /// JSON; empty for none.
    Args,
    /// Milliseconds; empty or 0 for no limit.
    TimeoutMs,
    /// Empty, together with `UnitsPerShard`, for a single run.
    TotalUnits,
    UnitsPerShard,
    /// The name of a reducer.
    Reducer,
    /// Comma-separated result fields for the `sum` and `mean` reducers.
    SumFields,
    /// The result field for the `min`, `max` and `histogram` reducers.
    ExtremeField,
    /// Empty for the default priority.
    Priority,
    /// Empty for the seeded generator, or `system`.
    Random,
    /// Empty for a random seed.
    Seed,
    /// Empty to fold a failed shard's last result into the aggregate, or `skip` or `fail`.
    OnShardError,
    /// Empty to run stragglers on a second device too, or `no`.
    Speculation,
    /// `yes` to run as a single job if there are too few devices; empty to wait for more.
    AllowDowngrade,
    FirstOperand,
    SecondOperand,
    /// The lower bound of a histogram.
    From,
    /// The upper bound of a histogram.
    To,
    /// The number of bins of a histogram.
    Bins,
    /// The source code that runs for each item.
    ItemCode,
    /// `javascript`, `python` or `wasm`.
    Language,
    /// The hash of a stored WebAssembly program, optionally preceded by its file name and a space.
    Program,
    /// The job's name.
    Name,
    /// Empty for unchecked results, or `quorum` or `adaptive`.
    Redundancy,
    /// As [`Self::Language`], for the per-item program.
    ItemLanguage,
    /// JSON arguments that are passed with every item; empty for none.
    ItemArgs,
    /// Request fields of a cloned job that have no form field, as JSON without braces.
    Kept,
    /// As [`Self::Program`], for the per-item program.
    ItemProgram,
    /// The arguments of a WASI command, quoted as in a shell.
    Argv,
    /// Empty for no input, `item`, or `json` for a program that is not a command.
    Stdin,
    /// `NAME=VALUE` words.
    Env,
    /// Exit codes that count as success.
    OkExit,
    /// Patterns of the files that make up the result.
    Collect,
    /// Empty, or `yes` for a program that uses WebGPU.
    Gpu,
    /// As [`Self::Gpu`], for the per-item program.
    ItemGpu,
    /// The group that runs the job; empty for all devices.
    Group,
    /// `true` to hide the job from other keys.
    Private,
    /// The group that checks the results; empty for none.
    VerifyOn,
    /// A description for volunteers.
    Purpose,
    /// The number of results that the reducers `top` and `bottom` keep.
    Count,
    /// The number of failed shards that ends the job; empty for no limit.
    MaxFailures,
    /// As [`Self::MaxFailures`], for items.
    ItemMaxFailures,
    /// The name of a job over items; empty to name it after its input.
    ItemName,
    /// As [`Self::Reducer`], for items.
    ItemReducer,
    /// One `NAME=VALUES` per line.
    Grid,
    /// Column types, as in `zip:text,price:number`.
    Types,
    /// `fill` to accept rows that omit their last cells.
    Ragged,
    /// `skip` or `keep`, for rows of totals.
    Totals,
    /// The value of the cells that a merged cell covers.
    Merged,
    /// `skip` or `keep`, for the hidden rows of a workbook.
    Filtered,
    /// The mark for missing values in a table.
    Missing,
    /// The key of the list in a JSON object.
    List,
    /// The name of a text file's encoding.
    Encoding,
    /// The line number of a table's header, or `none`.
    Header,
    /// The name of a workbook's sheet.
    Sheet,
    /// One character, or `tab`.
    Delimiter,
    /// The file's format; empty to go by its name.
    Format,
    /// `double` or `none`; empty to detect the quoting.
    Quote,
    /// The character that starts a comment line.
    Comment,
    /// As [`Self::TimeoutMs`], for each item.
    ItemTimeoutMs,
    /// The units and the reducer as an example has set them; empty in the copy of a job. It has no input.
    ExampleSettings,
    /// The name of the file that the reading options belong to. It has no input.
    FileName,
}

/// The script that the form starts with.
pub(super) const EXAMPLE: &str = "\
// Estimates pi: throws random points at a square, and counts those inside the quarter circle.
// Each shard throws `units` points, and the server adds up what the shards return.
export default (_, { units }) => {
  let hits = 0;
  for (let i = 0; i < units; i++) {
    const x = Math.random();
    const y = Math.random();
    if (x * x + y * y < 1) hits++;
  }
  return { hits, samples: units };
};
";

/// The default per-item program of each language.
const ITEM_EXAMPLES: [(&str, &str); 2] = [
    (
        "javascript",
        "\
// Runs once for each item. What it returns becomes new columns, or replaces old ones.
return { characters: JSON.stringify(item).length };
",
    ),
    (
        "python",
        "\
# Runs once for each item. What it returns becomes new columns, or replaces old ones.
def run(item):
    return {'characters': len(str(item))}
",
    ),
];

/// Returns the example that should replace `code` after a switch to `language`. Returns `None` if `code` is already
/// that example, or the user's own.
pub fn item_example(language: &str, code: &str) -> Option<&'static str> {
    let (_, example) = ITEM_EXAMPLES.iter().find(|(name, _)| *name == language)?;
    (is_starter(code) && code != *example).then_some(*example)
}

/// Whether `code` is empty, or a program that a form starts with.
pub fn is_starter(code: &str) -> bool {
    code.trim().is_empty() || code == EXAMPLE || ITEM_EXAMPLES.iter().any(|(_, it)| *it == code)
}

impl Field {
    /// All fields, in the order of their declaration.
    pub const ALL: [Self; 62] = [
        Self::Code,
        Self::Args,
        Self::TimeoutMs,
        Self::TotalUnits,
        Self::UnitsPerShard,
        Self::Reducer,
        Self::SumFields,
        Self::ExtremeField,
        Self::Priority,
        Self::Random,
        Self::Seed,
        Self::OnShardError,
        Self::Speculation,
        Self::AllowDowngrade,
        Self::FirstOperand,
        Self::SecondOperand,
        Self::From,
        Self::To,
        Self::Bins,
        Self::ItemCode,
        Self::Language,
        Self::Program,
        Self::Name,
        Self::Redundancy,
        Self::ItemLanguage,
        Self::ItemArgs,
        Self::Kept,
        Self::ItemProgram,
        Self::Argv,
        Self::Stdin,
        Self::Env,
        Self::OkExit,
        Self::Collect,
        Self::Gpu,
        Self::ItemGpu,
        Self::Group,
        Self::Private,
        Self::VerifyOn,
        Self::Purpose,
        Self::Count,
        Self::MaxFailures,
        Self::ItemMaxFailures,
        Self::ItemName,
        Self::ItemReducer,
        Self::Grid,
        Self::Types,
        Self::Ragged,
        Self::Totals,
        Self::Merged,
        Self::Filtered,
        Self::Missing,
        Self::List,
        Self::Encoding,
        Self::Header,
        Self::Sheet,
        Self::Delimiter,
        Self::Format,
        Self::Quote,
        Self::Comment,
        Self::ItemTimeoutMs,
        Self::ExampleSettings,
        Self::FileName,
    ];

    /// The options for reading a file. Their ids are their names in the API and in `cluster map`.
    pub const READING: [Self; 14] = [
        Self::Types,
        Self::Ragged,
        Self::Totals,
        Self::Merged,
        Self::Filtered,
        Self::Missing,
        Self::List,
        Self::Encoding,
        Self::Header,
        Self::Sheet,
        Self::Delimiter,
        Self::Format,
        Self::Quote,
        Self::Comment,
    ];

    /// The fields that limit who runs, checks or sees a job. Both forms share them.
    pub const RESTRICTIONS: [Self; 3] = [Self::Group, Self::Private, Self::VerifyOn];

    /// The fields under "More settings", all empty by default.
    pub(super) const RARE: [Self; 8] = [
        Self::MaxFailures,
        Self::Gpu,
        Self::Priority,
        Self::Random,
        Self::Seed,
        Self::OnShardError,
        Self::Speculation,
        Self::AllowDowngrade,
    ];

    /// Returns the id of the field's DOM element.
    pub const fn id(self) -> &'static str {
        match self {
            Self::Code => "code",
            Self::Args => "args",
            Self::TimeoutMs => "timeout",
            Self::TotalUnits => "total-units",
            Self::UnitsPerShard => "units-per-shard",
            Self::Reducer => "reducer",
            Self::SumFields => "sum-fields",
            Self::ExtremeField => "extreme-field",
            Self::Priority => "priority",
            Self::Random => "random",
            Self::Seed => "seed",
            Self::OnShardError => "on-shard-error",
            Self::Speculation => "speculation",
            Self::AllowDowngrade => "allow-downgrade",
            Self::FirstOperand => "a",
            Self::SecondOperand => "b",
            Self::From => "from",
            Self::To => "to",
            Self::Bins => "bins",
            Self::ItemCode => "item-code",
            Self::Language => "language",
            Self::Program => "program",
            Self::Name => "name",
            Self::Redundancy => "redundancy",
            Self::ItemLanguage => "item-language",
            Self::ItemArgs => "item-args",
            Self::Kept => "kept",
            Self::ItemProgram => "item-program",
            Self::Argv => "argv",
            Self::Stdin => "stdin",
            Self::Env => "env",
            Self::OkExit => "ok-exit",
            Self::Collect => "collect",
            Self::Gpu => "gpu",
            Self::ItemGpu => "item-gpu",
            Self::Group => "group",
            Self::Private => "private",
            Self::VerifyOn => "verify-on",
            Self::Purpose => "purpose",
            Self::Count => "count",
            Self::MaxFailures => "max-failures",
            Self::ItemMaxFailures => "item-max-failures",
            Self::ItemName => "item-name",
            Self::ItemReducer => "item-reducer",
            Self::Grid => "grid",
            Self::Types => "types",
            Self::Ragged => "ragged",
            Self::Totals => "totals",
            Self::Merged => "merged",
            Self::Filtered => "filtered",
            Self::Missing => "missing",
            Self::List => "list",
            Self::Encoding => "encoding",
            Self::Header => "header",
            Self::Sheet => "sheet",
            Self::Delimiter => "delimiter",
            Self::Format => "format",
            Self::Quote => "quote",
            Self::Comment => "comment",
            Self::ItemTimeoutMs => "item-timeout",
            Self::ExampleSettings => "example-settings",
            Self::FileName => "file-name",
        }
    }

    /// Returns the field's default text.
    pub(super) const fn first(self) -> &'static str {
        match self {
            Self::Code => EXAMPLE,
            Self::TimeoutMs => "0",
            Self::TotalUnits => "200000000",
            Self::UnitsPerShard => "2000000",
            Self::Reducer => "sum",
            Self::SumFields => "hits, samples",
            Self::ExampleSettings => "200000000|2000000|sum|hits, samples",
            Self::ExtremeField => "value",
            Self::FirstOperand => "2",
            Self::SecondOperand => "40",
            Self::From => "0",
            Self::To => "1",
            Self::Bins | Self::Count => "10",
            Self::ItemReducer => "collect",
            Self::ItemCode => ITEM_EXAMPLES[0].1,
            Self::Language | Self::ItemLanguage => "javascript",
            Self::Program
            | Self::Name
            | Self::Redundancy
            | Self::ItemArgs
            | Self::Kept
            | Self::ItemProgram
            | Self::Argv
            | Self::Stdin
            | Self::Env
            | Self::OkExit
            | Self::Collect
            | Self::Gpu
            | Self::ItemGpu
            | Self::Group
            | Self::Private
            | Self::VerifyOn
            | Self::Purpose
            | Self::Args
            | Self::Priority
            | Self::Random
            | Self::Seed
            | Self::OnShardError
            | Self::Speculation
            | Self::MaxFailures
            | Self::ItemMaxFailures
            | Self::ItemName
            | Self::Grid
            | Self::Types
            | Self::Ragged
            | Self::Totals
            | Self::Merged
            | Self::Filtered
            | Self::Missing
            | Self::List
            | Self::Encoding
            | Self::Header
            | Self::Sheet
            | Self::Delimiter
            | Self::Format
            | Self::Quote
            | Self::Comment
            | Self::ItemTimeoutMs
            | Self::FileName
            | Self::AllowDowngrade => "",
        }
    }

    /// Whether the field asks for a numeric on-screen keyboard.
    pub const fn is_number(self) -> bool {
        // `From` and `To` do not, because some numeric keyboards lack the minus sign and the decimal point.
        matches!(
            self,
            Self::TimeoutMs
                | Self::ItemTimeoutMs
                | Self::TotalUnits
                | Self::UnitsPerShard
                | Self::Priority
                | Self::Seed
                | Self::FirstOperand
                | Self::SecondOperand
                | Self::Bins
                | Self::Count
                | Self::MaxFailures
                | Self::ItemMaxFailures
        )
    }
}

/// A validation error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FieldError {
    pub field: Field,
    pub text: String,
}

impl FieldError {
    pub(super) fn new(field: Field, text: impl Into<String>) -> Self {
        Self {
            field,
            text: text.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn language_switch_replaces_example_but_not_user_code() {
        let [(_, first), (_, python)] = ITEM_EXAMPLES;
        assert_eq!(item_example("python", first), Some(python));
        assert_eq!(item_example("javascript", " "), Some(first));
        assert_eq!(item_example("python", python), None);
        assert_eq!(item_example("python", "return 1"), None);
    }
}
