//! The fields of the job forms, and their validation errors.

/// A field that is filled in or chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Field {
    /// JavaScript.
    Code,
    /// JSON; empty for none.
    Args,
    /// Milliseconds; empty or 0 for no limit.
    TimeoutMs,
    /// The size of the work; empty, together with the next, for a single run.
    TotalUnits,
    /// The size of a shard.
    UnitsPerShard,
    /// The name of a reducer.
    Reducer,
    /// What is added up, separated by commas.
    SumFields,
    /// What is compared.
    ExtremeField,
    /// Empty for that of most jobs.
    Priority,
    /// Empty for the generator that follows from the seed, or `system`.
    Random,
    /// Empty for one that the server draws.
    Seed,
    /// Empty for folding its last result, or `skip` or `fail`.
    OnShardError,
    /// Empty where stragglers get a second device, or `no`.
    Speculation,
    /// Empty for waiting until there are devices, or `yes`.
    AllowDowngrade,
    /// The first operand of `add`.
    FirstOperand,
    /// The second.
    SecondOperand,
    /// Where the bins of a histogram begin.
    From,
    /// Where they end.
    To,
    /// How many they are.
    Bins,
    /// What runs for each item of a file.
    ItemCode,
    /// What the program is written in: `javascript`, `python` or `wasm`.
    Language,
    /// The hash of a stored, compiled program, the name of its file before it.
    Program,
    /// What the job is called.
    Name,
    /// Empty for none, or the name of a rule by which devices confirm results.
    Redundancy,
    /// What that for items is written in, as [`Self::Language`].
    ItemLanguage,
    /// JSON that it gets beside each item; empty for none.
    ItemArgs,
    /// Members of the request of an earlier job that no other field shows, as they stood in it.
    Kept,
    /// As [`Self::Program`], for items.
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
    /// The same for items.
    ItemGpu,
}

/// The script that the form starts with.
pub(super) const EXAMPLE: &str = include_str!("../../../examples/pi-sharded.js");

/// What the form for a file starts with, by its language.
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

/// What somebody begins with who wants to write in `language` what runs for each item; `None` where `code` is that, or
/// their own.
pub fn item_example(language: &str, code: &str) -> Option<&'static str> {
    let is_untouched = code.trim().is_empty() || ITEM_EXAMPLES.iter().any(|(_, it)| *it == code);
    let (_, example) = ITEM_EXAMPLES.iter().find(|(name, _)| *name == language)?;
    (is_untouched && code != *example).then_some(*example)
}

impl Field {
    /// All, in the order in which a draft keeps them: others are added at the end.
    pub const ALL: [Self; 35] = [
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
    ];

    /// Those that few jobs need; empty at first.
    pub(super) const RARE: [Self; 7] = [
        Self::Gpu,
        Self::Priority,
        Self::Random,
        Self::Seed,
        Self::OnShardError,
        Self::Speculation,
        Self::AllowDowngrade,
    ];

    /// The id of its element in the page.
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
        }
    }

    /// What stands in it at first.
    pub(super) const fn first(self) -> &'static str {
        match self {
            Self::Code => EXAMPLE,
            Self::TimeoutMs => "0",
            Self::TotalUnits => "200000000",
            Self::UnitsPerShard => "2000000",
            Self::Reducer => "sum",
            Self::SumFields => "hits, samples",
            Self::ExtremeField => "value",
            Self::FirstOperand => "2",
            Self::SecondOperand => "40",
            Self::From => "0",
            Self::To => "1",
            Self::Bins => "10",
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
            | Self::Args
            | Self::Priority
            | Self::Random
            | Self::Seed
            | Self::OnShardError
            | Self::Speculation
            | Self::AllowDowngrade => "",
        }
    }

    /// Whether a number is typed into it.
    pub const fn is_number(self) -> bool {
        match self {
            Self::TimeoutMs
            | Self::TotalUnits
            | Self::UnitsPerShard
            | Self::Priority
            | Self::Seed
            | Self::FirstOperand
            | Self::SecondOperand
            | Self::Bins => true,
            // No keyboard for numbers has a minus and a point everywhere.
            Self::From
            | Self::To
            | Self::ItemCode
            | Self::Language
            | Self::Program
            | Self::Name
            | Self::Redundancy
            | Self::ItemLanguage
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
            | Self::Code
            | Self::Args
            | Self::Reducer
            | Self::SumFields
            | Self::ExtremeField
            | Self::Random
            | Self::OnShardError
            | Self::Speculation
            | Self::AllowDowngrade => false,
        }
    }
}

/// A field with what is wrong with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FieldError {
    /// Which field.
    pub field: Field,
    /// What to do about it.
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
    fn an_example_gives_way_to_another_language_and_own_code_does_not() {
        let [(_, first), (_, python)] = ITEM_EXAMPLES;
        assert_eq!(item_example("python", first), Some(python));
        assert_eq!(item_example("javascript", " "), Some(first));
        assert_eq!(item_example("python", python), None);
        assert_eq!(item_example("python", "return 1"), None);
    }
}
