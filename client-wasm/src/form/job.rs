//! Conversion of a draft into a job request.

use http_api::validation::typed_integer;
use http_api::{Args, ReducerView, RedundancyName, RunRequest};
use shared::job::{OnShardError, Operands, Priority};
use shared::language::Language;
use shared::limits::{MAX_ADD_OPERAND, MAX_SAFE_INTEGER};
use shared::plan::{RandomMode, Sharding};
use shared::reduce::Parameter;

use super::draft::Draft;
use super::field::{EXAMPLE, Field, FieldError};

const MAX_NAME_CHARS: usize = 120;
/// The route for submitting programs.
pub const PROGRAMS: &str = "api/jobs/run";

impl Draft {
    /// Whether either of the unit fields is filled in, and is meant for this program.
    pub fn is_sharded(&self) -> bool {
        [Field::TotalUnits, Field::UnitsPerShard]
            .iter()
            .any(|&field| !self.typed(field).is_empty())
            && !self.has_leftover_units()
    }

    /// Returns the number of shards, if both unit fields are valid.
    pub fn total_shards(&self) -> Option<u64> {
        self.sharding().ok().map(Sharding::total_shards)
    }

    pub fn language(&self) -> Language {
        self.language_in(Field::Language)
    }

    fn language_in(&self, field: Field) -> Language {
        match self.typed(field) {
            "python" => Language::Python,
            "wasm" => Language::Wasm,
            _ => Language::Javascript,
        }
    }

    /// Starts a request with the language and the source code or compiled program in these fields.
    fn source(&self, [language, code, program]: [Field; 3]) -> Result<RunRequest, FieldError> {
        let language = self.language_in(language);
        let is_compiled = language == Language::Wasm;
        let (source, missing) = match is_compiled {
            true => (program, "Choose a compiled program first: a .wasm file."),
            false => (code, "Write a script first."),
        };
        if self.typed(source).is_empty() {
            return Err(FieldError::new(source, missing));
        }
        // The hash may be preceded by a file name.
        let stored = self.typed(program).split(' ').next_back();
        Ok(RunRequest {
            language: Some(language).filter(|it| *it != Language::Javascript),
            code: (!is_compiled).then(|| self[code].clone()),
            program: stored.filter(|_| is_compiled).map(str::to_owned),
            ..self.audience_fields()?
        })
    }

    /// Whether the job can be downgraded to a single run if there are too few devices. Only a plain function body can.
    pub fn can_run_whole(&self) -> bool {
        !self[Field::Code]
            .lines()
            .any(|it| it.starts_with("export "))
            && self.language() == Language::Javascript
            && self.typed(Field::Redundancy).is_empty()
            && self.typed(Field::Gpu).is_empty()
            && self.kept().is_empty()
            && Field::RESTRICTIONS.iter().all(|&it| self[it].is_empty())
    }

    /// Builds the request of the script form, or returns the first invalid field.
    pub fn program(&self) -> Result<RunRequest, FieldError> {
        let source = self.source([Field::Language, Field::Code, Field::Program])?;
        let name: String = self
            .typed(Field::Name)
            .chars()
            .take(MAX_NAME_CHARS)
            .collect();
        let mut request = RunRequest {
            args: Some(self.args(Field::Args)?),
            timeout_ms: self.timeout_ms(Field::TimeoutMs)?,
            redundancy: match self.typed(Field::Redundancy) {
                "quorum" => Some(RedundancyName::Quorum),
                "adaptive" => Some(RedundancyName::Adaptive),
                _ => None,
            },
            name: Some(name)
                .filter(|name| !name.is_empty())
                .or_else(|| (self[Field::Code] == EXAMPLE).then(|| "Pi".to_owned())),
            ..source
        };
        if self.is_sharded() {
            let sharding = self.sharding()?;
            request.units = Some(sharding.total_units());
            request.units_per_shard = Some(sharding.units_per_shard());
            request.reducer = Some(self.reducer(Field::Reducer)?);
            request.max_failures = self.max_failures(Field::MaxFailures)?;
            request.on_shard_error = match self.typed(Field::OnShardError) {
                "skip" => Some(OnShardError::Skip),
                "fail" => Some(OnShardError::Fail),
                _ => None,
            };
            request.speculation = (self.typed(Field::Speculation) == "no").then_some(false);
        }
        request.priority = self.priority()?;
        if self.typed(Field::Random) == "system" {
            request.random = Some(RandomMode::System);
        } else {
            request.seed = self.seed()?.map(|seed| seed.to_string());
        }
        Ok(request)
    }

    /// Returns the route and the JSON body for the script form, or the first invalid field.
    pub fn submission(&self) -> Result<(&'static str, String), FieldError> {
        let mut request = self.program()?;
        self.check_leftover_fields()?;
        let units = request.units.zip(request.units_per_shard);
        let Some((total, each)) =
            units.filter(|_| self[Field::AllowDowngrade] == "yes" && self.can_run_whole())
        else {
            return Ok((PROGRAMS, self.to_json(&request)));
        };
        // Only `run-js` supports `allowDowngrade`, and it takes the units as `shardConfig`.
        request = RunRequest {
            units: None,
            units_per_shard: None,
            name: None,
            ..request
        };
        let mut body = to_json(&request);
        body.pop();
        body.push_str(&format!(
            r#","executionModel":"sharded","shardConfig":{{"totalUnits":{total},"unitsPerShard":{each}}},"allowDowngrade":true}}"#
        ));
        Ok(("api/jobs/run-js", body))
    }

    pub fn item_language(&self) -> Language {
        self.language_in(Field::ItemLanguage)
    }

    /// Returns the JSON body of a job over `dataset`, or the first invalid field. `name` is its default name.
    pub fn over_items(&self, dataset: &str, name: &str) -> Result<String, FieldError> {
        let source = self.source([Field::ItemLanguage, Field::ItemCode, Field::ItemProgram])?;
        let command = match self.item_language() {
            Language::Wasm => self.command()?,
            Language::Javascript | Language::Python => String::new(),
        };
        let name = Some(self.typed(Field::ItemName))
            .filter(|it| !it.is_empty())
            .unwrap_or(name);
        let has_args = !self.is_command() && !self.typed(Field::ItemArgs).is_empty();
        let request = RunRequest {
            args: has_args.then(|| self.args(Field::ItemArgs)).transpose()?,
            items: Some(dataset.to_owned()),
            reducer: Some(self.reducer(Field::ItemReducer)?).filter(|it| it.name != "collect"),
            max_failures: self.max_failures(Field::ItemMaxFailures)?,
            timeout_ms: self.timeout_ms(Field::ItemTimeoutMs)?,
            name: Some(name.chars().take(MAX_NAME_CHARS).collect()),
            ..source
        };
        Ok(with_fields(self.to_json(&request), &command))
    }

    /// Returns the `NAME=VALUES` of each parameter of the grid.
    pub fn grid(&self) -> Vec<String> {
        self[Field::Grid]
            .lines()
            .map(str::trim)
            .filter(|it| !it.is_empty())
            .map(String::from)
            .collect()
    }

    /// Returns the name and value of each reading option that is set.
    pub fn reading_options(&self) -> Vec<(&'static str, String)> {
        let options = Field::READING.map(|it| {
            // A space can be the delimiter, or end the name of a sheet.
            let keeps_spaces = matches!(it, Field::Delimiter | Field::Sheet);
            let value = if keeps_spaces {
                &self[it]
            } else {
                self.typed(it)
            };
            (it.id(), value.to_owned())
        });
        options.into_iter().filter(|it| !it.1.is_empty()).collect()
    }

    /// Serializes `request`, adding the fields copied from a cloned job and the GPU requirement.
    pub fn to_json(&self, request: &RunRequest) -> String {
        with_fields(to_json(request), &self.other_fields(request))
    }

    /// Parses the operands of an `add` job: integers of at most [`MAX_ADD_OPERAND`] in magnitude.
    pub fn addition(&self) -> Result<Operands, FieldError> {
        Ok(Operands {
            a: self.operand(Field::FirstOperand)?,
            b: self.operand(Field::SecondOperand)?,
        })
    }

    /// Returns the field's trimmed text.
    fn typed(&self, field: Field) -> &str {
        self[field].trim()
    }

    /// Validates the JSON in `field`. Its text is kept as typed, so numbers lose no digits.
    pub fn args(&self, field: Field) -> Result<Args, FieldError> {
        let is_empty = self.typed(field).is_empty();
        let json = if is_empty { "{}" } else { &self[field] };
        serde_json::from_str(json).map_err(|error| {
            // serde_json counts bytes, and the editor counts characters.
            let line = error.line();
            let text = json.lines().nth(line.saturating_sub(1)).unwrap_or_default();
            let before = text.char_indices().filter(|(at, _)| *at < error.column());
            let column = before.count() + usize::from(error.is_eof());
            let message = format!("Invalid JSON at line {line}, column {column}.");
            FieldError::new(field, message)
        })
    }

    fn timeout_ms(&self, field: Field) -> Result<Option<u64>, FieldError> {
        let text = "The time limit must be a whole number of milliseconds, or 0 for none.";
        Ok(self.number(field, text, whole)?.filter(|&limit| limit > 0))
    }

    fn max_failures(&self, field: Field) -> Result<Option<u64>, FieldError> {
        let text =
            "The failure limit must be a whole number of at least 1. Leave it empty for no limit.";
        self.number(field, text, |typed| whole(typed).filter(|it| *it > 0))
    }

    fn count(&self) -> Result<Parameter, FieldError> {
        let count = whole(self.typed(Field::Count)).filter(|it| (1..=1_000).contains(it));
        let count = count
            .and_then(|it| (it as f64).try_into().ok())
            .map(Parameter::Number);
        count.ok_or_else(|| FieldError::new(Field::Count, "Keep from 1 to 1,000 results."))
    }

    fn priority(&self) -> Result<Option<Priority>, FieldError> {
        let text = "The priority must be a whole number from 1 to 100.";
        self.number(Field::Priority, text, |typed| {
            Priority::new(typed.parse().ok()?)
        })
    }

    fn seed(&self) -> Result<Option<u64>, FieldError> {
        let text = "The seed must be a whole number up to 18,446,744,073,709,551,615. Leave it empty for a random seed.";
        self.number(Field::Seed, text, |typed| typed.parse().ok())
    }

    /// Parses the field with `read`; `None` if it is empty. `text` is the error message.
    fn number<T>(
        &self,
        field: Field,
        text: &str,
        read: fn(&str) -> Option<T>,
    ) -> Result<Option<T>, FieldError> {
        match self.typed(field) {
            "" => Ok(None),
            typed => match read(typed) {
                None => Err(FieldError::new(field, text)),
                number => Ok(number),
            },
        }
    }

    pub fn sharding(&self) -> Result<Sharding, FieldError> {
        let units = |field| {
            let text = "Units must be whole numbers of at least 1. Leave both fields empty for a single run.";
            let units = whole(self.typed(field)).filter(|&units| units > 0);
            units.ok_or_else(|| FieldError::new(field, text))
        };
        let (total, per_shard) = (units(Field::TotalUnits)?, units(Field::UnitsPerShard)?);
        Ok(Sharding::new(total, per_shard).expect("both are positive safe integers"))
    }

    /// Builds the reducer that `field` names.
    pub fn reducer(&self, field: Field) -> Result<ReducerView, FieldError> {
        let reducer = ReducerView::new(self[field].as_str());
        Ok(match reducer.name.as_str() {
            "collect" | "count" | "first" => reducer,
            "top" | "bottom" => reducer
                .with("field", Parameter::Text(self.extreme_field()?))
                .with("count", self.count()?),
            "min" | "max" => reducer.with("field", Parameter::Text(self.extreme_field()?)),
            "histogram" => reducer
                .with("field", Parameter::Text(self.extreme_field()?))
                .with("from", self.bound(Field::From)?)
                .with("to", self.bound(Field::To)?)
                .with("bins", self.bound(Field::Bins)?),
            _ => reducer.with("fields", Parameter::Texts(self.sum_fields()?)),
        })
    }

    fn sum_fields(&self) -> Result<Vec<String>, FieldError> {
        let names = self[Field::SumFields].split(',').map(str::trim);
        let names = names.filter(|name| !name.is_empty()).map(str::to_owned);
        let names: Vec<String> = names.collect();
        if names.is_empty() {
            let text = "Name at least one field, or * for all.";
            return Err(FieldError::new(Field::SumFields, text));
        }
        Ok(names)
    }

    fn extreme_field(&self) -> Result<String, FieldError> {
        match self.typed(Field::ExtremeField) {
            "" => Err(FieldError::new(
                Field::ExtremeField,
                "Enter the name of the result field.",
            )),
            name => Ok(name.to_owned()),
        }
    }

    /// Parses one histogram parameter. The server checks that the parameters are consistent.
    fn bound(&self, field: Field) -> Result<Parameter, FieldError> {
        serde_json::from_str::<f64>(self.typed(field))
            .ok()
            .and_then(|bound| bound.try_into().ok())
            .map(Parameter::Number)
            .ok_or_else(|| FieldError::new(field, "A number is needed, such as 10 or -0.5."))
    }

    fn operand(&self, field: Field) -> Result<i64, FieldError> {
        let number = self.typed(field).parse::<i64>().ok();
        number
            .filter(|number| (-MAX_ADD_OPERAND..=MAX_ADD_OPERAND).contains(number))
            .ok_or_else(|| {
                let text = "Whole numbers from -1,000,000,000 to 1,000,000,000 can be added.";
                FieldError::new(field, text)
            })
    }
}

fn to_json(request: &RunRequest) -> String {
    serde_json::to_string(request).expect("a request has no unserialisable part")
}

/// Appends `fields`, JSON without braces, to an object.
fn with_fields(mut object: String, fields: &str) -> String {
    if !fields.is_empty() {
        object.pop();
        object.push_str(&format!(",{fields}}}"));
    }
    object
}

fn whole(text: &str) -> Option<u64> {
    let number = typed_integer(text).and_then(|number| number.try_into().ok());
    number.filter(|&number| number <= MAX_SAFE_INTEGER)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Returns the default draft with some fields replaced.
    fn form(typed: &[(Field, &str)]) -> Draft {
        let mut draft = Draft::default();
        for &(field, text) in typed {
            draft[field] = text.into();
        }
        draft
    }

    fn sent(form: &Draft) -> Value {
        serde_json::to_value(form.program().unwrap()).unwrap()
    }

    fn invalid_field(typed: &[(Field, &str)]) -> Field {
        form(typed).program().unwrap_err().field
    }

    #[test]
    fn both_shard_fields_empty_mean_a_single_run() {
        let single = form(&[(Field::TotalUnits, " "), (Field::UnitsPerShard, "")]);
        let code = &single[Field::Code];
        assert_eq!(
            sent(&single),
            json!({"code": code, "args": {}, "name": "Pi"})
        );
        assert_eq!(single.total_shards(), None);
    }

    #[test]
    fn request_carries_language_redundancy_name_and_timeout() {
        let program = |typed: &[(Field, &str)]| {
            let single = [(Field::TotalUnits, ""), (Field::UnitsPerShard, "")];
            let code = [(Field::Code, "return 1")];
            let draft = form(&[&single[..], &code, typed].concat());
            serde_json::to_value(draft.program().unwrap()).unwrap()
        };
        assert_eq!(program(&[]), json!({"code": "return 1", "args": {}}));
        assert_eq!(
            program(&[
                (Field::Language, "wasm"),
                (Field::Program, "queens.wasm abcd"),
                (Field::Redundancy, "quorum"),
                (Field::Name, " Queens "),
                (Field::TimeoutMs, "50"),
            ]),
            json!({"language": "wasm", "program": "abcd", "args": {}, "redundancy": "quorum",
                "name": "Queens", "timeoutMs": 50})
        );
        assert_eq!(invalid_field(&[(Field::Language, "wasm")]), Field::Program);
    }

    #[test]
    fn only_plain_javascript_may_be_downgraded() {
        let yes = (Field::AllowDowngrade, "yes");
        let code = (Field::Code, "return { hits: 1, samples: 1 }");
        let (path, body) = form(&[yes, code, (Field::Name, "x")]).submission().unwrap();
        let body: Value = serde_json::from_str(&body).unwrap();
        let units = json!({"totalUnits": 200_000_000, "unitsPerShard": 2_000_000});
        assert_eq!(path, "api/jobs/run-js");
        assert_eq!(
            (&body["shardConfig"], &body["allowDowngrade"]),
            (&units, &json!(true))
        );
        assert_eq!(
            (&body["units"], &body["name"]),
            (&Value::Null, &Value::Null)
        );
        for other in [
            (Field::Language, "python"),
            (Field::Redundancy, "quorum"),
            (Field::Code, EXAMPLE),
            (Field::TotalUnits, "0"),
        ] {
            let submission = form(&[yes, code, other]).submission();
            assert!(submission.is_err() || submission.unwrap().0 == PROGRAMS);
        }
    }

    #[test]
    fn default_form_is_a_valid_sharded_job() {
        let request = sent(&form(&[]));
        assert_eq!(request["units"], 200_000_000);
        assert_eq!(request["unitsPerShard"], 2_000_000);
        assert_eq!(
            request["reducer"],
            json!({"type": "sum", "fields": ["hits", "samples"]})
        );
        assert_eq!(request["priority"], Value::Null);
        assert_eq!(form(&[]).total_shards(), Some(100));
    }

    #[test]
    fn advanced_settings_reach_the_request() {
        let chosen = [
            (Field::Priority, " 7 "),
            (Field::Seed, "18446744073709551615"),
            (Field::OnShardError, "skip"),
            (Field::Speculation, "no"),
        ];
        let request = sent(&form(&chosen));
        assert_eq!(request["priority"], 7);
        assert_eq!(request["seed"], "18446744073709551615");
        assert_eq!(request["onShardError"], "skip");
        assert_eq!(request["speculation"], false);

        let unseeded = sent(&form(&[
            (Field::Random, "system"),
            (Field::Seed, "left over"),
        ]));
        assert_eq!(
            (&unseeded["random"], &unseeded["seed"]),
            (&json!("system"), &Value::Null)
        );
    }

    #[test]
    fn each_reducer_has_its_own_fields() {
        let reducer = |kind: &str| {
            sent(&form(&[
                (Field::Reducer, kind),
                (Field::SumFields, " * ,"),
                (Field::ExtremeField, " score "),
            ]))["reducer"]
                .clone()
        };
        assert_eq!(reducer("sum"), json!({"type": "sum", "fields": ["*"]}));
        assert_eq!(reducer("mean"), json!({"type": "mean", "fields": ["*"]}));
        assert_eq!(reducer("count"), json!({"type": "count"}));
        assert_eq!(reducer("collect"), json!({"type": "collect"}));
        assert_eq!(reducer("min"), json!({"type": "min", "field": "score"}));
        assert_eq!(reducer("max"), json!({"type": "max", "field": "score"}));
        assert_eq!(
            reducer("histogram"),
            json!({"type": "histogram", "field": "score", "from": 0, "to": 1, "bins": 10})
        );
    }

    #[test]
    fn args_are_sent_as_they_were_typed() {
        let args = " {\"b\": 1.0, \"a\": 12345678901234567890} ";
        let request = form(&[(Field::Args, args)]).program().unwrap();
        let request = serde_json::to_string(&request).unwrap();
        assert!(
            request.contains(r#""args":{"b": 1.0, "a": 12345678901234567890},"#),
            "{request}"
        );
    }

    #[test]
    fn validation_error_names_the_invalid_field() {
        for (field, text) in [
            (Field::Code, "  "),
            (Field::Args, "{"),
            (Field::TimeoutMs, "-1"),
            (Field::TotalUnits, "0"),
            (Field::UnitsPerShard, ""),
            (Field::SumFields, " , "),
            (Field::Priority, "101"),
            (Field::MaxFailures, "0"),
            (Field::Seed, "18446744073709551616"),
        ] {
            assert_eq!(invalid_field(&[(field, text)]), field);
        }
        for (field, text) in [
            (Field::From, ""),
            (Field::To, "\"1\""),
            (Field::Bins, "ten"),
        ] {
            assert_eq!(
                invalid_field(&[(Field::Reducer, "histogram"), (field, text)]),
                field
            );
        }
        assert_eq!(
            invalid_field(&[(Field::Reducer, "min"), (Field::ExtremeField, "")]),
            Field::ExtremeField
        );
    }

    #[test]
    fn a_script_can_run_for_each_item_of_a_file() {
        let long = "\u{e9}".repeat(200);
        let request = form(&[(Field::ItemCode, "return item")]).over_items("ab", &long);
        assert_eq!(
            serde_json::from_str::<Value>(&request.unwrap()).unwrap(),
            json!({"code": "return item", "items": "ab", "name": "\u{e9}".repeat(120)})
        );
        let invalid_field = |field, text| {
            form(&[(field, text)])
                .over_items("ab", "a")
                .unwrap_err()
                .field
        };
        assert_eq!(invalid_field(Field::ItemCode, " "), Field::ItemCode);
        assert_eq!(invalid_field(Field::ItemArgs, "{"), Field::ItemArgs);
    }

    #[test]
    fn reading_options_are_trimmed_unless_spaces_count() {
        let draft = form(&[
            (Field::Encoding, " windows-1254 "),
            (Field::Header, " "),
            (Field::Sheet, "Q1 "),
            (Field::Delimiter, " "),
        ]);
        let expected = [
            ("encoding", "windows-1254"),
            ("sheet", "Q1 "),
            ("delimiter", " "),
        ];
        assert_eq!(
            draft.reading_options(),
            expected.map(|(name, value)| (name, value.to_owned()))
        );
    }

    #[test]
    fn add_operands_are_limited_to_the_server_range() {
        let add = |a, b| form(&[(Field::FirstOperand, a), (Field::SecondOperand, b)]).addition();
        assert_eq!(
            serde_json::to_string(&add(" 2", "-1000000000").unwrap()).unwrap(),
            r#"{"a":2,"b":-1000000000}"#
        );
        for (a, b, field) in [
            ("1", "two", Field::SecondOperand),
            ("1000000001", "1", Field::FirstOperand),
            ("", "1", Field::FirstOperand),
            ("1", "-9223372036854775808", Field::SecondOperand),
        ] {
            assert_eq!(add(a, b).unwrap_err().field, field);
        }
    }

    #[test]
    fn invalid_json_error_gives_line_and_column() {
        for (args, position) in [
            ("{\n  \"a\": }", "line 2, column 8"),
            ("\n{x}", "line 2, column 2"),
            ("[\"\u{e9}\", x]", "line 1, column 7"),
            ("{\"a\":", "line 1, column 6"),
        ] {
            let error = form(&[(Field::Args, args)]).program().unwrap_err();
            assert_eq!(error.text, format!("Invalid JSON at {position}."));
        }
    }
}
