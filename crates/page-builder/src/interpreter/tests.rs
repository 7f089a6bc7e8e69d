//! Random programs on Pyodide with and without the changes. They are in `dev/e2e/python/interpreter/`.

use std::collections::BTreeSet;

use devenv::artifacts::{root, target_dir};

use super::*;
use crate::tools::files_in;

mod compiler;

const REACHED: &str = "reached ";

/// `PYTHON_SEEDS` asks for more programs.
fn seeds(default: &str) -> String {
    std::env::var("PYTHON_SEEDS").unwrap_or_else(|_| default.into())
}

/// The directory in which the pages' build has made the runtime.
fn built() -> PathBuf {
    target_dir()
        .unwrap()
        .join(build_pages::TARGET)
        .join("python")
}

fn crate_root() -> PathBuf {
    root().join("worker-wasm/languages/python/fast-loop")
}

/// Returns the lines that a script prints on `module`, or the error with which Node has ended.
fn output_of(script: &str, module: &Path, arguments: &[&str]) -> Result<Vec<String>> {
    let script = root().join("dev/e2e/python/interpreter").join(script);
    let mut node = Command::new("node");
    let output = node
        .arg(script)
        .arg(built())
        .arg(module)
        .args(arguments)
        .output()?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?
        .lines()
        .map(String::from)
        .collect())
}

fn transcript(module: &Path) -> Result<Vec<String>> {
    let suites = format!("programs={}", seeds("240"));
    output_of("transcript.mjs", module, &[&suites])
}

fn unchanged_transcript() -> Vec<String> {
    transcript(&built().join("guarded.wasm")).unwrap()
}

/// Fails with the first line that differs, and with its program's seed.
fn compare(expected: &[String], actual: &[String]) -> Result<()> {
    let mut seed = "";
    for (expected, actual) in expected.iter().zip(actual) {
        seed = expected.strip_prefix("seed ").unwrap_or(seed);
        ensure!(
            expected == actual,
            "seed {seed}:\n{expected}\nbecame\n{actual}"
        );
    }
    ensure!(
        expected.len() == actual.len(),
        "the transcripts differ in length"
    );
    Ok(())
}

/// Calls `run` with a module of Pyodide that has the crate at `source`, but not the profile's changes.
fn with_variant<T>(source: &Path, flags: &[&str], run: impl FnOnce(&Path) -> T) -> T {
    let directory = tempfile::tempdir().unwrap();
    let guarded = read(&built().join("guarded.wasm")).unwrap();
    let mut module = Module::parse(&guarded).unwrap();
    let memory = counters::SPARE_MEMORY..counters::SPARE_MEMORY + (1 << 20);
    counters::extend_memory(&mut module, memory.end);
    let library = compile(source, &module, memory.start, flags, directory.path()).unwrap();
    let linked = linker::link(&mut module, &library, memory).unwrap();
    if let Ok(index) = linked.function("fast_loop_cases") {
        module.export("fast_loop_cases", index);
    }
    let path = directory.path().join("variant.wasm");
    fs::write(&path, module.encode().unwrap()).unwrap();
    run(&path)
}

/// Returns `FILE:LINE` for each line of a crate that has `text`.
fn places_of(text: &str, crate_root: &Path) -> BTreeSet<String> {
    let mut places = BTreeSet::new();
    for path in files_in(&crate_root.join("src")).unwrap() {
        let name = path.file_name().unwrap().display();
        for (number, line) in (1..).zip(fs::read_to_string(&path).unwrap().lines()) {
            if line.contains(text) {
                places.insert(format!("{name}:{number}"));
            }
        }
    }
    places
}

/// Returns the lines with which a transcript reports the cases of the fast loop, or those of the compiler's runtime.
fn cases(of_compiler: bool) -> BTreeSet<String> {
    let mut places = places_of("case(", &crate_root());
    let files = [
        "call_outs.rs:",
        "calls.rs:",
        "direct_calls.rs:",
        "operations.rs:",
        "records.rs:",
        "runtime.rs:",
        "tiers.rs:",
    ];
    places.retain(|place| files.iter().any(|it| place.starts_with(it)) == of_compiler);
    (places.iter().map(|it| format!("{REACHED}src/{it}"))).collect()
}

/// With `WRITE_OPCODES` set, the file is written instead.
#[test]
fn opcodes_are_those_of_pyodide() -> Result<()> {
    let lines = output_of("opcodes.mjs", &built().join("guarded.wasm"), &[])?;
    let (path, generated) = (crate_root().join("src/opcodes.rs"), lines.join("\n") + "\n");
    if std::env::var_os("WRITE_OPCODES").is_some() {
        fs::write(&path, &generated)?;
    }
    assert_eq!(fs::read_to_string(path)?, generated);
    Ok(())
}

#[test]
fn programs_observe_no_difference_and_reach_every_case() -> Result<()> {
    let expected = unchanged_transcript();
    for event in [
        "freed ",
        "collected",
        "line ",
        "call ",
        "monitored ",
        "ZeroDivisionError",
        "RecursionError",
    ] {
        assert!(expected.iter().any(|it| it.starts_with(event)), "{event}");
    }
    compare(&expected, &transcript(&built().join("interpreter.wasm"))?)?;

    let covered = with_variant(&crate_root(), &["--cfg=coverage"], transcript)?;
    let (reached, observed): (Vec<_>, _) =
        covered.into_iter().partition(|it| it.starts_with(REACHED));
    compare(&expected, &observed)?;
    let mut missed = cases(false);
    assert!(missed.len() > 100, "{missed:?}");
    missed.retain(|it| !reached.contains(it));
    assert_eq!(missed, BTreeSet::new());
    Ok(())
}

/// A file of the crate, a text in it, and a faulty replacement.
const FAULTS: [(&str, &str, &str); 17] = [
    ("arithmetic.rs", "left.div_euclid(right)", "left / right"),
    ("arithmetic.rs", " && (left < 0 || left >= right)", ""),
    ("attributes.rs", "self.release_last(owner);", ""),
    ("builtins.rs", "value > best_value", "value >= best_value"),
    ("c_strings.rs", "bytes - length", "0"),
    ("collector.rs", "young_count + count <=", "young_count <="),
    ("containers.rs", " && inherits(class)", ""),
    ("deallocation.rs", "(0..length).rev()", "0..length"),
    (
        "deallocation.rs",
        "(*prefix).weak_references.is_null()",
        "true",
    ),
    ("deallocation.rs", " && it.weak_references.is_null()", ""),
    ("entry.rs", "(*thread).recursion_remaining -= 1;", ""),
    ("hash_tables.rs", " && (*entry).hash != NO_HASH", ""),
    (
        "generators.rs",
        "(*thread).handled = &raw mut (*generator).handled;",
        "",
    ),
    (
        "frames.rs",
        "(*thread).recursion_remaining > N as i32",
        "true",
    ),
    ("machine.rs", "(*self.frame).instruction = self.next;", ""),
    ("powers.rs", "= 0.44", "= 0.5"),
    ("sequences.rs", "Type::HAS_GC != 0", "0 != 0"),
];

#[test]
fn planted_faults_are_noticed() -> Result<()> {
    let expected = unchanged_transcript();
    let mut unnoticed = Vec::new();
    for (name, right, faulty) in FAULTS {
        let copy = tempfile::tempdir()?;
        fs::create_dir(copy.path().join("src"))?;
        for path in files_in(&crate_root().join("src"))? {
            fs::copy(
                &path,
                copy.path().join("src").join(path.file_name().unwrap()),
            )?;
        }
        let path = copy.path().join("src").join(name);
        let source = fs::read_to_string(&path)?;
        assert!(source.contains(right), "{name} lacks {right}");
        fs::write(&path, source.replacen(right, faulty, 1))?;
        let outcome = with_variant(copy.path(), &["--cap-lints=allow"], transcript);
        let outcome = outcome.and_then(|actual| compare(&expected, &actual));
        if outcome.is_ok() {
            unnoticed.push((name, right));
        }
    }
    assert_eq!(unnoticed, []);
    Ok(())
}

#[test]
fn cpythons_own_tests_have_the_same_outcomes() -> Result<()> {
    let tests = devenv::cpython_tests().context("CPython's tests are missing")?;
    let tests = tests.to_string_lossy();
    let outcomes = |module, mode| output_of("cpython.mjs", &built().join(module), &[&tests, mode]);
    let expected = outcomes("guarded.wasm", "")?;
    let passed = expected.iter().filter(|it| it.starts_with("passed "));
    assert!(passed.count() > expected.len() / 2);
    // These need the collector of `generations.rs`, and fail with that of Pyodide's CPython.
    let needs_generations = [
        "test_collect_generations",
        "test_bug1055820c",
        "test_bug1055820d",
    ];
    let expected = Vec::from_iter(expected.into_iter().map(|line| {
        match needs_generations.iter().any(|it| line.ends_with(it)) {
            true => line.replacen("failed", "passed", 1),
            false => line,
        }
    }));
    assert_eq!(expected, outcomes("interpreter.wasm", "")?);
    // Compiled code does not advance the counters with which CPython specialises its instructions.
    let comparable = |mut lines: Vec<String>| {
        lines.retain(|it| !it.contains("test_opcache.TestSpecializer."));
        lines
    };
    let compiled = outcomes("interpreter.wasm", "compiled")?;
    assert_eq!(comparable(expected), comparable(compiled));
    Ok(())
}
