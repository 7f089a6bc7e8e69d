//! Setting metadata: name, default, accepted values and help.

/// A setting, named `UPPER_CASE` in the environment and `--lower-case` as an argument.
#[derive(Debug, Clone, Copy)]
pub struct Setting {
    /// Name of the environment variable.
    pub name: &'static str,
    /// The default, as a user would write it; empty for none.
    pub default: &'static str,
    /// The accepted values.
    pub kind: Kind,
    /// One line of help.
    pub help: &'static str,
}

/// A group of settings.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Group {
    /// The group's heading.
    pub title: &'static str,
    /// The settings in display order.
    pub settings: &'static [Setting],
}

/// The kind of values that a setting accepts.
#[derive(Debug, Clone, Copy)]
pub enum Kind {
    /// An integer in this inclusive range.
    Int(u64, u64),
    /// A byte count in this inclusive range: digits, optionally followed by `b`, `kb`, `mb` or `gb`.
    Size(u64, u64),
    /// `1`, `true`, `yes`, `on`, `0`, `false`, `no`, `off`.
    Flag,
    /// One of these words.
    Choice(&'static [&'static str]),
    /// A string, with a description of the accepted values.
    Text(&'static str),
    /// Like `Text`, but redacted in all output.
    Secret(&'static str),
}

impl Setting {
    /// Returns the argument's name, without the two dashes.
    pub fn argument(&self) -> String {
        self.name.to_ascii_lowercase().replace('_', "-")
    }

    /// Describes the accepted values, in words that follow "must be".
    pub fn expected(&self) -> String {
        match self.kind {
            Kind::Int(min, max) => format!("an integer from {min} to {max}"),
            Kind::Size(min, max) => {
                format!("a number of bytes from {min} to {max}, or with the unit b, kb, mb or gb")
            }
            Kind::Flag => "1, true, yes, on, 0, false, no or off".into(),
            Kind::Choice(values) => values.join(" or "),
            Kind::Text(what) | Kind::Secret(what) => what.into(),
        }
    }

    /// Returns whether the value must be redacted.
    pub const fn is_secret(&self) -> bool {
        matches!(self.kind, Kind::Secret(_))
    }
}
