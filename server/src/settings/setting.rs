//! Setting metadata: name, default, accepted values and help.

/// A setting. As an argument it is spelled `--lower-case`, in the environment as it stands.
#[derive(Debug, Clone, Copy)]
pub struct Setting {
    /// Name of the environment variable.
    pub name: &'static str,
    /// Value that holds when none is given, as it would be written; empty for none.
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
    /// In the order in which they are shown.
    pub settings: &'static [Setting],
}

/// The kind of values that a setting accepts.
#[derive(Debug, Clone, Copy)]
pub enum Kind {
    /// An integer between both, inclusive.
    Int(u64, u64),
    /// Bytes between both, inclusive: digits, or digits with `b`, `kb`, `mb`, `gb`.
    Size(u64, u64),
    /// `1`, `true`, `yes`, `on`, `0`, `false`, `no`, `off`.
    Flag,
    /// One of these.
    Choice(&'static [&'static str]),
    /// Any text, described.
    Text(&'static str),
    /// A text that is never shown, described.
    Secret(&'static str),
}

impl Setting {
    /// The argument's name, without the two dashes.
    pub fn argument(&self) -> String {
        self.name.to_ascii_lowercase().replace('_', "-")
    }

    /// What is accepted, in words that follow "must be".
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

    /// Whether its value must not be shown.
    pub const fn is_secret(&self) -> bool {
        matches!(self.kind, Kind::Secret(_))
    }
}
