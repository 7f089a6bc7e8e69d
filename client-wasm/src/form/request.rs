//! Conversion of a job request into a draft, for examples and for jobs that run again.

use std::collections::BTreeMap;

use http_api::{Requires, RunRequest};
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

use super::command::COMMAND_FIELDS;
use super::draft::Draft;
use super::field::Field;
use crate::format;

/// The fields of a JSON object, with unparsed values.
struct RawFields(BTreeMap<String, Box<RawValue>>);

impl RawFields {
    fn of(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok().map(Self)
    }

    /// Returns a field as form text: a string without its quotes, and an empty string for null or a missing field.
    fn typed(&self, name: &str) -> String {
        match self.0.get(name).map_or("null", |value| value.get()) {
            "null" => String::new(),
            value => serde_json::from_str(value).unwrap_or_else(|_| value.to_owned()),
        }
    }

    /// Sets `requires.gpu`, and keeps the other requirements. Returns its earlier value.
    fn replace_gpu(&mut self, gpu: bool) -> bool {
        self.edit_requires(|it| std::mem::replace(&mut it.gpu, gpu))
    }

    fn edit_requires<T>(&mut self, edit: impl FnOnce(&mut Requires) -> T) -> T {
        let earlier = self.0.remove("requires");
        let earlier = earlier.and_then(|it| serde_json::from_str(it.get()).ok());
        let mut requires: Requires = earlier.unwrap_or_default();
        let outcome = edit(&mut requires);
        if requires != Requires::default() {
            let json = to_raw_value(&requires).expect("requirements are JSON");
            self.0.insert("requires".to_owned(), json);
        }
        outcome
    }

    /// Serializes the fields as JSON without braces.
    fn to_json(&self) -> String {
        let fields = self.0.iter();
        let fields = fields.map(|(name, value)| format!("\"{name}\":{value}"));
        fields.collect::<Vec<_>>().join(",")
    }

    fn object(&self, name: &str) -> Self {
        let inner = self.0.get(name).and_then(|inner| Self::of(inner.get()));
        inner.unwrap_or(Self(BTreeMap::new()))
    }

    /// Words a request field for the user; `None` if it has the value that a new job would get.
    fn describe(&self, name: &str) -> Option<String> {
        let value = self.typed(name);
        Some(match (name, value.as_str()) {
            ("priority", "1")
            | ("random", "seeded")
            | ("onShardError", "record")
            | ("speculation" | "seedByItem", "true") => return None,
            ("files", _) => {
                let names = Vec::from_iter(self.object(name).0.into_keys());
                format!("the files {}", names.join(", "))
            }
            ("packages", list) => {
                let packages: Vec<String> = serde_json::from_str(list).unwrap_or_default();
                format::counted(packages.len() as u64, "package")
            }
            ("seed" | "priority" | "locale", _) => format!("the {name} {value}"),
            ("timeZone", _) => format!("the time zone {value}"),
            _ => format!("{name}: {value}"),
        })
    }
}

/// A request, converted to form contents.
#[derive(Debug)]
pub struct LoadedRequest {
    pub draft: Draft,
    /// The input of a job over items; `None` for other jobs.
    pub source: Option<Source>,
}

/// The input of a job over items.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// The dataset's id; empty if the user has yet to choose a file.
    pub dataset: String,
    /// The name of the input file that the dataset was made from.
    pub file: String,
}

/// Request fields that both forms show.
const SHOWN_OF_ITEMS: [&str; 9] = [
    "args",
    "code",
    "items",
    "language",
    "maxFailures",
    "name",
    "program",
    "reducer",
    "timeoutMs",
];
/// Request fields that only the script form shows.
const SHOWN: [&str; 11] = [
    "allowDowngrade",
    "executionModel",
    "onShardError",
    "priority",
    "random",
    "redundancy",
    "seed",
    "shardConfig",
    "speculation",
    "units",
    "unitsPerShard",
];

fn gpu_field(is_over_items: bool) -> Field {
    match is_over_items {
        true => Field::ItemGpu,
        false => Field::Gpu,
    }
}

impl Draft {
    /// Converts a body of `POST /api/jobs/run` to a draft; `None` if it is not such a body.
    pub fn of_request(request: &str) -> Option<LoadedRequest> {
        let mut parsed = RawFields::of(request)?;
        let is_over_items = parsed.0.contains_key("items");
        let mut draft = if is_over_items {
            Self::of_items(&parsed, request)
        } else {
            Self::of_script(&parsed)?
        };
        let is_shown = |name: &str| {
            let others: &[&str] = if is_over_items {
                &COMMAND_FIELDS
            } else {
                &SHOWN
            };
            SHOWN_OF_ITEMS.contains(&name) || others.contains(&name)
        };
        let source = is_over_items.then(|| Source {
            dataset: parsed.typed("items"),
            file: parsed.typed("name"),
        });
        if parsed.replace_gpu(false) {
            draft[gpu_field(is_over_items)] = "yes".to_owned();
        }
        parsed.0.retain(|name, _| !is_shown(name));
        draft.take_audience(&mut parsed);
        draft[Field::Kept] = parsed.to_json();
        Some(LoadedRequest { draft, source })
    }

    /// Moves the restrictions and the purpose from `request` to their own fields.
    fn take_audience(&mut self, request: &mut RawFields) {
        for (field, name) in [
            (Field::Private, "private"),
            (Field::VerifyOn, "verifyOn"),
            (Field::Purpose, "purpose"),
        ] {
            self[field] = request.typed(name);
            request.0.remove(name);
        }
        if let Some(group) = request.edit_requires(|it| it.group.take()) {
            self[Field::Group] = group.into();
        }
    }

    /// The fields that were copied from an earlier job, and the requirements of `request`, as JSON without braces.
    pub(super) fn other_fields(&self, request: &RunRequest) -> String {
        let mut kept = self.kept_fields().unwrap_or(RawFields(BTreeMap::new()));
        kept.edit_requires(|it| it.group = self[Field::Group].parse().ok());
        let is_chosen = !self[gpu_field(request.items.is_some())].is_empty();
        kept.replace_gpu(is_chosen && request.language.is_none());
        kept.to_json()
    }

    /// Returns [`Field::Kept`] without the time zone of the earlier job, which has no field of its own.
    pub fn kept_without_time_zone(&self) -> String {
        let mut kept = self.kept_fields().unwrap_or(RawFields(BTreeMap::new()));
        kept.0.remove("timeZone");
        kept.to_json()
    }

    fn kept_fields(&self) -> Option<RawFields> {
        RawFields::of(&format!("{{{}}}", self[Field::Kept]))
    }

    fn of_items(parsed: &RawFields, request: &str) -> Self {
        let mut draft = Self::default();
        draft[Field::ItemCode] = parsed.typed("code");
        draft[Field::ItemArgs] = parsed.typed("args");
        draft[Field::ItemMaxFailures] = parsed.typed("maxFailures");
        draft[Field::ItemTimeoutMs] = Some(parsed.typed("timeoutMs"))
            .filter(|it| it != "0")
            .unwrap_or_default();
        draft.load_reducer(Field::ItemReducer, &parsed.object("reducer"));
        let language = parsed.typed("language");
        if language == "wasm" {
            draft[Field::ItemProgram] = parsed.typed("program");
            draft.load_command(&serde_json::from_str(request).unwrap_or_default());
        }
        if !language.is_empty() {
            draft[Field::ItemLanguage] = language;
        }
        draft
    }

    fn load_reducer(&mut self, kind: Field, reducer: &RawFields) {
        for (field, name) in [
            (kind, "type"),
            (Field::ExtremeField, "field"),
            (Field::Count, "count"),
            (Field::From, "from"),
            (Field::To, "to"),
            (Field::Bins, "bins"),
        ] {
            if reducer.0.contains_key(name) {
                self[field] = reducer.typed(name);
            }
        }
        if let Some(fields) = reducer.0.get("fields") {
            let fields: Vec<String> = serde_json::from_str(fields.get()).unwrap_or_default();
            self[Field::SumFields] = fields.join(", ");
        }
    }

    fn of_script(parsed: &RawFields) -> Option<Self> {
        let shards = parsed.object("shardConfig");
        let mut draft = Self::default();
        draft.load_reducer(Field::Reducer, &parsed.object("reducer"));
        for field in [
            Field::Code,
            Field::TotalUnits,
            Field::UnitsPerShard,
            Field::ExampleSettings,
        ] {
            draft[field].clear();
        }
        for (field, raw_fields, name) in [
            (Field::Code, parsed, "code"),
            (Field::Language, parsed, "language"),
            (Field::Program, parsed, "program"),
            (Field::Args, parsed, "args"),
            (Field::TotalUnits, parsed, "units"),
            (Field::TotalUnits, &shards, "totalUnits"),
            (Field::UnitsPerShard, parsed, "unitsPerShard"),
            (Field::UnitsPerShard, &shards, "unitsPerShard"),
            (Field::TimeoutMs, parsed, "timeoutMs"),
            (Field::Priority, parsed, "priority"),
            (Field::Random, parsed, "random"),
            (Field::Seed, parsed, "seed"),
            (Field::OnShardError, parsed, "onShardError"),
            (Field::Redundancy, parsed, "redundancy"),
            (Field::Name, parsed, "name"),
            (Field::MaxFailures, parsed, "maxFailures"),
        ] {
            let typed = raw_fields.typed(name);
            if !typed.is_empty() {
                draft[field] = typed;
            }
        }
        // The form represents default values as empty fields.
        for (field, usual) in [
            (Field::Random, "seeded"),
            (Field::OnShardError, "fold"),
            (Field::Redundancy, "none"),
        ] {
            if draft[field] == usual {
                draft[field].clear();
            }
        }
        if parsed.typed("speculation") == "false" {
            draft[Field::Speculation] = "no".to_owned();
        }
        if parsed.typed("allowDowngrade") == "true" {
            draft[Field::AllowDowngrade] = "yes".to_owned();
        }
        if !draft[Field::TotalUnits].is_empty() && draft[Field::UnitsPerShard].is_empty() {
            // The server's default: at most 1,000 shards.
            let total: u64 = draft[Field::TotalUnits].parse().ok()?;
            draft[Field::UnitsPerShard] = total.div_ceil(1000).to_string();
        }
        Some(draft)
    }

    /// Names the settings that were copied from another job and have no form field; empty if there are none.
    pub fn kept(&self) -> String {
        let Some(kept) = self.kept_fields() else {
            return String::new();
        };
        let described = kept.0.keys().filter_map(|name| kept.describe(name));
        Vec::from_iter(described).join("; ")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn round_trip(request: &Value) -> Value {
        let parsed = Draft::of_request(&request.to_string()).unwrap();
        let program = parsed.draft.program().unwrap();
        serde_json::from_str(&parsed.draft.to_json(&program)).unwrap()
    }

    #[test]
    fn request_round_trips_through_the_form() {
        let histogram =
            json!({"type": "histogram", "field": "x", "from": 0, "to": 2.5, "bins": 24});
        for request in [
            json!({"code": "return 1", "args": {}}),
            json!({"code": "x", "args": {}, "units": 9, "unitsPerShard": 1, "reducer": {"type": "first"}, "maxFailures": 2}),
            json!({"code": "a\n\"b\"", "args": {"n": [1, "x"]}, "units": 95, "unitsPerShard": 10,
                "reducer": {"type": "sum", "fields": ["a", "b"]}, "name": "A \u{e9}"}),
            json!({"code": "x", "args": {}, "units": 9, "unitsPerShard": 9, "reducer": histogram,
                "seed": "18446744073709551615", "priority": 7, "onShardError": "skip",
                "speculation": false, "redundancy": "adaptive", "timeoutMs": 5}),
            json!({"language": "python", "code": "def run(): pass", "args": {}}),
            json!({"language": "wasm", "program": "ab", "args": {}}),
            json!({"code": "x", "args": {}, "files": {"a.bin": "ab"}, "packages": ["numpy"],
                "redundancy": "quorum", "quorum": 3}),
        ] {
            assert_eq!(round_trip(&request), request);
        }
    }

    #[test]
    fn copy_of_a_job_keeps_its_group_even_if_it_may_run_whole() {
        let request = json!({"code": "x", "units": 4, "unitsPerShard": 1, "reducer": {"type": "count"}, "requires": {"group": "lab"}, "private": true});
        let mut draft = Draft::of_request(&request.to_string()).unwrap().draft;
        draft[Field::AllowDowngrade] = "yes".into();
        let body: Value = serde_json::from_str(&draft.submission().unwrap().1).unwrap();
        assert_eq!(
            (&body["requires"], &body["private"]),
            (&request["requires"], &request["private"])
        );
        assert!(draft.audience().contains("group lab"));
    }

    #[test]
    fn restrictions_have_fields_of_their_own() {
        let request = json!({"code": "x", "args": {}, "files": {"a": "ab"}, "requires": {"group": "lab", "memoryMb": 5},
            "verifyOn": "lab", "private": true, "purpose": "Tests"});
        assert_eq!(round_trip(&request), request);
        let draft = Draft::of_request(&request.to_string()).unwrap().draft;
        assert_eq!(
            Field::RESTRICTIONS.map(|it| &*draft[it]),
            ["lab", "true", "lab"]
        );
        assert_eq!(
            draft[Field::Kept],
            r#""files":{"a":"ab"},"requires":{"memoryMb":5}"#
        );
    }

    #[test]
    fn every_copied_setting_without_a_field_is_named_unless_it_is_the_default() {
        let request = json!({"code": "x", "items": "ab", "priority": 9, "timeoutMs": 7777, "packages": ["a", "b"],
            "requires": {"memoryMb": 5}, "random": "seeded", "speculation": true});
        assert_eq!(
            Draft::of_request(&request.to_string())
                .unwrap()
                .draft
                .kept(),
            r#"2 packages; the priority 9; requires: {"memoryMb":5}"#
        );
    }

    #[test]
    fn gpu_choice_preserves_other_requirements() {
        let requires = json!({"memoryMb": 600, "gpu": true, "features": ["simd"]});
        let request = json!({"code": "x", "args": {}, "requires": requires});
        assert_eq!(round_trip(&request), request);
        let requires_with = |field: Field, typed: &str| {
            let mut draft = Draft::of_request(&request.to_string()).unwrap().draft;
            draft[field] = typed.into();
            let (_, body) = draft.submission().unwrap();
            serde_json::from_str::<Value>(&body).unwrap()["requires"].take()
        };
        let without = json!({"memoryMb": 600, "features": ["simd"]});
        assert_eq!(requires_with(Field::Gpu, ""), without);
        assert_eq!(requires_with(Field::Language, "python"), without);
        assert_eq!(requires_with(Field::Kept, ""), json!({"gpu": true}));

        let request = json!({"code": "x", "items": "ab", "name": "a", "requires": {"gpu": true}});
        let draft = Draft::of_request(&request.to_string()).unwrap().draft;
        assert_eq!([&*draft[Field::ItemGpu], &*draft[Field::Gpu]], ["yes", ""]);
        let round_tripped = draft.over_items("ab", "a").unwrap();
        assert_eq!(
            serde_json::from_str::<Value>(&round_tripped).unwrap(),
            request
        );
    }

    #[test]
    fn server_defaults_are_dropped_from_a_cloned_request() {
        let with_defaults = json!({"code": "x", "args": {}, "units": 2500, "random": "seeded", "timeoutMs": 0,
            "reducer": {"type": "count"}, "onShardError": "fold", "redundancy": "none"});
        let expected = json!({"code": "x", "args": {}, "units": 2500, "unitsPerShard": 3,
            "reducer": {"type": "count"}});
        assert_eq!(round_trip(&with_defaults), expected);
        let script = json!({"code": "x", "args": {}, "executionModel": "sharded",
            "shardConfig": {"totalUnits": 2500, "unitsPerShard": 3}, "reducer": {"type": "count"}});
        assert_eq!(round_trip(&script), expected);
    }

    #[test]
    fn dataset_request_round_trips_through_the_items_form() {
        let request = json!({"language": "python", "code": "def run(it): pass", "items": "ab",
            "args": {"n": 1}, "name": "a.csv", "files": {"a.bin": "cd", "b.bin": "ef"}, "seed": "7",
            "reducer": {"type": "bottom", "field": "x", "count": 3}, "maxFailures": 2, "timeoutMs": 5});
        let parsed = Draft::of_request(&request.to_string()).unwrap();
        let Source { dataset, file } = parsed.source.unwrap();
        assert_eq!(
            [&*dataset, &*file, &*parsed.draft[Field::Name]],
            ["ab", "a.csv", ""]
        );
        assert_eq!(parsed.draft.kept(), "the files a.bin, b.bin; the seed 7");
        let round_tripped = parsed.draft.over_items(&dataset, &file).unwrap();
        let round_tripped: Value = serde_json::from_str(&round_tripped).unwrap();
        assert_eq!(round_tripped, request);
        assert!(Draft::of_request("[1]").is_none());
    }

    #[test]
    fn wasi_command_round_trips_through_the_form() {
        for mut request in [
            json!({"argv": ["-w", "a b", "it's", "", "#x", "{in}"], "stdin": "item", "env": {"A": "1=2 3"},
                "okExit": [10, 20], "collect": ["*.png"]}),
            json!({"argv": []}),
            json!({"args": {"n": 1}, "env": {"A": ""}}),
        ] {
            for (name, value) in [
                ("language", "wasm"),
                ("program", "ab"),
                ("items", "cd"),
                ("name", "in/"),
            ] {
                request[name] = value.into();
            }
            let draft = Draft::of_request(&request.to_string()).unwrap().draft;
            let round_tripped = draft.over_items("cd", "in/").unwrap();
            assert_eq!(
                serde_json::from_str::<Value>(&round_tripped).unwrap(),
                request
            );
        }
        for (field, typed) in [(Field::Argv, "'a"), (Field::Env, "A"), (Field::OkExit, "x")] {
            let mut draft = Draft::default();
            draft[field] = typed.into();
            assert_eq!(draft.command().unwrap_err().field, field);
        }
    }

    #[test]
    fn items_example_loads_without_a_dataset() {
        let parsed = Draft::of_request(r#"{"code": "return item", "items": null}"#).unwrap();
        assert_eq!(parsed.source.unwrap().dataset, "");
        assert_eq!(parsed.draft[Field::ItemCode], "return item");
    }
}
