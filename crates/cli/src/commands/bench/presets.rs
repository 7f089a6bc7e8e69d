//! Benchmark presets: the script and the job sizes.

use std::collections::BTreeMap;
use std::fs;

use serde::Deserialize;
use serde_json::{Map, Value};

use crate::terminal::failure::Failure;

const SCRIPT: &str = include_str!("../../../../../benchmarks/cluster_benchmark_suite.js");
const PRESETS: &str = include_str!("../../../../../benchmarks/presets.json");

/// The benchmark that combines all others in one job. Only `--benchmarks suite` selects it.
const ALL_IN_ONE: &str = "suite";

/// One benchmark of a preset file.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Preset {
    /// Passed to the script as `args.benchmark`.
    #[serde(skip)]
    pub(super) name: String,
    pub(super) total_units: u64,
    pub(super) units_per_shard: u64,
    /// Fields of the script's results that are added up; `*` for every number.
    pub(super) sum_fields: Vec<String>,
    /// Further `args` for the script.
    #[serde(default)]
    pub(super) args: Map<String, Value>,
    /// Whether the sums are random, and so cannot be compared between runs.
    #[serde(default)]
    pub(super) random: bool,
    /// Expected sums, keyed by the job's total units.
    #[serde(default)]
    pub(super) recorded: BTreeMap<u64, Map<String, Value>>,
}

/// Returns the `--script` file's text, or the built-in script.
pub(super) fn script(path: Option<&str>) -> Result<String, Failure> {
    let Some(path) = path else {
        return Ok(SCRIPT.to_owned());
    };
    fs::read_to_string(path)
        .map_err(|error| Failure::message(format!("Failed to read script file '{path}': {error}")))
}

/// Returns the benchmarks in `names`, by default all except `suite`, from the file `path` or the built-in presets.
pub(super) fn select(path: Option<&str>, names: Option<&str>) -> Result<Vec<Preset>, Failure> {
    let text = match path {
        None => PRESETS.to_owned(),
        Some(path) => fs::read_to_string(path).map_err(|error| unreadable(path, &error))?,
    };
    let all = parse(&text).map_err(|error| unreadable(path.unwrap_or_default(), &error))?;
    let Some(names) = names else {
        let mut each = all;
        if each.len() > 1 {
            each.retain(|preset| preset.name != ALL_IN_ONE);
        }
        return Ok(each);
    };
    // A flag without a value holds `true`.
    let names = if names == "true" { "" } else { names };
    let names = names.split(',').map(str::trim);
    let names = names.filter(|name| !name.is_empty());
    let chosen: Result<Vec<Preset>, Failure> = names.map(|name| named(&all, name)).collect();
    match chosen {
        Ok(chosen) if chosen.is_empty() => Err(Failure::message(
            "--benchmarks must contain at least one name",
        )),
        chosen => chosen,
    }
}

fn unreadable(path: &str, cause: &dyn std::fmt::Display) -> Failure {
    Failure::message(format!("Failed to read preset file '{path}': {cause}"))
}

fn named(all: &[Preset], name: &str) -> Result<Preset, Failure> {
    let found = all.iter().find(|preset| preset.name == name);
    found.cloned().ok_or_else(|| {
        let names: Vec<&str> = all.iter().map(|preset| preset.name.as_str()).collect();
        Failure::message(format!(
            "--benchmarks: there is no '{name}'; choose from {}",
            names.join(", ")
        ))
    })
}

fn parse(text: &str) -> Result<Vec<Preset>, String> {
    let presets: Map<String, Value> =
        serde_json::from_str(text).map_err(|error| error.to_string())?;
    if presets.is_empty() {
        return Err("it has no benchmark".to_owned());
    }
    presets
        .into_iter()
        .map(|(name, preset)| read(&name, preset).map_err(|why| format!("{name}: {why}")))
        .collect()
}

fn read(name: &str, preset: Value) -> Result<Preset, String> {
    let preset: Preset = serde_json::from_value(preset).map_err(|error| error.to_string())?;
    if preset.total_units == 0 || preset.units_per_shard == 0 {
        return Err("totalUnits and unitsPerShard must be positive".to_owned());
    }
    if preset.sum_fields.is_empty() {
        return Err("sumFields must name at least one field".to_owned());
    }
    Ok(Preset {
        name: name.to_owned(),
        ..preset
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(names: &str) -> String {
        match select(None, Some(names)) {
            Err(Failure::Message(text)) => text,
            other => panic!("{names}: {other:?}"),
        }
    }

    #[test]
    fn built_in_presets_have_the_documented_sizes() {
        let all = parse(PRESETS).unwrap();
        let rows: Vec<(&str, u64, u64, String)> = all
            .iter()
            .map(|it| {
                (
                    it.name.as_str(),
                    it.total_units,
                    it.units_per_shard,
                    it.sum_fields.join(" "),
                )
            })
            .collect();
        let expected = [
            ("pi", 40_000_000, 400_000, "hits samples ops"),
            (
                "mandelbrot",
                8_000_000,
                80_000,
                "sumIter escaped samples ops",
            ),
            ("sha256_pow", 500_000, 10_000, "hashes found samples ops"),
            ("mosaic", 6_000_000, 100_000, "score checksum samples ops"),
            (
                "primes",
                1_800_000,
                40_000,
                "primeCount checks checksum samples ops",
            ),
            ("matrix", 12_000, 300, "sum checksum samples ops"),
            ("nbody", 30_000, 600, "energy checksum samples ops"),
            ("sobel", 12_000_000, 200_000, "edgeSum checksum samples ops"),
            ("sort", 12_000, 250, "checksum samples ops"),
            (
                "levenshtein",
                180_000,
                4_000,
                "distanceSum checksum samples ops",
            ),
            ("suite", 90_000_000, 900_000, "*"),
        ];
        let expected =
            expected.map(|(name, total, each, fields)| (name, total, each, fields.to_owned()));
        assert_eq!(rows, expected);
    }

    #[test]
    fn the_script_fits_into_the_code_limit_of_every_server() {
        assert!(SCRIPT.len() < 17 * 1024, "{}", SCRIPT.len());
    }

    #[test]
    fn benchmarks_are_selected_by_name_or_default_to_all() {
        let names = |typed| -> Vec<String> {
            let chosen = select(None, typed).unwrap().into_iter();
            chosen.map(|preset| preset.name).collect()
        };
        assert_eq!(names(None).len(), 10);
        assert!(!names(None).contains(&ALL_IN_ONE.to_owned()));
        assert_eq!(names(Some("sort, pi,")), ["sort", "pi"]);
        assert_eq!(names(Some("suite")), ["suite"]);
        assert!(message("pi,pie").contains("there is no 'pie'; choose from pi, mandelbrot,"));
        assert!(message(",").contains("at least one name"));
        assert!(message("true").contains("at least one name"));
    }

    #[test]
    fn invalid_preset_error_names_the_problem() {
        for (preset, message) in [
            (
                r#"{"a": {"totalUnits": 1}}"#,
                "a: missing field `unitsPerShard`",
            ),
            (
                r#"{"a": {"totalUnits": 0, "unitsPerShard": 1, "sumFields": ["x"]}}"#,
                "a: totalUnits and unitsPerShard must be positive",
            ),
            (
                r#"{"a": {"totalUnits": 1, "unitsPerShard": 1, "sumFields": []}}"#,
                "a: sumFields must name",
            ),
            (r#"{"a": {"units": 1}}"#, "a: unknown field `units`"),
            ("[]", "invalid type: sequence"),
            ("{}", "it has no benchmark"),
        ] {
            let error = parse(preset).unwrap_err();
            assert!(error.starts_with(message), "{error}");
        }
    }
}
