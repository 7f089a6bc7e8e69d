//! Kept inputs, changed ones, and hard ones ten times as large, for every target.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use fuzz::effort::Effort;
use fuzz::mutation::Mutator;
use fuzz::{TARGETS, Target, corpus, effort};

/// What changed inputs take of a test run, for each target.
const TIME: Duration = Duration::from_secs(3);
/// A hard input, and one ten times as large.
const BYTES: usize = 20_000;

/// What is measured is that of the process.
static ALONE: Mutex<()> = Mutex::new(());

#[test]
fn no_kept_or_changed_input_breaks_a_parser() {
    let _alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
    for target in &TARGETS {
        let known = corpus::of(target);
        for input in &known {
            target.check(input);
        }
        let mut mutator = Mutator::new(1, target.max_bytes);
        let until = Instant::now() + TIME;
        let mut inputs = 0;
        while Instant::now() < until {
            let input = mutator.next(&known);
            let result = catch_unwind(|| target.check(&input));
            let keep = || format!("{}: keep {}", target.name, corpus::line(&input));
            assert!(result.is_ok(), "{}", keep());
            inputs += 1;
        }
        println!("{}: {} kept, {inputs} changed", target.name, known.len());
    }
}

#[test]
fn ten_times_the_input_takes_ten_times_the_effort() {
    let _alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
    let mut faults = Vec::new();
    for target in &TARGETS {
        let (small, large) = ((target.hard)(BYTES), (target.hard)(10 * BYTES));
        for (place, (small, large)) in small.iter().zip(&large).enumerate() {
            let (one, ten) = (least(target, small), least(target, large));
            println!("{} {place}: {one:?}, {ten:?}", target.name);
            // Twice the proportion, beyond what is over in no time.
            let is_too_much =
                ten.micros > 20 * one.micros + 2_000 || ten.bytes > 30 * one.bytes + (1 << 20);
            let fault = ten.fault(large.len());
            if is_too_much || fault.is_some() {
                faults.push(format!("{} {place}: {one:?}, then {ten:?}", target.name));
            }
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
}

/// Of several measurements the least: others use the processor, too.
fn least(target: &Target, input: &[u8]) -> Effort {
    let measure = || {
        let effort = catch_unwind(AssertUnwindSafe(|| effort::of(|| (target.run)(input))));
        effort.unwrap_or_else(|_| panic!("{} on a hard input", target.name))
    };
    let efforts = [measure(), measure(), measure()];
    efforts
        .into_iter()
        .min_by_key(|effort| effort.micros)
        .expect("three")
}
