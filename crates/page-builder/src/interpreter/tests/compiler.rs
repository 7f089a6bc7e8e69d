//! The same comparison for code that is compiled after a few runs. `docs/dev/COMPILER.md` describes the suites.

use super::*;

/// `PARTS` in `edges.py`.
const EDGES: &str = "edges=20";

fn translator_root() -> PathBuf {
    crate_root().with_file_name("compiler")
}

/// Returns what `suites` observe, and the lines that name the reached cases.
fn observe(module: &Path, suites: &str, mode: &str) -> Result<(Vec<String>, Vec<String>)> {
    let lines = output_of("transcript.mjs", module, &[suites, mode])?;
    Ok(lines.into_iter().partition(|it| !it.starts_with(REACHED)))
}

fn interpreted(suites: &str) -> Result<Vec<String>> {
    Ok(observe(&built().join("guarded.wasm"), suites, "")?.0)
}

#[test]
fn compiled_programs_observe_no_difference_and_reach_every_form() -> Result<()> {
    let suites = format!("programs=8,kernels=30,{EDGES}");
    let expected = interpreted(&suites)?;
    let mut missed = places_of(".case()", &translator_root());
    assert!(missed.len() > 40, "{missed:?}");
    for mode in ["compiled", "failing"] {
        let (observed, reached) = observe(&built().join("interpreter.wasm"), &suites, mode)?;
        compare(&expected, &observed).context(mode)?;
        missed.retain(|it| !reached.contains(&format!("{REACHED}compiler/src/{it}")));
    }
    assert_eq!(missed, BTreeSet::new());
    Ok(())
}

#[test]
fn many_compiled_programs_observe_no_difference_and_reach_all_of_the_runtime() -> Result<()> {
    let seeds = seeds("400");
    let suites = format!("programs={seeds},kernels={seeds},{EDGES}");
    let (expected, mut missed) = (interpreted(&suites)?, cases(true));
    let (observed, _) = observe(&built().join("interpreter.wasm"), &suites, "compiled")?;
    compare(&expected, &observed)?;
    let run = |module: &Path| observe(module, &suites, "failing");
    let (observed, reached) = with_variant(&crate_root(), &["--cfg=coverage"], run)?;
    compare(&expected, &observed)?;
    missed.retain(|it| !reached.contains(it));
    assert_eq!(missed, BTreeSet::new());
    Ok(())
}

#[test]
fn each_omitted_guard_is_noticed() -> Result<()> {
    let expected = interpreted(EDGES)?;
    let mut unnoticed = places_of(".fail_if()", &translator_root());
    assert!(unnoticed.len() > 30, "{unnoticed:?}");
    unnoticed.retain(|guard| {
        let mode = format!("omit:{guard}");
        let outcome = observe(&built().join("interpreter.wasm"), EDGES, &mode);
        outcome.is_ok_and(|(observed, _)| observed == expected)
    });
    assert_eq!(unnoticed, BTreeSet::new());
    Ok(())
}
