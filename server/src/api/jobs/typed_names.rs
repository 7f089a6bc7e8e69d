//! Refuses a program that would use another value than the one that its grid or its arguments give.
//!
//! A name that the program does not take may only repeat the runs, as `trial=1..10` does. It is a mistake if the program
//! has that name from another source, or takes a name that has no source.

use http_api::program_reads::{Use, arguments_use, is_in_word, item_use};
use http_api::{DataFormat, DatasetView, ProblemKind};
use serde_json::Value;
use shared::language::Language;

use crate::http::problem::ApiError;

const SHARD_PROPERTIES: [&str; 5] = ["index", "offset", "seed", "shard", "units"];
const OTHER_PARAMETERS: [&str; 3] = ["args", "item", "job"];

/// `body` is the submission, and `code` the source of a program that is not compiled. Python's runtime checks the
/// arguments itself, against the function's signature.
pub(super) fn check_arguments(
    body: &Value,
    language: Language,
    code: &str,
) -> Result<(), ApiError> {
    let mistake = match language {
        Language::Javascript => find_misspelt_argument(&body["args"], code),
        Language::Python | Language::Wasm => None,
    };
    mistake.map_or(Ok(()), |message| Err(ApiError::BadRequest(message)))
}

fn find_misspelt_argument(args: &Value, code: &str) -> Option<String> {
    let given = args.as_object().filter(|it| !it.is_empty())?;
    let (Use::Fields, read) = arguments_use(code, Language::Javascript) else {
        return None;
    };
    let name = given.keys().find(|it| !read.contains(*it))?;
    let missing = read.iter().find(|it| !given.contains_key(*it))?;
    Some(format!(
        "The program does not read the argument '{name}', and reads '{missing}', which the job does not have. \
         Correct the name, remove '{name}', or add '{missing}'."
    ))
}

/// The same for the names of a grid.
pub(super) fn check_grid(
    dataset: &DatasetView,
    body: &Value,
    language: Language,
    code: &str,
) -> Result<(), ApiError> {
    if dataset.format != DataFormat::Grid || language == Language::Wasm {
        return Ok(());
    }
    let names = Vec::from_iter(dataset.columns.iter().map(|it| it.name.clone()));
    let mistake = find_mistake(&names, &body["args"], language, code);
    mistake.map_or(Ok(()), |message| {
        Err(ApiError::Refused(ProblemKind::GridMismatch, message))
    })
}

fn find_mistake(names: &[String], args: &Value, language: Language, code: &str) -> Option<String> {
    let (kind, taken) = item_use(code, language, names);
    if kind == Use::Unknown {
        return None;
    }
    let is_of_job = |name: &str| SHARD_PROPERTIES.contains(&name) || args.get(name).is_some();
    let is_in_code = |name: &str| code.split(|it| !is_in_word(it)).any(|word| word == name);
    let ignored = Vec::from_iter(names.iter().filter(|it| !taken.contains(*it)));
    if let Some(name) = ignored.iter().find(|it| is_of_job(it) && is_in_code(it)) {
        return Some(format!(
            "'{name}' is both a name of the grid and a value of the job, and the program does not take the grid's. \
             Read it as item[\"{name}\"], or give it another name in the grid."
        ));
    }
    if let Some(name) = (ignored.iter()).find(|it| is_in_code("args") && is_in_code(it)) {
        return Some(format!(
            "The program names '{name}', but does not take it from its item, where the grid puts it. A grid's values are \
             not in args. Read it as item[\"{name}\"], or give it another name in the grid."
        ));
    }
    // Only Python gives the job's values to the same parameters as the fields.
    let is_given = |name: &str| {
        let keeps_default = args.get(name).is_none() && has_default(code, name);
        language == Language::Python
            && (is_of_job(name) && !keeps_default || OTHER_PARAMETERS.contains(&name))
    };
    let name = *ignored.first()?;
    let lacking = || taken.iter().filter(|it| !names.contains(it));
    // A close spelling also counts against a parameter that the shard would fill.
    let misspelt = ignored.iter().find_map(|name| {
        let is_open = |it: &&String| !is_given(it) || SHARD_PROPERTIES.contains(&it.as_str());
        Some((
            *name,
            lacking().filter(is_open).find(|it| is_typo(name, it))?,
        ))
    });
    if let Some((name, missing)) =
        misspelt.or_else(|| Some((name, lacking().find(|it| !is_given(it))?)))
    {
        return Some(format!(
            "The program does not take the grid's '{name}', and takes '{missing}', which the grid does not have. \
             Correct the name. If '{name}' only repeats the runs, let the program take it too, or add '{missing}' to the grid."
        ));
    }
    let (_, read) = arguments_use(code, language);
    let missing = read.iter().find(|it| args.get(it).is_none())?;
    Some(format!(
        "The program does not take the grid's '{name}', and reads the argument '{missing}', which the job does not have. \
         To vary '{missing}', give the grid that name and read it as item[\"{missing}\"]. If '{name}' only repeats the runs, \
         let the program take it too, or pass the argument '{missing}'."
    ))
}

/// Whether two names differ by one keystroke. Very short names do so by chance, and very long ones are slow to compare.
fn is_typo(name: &str, meant: &str) -> bool {
    [name, meant].iter().all(|it| (3..=64).contains(&it.len()))
        && strsim::damerau_levenshtein(&name.to_lowercase(), &meant.to_lowercase()) <= 1
}

/// Whether the Python functions that have the parameter `name` all give it a default, which the shard's value never replaces.
fn has_default(code: &str, name: &str) -> bool {
    let signatures = code.split("def ").skip(1);
    let signatures = signatures.filter_map(|it| it.split("):").next()?.split("->").next());
    let parameters = signatures.flat_map(|it| it.split(['(', ',']).skip(1));
    let mut named = parameters
        .filter(|it| it.trim_start().split(|it| !is_in_word(it)).next() == Some(name))
        .peekable();
    named.peek().is_some() && named.all(|it| it.contains('='))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn mistake(names: &str, code: &str) -> Option<String> {
        let names = Vec::from_iter(names.split(' ').map(str::to_owned));
        let (language, code) = match code.strip_prefix("js: ") {
            Some(code) => (Language::Javascript, code),
            None => (Language::Python, code),
        };
        find_mistake(&names, &json!({"rate": 1}), language, code)
    }

    #[test]
    fn misspelt_name_is_refused() {
        for code in [
            "def run(spin, angle=5):\n    return spin * angle",
            "def f(item, box=(1, 2), *, angle: float = 5):\n    return item['spin'] * angle",
            "def run(row):\n    return row['spin'] * row.get('angle', 5)",
            "item['spin'] * item.get('angle', 5)",
            "js: export default ({ spin, angle = 5 }) => spin * angle",
            "js: export default (row) => ({ ...row, far: row.spin * (row.angle ?? 5) })",
            "js: const { 'spin': turns, angle = 0.5 } = item;\nreturn turns * angle",
        ] {
            assert_eq!(mistake("spin angle", code), None, "{code}");
            let message = mistake("spin angel", code).expect(code);
            assert!(message.contains("'angel', and takes 'angle'"), "{message}");
        }
    }

    #[test]
    fn misspelt_name_is_refused_beside_a_default_that_is_named_like_a_value_of_the_shard() {
        for code in [
            "def run(spin, seed=7):\n    return spin * seed",
            "def run(\n    spin,\n    seed: int = 7,\n) -> int:\n    return draw(spin, seed)",
        ] {
            let message = mistake("spin sed", code).expect(code);
            assert!(message.contains("'sed', and takes 'seed'"), "{message}");
        }
    }

    #[test]
    fn name_with_another_source_is_refused() {
        for (name, code) in [
            ("seed", "import random\nrandom.seed(seed)\nrandom.random()"),
            ("seed", "js: export default (item, { seed }) => seed"),
            ("rate", "js: return args.rate"),
        ] {
            assert!(mistake(name, code).expect(code).contains("is both"));
        }
        assert_eq!(mistake("seed", "def run(seed):\n    return seed"), None);
        assert_eq!(mistake("seed", "js: return item.seed"), None);
    }

    #[test]
    fn name_that_is_read_from_the_arguments_is_refused() {
        for code in [
            "js: export default ({ spin }, { args: { angle = 5 } }) => spin * angle",
            "js: export default (item, job) => item.spin * (job.args.angle ?? 5)",
            "def run(spin, args):\n    return spin * args.get('angle', 5)",
        ] {
            let message = mistake("spin angle", code).expect(code);
            assert!(message.contains("not in args"), "{message}");
        }
    }

    #[test]
    fn misspelt_name_of_an_argument_is_refused() {
        for code in [
            "js: return 10 * (args.angle ?? 5)",
            "js: export default (item, { args: { angle = 5 } }) => angle",
            "def run(item, args):\n    return args.get('angle', 5)",
        ] {
            let message = mistake("angel", code).expect(code);
            assert!(message.contains("the argument 'angle'"), "{message}");
        }
    }

    #[test]
    fn spare_argument_is_refused_only_beside_a_missing_one() {
        let code = "const { rate = 0.25, price } = args;\nreturn price * rate";
        let message = find_misspelt_argument(&json!({"price": 1, "rat": 2}), code).unwrap();
        assert!(message.contains("'rat', and reads 'rate'"), "{message}");
        for args in [
            json!({"price": 1}),
            json!({"price": 1, "rate": 2, "title": "spare"}),
            json!([1, 2]),
        ] {
            assert_eq!(find_misspelt_argument(&args, code), None, "{args}");
        }
        let passed_on = "return model(args) * args.rate";
        assert_eq!(find_misspelt_argument(&json!({"size": 2}), passed_on), None);
    }

    #[test]
    fn name_may_only_repeat_the_runs() {
        for code in [
            "def run(spin, seed, job, rate=2):\n    return spin * seed * rate",
            "def _draw(seed=0): pass\ndef run(spin, seed):\n    return _draw(seed=seed)",
            "def run(_):\n    return 1",
            "def run(spin, trial, angle=5):\n    return spin * angle",
            "def run(spin, angle=5, **others):\n    return spin * angle",
            "def f(a, b=1): pass\ndef g(): pass\nf(item['spin'])",
            "js: export default ({ spin }, { args }) => spin * args.rate * Math.random()",
            "js: export default (item) => simulate(item) * (item.angle ?? 5)",
            "js: return 1",
        ] {
            assert_eq!(mistake("spin trial", code), None, "{code}");
        }
    }
}
