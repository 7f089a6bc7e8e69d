//! The units and the reducer that an example leaves in the script form when the user replaces its program.

use shared::language::Language;

use super::draft::Draft;
use super::field::{Field, FieldError};

/// A program needs one of these words to learn its share of the units.
const SHARE: [&str; 3] = ["units", "offset", "__BRAIN__"];
/// JavaScript without any of these words has neither a result nor output yet.
const RESULT: [&str; 4] = ["return", "export", "function", "console"];

impl Draft {
    /// Notes that the units and the reducer are an example's.
    pub fn mark_as_example(&mut self) {
        self[Field::ExampleSettings] = self.settings();
    }

    /// Whether the program uses neither the example's units nor its fields, so that every shard would repeat the first.
    pub(super) fn has_leftover_units(&self) -> bool {
        self.has_leftovers()
            && !SHARE.iter().any(|it| self.mentions(it))
            && !self.summed_fields().any(|it| self.mentions(it))
            && !self.compared_field().is_some_and(|it| self.mentions(it))
    }

    /// Refuses a sum of the example's fields that the program cannot return.
    pub(super) fn check_leftover_fields(&self) -> Result<(), FieldError> {
        match self.summed_fields().find(|it| !self.mentions(it)) {
            Some(name) if self.has_leftovers() && self.is_sharded() => {
                let text =
                    format!("The program does not return {name}. Name its fields, or * for all.");
                Err(FieldError::new(Field::SumFields, text))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Whether the settings are still the example's, and there is a program to compare them with.
    fn has_leftovers(&self) -> bool {
        let is_program = match self.language() {
            Language::Javascript => {
                self[Field::Code].starts_with('(') || RESULT.iter().any(|it| self.mentions(it))
            }
            Language::Python => true,
            Language::Wasm => false,
        };
        is_program && self[Field::ExampleSettings] == self.settings()
    }

    fn settings(&self) -> String {
        let fields = [
            Field::TotalUnits,
            Field::UnitsPerShard,
            Field::Reducer,
            Field::SumFields,
        ];
        fields.map(|it| self[it].as_str()).join("|")
    }

    fn summed_fields(&self) -> impl Iterator<Item = &str> {
        let is_summed = matches!(self[Field::Reducer].as_str(), "sum" | "mean");
        let names = self[Field::SumFields].split(',').map(str::trim);
        names.filter(move |it| is_summed && *it != "*")
    }

    fn compared_field(&self) -> Option<&str> {
        let has_field =
            ["min", "max", "top", "bottom", "histogram"].contains(&&*self[Field::Reducer]);
        has_field.then(|| self[Field::ExtremeField].trim())
    }

    fn mentions(&self, word: &str) -> bool {
        let mut words =
            self[Field::Code].split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
        words.any(|it| it == word)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_code(code: &str) -> Draft {
        let mut draft = Draft::default();
        draft[Field::Code] = code.into();
        draft
    }

    #[test]
    fn first_program_runs_once_unless_it_uses_the_settings_or_the_user_changes_them() {
        assert!(Draft::default().is_sharded());
        assert!(with_code("return { hits: 1, samples: 2 }").is_sharded());
        for code in ["return args.a + args.b", "console.log('hello')", "() => 42"] {
            let mut draft = with_code(code);
            let request = draft.program().unwrap();
            assert_eq!((request.units, request.reducer), (None, None), "{code}");
            assert!(draft.submission().is_ok());
            draft[Field::TotalUnits] = "10".into();
            assert!(draft.is_sharded());
            draft.mark_as_example();
            assert!(!draft.is_sharded());
        }
    }

    #[test]
    fn fields_of_the_example_are_refused_for_a_program_that_lacks_them() {
        let mut draft = with_code("return { count: __BRAIN__.units }");
        assert_eq!(draft.submission().unwrap_err().field, Field::SumFields);
        draft[Field::SumFields] = "count".into();
        assert!(draft.submission().is_ok());
    }

    #[test]
    fn program_that_returns_the_field_of_a_histogram_keeps_its_units() {
        let mut draft = with_code("return { value: Math.random() }");
        draft[Field::Reducer] = "histogram".into();
        draft.mark_as_example();
        assert!(draft.is_sharded());
    }

    #[test]
    fn copy_of_a_job_keeps_its_units() {
        let request = r#"{"code":"return 1","units":200000000,"unitsPerShard":2000000}"#;
        assert!(Draft::of_request(request).unwrap().draft.is_sharded());
    }
}
