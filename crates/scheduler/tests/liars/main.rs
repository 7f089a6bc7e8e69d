//! Effect of lying devices on a cross-checked job. `examples/liars.rs` measures more cases.

mod cluster;

use cluster::{Habit, Population, run, run_in};
use shared::job::{CheckRule, Redundancy};

fn checked(rule: CheckRule) -> Redundancy {
    Redundancy { rule, digits: 0 }
}

#[test]
fn ten_constant_liars_cause_few_wrong_results() {
    let trials = 1..=5;
    let (mut adaptive, mut work) = (0, 0.0);
    for seed in trials.clone() {
        let outcome = run(checked(CheckRule::Adaptive(100)), Habit::Always, seed);
        adaptive += outcome.wrong;
        work += outcome.work / 5.0;
    }
    assert!(adaptive <= 2 * 5, "{adaptive} in five jobs");
    assert!((100.0 * work).round() <= 115.0, "{work}");
    let quorum = trials.map(|seed| run(checked(CheckRule::Quorum(2)), Habit::Always, seed).wrong);
    let quorum: u64 = quorum.sum();
    assert!(quorum <= 3 * 5, "{quorum} in five jobs");
    assert!(run(checked(CheckRule::None), Habit::Always, 1).wrong > 500);
}

#[test]
fn wrong_result_bound_holds_in_most_jobs() {
    let rules = [
        CheckRule::USUAL,
        CheckRule::Adaptive(2_000),
        CheckRule::Quorum(2),
    ];
    let habits = [
        Habit::Always,
        Habit::OnceTrusted,
        Habit::Rarely,
        Habit::Together,
    ];
    let (mut jobs, mut held, mut framed) = (0, 0, 0);
    for (rule, habit) in rules
        .into_iter()
        .flat_map(|rule| habits.map(|habit| (rule, habit)))
    {
        for seed in 1..=5 {
            let outcome = run(checked(rule), habit, seed);
            let judged = outcome.judged.unwrap();
            jobs += 1;
            held += u64::from(outcome.wrong as f64 <= judged.at_most.0);
            framed += outcome.framed;
        }
    }
    assert!(held * 10 >= jobs * 9, "{held} of {jobs}");
    assert_eq!(framed, 0, "honest devices have nothing to fear");
}

#[test]
fn trusted_liar_loses_its_unchecked_results() {
    let unchecked = run(Redundancy::default(), Habit::OnceTrusted, 1);
    let adaptive = run(checked(CheckRule::Adaptive(100)), Habit::OnceTrusted, 1);
    assert!(adaptive.wrong * 20 < unchecked.wrong, "{adaptive:?}");
    assert!(adaptive.seconds < 1.3 * unchecked.seconds, "{adaptive:?}");
}

#[test]
fn colluding_liars_need_a_majority() {
    for habit in [Habit::Rarely, Habit::Together] {
        let two = run(checked(CheckRule::Quorum(2)), habit, 1);
        let three = run(checked(CheckRule::Quorum(3)), habit, 1);
        assert!(
            three.wrong <= two.wrong && two.wrong <= 10,
            "{two:?} {three:?}"
        );
    }
}

#[test]
fn liars_gain_nothing_by_claiming_another_engine() {
    for rule in [CheckRule::USUAL, CheckRule::Quorum(2)] {
        for habit in [Habit::Always, Habit::OnceTrusted, Habit::Together] {
            let [plain, disguised] = [Population::TenLiars, Population::TenLiarsInDisguise]
                .map(|population| run_in(population, checked(rule), habit, 1));
            assert!(
                disguised.wrong <= plain.wrong && disguised.framed == 0,
                "{rule:?} {habit:?}: {disguised:?}, but {plain:?}"
            );
        }
    }
}

#[test]
fn forged_checkpoints_reach_no_honest_device_of_a_checked_job() {
    assert!(run(Redundancy::default(), Habit::ForgesCheckpoints, 1).wrong > 50);
    for rule in [CheckRule::USUAL, CheckRule::Quorum(2)] {
        let outcome = run(checked(rule), Habit::ForgesCheckpoints, 1);
        assert_eq!((outcome.wrong, outcome.framed), (0, 0), "{rule:?}");
    }
}

mod verifiers {
    use super::*;

    #[test]
    fn five_verifiers_hold_against_eighty_colluders() {
        let simulate = |verifies, habit, seed| {
            run_in(
                Population::EightyLiars { verifies },
                checked(CheckRule::USUAL),
                habit,
                seed,
            )
        };
        assert!(simulate(false, Habit::Always, 1).wrong > 1_000);
        for seed in 1..=3 {
            let outcome = simulate(true, Habit::Always, seed);
            assert_eq!((outcome.wrong, outcome.framed), (0, 0), "{outcome:?}");
            for habit in [Habit::OnceTrusted, Habit::Rarely, Habit::Together] {
                let outcome = simulate(true, habit, seed);
                let bound = outcome.judged.unwrap().at_most.0;
                assert!(
                    outcome.wrong as f64 <= bound && outcome.framed == 0,
                    "{habit:?} {outcome:?}"
                );
            }
        }
        let honest = simulate(true, Habit::Never, 1);
        assert!(honest.work < 1.25, "{honest:?}");
    }
}
