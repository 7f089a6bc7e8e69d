//! Named enum variants, for JSON and user input.

/// A string that names no variant. The field lists the valid names.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("must be one of: {0}")]
pub struct UnknownChoice(pub &'static str);

/// Implements `Display` and a case-insensitive `FromStr` for an enum, from the name of each variant.
#[macro_export]
macro_rules! variant_names {
    ($choice:ident, $all:literal, $($variant:ident = $name:literal),*) => {
        impl std::fmt::Display for $choice {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(match self { $(Self::$variant => $name),* })
            }
        }

        impl std::str::FromStr for $choice {
            type Err = $crate::choice::UnknownChoice;

            fn from_str(text: &str) -> Result<Self, $crate::choice::UnknownChoice> {
                match text.to_ascii_lowercase().as_str() {
                    $($name => Ok(Self::$variant),)*
                    _ => Err($crate::choice::UnknownChoice($all)),
                }
            }
        }
    };
}
