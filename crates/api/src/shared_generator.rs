//! The search for a seeded random generator at the top of a JavaScript module, whose numbers each slot would repeat.
//!
//! A running closure cannot be inspected, so this reads the program's own file, and goes by names. It takes each line
//! that is not indented for the start of a top-level statement.

use std::collections::{BTreeMap, BTreeSet};

/// Parts of the names of functions and classes that make a generator from a seed, in lower case.
const MAKERS: &str =
    "seed rng lcg pcg mulberry splitmix xoshiro xoroshiro xorshift mersenne mt19937 sfc32 alea";
/// The beginnings of the names of their methods that draw.
const DRAWS: &str = "rand next int uint float double real quick uniform normal";
/// The text that is examined after each use of a variable, which keeps the time linear for a hostile program.
const MAX_USE_BYTES: usize = 200;

/// A top-level statement.
struct Statement<'c> {
    text: &'c str,
    /// The name that it declares, and the text after that name.
    name: &'c str,
    rest: &'c str,
}

/// The ways in which the code of shards uses a variable.
#[derive(Default)]
struct Uses {
    draws: bool,
    advances: bool,
    seeds: bool,
}

/// Returns the reason to refuse a module that runs in several shards, with the remedy.
pub fn refusal(code: &str) -> Option<String> {
    let name = in_module(code)?;
    Some(format!(
        "The program draws from the random generator in `{name:.100}`, of which each slot has a copy, so the numbers \
         would repeat; use Math.random, or seed it inside the function from job.seed and job.index"
    ))
}

/// Returns the variable of a seeded generator that the default export draws from without seeding it again.
fn in_module(code: &str) -> Option<String> {
    let lines = code.lines().filter(|it| !is_comment(it.trim_start()));
    let code = Vec::from_iter(lines).join("\n");
    let statements = statements(&code);
    let candidates = Vec::from_iter(statements.iter().filter(|it| it.may_be_generator()));
    let mut uses = BTreeMap::from_iter(candidates.iter().map(|it| (it.name, Uses::default())));
    for (name, after) in code_of_shards(&statements).into_iter().flat_map(uses_in) {
        if let Some(found) = uses.get_mut(name) {
            let after = &after[..after.floor_char_boundary(MAX_USE_BYTES)];
            let rest = after.split([';', '\n']).next()?.trim_start();
            found.draws |= draws(name, rest) && !rest.starts_with(':');
            found.advances |= advances(name, rest);
            found.seeds |= seeds(name, rest);
        }
    }
    let found = candidates.into_iter().find(|it| {
        let uses = &uses[it.name];
        let is_drawn = match it.value().is_some_and(is_literal) {
            true => uses.advances,
            false => uses.draws,
        };
        is_drawn && !uses.seeds
    });
    found.map(|it| it.name.to_owned())
}

fn is_comment(line: &str) -> bool {
    ["//", "/*", "* "].iter().any(|it| line.starts_with(it))
}

fn statements(code: &str) -> Vec<Statement<'_>> {
    let lines = code.match_indices('\n').map(|(at, _)| at + 1);
    let starts = lines.filter(|at| code[*at..].starts_with(is_in_name));
    let bounds = Vec::from_iter([0].into_iter().chain(starts).chain([code.len()]));
    let texts = bounds.array_windows().map(|&[from, to]| &code[from..to]);
    Vec::from_iter(texts.map(Statement::of))
}

impl<'c> Statement<'c> {
    fn of(text: &'c str) -> Self {
        let declaration = text.trim_prefix("export ").trim_prefix("async ");
        let keywords = [
            "const ",
            "let ",
            "var ",
            "function ",
            "function* ",
            "class ",
        ];
        let named = keywords.iter().find_map(|it| declaration.strip_prefix(it));
        let (name, rest) = split_name(named.unwrap_or_default());
        Self { text, name, rest }
    }

    /// The first line of a variable's initial value.
    fn value(&self) -> Option<&'c str> {
        let value = self.rest.lines().next()?.split_once('=')?.1;
        Some(value.split([';', '/']).next()?.trim())
    }

    fn may_be_generator(&self) -> bool {
        let value = self.value().unwrap_or_default();
        let is_seeded = match is_literal(value) {
            true => is_state(self.name),
            false => makes_generator(value),
        };
        is_seeded && !self.is_function()
    }

    fn is_function(&self) -> bool {
        let is_variable = self.rest.trim_start().starts_with(['=', ':']);
        let value = self.value().unwrap_or_default().trim_prefix("async ");
        let after_name = value.trim_start_matches(is_in_name).trim_start();
        let is_arrow =
            value.starts_with('(') && value.contains("=>") || after_name.starts_with("=>");
        !is_variable || is_arrow || value.starts_with("function") || value.starts_with("class")
    }
}

/// Returns the default export, and the top-level functions and classes that it names, directly or not.
fn code_of_shards<'c>(statements: &[Statement<'c>]) -> Vec<&'c str> {
    let mut found = Vec::new();
    let functions = statements.iter().filter(|it| it.is_function());
    let mut unseen = BTreeMap::from_iter(functions.map(|it| (it.name, it.text)));
    unseen.remove("");
    let exports = statements.iter().map(|it| it.text);
    let mut pending = Vec::from_iter(exports.filter(|it| it.starts_with("export default")));
    while let Some(text) = pending.pop() {
        found.push(text);
        let words = text.split(|it| !is_in_name(it));
        pending.extend(words.filter_map(|it| unseen.remove(it)));
    }
    found
}

/// Yields each name that is neither a property nor a parameter of the code, with all text after it.
fn uses_in(code: &str) -> impl Iterator<Item = (&str, &str)> {
    let first = code.split("=>").next().unwrap_or_default();
    let parameters = first.split(')').next().unwrap_or_default();
    let parameters = BTreeSet::from_iter(parameters.split(|it| !is_in_name(it)));
    let starts = code.match_indices(is_in_name).map(|(at, _)| at);
    starts
        .filter(|at| !code[..*at].ends_with(|it| it == '.' || is_in_name(it)))
        .map(|at| split_name(&code[at..]))
        .filter(move |(name, _)| !parameters.contains(name))
}

/// Splits text after the name with which it begins.
fn split_name(text: &str) -> (&str, &str) {
    text.split_at(text.find(|it| !is_in_name(it)).unwrap_or(text.len()))
}

/// Whether a value is a call such as `mulberry32(42)` or `new MersenneTwister(SEED)`, with a seed that is no call.
fn makes_generator(value: &str) -> bool {
    let Some((callee, arguments)) = value.split_once('(') else {
        return false;
    };
    let callee = callee.to_lowercase();
    let seed = arguments.strip_suffix(')').unwrap_or_default();
    !seed.is_empty()
        && !seed.contains(['(', '{'])
        && MAKERS.split(' ').any(|it| callee.contains(it))
}

fn is_literal(value: &str) -> bool {
    value.starts_with(|it: char| it.is_ascii_digit())
}

/// Whether a number's variable is named like the state of a generator that the program implements itself.
fn is_state(name: &str) -> bool {
    let name = name.to_lowercase();
    ["seed", "rng", "rand"].iter().any(|it| name.contains(it))
}

/// Whether a use shows that a variable holds a generator, and not data that was made from a seed.
fn draws(name: &str, after: &str) -> bool {
    let method = after.strip_prefix('.').and_then(|it| it.split_once('('));
    let is_draw = |method: &str| DRAWS.split(' ').any(|it| method.starts_with(it));
    after.starts_with("()")
        || ["rng", "prng", "rand", "random"].contains(&name)
        || method.is_some_and(|it| is_draw(it.0))
}

/// Whether a use assigns the variable a value that depends on its earlier one.
fn advances(name: &str, after: &str) -> bool {
    let is_compound = ["+=", "^=", "*="].iter().any(|it| after.starts_with(it));
    is_compound
        || (is_assignment(after)
            && after
                .split(|it| !is_in_name(it) && it != '.')
                .any(|it| it == name))
}

/// Whether a use replaces the generator or its state, or calls a method such as `seed` or `init_seed`.
fn seeds(name: &str, after: &str) -> bool {
    let method = after.strip_prefix('.').and_then(|it| it.split('(').next());
    (is_assignment(after) && !advances(name, after))
        || method.is_some_and(|it| it.to_lowercase().contains("seed"))
}

fn is_assignment(after: &str) -> bool {
    after
        .strip_prefix('=')
        .is_some_and(|it| !it.starts_with(['=', '>']))
}

fn is_in_name(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '_' | '$')
}

#[cfg(test)]
mod tests {
    use super::in_module;

    const LCG: &str = "let seed = 42;\nfunction next() {\n  seed = (seed * 48271) % 2147483647;\n  return seed;\n}";

    fn found(top: &str, body: &str) -> Option<String> {
        in_module(&format!(
            "{top}\n\nexport default (item, job) => {{\n  {body}\n}};\n"
        ))
    }

    #[test]
    fn generator_that_shards_share_is_found() {
        for (top, body, variable) in [
            ("const rng = mulberry32(42);", "return rng();", "rng"),
            (
                "const r = seedrandom('a'); // Seeded.\nconst twice = () => r() + r();",
                "return twice();",
                "r",
            ),
            (
                "const SEED = 1;\nconst mt: Twister = new MersenneTwister(SEED)",
                "return mt.random();",
                "mt",
            ),
            (LCG, "return next();", "seed"),
            (
                "let rngState = 1;",
                "rngState ^= rngState << 13;",
                "rngState",
            ),
        ] {
            assert_eq!(found(top, body).as_deref(), Some(variable), "{top}");
        }
    }

    #[test]
    fn generator_is_found_after_any_number_of_others() {
        let top = String::from_iter((0..5000).map(|n| format!("const r{n} = mulberry32({n});\n")));
        assert_eq!(found(&top, "return r4999();").as_deref(), Some("r4999"));
    }

    #[test]
    fn generator_that_repeats_nothing_is_accepted() {
        for (top, body) in [
            ("const rng = seedrandom();", "return rng();"),
            ("const rng = mulberry32(Date.now());", "return rng();"),
            (
                "const rng = mulberry32(1);\nconst table = Array.from({ length: 9 }, () => rng());",
                "return table[1];",
            ),
            (
                "const rng = mulberry32(1);",
                "// Not rng.\n  return job.rng;",
            ),
            (
                "const rng = mulberry32(1);\nconst draw = (rng) => rng();",
                "return draw(Math.random);",
            ),
            (
                "let rng = mulberry32(1);",
                "rng = mulberry32(job.index); return rng();",
            ),
            (
                "const mt = new MersenneTwister(1);",
                "mt.init_seed(job.index); return mt.random();",
            ),
            (LCG, "seed = job.seed + job.index; return next();"),
            ("const seed = 42;", "return mulberry32(seed + job.index)();"),
            (
                "const points = seededPoints(42);",
                "return points.map(Math.abs);",
            ),
            ("let calls = 0;", "calls += 1;"),
        ] {
            assert_eq!(found(top, body), None, "{top}");
        }
        assert_eq!(
            in_module("const rng = mulberry32(index);\nreturn rng();"),
            None
        );
    }
}
