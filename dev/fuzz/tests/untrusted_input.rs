//! Corpus inputs, mutations of them, and worst-case inputs of two sizes, for every fuzz target.
//!
//! Work is counted in instructions, by running this binary under Valgrind, so no result depends on the machine's speed.

#![allow(clippy::unwrap_used, reason = "test helpers")]

use std::panic::catch_unwind;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use fuzz::mutation::Mutator;
use fuzz::{TARGETS, Target, corpus};

/// Mutated inputs per target.
const MUTATIONS: usize = 1_000;
/// Size of the smaller worst-case input.
const BYTES: usize = 20_000;
/// The instruction limit, as a constant and a per-byte part. Test builds are barely optimised.
const MAX_INSTRUCTIONS: (u64, u64) = (200_000_000, 80_000);
/// The noise allowance when instruction counts are compared.
const NEGLIGIBLE_INSTRUCTIONS: u64 = 8_000_000;
/// The environment variable that marks the process running under Valgrind.
const COUNTING: &str = "COUNTING_INSTRUCTIONS";

/// A lock that serialises the tests, because memory is measured for the whole process.
static SERIAL: Mutex<()> = Mutex::new(());

#[test]
fn parsers_survive_corpus_and_mutated_inputs() {
    let _serial = SERIAL.lock().unwrap_or_else(PoisonError::into_inner);
    for target in &TARGETS {
        let known = corpus::of(target);
        for input in &known {
            target.check(input);
        }
        let mut mutator = Mutator::new(1, target.max_bytes);
        for _ in 0..MUTATIONS {
            let input = mutator.next(&known);
            let result = catch_unwind(|| target.check(&input));
            assert!(
                result.is_ok(),
                "{}: keep {}",
                target.name,
                corpus::line(&input)
            );
        }
    }
}

#[test]
fn memory_grows_linearly_with_input() {
    let _serial = SERIAL.lock().unwrap_or_else(PoisonError::into_inner);
    for (target, index, [small, large]) in worst_cases() {
        let (one, ten) = (target.check(&small), target.check(&large));
        assert!(
            ten <= 30 * one + (1 << 20),
            "{} {index}: {one} bytes, then {ten}",
            target.name
        );
    }
}

/// Returns each target's worst-case inputs with their index, at [`BYTES`] and at ten times that.
fn worst_cases() -> impl Iterator<Item = (&'static Target, usize, [Vec<u8>; 2])> {
    TARGETS.iter().flat_map(|target| {
        let pairs = (target.worst_case)(BYTES)
            .into_iter()
            .zip((target.worst_case)(10 * BYTES));
        pairs
            .enumerate()
            .map(move |(index, pair)| (target, index, pair.into()))
    })
}

/// Valgrind finds this function by name, and writes one profile per call.
#[inline(never)]
fn counted(target: &Target, input: &[u8]) {
    (target.run)(input);
}

/// Runs a test of this binary under Valgrind, and returns the instructions of each call to [`counted`].
fn count_instructions(test: &str) -> Vec<u64> {
    let directory = tempfile::tempdir().unwrap();
    let function = concat!(module_path!(), "::counted");
    let output = Command::new("valgrind")
        .args(["--tool=callgrind", "--callgrind-out-file=profile"])
        .arg(format!("--toggle-collect={function}"))
        .arg(format!("--dump-after={function}"))
        .arg(std::env::current_exe().unwrap())
        .args(["--exact", test])
        .env(COUNTING, "1")
        .current_dir(&directory)
        .output()
        .expect("valgrind is installed");
    assert!(output.status.success(), "{output:?}");
    let read =
        |number| std::fs::read_to_string(directory.path().join(format!("profile.{number}"))).ok();
    let total = |profile: String| {
        let line = profile
            .lines()
            .find_map(|line| line.strip_prefix("totals: "));
        line.unwrap().parse().unwrap()
    };
    (1..).map_while(read).map(total).collect()
}

mod valgrind {
    use super::*;

    #[test]
    fn instructions_grow_linearly_with_input() {
        let _serial = SERIAL.lock().unwrap_or_else(PoisonError::into_inner);
        if std::env::var_os(COUNTING).is_some() {
            for (target, _, inputs) in worst_cases() {
                // Uncounted, so that lazy initialisation does not inflate the smaller count.
                (target.run)(&inputs[0]);
                inputs.iter().for_each(|input| counted(target, input));
            }
            return;
        }
        let mut counts =
            count_instructions("valgrind::instructions_grow_linearly_with_input").into_iter();
        for (target, index, [_, large]) in worst_cases() {
            let (one, ten) = (counts.next().unwrap(), counts.next().unwrap());
            let most = MAX_INSTRUCTIONS.0 + MAX_INSTRUCTIONS.1 * large.len() as u64;
            assert!(
                one > 0 && ten <= most.min(20 * one + NEGLIGIBLE_INSTRUCTIONS),
                "{} {index}: {one} instructions, then {ten}",
                target.name
            );
        }
    }
}
